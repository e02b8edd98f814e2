/** The machines of rules 3, where each turn is a job of its own and a block has no weight limit. */

import { mark } from '../../assert.ts';
import { tryDecode } from '../../codec/codec.ts';
import { jobId } from '../../job/job.ts';
import { type BatchOutcome, turnBatchCountMax, turnResultCodec } from '../../machine/turn.ts';
import { type Batch, jsonValue } from '../../machine/value.ts';
import { blockJobCountMax } from '../../params.ts';
import type { LedgerRules } from '../chain.ts';
import type { BlockContext } from '../context.ts';
import { planOf } from '../jobs/draw.ts';
import type { EndedJob } from '../jobs/end.ts';
import { openJob } from '../jobs/order.ts';
import { failureOf } from '../machines/access.ts';
import { drawRandom, isOldFor, sendHeld } from '../machines/answers.ts';
import { endComputation, orderComputation } from '../machines/compute.ts';
import { inTurnOrder } from '../machines/inbox.ts';
import {
  applyOutcome,
  becomeIdle,
  fail,
  failedOutcome,
  startFailure,
} from '../machines/outcome.ts';
import {
  type BatchFailure,
  changeMachine,
  type MachineLedger,
  machineLedger,
  takeBatch,
} from '../machines/store.ts';
import type { StateCursor } from '../state.ts';
import { earnersOf, payTurn } from '../task-payment.ts';
import { dequeue, placesLeft } from '../tasks/queue.ts';
import type { ComputeTask, TurnTask } from '../tasks/store.ts';
import { taskJob, turnLossExponent } from '../tasks/task.ts';

/** At the end of a block: applies the tasks whose jobs ended, sends due answers, and orders new tasks. */
export function endLegacyMachines(
  cursor: StateCursor,
  block: BlockContext,
  rules: LedgerRules,
  ended: readonly EndedJob[],
): void {
  const ledger = machineLedger(cursor, block, rules);
  for (const job of ended) {
    const task = ledger.task(job.id).get();
    if (task === null) continue;
    const value = job.record.state === 'settled' ? ledger.result(job.id).get() : null;
    ledger.result(job.id).set(null);
    if (task.kind === 'turn') endTurn(ledger, task, job, value);
    else endComputation(ledger, task as ComputeTask, job, value);
  }
  wake(ledger, block.parent.timeMs);
  drawRandom(ledger, block.beacon, isOldFor(ledger, block));
  for (let remaining = blockJobCountMax - cursor.ordered().length; remaining > 0; remaining--) {
    if (placesLeft(ledger) === 0) return;
    const name = dequeue(ledger);
    if (name === null) return;
    const task = ledger.task(name).get();
    if (task === null) orderTurn(ledger, block, name);
    else orderComputation(ledger, block, task as ComputeTask);
  }
}

function orderTurn(ledger: MachineLedger, block: BlockContext, address: Uint8Array): void {
  const { cursor, rules, price } = ledger;
  const machine = ledger.machine(address).get()!;
  const own = { tier: 'ledger', lossExponent: turnLossExponent(machine, block.height) } as const;
  const { perLane } = planOf(
    { ...own, adversary: machine.adversary, subtasks: 1 },
    rules.seats.length,
    0,
  );
  const turn = openLegacyTurn(ledger, address, price * BigInt(perLane));
  if (turn !== null)
    openJob(cursor, turn.job, block, block.parent, { ...own, spare: 0, submitter: address });
}

function endTurn(
  ledger: MachineLedger,
  turn: TurnTask,
  ended: EndedJob,
  value: Uint8Array | null,
): void {
  const { record } = ended;
  if (record.reason === 'LANE_CONTRADICTION')
    changeMachine(ledger, turn.machine, { suspended: true });
  const outcomes = value && tryDecode(turnResultCodec, value);
  const tokens = closeLegacyTurn(ledger, turn, outcomes ?? failureOf('TURN_FAILED', record.reason));
  // Seats must not earn more by abstaining than by working.
  payTurn(ledger, outcomes === null ? [] : earnersOf(ledger, ended), tokens);
}

/**
 * Begins a turn of a machine that was taken from the queue; null if none of its first batches may run.
 * @see spec/protocol/machine.md U19
 */
export function openLegacyTurn(
  ledger: MachineLedger,
  address: Uint8Array,
  rate: bigint,
): TurnTask | null {
  mark('U19');
  const { inbox, program, lossExponent, adversary } = ledger.machine(address).get()!;
  const order = inTurnOrder(inbox);
  const batches: number[] = [];
  const refused: (readonly [Batch, BatchFailure])[] = [];
  for (const { batch: number } of order.slice(0, order[0]!.isUpgrade ? 1 : turnBatchCountMax)) {
    const batch = ledger.batch(number).get()!;
    const failure = startFailure(ledger, batch, rate);
    if (failure === null) batches.push(number);
    else refused.push([takeWaiting(ledger, address, number), failure]);
  }
  let turn: TurnTask | null = null;
  if (batches.length === 0) becomeIdle(ledger, address);
  else {
    const { upgrade } = ledger.batch(batches[0]!).get()!;
    const job = taskJob(ledger, { program: upgrade ?? program, lossExponent, adversary });
    const tokens = ledger.cursor.tokens(address);
    turn = { kind: 'turn', job, machine: address, batches, tokens, timeMs: ledger.timeMs, rate };
    ledger.task(jobId(job)).set(turn);
    ledger.count('turns');
    changeMachine(ledger, address, { turn: jobId(job) });
  }
  // Done last, because a returned batch may arrive in this inbox.
  for (const [batch, failure] of refused) fail(ledger, address, batch, failure);
  return turn;
}

/**
 * Ends a turn with the outcomes that were accepted, or with the failure of all its batches.
 * @returns The tokens that the batches pay for it.
 * @see spec/protocol/machine.md U21
 */
export function closeLegacyTurn(
  ledger: MachineLedger,
  { job, machine: address, batches, rate }: TurnTask,
  result: readonly BatchOutcome[] | BatchFailure,
): bigint {
  mark('U21');
  let paid = 0n;
  for (const [at, number] of batches.entries()) {
    const outcome = 'code' in result ? failedOutcome(result) : result[at];
    if (outcome === undefined) break;
    const { cost, continues } = applyOutcome(
      ledger,
      address,
      takeWaiting(ledger, address, number),
      outcome,
      rate,
    );
    paid += cost;
    if (!continues) break;
  }
  ledger.task(jobId(job)).set(null);
  ledger.count('turns', -1);
  changeMachine(ledger, address, { revision: ledger.machine(address).get()!.revision + 1 });
  becomeIdle(ledger, address);
  return paid;
}

function takeWaiting(store: MachineLedger, address: Uint8Array, number: number): Batch {
  const { inbox } = store.machine(address).get()!;
  changeMachine(store, address, { inbox: inbox.filter(({ batch }) => batch !== number) });
  return takeBatch(store, number);
}

/** Sends the answers of the clock whose seconds have ended since a time. */
export function wake(ledger: MachineLedger, sinceMs: number): void {
  for (
    let second = Math.floor(sinceMs / 1_000);
    second < Math.floor(ledger.timeMs / 1_000);
    second++
  ) {
    const due = ledger.wake(second).get();
    if (due === null) continue;
    ledger.wake(second).set(null);
    for (const answer of due) sendHeld(ledger, answer, jsonValue(ledger.timeMs));
  }
}
