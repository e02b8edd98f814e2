/** Begins the turn of a machine, and applies its outcome. */
import { mark } from '../../assert.ts';
import { jobId } from '../../job/job.ts';
import {
  type BatchOutcome,
  batchFuelMax,
  type TurnInput,
  turnBatchCountMax,
} from '../../machine/turn.ts';
import { costOf, spendable } from '../../machine/update.ts';
import type { Batch } from '../../machine/value.ts';
import { accessFailure, applyUpdate, failureOf, giveBack } from './delivery.ts';
import { inTurnOrder } from './inbox.ts';
import {
  type BatchFailure,
  changeMachine,
  enqueue,
  type MachineLedger,
  type MachineStore,
  type TurnTask,
  takeBatch,
} from './store.ts';
import { taskJob } from './task.ts';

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
    const isPaid = spendable(batch, ledger.price) >= rate;
    const failure = accessFailure(ledger, batch) ?? (isPaid ? null : failureOf('MESSAGE_BUDGET'));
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
  // Last, because what goes back may come to this inbox.
  for (const [batch, failure] of refused) fail(ledger, address, batch, failure);
  return turn;
}

/** What a turn runs on. It is the same in every state in which the turn is open. */
export function turnInput(
  store: MachineStore,
  { job, machine, batches, tokens, timeMs, rate }: TurnTask,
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
    const outcome =
      'code' in result ? ({ kind: 'failed', fuel: batchFuelMax, ...result } as const) : result[at];
    if (outcome === undefined) break;
    const whole = takeWaiting(ledger, address, number);
    const cost = costOf(whole, outcome.fuel, rate, ledger.price);
    const batch = { ...whole, budget: whole.budget - cost };
    paid += cost;
    if (outcome.kind === 'failed') {
      fail(ledger, address, batch, failureOf(outcome.code, outcome.detail, outcome.at));
      continue;
    }
    const barred = accessFailure(ledger, batch);
    const code = barred?.code ?? applyUpdate(ledger, address, outcome.update, batch);
    if (code !== null) {
      fail(ledger, address, batch, barred ?? failureOf(code));
      // The later outcomes rest on this one: their batches run again.
      break;
    }
    if (batch.upgrade !== null) changeMachine(ledger, address, { program: batch.upgrade });
  }
  ledger.task(jobId(job)).set(null);
  ledger.count('turns', -1);
  changeMachine(ledger, address, { revision: ledger.machine(address).get()!.revision + 1 });
  becomeIdle(ledger, address);
  return paid;
}

function becomeIdle(store: MachineStore, address: Uint8Array): void {
  changeMachine(store, address, { turn: null });
  if (store.machine(address).get()!.inbox.length > 0) enqueue(store, address);
}

function takeWaiting(store: MachineStore, address: Uint8Array, number: number): Batch {
  const { inbox } = store.machine(address).get()!;
  changeMachine(store, address, { inbox: inbox.filter(({ batch }) => batch !== number) });
  return takeBatch(store, number);
}

function fail(
  ledger: MachineLedger,
  address: Uint8Array,
  batch: Batch,
  lastFailure: BatchFailure,
): void {
  changeMachine(ledger, address, { lastFailure });
  giveBack(ledger, batch, lastFailure);
}
