/** Ends batches whose handling has run into a bug, so that no bug is run into again and again. */
import { total } from '../../machine/value.ts';
import { jobFaultCode, survives } from '../item-fault.ts';
import { failureOf, giveBack } from './delivery.ts';
import { removeWaiting } from './inbox.ts';
import { changeMachine, type MachineLedger, takeBatch } from './store.ts';
import { becomeIdle } from './turns.ts';

/** The last resort: its tokens go back, its capabilities are lost, and nobody is told. */
export function dropBatch(ledger: MachineLedger, number: number): void {
  const { from, payer, budget, messages } = takeBatch(ledger, number);
  ledger.credit(from, total(messages.map(({ tokens }) => tokens)));
  ledger.credit(payer, budget);
}

/**
 * Suspends a machine, and fails one of its batches, which the caller takes out of the inbox. The others
 * fail when the next turn begins. That alone would not do: an upgrade runs on a suspended machine too.
 * @see spec/protocol/four.md F24
 */
export function failAtFault(ledger: MachineLedger, address: Uint8Array, number: number): void {
  const lastFailure = failureOf(jobFaultCode);
  changeMachine(ledger, address, { suspended: true, lastFailure });
  if (!survives(ledger.cursor, () => giveBack(ledger, takeBatch(ledger, number), lastFailure)))
    dropBatch(ledger, number);
}

/** The same for a turn that cannot begin or end, by its first batch. */
export function abandonTurn(ledger: MachineLedger, address: Uint8Array, first: number): void {
  failAtFault(ledger, address, first);
  removeWaiting(ledger, address, new Set([first]));
  becomeIdle(ledger, address);
}
