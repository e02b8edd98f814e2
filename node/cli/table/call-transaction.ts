/** Runs a transaction or a scan for `table call`, with an id or a ticket, and prints its outcome. */

import { parseJson } from '../../../protocol/json.ts';
import { shellWord, withoutControls } from '../../base/text.ts';
import { batchName } from '../../client/tables/batches/tickets.ts';
import type { CallTicket } from '../../client/tables/calls/network.ts';
import { provedReceipt } from '../../client/tables/read/read.ts';
import type { TableSession } from '../../client/tables/session.ts';
import type { OpenedVersion } from '../../client/typed/access.ts';
import { callWithReceipt, type SingleCall } from '../../client/typed/call-with-receipt.ts';
import type { OperationOutcome } from '../../client/typed/calls.ts';
import { RefusalError } from '../../client/typed/errors.ts';
import { storedJson } from '../../definition/bigints.ts';
import { checkedValue } from '../../verifier/tables/batch.ts';
import { catalogued } from '../connection/transaction.ts';
import type { Context } from '../frame/command.ts';
import { checkTarget, writeTarget } from '../frame/write-files.ts';
import { printResult } from './open.ts';
import { showSplit } from './split-lines.ts';
import { hadNoEffect, superviseTicket, ticketsOf } from './supervise-ticket.ts';
import type { TicketFolder } from './tickets.ts';

export type TableCall = Readonly<Record<'id' | 'receipt' | 'dataDir', string | undefined>> & {
  readonly context: Context;
  readonly session: TableSession;
  readonly address: Uint8Array;
  /** The version at which the command has opened the table. */
  readonly opened: OpenedVersion;
  readonly operation: string;
  readonly input: unknown;
  readonly fuel: bigint | undefined;
  readonly createdMs: number | undefined;
};

type TransactionCall = TableCall & Pick<SingleCall, 'kind'>;

const resumedRefusalWarning =
  'this is the refusal of an earlier attempt; run the command again to make a new one';

/** Equal calls have the same name, unless the table has been deleted and created again between them. */
function callName({ session, address, opened, operation, input }: TableCall): string {
  const { createdMs } = opened.scope;
  const each = `${createdMs} ${operation} ${checkedValue({ input }, operation, null)}`;
  return batchName(session.account, { table: address, cid: null, each, isEdit: false });
}

export async function callTransaction(call: TransactionCall) {
  const { context, id, createdMs } = call;
  if (call.receipt !== undefined) await checkTarget(call.receipt);
  const folder = await ticketsOf(context, call.dataDir);
  if (id === undefined) return callWithTicket(call, folder);
  const earlier = (await folder.isEmpty()) ? undefined : await folder.abandonedCall(callName(call));
  if (earlier !== undefined)
    throw catalogued(
      'TABLE_BATCH_UNFINISHED',
      'an equal call without an id was interrupted and may have been applied, so this one was not sent',
      `To finish that call, run it again without --id. To send this one as a further call, first delete ${shellWord(earlier)}`,
    );
  context.output.repeating(
    () => 'With the same --id and --created-ms, a repeat of this command cannot be applied twice.',
  );
  const { outcome, receipt } = await sendCall(call, { once: { id, createdMs: createdMs! } });
  if (outcome.repeated)
    context.output.note('this id was already applied, so this is its earlier reply');
  await printOutcome(call, outcome, receipt);
}

function sendCall(
  { context, session, address, fuel, operation, input, kind }: TransactionCall,
  protection: Pick<SingleCall, 'once' | 'ticket'>,
) {
  return callWithReceipt(session, address, {
    kind,
    operation,
    input,
    fuel,
    ...protection,
    onScanStarted: ({ id }) => {
      context.output.writing(true);
      context.output.note(`waiting for the scan ${withoutControls(id)}`);
    },
  });
}

/** A ticket protects the call, because an id would limit the length of its reply. */
async function callWithTicket(call: TransactionCall, folder: TicketFolder) {
  const { context } = call;
  const tickets = folder.ofCall(callName(call));
  const ticket = superviseTicket(folder, context, true);
  // A call that stores no ticket has sent nothing, so its outcome is that of an earlier command.
  let repeated = true;
  const set: CallTicket['set'] = (sent) => {
    repeated = false;
    return tickets.set(sent);
  };
  try {
    const { outcome, receipt } = await sendCall(call, { ticket: { get: tickets.get, set } });
    context.output.writing(true);
    if (repeated && !outcome.ok) context.output.warn(resumedRefusalWarning);
    await printOutcome(call, { ...outcome, repeated }, receipt);
    ticket.applied(repeated);
  } catch (error) {
    if (hadNoEffect(error, folder)) ticket.state = 'ended';
    throw error;
  }
}

async function printOutcome(
  { context, session, address, operation, receipt: file }: TableCall,
  { prove, ...ended }: OperationOutcome,
  receipt: Uint8Array,
): Promise<void> {
  const { output } = context;
  if (file !== undefined) {
    // If the proof cannot be saved, the error must not suggest that the call was not applied.
    output.writing(true);
    await writeTarget(file, await prove());
  }
  const number = output.verbose
    ? provedReceipt(session, address, receipt).record.number
    : undefined;
  const outcome = { ...ended, ...(await showSplit(context, session, address, number)) };
  if (!outcome.ok) {
    if (output.json) output.result(outcome, '');
    throw new RefusalError(operation, { ...outcome, reason: withoutControls(outcome.reason) });
  }
  if (!outcome.repeated) output.note(`version ${outcome.version}`);
  const text = storedJson(outcome.reply);
  printResult(context, { ...outcome, reply: parseJson(text) }, [text]);
}
