/**
 * Bounds the work of a block. A *weight* is about the microseconds that a node needs for something.
 *
 * Items that would make a block too heavy are refused. Work that no block can refuse, such as
 * deadlines, waits in *backlogs*: each is served while the block has room, and a little in any case.
 */
import type { Action, Transaction } from '../account/transaction.ts';
import { mark } from '../assert.ts';
import { utf8 } from '../brand.ts';
import { codec } from '../codec/codec.ts';
import { uint } from '../codec/schema.ts';
import { updateWeight } from '../machine/weight.ts';
import { timeMsMax } from '../params.ts';
import type { JobPlan } from './jobs/record.ts';
import type { StateCursor } from './state.ts';

export const blockWeightMax = 50_000;
/** Of a block up to its last item; of its transactions, and of any one item. */
export const itemsWeightMax = 42_000;
export const transactionsWeightMax = 30_000;
/** Up to which ended tasks go before the items. Else machines could keep all statements out. */
export const earlyWeightMax = 30_000;
/** What each backlog may add to a full block, so that none waits for ever. */
const backlogShare = 4_000;

const actionWeights: { readonly [K in Action['kind']]?: number } = {
  transfer: 40,
  // The proof of a seat's VRF key.
  join: 2_000,
  rekey: 2_000,
  // The queue of a table is written anew.
  table: 1_200,
};

/** It is known before the transaction runs. @see spec/protocol/four.md F21 */
export function transactionWeight({ actions }: Pick<Transaction, 'actions'>): number {
  mark('F21');
  return actions.reduce(
    (sum, one) =>
      sum + (one.kind === 'update' ? updateWeight(one) : (actionWeights[one.kind] ?? 400)),
    180,
  );
}

/** Of drawing all lanes of a job, and of ending it. */
export function jobWeight({ lanes, seats }: Pick<JobPlan, 'lanes' | 'seats'>): number {
  return 100 + 70 * lanes + 5 * seats;
}

/** Of following a lane, or of drawing its next wave. */
export function laneWeight({ slots }: { readonly slots: ArrayLike<unknown> }): number {
  return 50 + 3 * slots.length;
}

/** Of checking a signature. */
export const signatureWeight = 70;

/**
 * Of beginning a task. Its seats will each commit and name: blocks that began more tasks than they
 * can order statements of would make all of them late.
 * @see spec/protocol/four.md F47
 */
export function taskWeight(plan: Pick<JobPlan, 'lanes' | 'seats' | 'perLane'>): number {
  mark('F47');
  const statement = signatureWeight + laneWeight({ slots: { length: plan.perLane } });
  return Math.max(2 * jobWeight(plan), plan.lanes * plan.perLane * statement);
}

/** The weight of the block up to which the next backlog is served. */
export function backlogLimit({ load }: StateCursor): number {
  return Math.max(blockWeightMax, load!.weight + backlogShare);
}

const slotCodec = codec('slot', 16, uint(timeMsMax));

/** The first second or tick that a backlog has not finished; null if it is not behind. */
export function behind(cursor: StateCursor, backlog: 'nonces' | 'lanes' | 'wakes' | 'tables') {
  return cursor.place(slotCodec, utf8(`behind/${backlog}`));
}

/**
 * Serves the seconds or ticks from one up to another, after those that earlier blocks have left.
 * @param serve - Returns whether it has finished the slot.
 */
export function catchUp(
  place: ReturnType<typeof behind>,
  first: number,
  end: number,
  serve: (slot: number) => boolean,
): void {
  const before = place.get();
  let slot = before ?? first;
  while (slot < end && serve(slot)) slot++;
  const after = slot < end ? slot : null;
  if (after !== before) place.set(after);
}
