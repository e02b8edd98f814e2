// Goal: while a stranger floods all validators with requests, blocks continue and a submitter is served.
// Method: real processes, and three peers that repeat signed requests on eight streams to each. The test
// prints how long transactions take, with and without the flood.
import { randomBytes } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { wait } from '../../../node/base/async.ts';
import { attest, type Client, sql, transact } from '../../../node/client/index.ts';
import { attestMessageCodec, seatAnswerCodec } from '../../../node/validator/attest/wire.ts';
import { createLibp2pNetwork } from '../../../node/validator/network/network.ts';
import { attestRequestMessage } from '../../../protocol/attest/formats.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { networkId } from '../../../protocol/ledger/genesis.ts';
import { emptyUpdate } from '../../../protocol/machine/value.ts';
import { devSeatKeys } from '../../../protocol/receipt/trust/dev-keys.ts';
import { quiet } from '../../node/validator/network/hosts.ts';
import { type Fleet, startFleet } from '../../support/nodes/process-network.ts';
import { until } from '../../support/until.ts';

const random = () => new Uint8Array(randomBytes(32));

/** Returns a function that ends the flood, and gives the number of answers of each kind. */
async function startFlood({ layout }: Fleet): Promise<() => Promise<Record<string, number>>> {
  const network = networkId(layout.genesis);
  const keys = devSeatKeys(99);
  const counts: Record<string, number> = {};
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const loops: Promise<void>[] = [];
  for (let count = 0; count < 3; count++) {
    const host = await createLibp2pNetwork({
      network,
      privateKeySeed: random(),
      peers: layout.seats.map(({ address }) => address),
    });
    onTestFinished(host.stop);
    await host.start(quiet);
    await until('the stranger is connected', () => host.peers().length >= 4);
    const fields = {
      account: keys.publicKey,
      subject: random(),
      job: random(),
      holder: host.self,
      ticket: random(),
    };
    const request = { ...fields, signature: keys.sign(attestRequestMessage(network, fields)) };
    const message = attestMessageCodec.encode({ kind: 'sign', request });
    const repeat = async (peer: string) => {
      while (!stop.signal.aborted) {
        const kind = await host.request(peer, 'attest', message, stop.signal).then(
          (bytes) => (bytes.length === 0 ? 'dropped' : seatAnswerCodec.decode(bytes).kind),
          () => wait(10).then(() => 'dropped'),
        );
        counts[kind] = (counts[kind] ?? 0) + 1;
      }
    };
    loops.push(...host.peers().flatMap((peer) => Array.from({ length: 8 }, () => repeat(peer))));
  }
  return async () => {
    stop.abort();
    await Promise.all(loops);
    return counts;
  };
}

/** The milliseconds that each of 21 transactions takes to become final. */
async function finality(node: Client): Promise<object> {
  const times: number[] = [];
  for (let count = 0; count < 21; count++) {
    const start = performance.now();
    const writes = [{ key: 'count', value: { text: `${count}`, capabilities: [] } }];
    await transact({ node, actions: [{ kind: 'update', ...emptyUpdate, writes }] });
    times.push(Math.round(performance.now() - start));
  }
  return { median: times.sort((a, b) => a - b)[10], longest: times.at(-1) };
}

test('a flood of requests stops neither blocks nor a submitter', async () => {
  const fleet = await startFleet(4);
  onTestFinished(fleet.remove, 60_000);
  const node = fleet.client(0);
  const { receipt } = await sql('select sum(n) from t', {
    node,
    tables: { t: { name: 't.csv', data: utf8('n\n1\n2\n') } },
  });
  const before = await finality(node);
  const endFlood = await startFlood(fleet);
  const during = await finality(node);
  expect((await attest(receipt, { node, abi: 'uint8' })).rows).toEqual([[3n]]);
  const answers = await endFlood();
  console.info({ before, during, after: await finality(node), answers });
  expect(Object.keys(answers).filter((kind) => kind !== 'dropped')).toEqual(['refused']);
});
