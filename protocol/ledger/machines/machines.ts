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
 * No block runs a program. Seats that all lie can give their machine a wrong state and give away what it
 * holds, but nothing more: each update is checked by `../../machine/update.ts`.
 *
 * `store.ts` has the state, `built-in.ts` the machines that need no turns.
 * The rules are in spec/protocol/machine.md.
 */

import { mark } from '../../assert.ts';
import { hex, utf8 } from '../../brand.ts';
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
import { paidHiddenSlots } from '../jobs/hidden-jobs.ts';
import { jobEscrow, openJob } from '../jobs/order.ts';
import { hiddenRules } from '../jobs/record.ts';
import { pricingOf } from '../pricing.ts';
import type { StateCursor } from '../state.ts';
import { deliver, failureOf } from './delivery.ts';
import {
  changeMachine,
  enqueue,
  type LedgerTask,
  type MachineLedger,
  machineLedger,
  type TurnTask,
  takeBatch,
} from './store.ts';
import { computeLossExponent, finishing, taskJob, turnLossExponent } from './task.ts';
import { closeTurn, openTurn } from './turns.ts';

/** Turns that may run at once. With the computations they stay below what raises the fee of jobs. */
const turnCountMax = 256;

type ComputeTask = Exclude<LedgerTask, TurnTask>;

/** Ends a block: applies the tasks among the jobs that ended, sends what is due, and orders new tasks. */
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
    else endComputation(ledger, task, job, value);
  }
  wake(ledger, block.parent.timeMs);
  const leaders = faultyMax(rules.seats.length) + 1;
  drawRandom(
    ledger,
    block.beacon,
    (height) => leadersSince(cursor, block, height, leaders) >= leaders,
  );
  // A job of the last block of an epoch would be drawn from other seats.
  const epoch = cursor.epoch();
  if (epoch !== null && block.timeMs >= epoch.endMs) return;
  for (let room = blockJobCountMax - cursor.ordered().length; room > 0; room--) {
    if (ledger.counts().turns >= turnCountMax || cursor.open().length >= openJobCountMax) return;
    const name = dequeue(ledger);
    if (name === null) return;
    const task = ledger.task(name).get();
    if (task === null) orderTurn(ledger, block, name);
    else orderComputation(ledger, block, task as ComputeTask);
  }
}

/** The machine or task that has waited longest. */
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

/** @see spec/protocol/machine.md U22 */
function endTurn(
  ledger: MachineLedger,
  turn: TurnTask,
  { id, record, hidden }: EndedJob,
  value: Uint8Array | null,
): void {
  mark('U22');
  const { cursor, rules, credit } = ledger;
  if (record.reason === 'LANE_CONTRADICTION')
    changeMachine(ledger, turn.machine, { suspended: true });
  const outcomes = value && tryDecode(turnResultCodec, value);
  const tokens = closeTurn(ledger, turn, outcomes ?? failureOf('TURN_FAILED', record.reason));
  // Seats must not earn more by abstaining than by working.
  if (outcomes === null) {
    credit(builtInAddress('null'), tokens);
    return;
  }
  const lane = hidden[0]!;
  const worked = paidHiddenSlots(lane, hiddenRules(id, record, rules.genesis.parameters, 0));
  const seats = seatsOf(cursor, record.plan!, rules);
  const keys = (worked.length > 0 ? worked : lane.slots).map(({ seat }) => seats[seat]!.publicKey);
  const shares = pricingOf(rules).share(tokens, keys.length);
  for (const [place, key] of keys.entries()) credit(key, shares[place]!);
}

function orderComputation(ledger: MachineLedger, block: BlockContext, task: ComputeTask): void {
  const { job, kind } = task;
  const held = ledger.batch(task.answer);
  const batch = held.get()!;
  const escrow = jobEscrow(job, ledger.rules);
  // There may be more seats than when it was asked for.
  if (batch.budget < escrow) {
    failComputation(ledger, task, 'MESSAGE_BUDGET');
    return;
  }
  held.set({ ...batch, budget: batch.budget - escrow });
  openJob(ledger.cursor, job, block, block.parent, {
    ...{ tier: kind === 'finish' ? 'ledger' : 'exact', spare: 0, escrow, submitter: batch.payer },
    lossExponent: computeLossExponent(job, block),
  });
}

function endComputation(
  ledger: MachineLedger,
  task: ComputeTask,
  { id, record }: EndedJob,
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

/** Sends random numbers to those who asked at a height that is old enough. */
export function drawRandom(
  ledger: MachineLedger,
  beacon: Uint8Array,
  isOld: (height: number) => boolean,
): void {
  const waiting = ledger.random().get() ?? [];
  const young = waiting.findIndex(({ height }) => !isOld(height));
  if (waiting.length === 0 || young === 0) return;
  ledger.random().set(young < 0 ? null : waiting.slice(young));
  for (const { answer } of young < 0 ? waiting : waiting.slice(0, young))
    sendHeld(ledger, answer, jsonValue(hex(hash('random', beacon, answer))));
}

function sendHeld(
  ledger: MachineLedger,
  number: number,
  value: CarriedValue,
  method = 'answer',
): void {
  const batch = takeBatch(ledger, number);
  deliver(ledger, { ...batch, messages: [{ ...batch.messages[0]!, method, value }] });
}
