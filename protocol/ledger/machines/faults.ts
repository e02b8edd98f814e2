/** Ends batches whose handling hit a bug, so that the same bug is not triggered repeatedly. */
import { total } from '../../big-integers.ts';
import { jobFaultCode, survives } from '../item-fault.ts';
import { failureOf } from './access.ts';
import { giveBack } from './delivery.ts';
import { removeWaiting } from './inbox.ts';
import { becomeIdle } from './outcome.ts';
import { changeMachine, type MachineLedger, takeBatch } from './store.ts';

/** The last resort: the batch's tokens are refunded, its capabilities are lost, and no notice is sent. */
export function dropBatch(ledger: MachineLedger, number: number): void {
  const { from, payer, budget, messages } = takeBatch(ledger, number);
  ledger.credit(from, total(messages.map(({ tokens }) => tokens)));
  ledger.credit(payer, budget);
}

/**
 * Suspends a machine and fails one of its batches, which the caller removes from the inbox. The other
 * batches fail when the next turn begins. Suspending alone would not be enough, because an upgrade
 * runs even on a suspended machine.
 * @see spec/protocol/ledger.md F24
 */
export function failAtFault(ledger: MachineLedger, address: Uint8Array, number: number): void {
  const lastFailure = failureOf(jobFaultCode);
  changeMachine(ledger, address, { suspended: true, lastFailure });
  if (!survives(ledger.cursor, () => giveBack(ledger, takeBatch(ledger, number), lastFailure)))
    dropBatch(ledger, number);
}

/** Handles a turn that cannot begin or end in the same way, by failing its first batch. */
export function abandonTurn(ledger: MachineLedger, address: Uint8Array, first: number): void {
  failAtFault(ledger, address, first);
  removeWaiting(ledger, address, new Set([first]));
  becomeIdle(ledger, address);
}
