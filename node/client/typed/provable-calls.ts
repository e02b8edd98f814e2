/** Sends transactions to a table on a network, with outcomes that can each be proved alone. */
import type { TableMessage } from '../../verifier/tables/batch.ts';
import { checkTerms } from '../tables/batches/request.ts';
import { type CallWriterOptions, openCalls } from '../tables/calls/network.ts';
import { proveOutcome } from '../tables/read/outcome-proof.ts';
import type { TableSession } from '../tables/session.ts';
import type { WriterSendOptions } from '../tables/write-types.ts';

export function provableCalls(
  session: TableSession,
  table: Uint8Array,
  options: CallWriterOptions,
) {
  checkTerms({ fuel: options.fuel });
  const writer = openCalls(session, table, options);
  const send = async (line: TableMessage, sending: WriterSendOptions) => {
    const outcome = await writer.send(line, sending);
    const prove = async (): Promise<Uint8Array> =>
      (await proveOutcome(session, table, outcome.receipt, outcome.line)).proof;
    return { ...outcome, prove };
  };
  return { send, close: writer.close };
}
