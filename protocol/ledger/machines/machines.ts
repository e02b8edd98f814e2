/**
 * Machines in the ledger: the module that version 3 of the rules adds.
 *
 * A message goes through three blocks:
 *
 * 1. A transaction's update puts it into an inbox (`delivery.ts`). At the end of that block the machine
 *    begins a turn (`turns.ts`), which is ordered as a job of one item (`task.ts`).
 * 2. The next block draws its lane, as for any job.
 * 3. Its seats commit, name and publish. The published value is the result of the turn, and is applied
 *    when the job ends. What it sends can begin further turns in the same block.
 *
 * No block runs a program. If all seats of a lane lie, they can give their machine a wrong state and
 * give away what it holds, but nothing more: every update is checked by `../../machine/update.ts`.
 *
 * `store.ts` defines the state, and `built-in.ts` the machines that need no turns. From version 4,
 * `shared-machines.ts` replaces `endMachines`, and turns share lanes. The rules are in
 * spec/protocol/machine.md and four.md.
 */

import { mark } from '../../assert.ts';
import { hex, utf8 } from '../../bytes.ts';
import { tryDecode } from '../../codec/codec.ts';
import { faultyMax } from '../../consensus/seats.ts';
import { hash } from '../../crypto/hash.ts';
import { jobId } from '../../job/job.ts';
import { builtInAddress } from '../../machine/capability.ts';
import { turnResultCodec } from '../../machine/turn.ts';
import { type CarriedValue, jsonValue, textBytesMax, textOf } from '../../machine/value.ts';
import { blockJobCountMax, openJobCountMax } from '../../params.ts';
import type { LedgerRules } from '../chain.ts';
import { type BlockContext, leadersSince } from '../context.ts';
import { seatsOf } from '../epochs/epoch-change.ts';
import { planOf } from '../jobs/draw.ts';
import type { EndedJob } from '../jobs/end.ts';
import { paidHiddenSlots } from '../jobs/jobs.ts';
import { jobEscrow, openJob } from '../jobs/order.ts';
import { hiddenRules } from '../jobs/record.ts';
import { pricingOf } from '../pricing.ts';
import type { StateCursor } from '../state.ts';
import { computeLossExponent, finishing, taskJob, turnLossExponent } from '../tasks/task.ts';
import { deliver, failureOf } from './delivery.ts';
import {
  type ComputeTask,
  changeMachine,
  enqueue,
  type MachineLedger,
  machineLedger,
  type TurnTask,
  takeBatch,
  waitingCountMax,
} from './store.ts';
import { closeTurn, openTurn } from './turns.ts';

/** The maximum number of concurrent turns. Even with computations, too few to raise the fee of jobs. */
const turnCountMax = 256;

/** At the end of a block: applies the tasks whose jobs ended, sends due answers, and orders new tasks. */
export function endMachines(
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
  for (let room = blockJobCountMax - cursor.ordered().length; room > 0; room--) {
    if (placesLeft(ledger) === 0) return;
    const name = dequeue(ledger);
    if (name === null) return;
    const task = ledger.task(name).get();
    if (task === null) orderTurn(ledger, block, name);
    else orderComputation(ledger, block, task as ComputeTask);
  }
}

/** How many more tasks this block can order. */
export function placesLeft({ cursor, counts, timeMs }: MachineLedger): number {
  // A job in the last block of an epoch would be drawn from a different set of seats.
  const epoch = cursor.epoch();
  if (epoch !== null && timeMs >= epoch.endMs) return 0;
  const open = openJobCountMax - cursor.open().length;
  return Math.min(blockJobCountMax - cursor.ordered().length, turnCountMax - counts().turns, open);
}

/** Whether f + 1 seats have led since a height, so that no single seat could have chosen the beacon. */
export function isOldFor(
  { cursor, rules }: MachineLedger,
  block: BlockContext,
): (height: number) => boolean {
  const leaders = faultyMax(rules.seats.length) + 1;
  return (height) => leadersSince(cursor, block, height, leaders) >= leaders;
}

/** Removes and returns the machine or task that has waited longest. */
export function dequeue({ counts, count, queue }: MachineLedger): Uint8Array | null {
  if (counts().head === counts().tail) return null;
  const place = queue(count('head'));
  const name = place.get();
  place.set(null);
  return name;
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
  const turn = openTurn(ledger, address, price * BigInt(perLane));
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
  const tokens = closeTurn(ledger, turn, outcomes ?? failureOf('TURN_FAILED', record.reason));
  // Seats must not earn more by abstaining than by working.
  payTurn(ledger, outcomes === null ? [] : earnersOf(ledger, ended), tokens);
}

/** The keys of the seats that a settled turn pays. */
export function earnersOf(
  { cursor, rules }: MachineLedger,
  { id, record, hidden }: EndedJob,
): readonly Uint8Array[] {
  const lane = hidden[0]!;
  const worked = paidHiddenSlots(lane, hiddenRules(id, record, rules.genesis.parameters, 0));
  const seats = seatsOf(cursor, record.plan!, rules);
  return (worked.length > 0 ? worked : lane.slots).map(({ seat }) => seats[seat]!.publicKey);
}

/** @see spec/protocol/machine.md U22 */
export function payTurn(
  { rules, credit }: MachineLedger,
  keys: readonly Uint8Array[],
  tokens: bigint,
): void {
  mark('U22');
  if (keys.length === 0) {
    credit(builtInAddress('null'), tokens);
    return;
  }
  const shares = pricingOf(rules).share(tokens, keys.length);
  for (const [place, key] of keys.entries()) credit(key, shares[place]!);
}

export function orderComputation(
  ledger: MachineLedger,
  block: BlockContext,
  task: ComputeTask,
): void {
  const { job, kind } = task;
  const held = ledger.batch(task.answer);
  const batch = held.get()!;
  const escrow = jobEscrow(job, ledger.rules);
  // There may be more seats now than when the computation was requested.
  if (batch.budget < escrow) {
    failComputation(ledger, task, 'MESSAGE_BUDGET');
    return;
  }
  held.set({ ...batch, budget: batch.budget - escrow });
  openJob(ledger.cursor, job, block, block.parent, {
    tier: kind === 'finish' ? 'ledger' : 'exact',
    spare: 0,
    escrow,
    submitter: batch.payer,
    lossExponent: computeLossExponent(job, block),
  });
}

export function endComputation(
  ledger: MachineLedger,
  task: ComputeTask,
  { id, record }: Pick<EndedJob, 'id' | 'record'>,
  value: Uint8Array | null,
): void {
  const text = value === null ? '' : textOf(value);
  if (record.state !== 'settled' || utf8(text).length > textBytesMax) {
    failComputation(ledger, task, record.state === 'settled' ? 'JOB_ITEM_FAILED' : record.reason);
    return;
  }
  ledger.task(id).set(null);
  if (task.kind === 'finish') {
    ledger.count('computations', -1);
    sendHeld(ledger, task.answer, { text, capabilities: [] });
    return;
  }
  const job = taskJob(ledger, finishing(task.job));
  const values = record.lanes.map(({ claim }) => claim!.valueCid!);
  ledger.task(jobId(job)).set({ kind: 'finish', job, answer: task.answer, values });
  enqueue(ledger, jobId(job));
}

export function failComputation(
  ledger: MachineLedger,
  { job, answer }: ComputeTask,
  reason: string,
): void {
  ledger.task(jobId(job)).set(null);
  ledger.count('computations', -1);
  sendHeld(
    ledger,
    answer,
    jsonValue({ ...failureOf('COMPUTE_FAILED', reason), returned: null }),
    'failed',
  );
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

/** Answers up to `most` requests for random numbers that are old enough. Returns how many it answered. */
export function drawRandom(
  ledger: MachineLedger,
  beacon: Uint8Array,
  isOld: (height: number) => boolean,
  most = waitingCountMax,
  send: typeof sendHeld = sendHeld,
): number {
  const waiting = ledger.random().get() ?? [];
  const young = waiting.findIndex(({ height }, at) => at >= most || !isOld(height));
  if (waiting.length === 0 || young === 0) return 0;
  ledger.random().set(young < 0 ? null : waiting.slice(young));
  for (const { answer } of young < 0 ? waiting : waiting.slice(0, young))
    send(ledger, answer, jsonValue(hex(hash('random', beacon, answer))));
  return young < 0 ? waiting.length : young;
}

export function sendHeld(
  ledger: MachineLedger,
  number: number,
  value: CarriedValue,
  method = 'answer',
): void {
  const batch = takeBatch(ledger, number);
  deliver(ledger, { ...batch, messages: [{ ...batch.messages[0]!, method, value }] });
}
