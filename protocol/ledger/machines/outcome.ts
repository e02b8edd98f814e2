/** Decides whether a batch may join a turn, and applies the batch's outcome. */

import { builtInAddress } from '../../crypto/built-in-addresses.ts';
import type { BatchOutcome, TurnInput } from '../../machine/turn.ts';
import { costOf, spendable } from '../../machine/update.ts';
import type { Batch } from '../../machine/value.ts';
import { type Cid, formatCid } from '../../merkle/cid.ts';
import { batchFuelMax } from '../../params.ts';
import { logAdmin } from '../events.ts';
import { enqueue } from '../tasks/queue.ts';
import type { TurnTask } from '../tasks/store.ts';
import { accessFailure, failureOf } from './access.ts';
import { applyUpdate, giveBack } from './delivery.ts';
import { waitingCount } from './inbox.ts';
import {
  type BatchFailure,
  changeMachine,
  type MachineLedger,
  type MachineStore,
} from './store.ts';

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
): { readonly cost: bigint; readonly continues: boolean } {
  const cost = costOf(whole, outcome.fuel, rate, ledger.price);
  const batch = { ...whole, budget: whole.budget - cost };
  if (outcome.kind === 'failed') {
    fail(ledger, address, batch, failureOf(outcome.code, outcome.detail, outcome.at));
    return { cost, continues: true };
  }
  const isPaid = cost + fee <= spendable(whole, ledger.price);
  const refusal = accessFailure(ledger, batch) ?? (isPaid ? null : failureOf('MESSAGE_BUDGET'));
  const rest = { ...batch, budget: batch.budget - fee };
  const code = refusal?.code ?? applyUpdate(ledger, address, outcome.update, rest);
  if (code !== null) fail(ledger, address, batch, refusal ?? failureOf(code));
  else if (batch.upgrade !== null) {
    changeMachine(ledger, address, { program: batch.upgrade });
    logAdmin(ledger.cursor, address, batch.from, 'upgrade', {
      program: formatCid(batch.upgrade as Cid),
    });
  }
  if (code === null && fee > 0n) ledger.credit(builtInAddress('null'), fee);
  // Later outcomes depend on this one, so if it was refused, their batches run again.
  return { cost, continues: code === null };
}

export function becomeIdle(ledger: MachineLedger, address: Uint8Array): void {
  changeMachine(ledger, address, { turn: null });
  if (waitingCount(ledger.machine(address).get()!) > 0) enqueue(ledger, address);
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
