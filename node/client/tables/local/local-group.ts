/** Runs transactions on this computer, against the proved rows of one version, and notes what they say. */
import { assert } from '../../../../protocol/assert.ts';
import { controlOf } from '../../../../protocol/ledger/tables/owners.ts';
import type { TableHead } from '../../../../protocol/ledger/tables/store.ts';
import {
  type GroupLog,
  type GroupResult,
  toldTerms,
} from '../../../../protocol/table/encoding/orders.ts';
import { isDueOrder } from '../../../../protocol/table/encoding/schedule.ts';
import type { TableFailure } from '../../../../protocol/table/failure.ts';
import { runGroup } from '../../../../protocol/table/group.ts';
import { unlessFailed } from '../../../../protocol/table/host.ts';
import { failed } from '../../../../protocol/table/transact/output.ts';
import { trieBytesMax } from '../../../../protocol/table/trie/node.ts';
import type { MessageNote } from '../../../base/interfaces.ts';
import { type UnpricedStart, unpricedGroup } from '../../../program/local-table.ts';
import type { TableBatch } from '../../../verifier/tables/batch.ts';
import { fuelForTransactions } from '../calls/size.ts';
import { programOf } from '../entry.ts';
import type { TableSession } from '../session.ts';
import { type LocalTableRun, runOnVersion, type TransitionRerun } from './reexecute.ts';

/** The outcome and the note of each message of an order. */
type NotedOrder = { readonly outcomes: readonly string[]; readonly notes: readonly MessageNote[] };
export type LocalGroup = LocalTableRun<GroupResult | { readonly failure: TableFailure }> & {
  /** By the place of each order whose messages have all run. */
  readonly noted: ReadonlyMap<number, NotedOrder>;
};

/** A group with one order of transactions for each batch. It has no prices, and all the room. */
export async function groupOfBatches(
  { node, genesis, signal }: TableSession,
  head: TableHead,
  start: UnpricedStart,
  batches: readonly Pick<TableBatch, 'bytes' | 'count'>[],
): Promise<GroupLog> {
  assert(head.format === 2, 'only a table of format 2 runs transactions');
  const { createdMs } = head;
  const { owners, threshold } = controlOf(head);
  const orders = batches.map(({ bytes, count }) => ({
    lines: bytes,
    fuelMax: fuelForTransactions(count, start.fuel),
  }));
  const rules = (await node.status({ signal })).rules ?? genesis.version;
  const told = toldTerms(rules, threshold === null);
  return unpricedGroup(start, { owners, createdMs, ...told, room: trieBytesMax }, orders);
}

/** What a local run of a program needs from a session. */
export async function localRerun(
  session: TableSession,
  program: Uint8Array | null,
): Promise<Required<Omit<TransitionRerun, 'onTransactions' | 'trust'>>> {
  const { node, signal } = session;
  const copies = program === null ? [] : [(await programOf(session, program)).bytes];
  const executor = await session.executor();
  return { node, signal, executor, files: executor.files, copies };
}

/** A due order runs each call by itself, and goes on after one that has exceeded its limits, which is null. */
function withDueCall(earlier: NotedOrder | undefined, call: NotedOrder | null): NotedOrder {
  const outcome = call?.outcomes[0] ?? failed('out-of-fuel', 'out-of-fuel').outcome;
  const note = call?.notes[0] ?? { source: '', log: [], fuel: 0n };
  return {
    outcomes: [...(earlier?.outcomes ?? []), outcome],
    notes: [...(earlier?.notes ?? []), note],
  };
}

/** @throws TableHostError */
export async function runGroupLocally(session: TableSession, log: GroupLog): Promise<LocalGroup> {
  const { program } = log.orders[0]!;
  const noted = new Map<number, NotedOrder>();
  const run = await runOnVersion(
    unlessFailed(runGroup(log)),
    { ...log.terms, program, batch: null },
    {
      ...(await localRerun(session, program)),
      onTransactions: ({ result, notes }, { place }) => {
        const ran = result.end === 'done' ? { outcomes: result.outcomes, notes } : null;
        if (isDueOrder(log.orders[place]!)) noted.set(place, withDueCall(noted.get(place), ran));
        else if (ran !== null) noted.set(place, ran);
      },
    },
  );
  return { ...run, noted };
}
