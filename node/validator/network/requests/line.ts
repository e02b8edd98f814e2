/** Measures one connection: its round trip, its rate, and whether data is arriving. */
import type { Connection } from '@libp2p/interface';
import { mark } from '../../../../protocol/assert.ts';
import { wait } from '../../../base/async.ts';
import { awakeMs } from '../../../base/awake.ts';
import type { PeerLine } from '../../../base/interfaces.ts';
import { type Ping, yamuxLine } from '../patches/yamux-line.ts';
import { createPacer, type Pacer } from './pacer.ts';

/** Numbers of checks without incoming data before a ping is sent, and before the connection is closed. */
const quietCheckCount = 3;
export const silentCheckCountMax = 15;
/** The checks after that ping from which the peer is avoided. */
const echoCheckCount = 2;
/** A peer with a shorter round trip is on the same local network. */
const nearMsMax = 10;
/** A large job delays many echoes, so a peer is distant only if this many in a row are late. */
export const recentPingCount = 30;
/** The checks from one ping to the next, while the recent echoes leave no doubt about the distance. */
export const restCheckCount = 5;
const probeMsMax = 3_000;
const probeSampleMs = 10;

export type ConnectionLine = PeerLine & {
  readonly pacer: Pacer;
  readonly countResponse: (bytes: number) => void;
  /** Closes the connection if it is silent. Time is counted in calls, so a pause of ours does no harm. */
  readonly check: () => void;
};

const lines = new WeakMap<Connection, ConnectionLine>();

export function lineOf(connection: Connection): ConnectionLine {
  if (!lines.has(connection)) lines.set(connection, createLine(connection));
  return lines.get(connection)!;
}

function createLine(connection: Connection): ConnectionLine {
  const { ping, partialBytes, onData, sendPadding } = yamuxLine(connection);
  const pacer = createPacer(ping);
  let responseBytes = 0;
  let checkedPartialBytes = 0;
  let silentChecks = 0;
  const distance = watchDistance(ping);
  onData(() => {
    silentChecks = 0;
  });

  const check = (): void => {
    silentChecks = partialBytes() === checkedPartialBytes ? silentChecks + 1 : 0;
    checkedPartialBytes = partialBytes();
    if (silentChecks > silentCheckCountMax) {
      mark('W103');
      connection.abort(new Error('the peer is silent'));
    } else distance.check(silentChecks === quietCheckCount);
  };
  return {
    pacer,
    check,
    countResponse: (bytes) => {
      responseBytes += bytes;
    },
    receivedBytes: () => responseBytes + partialBytes(),
    isDistant: distance.isDistant,
    isSilent: () => silentChecks >= quietCheckCount + echoCheckCount,
    bytesPerMs: pacer.bytesPerMs,
    probe: (bytesMax) => probe(pacer, sendPadding, bytesMax),
  };
}

type Distance = Pick<PeerLine, 'isDistant'> & { readonly check: (mustPing: boolean) => void };

/** Follows the round trip, which can change while a connection is open. */
export function watchDistance(ping: Ping): Distance {
  let echoes = 0;
  let lateInRow = 0;
  let checks = 0;
  let pings = 0;
  return {
    isDistant: () => lateInRow > 0 && lateInRow >= Math.min(echoes, recentPingCount),
    check: (mustPing) => {
      const isOpen = echoes === 0 || (lateInRow > 0 && lateInRow < recentPingCount);
      if (++checks < restCheckCount && !isOpen && !mustPing) return;
      // Each ping is remembered until its echo, which a hostile peer never sends.
      if (pings - echoes >= recentPingCount) return;
      checks = 0;
      pings += 1;
      void ping().then((tookMs) => {
        echoes += 1;
        lateInRow = tookMs > nearMsMax ? lateInRow + 1 : 0;
      });
    },
  };
}

/** Fills the line, and returns its rate in the second half of that time, when the window has grown. */
async function probe(
  pacer: Pacer,
  write: (bytes: number) => void,
  bytesMax: number,
): Promise<number> {
  const sample = () => ({ ms: awakeMs(), bytes: pacer.confirmedBytes() });
  const first = sample();
  const samples = [first];
  const over = new AbortController();
  const fill = async (): Promise<void> => {
    for (let left = bytesMax; left > 0; ) left -= await pacer.send(left, write, over.signal);
  };
  fill().catch(() => undefined);
  let last = first;
  while (last.ms - first.ms < probeMsMax && last.bytes - first.bytes < bytesMax) {
    await wait(probeSampleMs);
    last = sample();
    samples.push(last);
  }
  over.abort();
  const middle = samples[Math.floor((samples.length - 1) / 2)]!;
  return (last.bytes - middle.bytes) / (last.ms - middle.ms);
}
