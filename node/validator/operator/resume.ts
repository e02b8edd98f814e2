/** Serves the operator's requests to resume a halted network. @see spec/protocol/halt.md */
import { existsSync } from 'node:fs';
import { mark } from '../../../protocol/assert.ts';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { quorum } from '../../../protocol/consensus/seats.ts';
import type { Fence } from '../../../protocol/replica/fence.ts';
import { planResumption, seatsReporting } from '../../../protocol/replica/resume.ts';
import { stallMs } from '../../api-schema/schemas.ts';
import { poll } from '../../base/async.ts';
import { removeWhole } from '../../base/files.ts';
import type { OperatorPaths } from '../../base/paths.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import type { Log } from './log.ts';
import { isUnfinished, type ResumeStep, readResumeStep, writeResumeStep } from './resume-file.ts';

const module = 'restore';
/** How often the file is read and the seats are asked, in milliseconds. */
const intervalMs = 500;
/** How long a node waits for its peers to connect, and for itself to catch up. */
const defaultSettleMs = 15_000;

type ResumingNode = {
  readonly node: AnwansiNode;
  /** Null unless the node is being restored. */
  readonly restoringKey: Uint8Array | null;
};

/** Serves requests until one yields a fence. The node must then restart. @throws the signal's reason */
export type ResumeServer = (running: ResumingNode, signal: AbortSignal) => Promise<Fence>;

/**
 * Call once in a process. A request from before, such as one in a backup, must not resume the seat.
 * @see spec/protocol/halt.md Y57
 */
export async function openResumeServer(
  paths: OperatorPaths,
  log: Log,
  settleMs: number = defaultSettleMs,
): Promise<ResumeServer> {
  mark('Y57');
  if (existsSync(paths.resume)) await removeWhole(paths.resume);
  let hasWarnedOfKey = false;

  const attempt = async (node: AnwansiNode, key: Uint8Array, signal: AbortSignal) => {
    const plan = await settled(settleMs, signal, async () => {
      const reports = await node.halt.reports();
      const value = planResumption(node.state(), key, reports);
      return { value, isFinal: value.kind !== 'behind' && value.kind !== 'too-few-witnesses' };
    });
    if (plan.kind !== 'fence' || hasWarnedOfKey || !isHeard(node, key)) return plan;
    hasWarnedOfKey = true;
    return { kind: 'key-heard' } as const;
  };

  const serve = async ({ node, restoringKey }: ResumingNode, signal: AbortSignal) => {
    const request = await readResumeStep(paths);
    if (request === null || !isUnfinished(request)) return undefined;
    if (request.kind === 'requested') await writeResumeStep(paths, { kind: 'started' });
    const outcome =
      restoringKey === null
        ? await inspect(node, request.kind === 'resumed', { log, settleMs, signal })
        : await attempt(node, restoringKey, signal);
    signal.throwIfAborted();
    if (outcome.kind !== 'fence') return void (await writeResumeStep(paths, outcome));
    const { epoch, view, height } = outcome.fence;
    log.warn({ module, epoch, view, height }, 'resuming the halted network, as the operator asked');
    await writeResumeStep(paths, { kind: 'resumed' });
    return outcome.fence;
  };

  let fault = '';
  // A file that cannot be read or written must not stop the node.
  const logFault = (reason: unknown): undefined => {
    if (fault !== String(reason)) log.warn({ module, reason }, 'cannot serve `node resume`');
    fault = String(reason);
  };
  return (running, signal) =>
    poll(
      () =>
        serve(running, signal).catch((reason) => (signal.aborted ? undefined : logFault(reason))),
      { intervalMs, signal },
    );
}

/** Repeats an attempt until its value is final or the time is up. Returns the last value. */
async function settled<T>(
  timeoutMs: number,
  signal: AbortSignal,
  attempt: () => Promise<{ readonly value: T; readonly isFinal: boolean }>,
): Promise<T> {
  let last: T;
  await poll(
    async () => {
      const { value, isFinal } = await attempt();
      last = value;
      return isFinal || undefined;
    },
    { intervalMs, timeoutMs, signal },
  );
  return last!;
}

/** Whether votes of a key have arrived lately. A running process repeats its votes during a halt. */
function isHeard(node: AnwansiNode, key: Uint8Array): boolean {
  const { seats } = node.rules;
  const heard = [...node.seatsHeardSince(Date.now() - stallMs)];
  return heard.some((seat) => seats[seat] !== undefined && sameBytes(seats[seat].publicKey, key));
}

/** What a node that is not being restored knows about the other seats, and about lost rows. */
async function inspect(
  node: AnwansiNode,
  resumed: boolean,
  { log, settleMs, signal }: { log: Log; settleMs: number; signal: AbortSignal },
): Promise<ResumeStep> {
  // The pages of a holder that has not reconnected yet would look lost.
  const { restoring, silent } = await settled(settleMs, signal, async () => {
    const reports = await node.halt.reports();
    const { seats } = node.rules;
    const present = new Set([node.seat, ...seatsReporting(seats, reports, () => true)]);
    const value = {
      restoring: seatsReporting(seats, reports, ({ votes }) => votes === 'restoring'),
      silent: [...seats.keys()].filter((seat) => !present.has(seat)),
    };
    return { value, isFinal: value.silent.length === 0 };
  });
  const { length } = node.rules.seats;
  const hasQuorum = length - restoring.length - silent.length >= quorum(length);
  const lost = await node.tables.lost(signal).catch((reason: unknown) => {
    signal.throwIfAborted();
    log.warn({ module, reason }, 'cannot check the tables for lost rows');
    return null;
  });
  const lostTables = lost?.map((one) => ({ ...one, address: hex(one.address) })) ?? null;
  return { kind: 'voting', resumed, restoring, silent, hasQuorum, lostTables };
}
