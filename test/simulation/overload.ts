/** Worlds in which every seat is slower than the deadlines assume, and what their work costs. */
import type { Action } from '../../protocol/account/transaction.ts';
import { hex } from '../../protocol/bytes.ts';
import { jobId } from '../../protocol/job/job.ts';
import type { JobRecord } from '../../protocol/ledger/job-record.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { tableStore } from '../../protocol/ledger/tables/store.ts';
import type { Duty } from '../../protocol/replica/effect.ts';
import { type TableChange, tableAddress } from '../../protocol/table/encoding/change.ts';
import { signedTransfer } from '../support/ledger/transactions.ts';
import { centsOf, linesOf, TableHost } from '../support/tables/model.ts';
import { bankId, endOf } from '../support/tables/world.ts';
import type { Role } from './adversaries.ts';
import type { Machine } from './machine.ts';
import { simulatedJob } from './network.ts';
import { taskRunner } from './tasks.ts';
import { weathers } from './weather.ts';
import { World } from './world.ts';

export type OverloadCase = {
  readonly work: 'job' | 'bulk batch' | 'order';
  readonly seats: number;
  /** How many times longer a lane takes than its job declares. */
  readonly slowdown: number;
  readonly seed?: number;
  /** The role of the last seat. */
  readonly role?: Role;
  readonly machine?: Machine;
};

export type OverloadOutcome = {
  /** `done` for a right result, and otherwise a code. */
  readonly end: string;
  /** The processor time of all seats, as a multiple of what the first waves need. */
  readonly workFactor: number;
  readonly elapsedMs: number;
  /** The time that the jobs would take if no deadline existed and blocks took no time. */
  readonly idealMs: number;
  readonly waveCountMax: number;
  readonly violations: World['checker']['violations'];
};

/** Longer than the twelve waves of any of these jobs. */
const limitMs = 1_200_000;
const payer = 1_000;
const messageCount = 16;

export function runOverloaded(one: OverloadCase): OverloadOutcome {
  const { work, seats, slowdown, seed = 0, role, machine } = one;
  const host = new TableHost();
  const laneMs = new Map<string, number>();
  const workMs = ({ job, signed, lanes }: Duty): number => {
    const { slowItemMs, input } = signed.job;
    const ms = slowdown * slowItemMs * Math.ceil(input.items / lanes);
    laneMs.set(hex(job), ms);
    return ms;
  };
  const world = new World({
    seed,
    seats,
    weather: weathers.calm,
    // Transactions burn tokens, which the checker allows only in a network with epochs.
    genesis: { epochMs: 2 * limitMs, leastBond: 1n },
    roles: new Map(role && [[seats - 1, role]]),
    runTask: taskRunner(host),
    workMs,
    ...(machine && { machine }),
  });
  const ended = new Map<string, JobRecord>();
  world.checker.onNewHeight.push((effect) => {
    for (const { id, record } of effect.ended) ended.set(hex(id), record);
  });
  const end = work === 'job' ? runJob(world) : writeTable(world, host, work);
  let neededMs = 0;
  let idealMs = 0;
  for (const [id, { plan }] of ended) {
    idealMs += laneMs.get(id)!;
    neededMs += laneMs.get(id)! * plan!.lanes * plan!.perLane;
  }
  const lanes = [...ended.values()].flatMap((record) => record.lanes);
  return {
    end,
    workFactor: world.processors.reduce((sum, { usedMs }) => sum + usedMs, 0) / neededMs,
    elapsedMs: world.elapsedMs,
    idealMs,
    waveCountMax: Math.max(...lanes.map(({ waves }) => waves.length)),
    violations: world.checker.violations,
  };
}

function runJob(world: World): string {
  const node = world.nodes[0]!;
  const items = world.nodes.length * 6;
  const signed = simulatedJob(world.network, node.state!.final.header, {
    input: { kind: 'generated', items },
    subtasks: items,
    slowItemMs: 150,
  });
  const id = jobId(signed.job);
  world.submit(0, signed);
  world.run(limitMs, () => world.ended([id]));
  const { state, reason } = world.jobState(node, id)!;
  return state === 'settled' ? 'done' : reason;
}

/** Pays one cent into each of some new rows of a table in format 2. */
function writeTable(world: World, host: TableHost, work: 'bulk batch' | 'order'): string {
  const { keys, rules } = world.network;
  const final = () => world.nodes[0]!.state!.final;
  const store = () => tableStore(new StateCursor(final().map));
  const table = tableAddress(rules.network, keys(payer).publicKey, 'bank');
  const send = (account: number, changes: readonly TableChange[]): void => {
    const actions = changes.map((change): Action => ({ kind: 'table', change }));
    const price = account === payer ? { price: 1n, priceMax: 10_000n } : { price: 0n };
    const own = keys(account);
    world.transact(0, signedTransfer(own, own.publicKey, final(), { actions, ...price }));
  };
  const lines = Array.from({ length: messageCount }, (_, at) => [
    `k${at}`,
    { kind: 'deposit', cents: 1 },
  ]);
  const terms = { table, tag: 1n, program: bankId, rounds: 1, expected: null, budget: 10n ** 9n };
  send(payer, [
    {
      kind: 'create',
      name: 'bank',
      program: bankId,
      writers: null,
      lossExponent: 9,
      adversary: 'max',
      separator: null,
    },
    work === 'order'
      ? { kind: 'order', ...terms, lines: linesOf(lines), fuel: 10_000n }
      : // This much fuel makes two parts.
        {
          kind: 'apply',
          ...terms,
          batch: host.batch(lines),
          each: null,
          isEdit: false,
          fuel: 2n ** 27n,
        },
  ]);
  const stage = () => store().run(table).get()?.stage;
  const record = () => store().transition(table, 0).get();
  world.run(limitMs, () => record() !== null || stage()?.kind === 'storing');
  if (record() === null) {
    const change = { kind: 'stored', table, root: stage()!.root, seatSet: rules.seatSet } as const;
    for (const { seat } of world.honest()) send(seat, [change]);
    world.run(limitMs, () => record() !== null);
  }
  if (record()!.outcome.kind !== 'done') return endOf(record()!);
  const head = store().head(table).get()!;
  host.follow(head);
  return centsOf(host.rows(head.root)) === messageCount ? 'done' : 'wrong rows';
}
