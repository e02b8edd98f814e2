/** Begins the turn of a machine, and applies its outcome. */
import { mark } from '../../assert.ts';
import { jobId } from '../../job/job.ts';
import { builtInAddress } from '../../machine/capability.ts';
import {
  type BatchOutcome,
  batchFuelMax,
  type TurnInput,
  turnBatchCountMax,
} from '../../machine/turn.ts';
import { costOf, spendable } from '../../machine/update.ts';
import type { Batch } from '../../machine/value.ts';
import { taskJob } from '../tasks/task.ts';
import { accessFailure, applyUpdate, failureOf, giveBack } from './delivery.ts';
import { inTurnOrder, waitingCount } from './inbox.ts';
import {
  type BatchFailure,
  changeMachine,
  enqueue,
  type MachineLedger,
  type MachineStore,
  type TurnTask,
  takeBatch,
} from './store.ts';

/**
 * Begins a turn of a machine that was taken from the queue; null if none of its first batches may run.
 * @see spec/protocol/machine.md U19
 */
export function openTurn(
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

/** Why a batch may not be part of a turn that begins now, or null. */
export function startFailure(
  ledger: MachineLedger,
  batch: Batch,
  rate: bigint,
): BatchFailure | null {
  const isPaid = spendable(batch, ledger.price) >= rate;
  return accessFailure(ledger, batch) ?? (isPaid ? null : failureOf('MESSAGE_BUDGET'));
}

/** The input of a turn. It is the same in every state in which the turn is open. */
export function turnInput(
  store: MachineStore,
  { job, machine, batches, tokens, timeMs, rate }: Omit<TurnTask, 'kind'>,
  price: bigint,
): TurnInput {
  const isLater = (key: string): boolean =>
    BigInt(/^returned\/(\d+)$/.exec(key)?.[1] ?? 0) > job.nonce;
  const entry = (key: string) => (isLater(key) ? null : store.entry(machine, key).get());
  const owner = { address: machine, isAccount: false, tokens, entry, price };
  return { owner, batches: batches.map((number) => store.batch(number).get()!), timeMs, rate };
}

/**
 * Ends a turn with the outcomes that were accepted, or with the failure of all its batches.
 * @returns The tokens that the batches pay for it.
 * @see spec/protocol/machine.md U21
 */
export function closeTurn(
  ledger: MachineLedger,
  { job, machine: address, batches, rate }: TurnTask,
  result: readonly BatchOutcome[] | BatchFailure,
): bigint {
  mark('U21');
  let paid = 0n;
  for (const [at, number] of batches.entries()) {
    const outcome = 'code' in result ? failedOutcome(result) : result[at];
    if (outcome === undefined) break;
    const { cost, goesOn } = applyOutcome(
      ledger,
      address,
      takeWaiting(ledger, address, number),
      outcome,
      rate,
    );
    paid += cost;
    if (!goesOn) break;
  }
  ledger.task(jobId(job)).set(null);
  ledger.count('turns', -1);
  changeMachine(ledger, address, { revision: ledger.machine(address).get()!.revision + 1 });
  becomeIdle(ledger, address);
  return paid;
}

export type AnyOutcome = BatchOutcome | ReturnType<typeof failedOutcome>;

/** The outcome of a batch whose turn has no result. */
export function failedOutcome(failure: BatchFailure) {
  return { kind: 'failed', fuel: batchFuelMax, ...failure } as const;
}

/**
 * Applies an outcome to its batch. Returns what the batch pays its seats, and whether later outcomes
 * are still valid.
 * @param fee - The fee for the weight of the update.
 */
export function applyOutcome(
  ledger: MachineLedger,
  address: Uint8Array,
  whole: Batch,
  outcome: AnyOutcome,
  rate: bigint,
  fee = 0n,
): { readonly cost: bigint; readonly goesOn: boolean } {
  const cost = costOf(whole, outcome.fuel, rate, ledger.price);
  const batch = { ...whole, budget: whole.budget - cost };
  if (outcome.kind === 'failed') {
    fail(ledger, address, batch, failureOf(outcome.code, outcome.detail, outcome.at));
    return { cost, goesOn: true };
  }
  const isPaid = cost + fee <= spendable(whole, ledger.price);
  const barred = accessFailure(ledger, batch) ?? (isPaid ? null : failureOf('MESSAGE_BUDGET'));
  const rest = { ...batch, budget: batch.budget - fee };
  const code = barred?.code ?? applyUpdate(ledger, address, outcome.update, rest);
  if (code !== null) fail(ledger, address, batch, barred ?? failureOf(code));
  else if (batch.upgrade !== null) changeMachine(ledger, address, { program: batch.upgrade });
  if (code === null && fee > 0n) ledger.credit(builtInAddress('null'), fee);
  // Later outcomes depend on this one, so if it was refused, their batches run again.
  return { cost, goesOn: code === null };
}

export function becomeIdle(ledger: MachineLedger, address: Uint8Array): void {
  changeMachine(ledger, address, { turn: null });
  if (waitingCount(ledger.machine(address).get()!) > 0) enqueue(ledger, address);
}

function takeWaiting(store: MachineLedger, address: Uint8Array, number: number): Batch {
  const { inbox } = store.machine(address).get()!;
  changeMachine(store, address, { inbox: inbox.filter(({ batch }) => batch !== number) });
  return takeBatch(store, number);
}

export function fail(
  ledger: MachineLedger,
  address: Uint8Array,
  batch: Batch,
  lastFailure: BatchFailure,
): void {
  changeMachine(ledger, address, { lastFailure });
  giveBack(ledger, batch, lastFailure);
}
