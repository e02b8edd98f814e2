/**
 * The turns of machines: plans them, groups them into shared lanes, and applies a lane's result.
 *
 * A *turn* is one run of a machine's program on its waiting messages. A message takes three blocks:
 *
 * 1. A transaction's update puts it into an inbox (`delivery.ts`, `inbox.ts`). At the end of that
 *    block, `../task-scheduler.ts` begins the turns of waiting machines, several to a job.
 * 2. The next block draws the job's lane, as for any job.
 * 3. Its seats commit, name and publish. The published value is the result of the turns, and is applied
 *    when the job ends (`outcome.ts`). What it sends can begin further turns in the same block.
 *
 * No block runs a program. If all seats of a lane lie, they can give their machines a wrong state and
 * give away what they hold, but nothing more: every update is checked by `../../machine/update.ts`.
 *
 * `store.ts` defines the state, and `../task-payment.ts` pays the seats. `built-in.ts` has the machines that
 * need no turns, with `compute.ts` and `answers.ts` for the calls that they answer later. The rules are
 * in spec/protocol/machine.md.
 */
import { mark } from '../../assert.ts';
import { hex } from '../../bytes.ts';
import { tryDecode } from '../../codec/codec.ts';
import { jobId } from '../../job/job.ts';
import {
  laneFuelUsedMax,
  laneResultCodec,
  laneTurnCountMax,
  outcomeWeight,
  type SharedTurn,
  sharedBatchCountMax,
  type TurnOutcome,
} from '../../machine/shared-lane.ts';
import { turnResultCodec } from '../../machine/turn.ts';
import type { Batch } from '../../machine/value.ts';
import {
  batchWeight,
  messagesWeight,
  resultWeightMax,
  turnWeight,
  updateFee,
  updateWeight,
} from '../../machine/weight.ts';
import { batchFuelMax } from '../../params.ts';
import type { BlockContext } from '../context.ts';
import { jobFaultCode, survives } from '../item-fault.ts';
import type { JobRecord } from '../job-record.ts';
import { planOf } from '../jobs/draw.ts';
import { openJob } from '../jobs/order.ts';
import type { SharedTask, TurnTask } from '../tasks/store.ts';
import { batchMs, taskJob, turnLossExponent } from '../tasks/task.ts';
import { failureOf } from './access.ts';
import { failAtFault } from './faults.ts';
import { inTurnOrder, removeWaiting, waitingAt, waitingCount } from './inbox.ts';
import {
  type AnyOutcome,
  applyOutcome,
  becomeIdle,
  fail,
  failedOutcome,
  startFailure,
  turnInput,
} from './outcome.ts';
import {
  type BatchFailure,
  changeMachine,
  type MachineLedger,
  type MachineStore,
  takeBatch,
} from './store.ts';

/** The maximum number of programs in one lane, which is how many a sandbox keeps loaded. */
const laneProgramCountMax = 8;
/** The weight per waiting batch whenever a whole inbox is read or written. */
const waitingWeight = 2;

type LaneTurn = SharedTask['turns'][number];

/** A turn that has no lane yet. */
export type PlannedTurn = {
  readonly turn: LaneTurn;
  /** Turns in the same group can share a lane; null for a turn that must run alone. */
  readonly group: string | null;
  readonly terms: Pick<JobRecord, 'lossExponent' | 'adversary'>;
  readonly rate: bigint;
  /** The number of seats in its lane. */
  readonly perLane: number;
  /** The weight of its batches. */
  readonly weight: number;
};

/**
 * Chooses the batches for a machine that was taken from the queue, and fails those that may not run.
 * Returns null if no batch is left.
 * @param limit - The block weight at which no further batch is considered.
 * @see spec/protocol/machine.md F32
 */
export function planTurn(
  ledger: MachineLedger,
  address: Uint8Array,
  limit: number,
): PlannedTurn | null {
  mark('F32');
  const { cursor, rules, price } = ledger;
  const load = cursor.load!;
  const machine = ledger.machine(address).get()!;
  const terms = {
    lossExponent: turnLossExponent(machine, ledger.height),
    adversary: machine.adversary,
  };
  const plan = planOf({ ...terms, tier: 'ledger', subtasks: 1 }, rules.seats.length, 0);
  const rate = price * BigInt(plan.perLane);
  const order = inTurnOrder(waitingAt(ledger, address));
  const batches: number[] = [];
  const refused = new Map<number, BatchFailure>();
  let weight = turnWeight;
  for (const [at, { batch: number }] of order
    .slice(0, order[0]!.isUpgrade ? 1 : sharedBatchCountMax)
    .entries()) {
    const batch = ledger.batch(number).get()!;
    const own = batchWeight + messagesWeight(batch.messages);
    if (at > 0 && (load.weight >= limit || weight + own > resultWeightMax)) break;
    const failure = startFailure(ledger, batch, rate);
    if (failure === null) batches.push(number);
    else refused.set(number, failure);
    weight += own;
    load.weight += failure === null ? Math.floor(own / 8) : own;
  }
  // Charged only now; otherwise a long inbox would use up the backlog share of a full block, and each
  // of its turns would have a single batch.
  load.weight += turnWeight + waitingWeight * order.length;
  // A returned batch may arrive in this inbox. The inbox is not empty yet, so that does not enqueue the
  // machine.
  for (const [number, failure] of refused)
    fail(ledger, address, takeBatch(ledger, number), failure);
  if (refused.size > 0) removeWaiting(ledger, address, new Set(refused.keys()));
  if (batches.length === 0) {
    becomeIdle(ledger, address);
    return null;
  }
  const { upgrade } = ledger.batch(batches[0]!).get()!;
  const { program, hints = [], isProven, isAlone } = machine;
  const isSingle = upgrade !== null || !isProven || isAlone;
  return {
    turn: { machine: address, program: upgrade ?? program, batches, tokens: 0n, hints },
    group: isSingle ? null : `${plan.adversarial}/${plan.perLane}`,
    terms,
    rate,
    weight,
    perLane: plan.perLane,
  };
}

/** Whether a turn can join the turns of a lane. @see spec/protocol/machine.md F33 */
export function canJoin(lane: readonly PlannedTurn[], next: PlannedTurn): boolean {
  if (next.group === null || next.group !== lane[0]!.group || lane.length >= laneTurnCountMax)
    return false;
  const all = [...lane, next];
  const programs = new Set(all.map(({ turn }) => programName(turn)));
  const weight = all.reduce((sum, one) => sum + one.weight, 0);
  return programs.size <= laneProgramCountMax && weight <= resultWeightMax;
}

// Cached, because each turn of a lane is compared with every later one.
const programNames = new WeakMap<Uint8Array, string>();

function programName({ program }: LaneTurn): string {
  const name = programNames.get(program) ?? hex(program);
  programNames.set(program, name);
  return name;
}

/** Orders the job for the turns of a lane, with the smallest of their losses. */
export function orderLane(
  ledger: MachineLedger,
  block: BlockContext,
  lane: readonly PlannedTurn[],
): void {
  mark('F33');
  const { cursor, timeMs } = ledger;
  const turns = lane.map(({ turn }) => ({ ...turn, tokens: cursor.tokens(turn.machine) }));
  const [{ machine, program }, { terms, rate }] = [turns[0]!, lane[0]!];
  const job = taskJob(ledger, {
    program,
    adversary: terms.adversary,
    lossExponent: ledger.machine(machine).get()!.lossExponent,
    fuelItem: laneFuelUsedMax + 2n * batchFuelMax,
    slowItemMs: batchMs * Math.min(turns.length, Number(laneFuelUsedMax / batchFuelMax)),
  });
  const id = jobId(job);
  ledger.task(id).set({ kind: 'shared', job, turns, timeMs, rate });
  ledger.count('turns');
  for (const turn of turns) changeMachine(ledger, turn.machine, { turn: id });
  const lossExponent = Math.max(...lane.map((one) => one.terms.lossExponent));
  openJob(cursor, job, block, block.parent, { tier: 'ledger', lossExponent, submitter: machine });
}

/** The input of a lane's turns. It is the same in every state in which the lane is open. */
export function laneInput(
  store: MachineStore,
  task: SharedTask,
  price: bigint,
): readonly SharedTurn[] {
  return task.turns.map((turn) => ({
    ...turnInput(store, { ...task, ...turn }, price),
    hints: turn.hints,
  }));
}

/** A turn that began before the rules changed is treated as a lane with one turn. */
export function turnsOf(task: SharedTask | TurnTask): readonly LaneTurn[] {
  return task.kind === 'shared' ? task.turns : [{ ...task, program: task.job.program, hints: [] }];
}

/** A lane that has ended, with everything needed to apply it. */
export type EndedLane = {
  readonly task: SharedTask | TurnTask;
  readonly result: readonly TurnOutcome[] | null;
  readonly weight: number;
};

/**
 * Reads what a lane's seats published. A value that honest seats would never produce counts as no
 * result.
 */
export function readLane(
  store: MachineStore,
  task: SharedTask | TurnTask,
  value: Uint8Array | null,
): EndedLane {
  const turns = turnsOf(task);
  const batchAt = (number: number): Batch => store.batch(number).get()!;
  const outcomes = value && task.kind === 'turn' ? tryDecode(turnResultCodec, value) : null;
  const results =
    task.kind === 'turn'
      ? outcomes && [{ outcomes, hints: [] }]
      : value && tryDecode(laneResultCodec, value);
  const done = turns
    .slice(0, results?.length ?? 0)
    .map(({ batches }, at) => ({ batches, ...results![at]! }));
  const weights = done.flatMap(({ batches, outcomes: all }) =>
    all
      .slice(0, batches.length)
      .map((outcome, at) => outcomeWeight(outcome, batchAt(batches[at]!))),
  );
  const weight = weights.reduce((sum, one) => sum + one, turnWeight * done.length);
  const first = results?.[0]?.outcomes[0];
  const isLight =
    task.kind === 'turn' ||
    weight <= resultWeightMax ||
    (weights.length === 1 &&
      (first?.kind !== 'applied' || updateWeight(first.update) <= resultWeightMax));
  const inboxes = turns.reduce(
    (sum, { machine }) =>
      sum + turnWeight + waitingWeight * waitingCount(store.machine(machine).get()!),
    0,
  );
  if (results !== null && isLight) return { task, result: results, weight: weight + inboxes };
  const failing = turns.length > 1 ? [] : turns[0]!.batches;
  const lost = failing.reduce(
    (sum, one) => sum + batchWeight + messagesWeight(batchAt(one).messages),
    0,
  );
  return { task, result: null, weight: lost + inboxes };
}

/**
 * Applies the end of a lane.
 * @param reason - Why its job ended.
 * @returns The tokens that its batches pay.
 * @see spec/protocol/machine.md F35, F36
 */
export function applyLane(
  ledger: MachineLedger,
  { task, result }: EndedLane,
  reason: string,
): bigint {
  mark(result === null ? 'F36' : 'F35');
  const turns = turnsOf(task);
  const isSuspect = reason === 'LANE_CONTRADICTION' || reason === jobFaultCode;
  // A turn keeps the rules under which it was ordered, and earlier rules did not charge for weight.
  const unit = task.kind === 'shared' ? ledger.price : 0n;
  let paid = 0n;
  const waiting: Uint8Array[] = [];
  for (const [at, turn] of turns.entries()) {
    const own = result?.[at];
    const { machine: address, batches } = turn;
    if (isSuspect) changeMachine(ledger, address, { suspended: true });
    if (result === null) changeMachine(ledger, address, { isProven: false });
    if (own !== undefined) changeMachine(ledger, address, { isProven: true, hints: own.hints });
    else if (result !== null || turns.length > 1) {
      waiting.push(address);
      continue;
    }
    const outcomes =
      own?.outcomes ?? batches.map(() => failedOutcome(failureOf('TURN_FAILED', reason)));
    // Nobody is charged for a bug in the ledger.
    paid += applyTurn(ledger, turn, outcomes, reason === jobFaultCode ? 0n : task.rate, unit);
  }
  for (const address of waiting.reverse()) {
    changeMachine(ledger, address, { turn: null });
    ledger.queue(ledger.count('head', -1) - 1).set(address);
  }
  return paid;
}

function applyTurn(
  ledger: MachineLedger,
  { machine: address, batches }: LaneTurn,
  outcomes: readonly AnyOutcome[],
  rate: bigint,
  unit: bigint,
): bigint {
  const taken = new Set<number>();
  let paid = 0n;
  for (const [at, outcome] of outcomes.slice(0, batches.length).entries()) {
    const number = batches[at]!;
    let applied = { cost: 0n, continues: false };
    const isSound = survives(ledger.cursor, () => {
      const fee = outcome.kind === 'applied' ? updateFee(outcome.update, unit) : 0n;
      applied = applyOutcome(ledger, address, takeBatch(ledger, number), outcome, rate, fee);
    });
    taken.add(number);
    if (!isSound) {
      failAtFault(ledger, address, number);
      break;
    }
    paid += applied.cost;
    if (!applied.continues) break;
  }
  removeWaiting(ledger, address, taken);
  changeMachine(ledger, address, { revision: ledger.machine(address).get()!.revision + 1 });
  becomeIdle(ledger, address);
  return paid;
}
