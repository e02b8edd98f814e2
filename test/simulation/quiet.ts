/** Four validators with the parameters of a new network, which get a few writes a second. */
import { parametersFor } from '../../node/validator/runtime/parameters.ts';
import type { Action } from '../../protocol/account/transaction.ts';
import { jobId } from '../../protocol/job/job.ts';
import { transactionsIn } from '../../protocol/ledger/block.ts';
import { type TableChange, tableAddress } from '../../protocol/table/encoding/change.ts';
import { defaultRules } from '../../protocol/versions.ts';
import { signedTransfer } from '../support/ledger/transactions.ts';
import { linesOf, TableHost } from '../support/tables/model.ts';
import { bankId } from '../support/tables/world.ts';
import { simulatedJob } from './network.ts';
import { taskRunner } from './tasks.ts';
import { weathers } from './weather.ts';
import { World } from './world.ts';

const seats = 4;
const payer = 1_000;
const limitMs = 60_000;
export const quietParameters = parametersFor(defaultRules, seats);
/** The time that a group gets for its work, if it declares little fuel. */
const groupSlowItemMs = 250;

export type QuietPlan = {
  readonly seed: number;
  /** The time of each message, and of a lane's work. */
  readonly hopMs: number;
  readonly workMs: number;
  readonly tableCount?: number;
};

/** Milliseconds from sending a write until the first node has it in a final block, and until its outcome. */
type WriteTimes = { readonly sentAt: number; orderedMs?: number; endedMs?: number };

export function quietWorld({ seed, hopMs, workMs, tableCount = 1 }: QuietPlan) {
  const world = new World({
    seed,
    seats,
    weather: { ...weathers.calm, delayMinMs: hopMs, delaySpreadMs: 0 },
    genesis: { epochMs: 3_600_000, leastBond: 1n, parameters: quietParameters },
    runTask: taskRunner(new TableHost()),
    workMs: () => workMs,
  });
  const node = world.nodes[0]!;
  const keys = world.network.keys(payer);
  const times = new Map<bigint, WriteTimes>();
  let serial = 0n;
  world.watchers.push((at, effect) => {
    if (at !== node || effect.kind !== 'finalize') return;
    const note = (tag: bigint, field: 'orderedMs' | 'endedMs'): void => {
      const own = times.get(tag);
      if (own) own[field] = world.now - own.sentAt;
    };
    for (const { items } of effect.blocks)
      for (const { transaction } of transactionsIn(items)) note(transaction.nonce, 'orderedMs');
    for (const event of effect.events!.flat())
      if (event.kind === 'order-ended') note(event.tag, 'endedMs');
  });

  const pass = (ms: number): void => void world.run(ms, () => false);
  const send = (nonce: bigint, change: TableChange): WriteTimes => {
    const actions: Action[] = [{ kind: 'table', change }];
    const fields = { actions, nonce, price: 1n, priceMax: 10_000n };
    times.set(nonce, { sentAt: world.now });
    world.transact(0, signedTransfer(keys, keys.publicKey, node.state!.final, fields));
    return times.get(nonce)!;
  };
  const create = (name: string): WriteTimes =>
    send(++serial, {
      kind: 'create',
      name,
      program: bankId,
      writers: null,
      lossExponent: 9,
      adversary: 'max',
    });
  /** Writes to each table in turn. */
  const write = (): WriteTimes => {
    const tag = ++serial;
    const name = `t${Number(tag) % tableCount}`;
    return send(tag, {
      kind: 'order',
      table: tableAddress(world.network.rules.network, keys.publicKey, name),
      tag,
      program: bankId,
      lines: linesOf([['a', { kind: 'deposit', cents: 1 }]]),
      fuel: 10_000n,
      rounds: 1,
      expected: null,
      budget: 10n ** 6n,
    });
  };
  const runUntil = (isDone: () => boolean): void => {
    if (!world.run(limitMs, isDone)) throw new Error(`seed ${seed}: the work did not end`);
  };
  for (let at = 0; at < tableCount; at++) create(`t${at}`);
  pass(1_000);

  return {
    world,
    pass,
    create,
    write,
    height: (): number => node.state!.final.header.height,
    /** Stops the last validator, and gives the others time to notice. */
    stopOne: (): void => {
      world.bury(world.nodes.at(-1)!);
      pass(10_000);
    },
    /** Sends writes at a fixed interval, and waits for their outcomes. */
    writeEvery: (intervalMs: number, count: number): readonly Required<WriteTimes>[] => {
      const sent: WriteTimes[] = [];
      while (sent.push(write()) < count) pass(intervalMs);
      runUntil(() => sent.every(({ endedMs }) => endedMs !== undefined));
      return sent as Required<WriteTimes>[];
    },
    /** The time of a job with a group's deadline. Unlike a group, a job can have spare seats. */
    jobMs: (spare: number): number => {
      const signed = simulatedJob(world.network, node.state!.final.header, {
        input: { kind: 'generated', items: 1 },
        subtasks: 1,
        nonce: ++serial,
        slowItemMs: groupSlowItemMs,
        spare,
      });
      const sentAt = world.now;
      world.submit(0, signed);
      runUntil(() => world.jobState(node, jobId(signed.job))?.state === 'settled');
      return world.now - sentAt;
    },
  };
}
