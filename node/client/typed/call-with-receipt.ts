/** Runs one transaction or scan as the typed client does, and keeps the receipt of the transition that ended it. */
import type { CallWriterOptions } from '../tables/calls/network.ts';
import type { TableSession } from '../tables/session.ts';
import type { StartedScan, TableAccess } from './access.ts';
import {
  attemptTransaction,
  type OnceOptions,
  type OperationOutcome,
  untilFinish,
} from './calls.ts';
import { provableCalls } from './provable-calls.ts';

export type SingleCall = Pick<CallWriterOptions, 'fuel' | 'ticket'> & {
  readonly kind: 'transaction' | 'scan';
  readonly operation: string;
  readonly input: unknown;
  readonly once?: OnceOptions;
  readonly onScanStarted?: (scan: StartedScan) => void;
};

/** `receipt` is that of the call's order, or of the scan's finish. */
export async function callWithReceipt(
  session: TableSession,
  table: Uint8Array,
  { kind, operation, input, once, onScanStarted, ...writerOptions }: SingleCall,
): Promise<{ readonly outcome: OperationOutcome; readonly receipt: Uint8Array }> {
  const { send } = provableCalls(session, table, writerOptions);
  let receipt: Uint8Array | undefined;
  const access: Pick<TableAccess, 'send' | 'finish'> = {
    send: async (line, options) => {
      const sent = await send(line, options);
      receipt = sent.receipt;
      return sent;
    },
    finish: async (scan, deadline) => {
      onScanStarted?.(scan);
      const { awaitFinish } = await import('./finish.ts');
      const finished = await awaitFinish(session, table, scan, deadline);
      receipt = finished.receipt;
      return finished;
    },
  };
  const sender = kind === 'scan' ? untilFinish(access) : access;
  return { outcome: await attemptTransaction(sender, operation, input, once), receipt: receipt! };
}
