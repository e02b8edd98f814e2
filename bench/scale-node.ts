/** Measure what an idle epoch and a request cost a running node, before and after its state has grown. */

import { replyTo } from '../node/program/machine.ts';
import { createMetrics } from '../node/validator/api/metrics.ts';
import type { AnwansiNode } from '../node/validator/runtime/node.ts';
import { type Action, type Transaction, transactionId } from '../protocol/account/transaction.ts';
import { hex, utf8 } from '../protocol/bytes.ts';
import { hash } from '../protocol/crypto/hash.ts';
import { StateCursor } from '../protocol/ledger/state.ts';
import { emptyUpdate, jsonValue, plainMessage } from '../protocol/machine/value.ts';
import { type Cid, formatCid } from '../protocol/merkle/cid.ts';
import { epochMsMin } from '../protocol/params.ts';
import { devGenesis } from '../protocol/receipt/trust/dev-keys.ts';
import { signedTransfer } from '../test/support/ledger/transactions.ts';
import { builtIn } from '../test/support/machines/world.ts';
import { ask, testApi } from '../test/support/nodes/api.ts';
import { createMachines } from '../test/support/nodes/in-process.ts';
import { tableOwner } from '../test/support/tables/owner.ts';
import type { Row } from './benchmark.ts';
import { paired, selfCpuMs } from './measure.ts';

/** Tables, machines, accounts and messages in one inbox, each. */
const grownCount = 10_000;
const seatCount = 4;
const requestCount = 300;
/** Transactions that are submitted together, and the milliseconds that they have. */
const waveCount = 16;
const lifeMs = 20_000;

/** Resolves after the first final block at which a condition holds. Polling would cost more than an idle node. */
function whenFinal(node: AnwansiNode, holds: () => boolean): Promise<void> {
  return new Promise((resolve) => {
    const unwatch = node.watch(({ kind }) => {
      if (kind !== 'final' || !holds()) return;
      unwatch();
      resolve();
    });
  });
}

/** Orders the actions with these numbers, twelve to a transaction. */
async function order(
  node: AnwansiNode,
  numbers: readonly number[],
  actionOf: (at: number) => Action,
) {
  const left = numbers.map(actionOf);
  while (left.length > 0) {
    const { final } = node.state();
    const latestMs = final.header.timeMs + lifeMs;
    const wave: Transaction[] = [];
    while (wave.length < waveCount && left.length > 0) {
      const signed = signedTransfer(tableOwner, tableOwner.publicKey, final, {
        nonce: BigInt(final.header.height * waveCount + wave.length),
        latestMs,
        price: 1n,
        priceMax: 10n ** 5n,
        actions: left.splice(0, 12),
      });
      wave.push(signed.transaction);
      const verdict = node.submitTransaction(signed);
      if (verdict.verdict !== 'accept')
        throw new Error(`a transaction was refused: ${verdict.code}`);
    }
    const fateOf = (one: Transaction) => node.transaction(transactionId(one))!;
    await whenFinal(node, () => wave.every((one) => fateOf(one).state !== 'pending'));
    for (const one of wave) {
      const { reason } = fateOf(one);
      // On a busy computer, the time of a transaction can run out.
      if (reason === 'TRANSACTION_NOT_INCLUDED_IN_TIME') left.push(...one.actions);
      else if (reason !== null) throw new Error(`a transaction has failed: ${reason}`);
    }
  }
}

/** Adds tables, machines and accounts up to a count, and waits until their nonces are forgotten. */
async function grow(node: AnwansiNode, from: number, to: number): Promise<void> {
  const numbers = Array.from({ length: to - from }, (_, at) => from + at);
  const program = formatCid((await node.blobs.put(utf8('never run'))) as Cid);
  const settings = { program: null, writers: null, lossExponent: 9, adversary: 'max' } as const;
  await order(node, numbers, (at) => ({
    kind: 'table',
    change: { kind: 'create', name: `t${at}`, ...settings },
  }));
  await order(node, numbers, (at) => {
    const create = plainMessage(builtIn('create'), 'create', jsonValue({ program }));
    const reply = replyTo(tableOwner.publicKey, `${at}`);
    return { kind: 'update', ...emptyUpdate, sends: [{ ...create, reply, budget: 10_000n }] };
  });
  await order(node, numbers, (at) => ({ kind: 'transfer', to: hash('dev', at), tokens: 1n }));
  const quietMs = node.state().final.header.timeMs + lifeMs + 1_000;
  await whenFinal(node, () => node.state().final.header.timeMs > quietMs);
  const cursor = new StateCursor(node.state().final.map);
  const counts = [
    node.tables.list().length,
    [...node.machines.addresses()].length,
    from + numbers.filter((at) => cursor.tokens(hash('dev', at)) > 0n).length,
  ];
  if (counts.some((count) => count !== to)) throw new Error(`the state has only ${counts}`);
}

/** Processor time for one node. */
async function idleEpochMs(node: AnwansiNode, runs: number): Promise<readonly number[]> {
  const times: number[] = [];
  for (let run = -1; run < runs; run++) {
    const { epoch } = node.rules;
    const before = selfCpuMs();
    await whenFinal(node, () => node.rules.epoch > epoch);
    if (run >= 0) times.push((selfCpuMs() - before) / seatCount);
  }
  return times;
}

/** Microseconds of processor time for one request. The first runs only warm the code up. */
async function requestTimes(
  request: () => Promise<unknown>,
  runs: number,
): Promise<readonly number[]> {
  const times: number[] = [];
  for (let run = -3; run < runs; run++) {
    const before = selfCpuMs();
    for (let at = 0; at < requestCount; at++) await request();
    if (run >= 0) times.push((1_000 * (selfCpuMs() - before)) / requestCount);
  }
  return times;
}

export async function grownNodeRows(runs: number): Promise<readonly Row[]> {
  const { parameters } = devGenesis({ seats: seatCount, nonce: new Uint8Array(32), timeMs: 1 });
  const changes = {
    epochMs: epochMsMin,
    parameters: { ...parameters, stepMinMs: 10, heartbeatMs: 500 },
  };
  const machines = await createMachines(seatCount, { changes });
  try {
    const node = (await machines.start([...Array(seatCount).keys()]))[0]!;
    const { app } = testApi(
      { node, executor: machines.executor, scratch: machines.scratch },
      { log: () => {} },
    );
    const metrics = createMetrics({
      node,
      software: 'bench',
      peers: () => [],
      measures: [],
      process: false,
    });
    const owner = hex(tableOwner.publicKey);
    const get = (path: string) => async () => {
      const response = await ask(app, `/v1/${path.replace('KEY', owner)}`);
      if (!response.ok) throw new Error(`${path}: status ${response.status}`);
      return response.text();
    };
    const lists = ['tables', 'machines', 'accounts/KEY/entries', 'accounts/KEY/inbox'];
    const paths = ['status', 'accounts/KEY', ...lists.map((list) => `${list}?limit=1`)];
    const requests = [
      ...paths.map((path) => ({ what: `GET /v1/${path}`, request: get(path) })),
      { what: 'metrics', request: () => metrics.registry.metrics() },
    ];
    const timeRequests = async () => {
      const times: (readonly number[])[] = [];
      for (const { request } of requests) times.push(await requestTimes(request, runs));
      return times;
    };
    // The first epochs include the compilation of the node's code.
    await idleEpochMs(node, runs);
    const empty = await idleEpochMs(node, runs);
    await grow(node, 0, 1);
    const small = await timeRequests();
    await grow(node, 1, grownCount);
    const grown = await idleEpochMs(node, runs);
    const large = await timeRequests();
    const label = (what: string): string => `${grownCount} of each: processor time of ${what}`;
    return [
      paired(label('an idle epoch'), 'ms', grown, { name: 'empty state', values: empty }),
      ...requests.map(({ what }, at) =>
        paired(label(what), 'µs', large[at]!, { name: 'one of each', values: small[at]! }),
      ),
    ];
  } finally {
    await machines.remove();
  }
}
