/** Compares the receipt of a transition with the reader's batch, and runs the transition again. */
import { sameBytes } from '../../../protocol/brand.ts';
import type { TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { type CheckOutcome, holds, untold } from '../../../protocol/receipt/finding.ts';
import type { TableAudit } from '../../../protocol/receipt/table-audit.ts';
import { oneBatch } from '../../client/tables/batch.ts';
import { reexecuteTransition } from '../../client/tables/reexecute.ts';
import { createExecutor } from '../../executor/pool.ts';
import { folderFiles } from '../../program/files.ts';
import { findFiles } from '../../program/find-files.ts';
import type { Context } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { type NodeValues, openClient, scratchFolder } from './connect.ts';
import { messagesIn } from './table-file.ts';
import { withFinding } from './verify-table.ts';

type TransitionChecks = NodeValues & {
  readonly input: Parameters<typeof findFiles>[0];
  /** The transition is run whole, whatever the number is. */
  readonly reexecute?: number | undefined;
};

/** @param program - The reader's copy, which he has compared. */
export async function checkTransition(
  audit: TableAudit,
  program: Uint8Array | null,
  values: TransitionChecks,
  context: Context,
): Promise<TableAudit> {
  const { proved } = audit;
  if (proved === null) return audit;
  if (proved.kind === 'row')
    throw usageError(
      'the proof of a row has no batch, and nothing to run again',
      'Leave out --input and --reexecute; they are for the receipt of a transition.',
    );
  const compared =
    values.input.length === 0 ? null : await sameBatch(proved.record, values, context);
  const known = compared === null ? audit : withFinding(audit, 'same-input', compared);
  if (known.proved === null || values.reexecute === undefined) return known;
  const scratch = scratchFolder(context);
  const executor = await createExecutor({ readable: [scratch], children: 1 });
  context.onExit(() => executor.close());
  const again = await reexecuteTransition(proved.table, proved.record, {
    ...{ node: await openClient(values, context), executor, files: folderFiles(scratch) },
    ...{ copies: [program, compared?.value].filter((one) => one != null), signal: context.signal },
  });
  return withFinding(known, 'reexecution', again);
}

async function sameBatch(
  { batch, isEdit }: TransitionRecord,
  { input }: TransitionChecks,
  { output, signal }: Context,
): Promise<CheckOutcome<Uint8Array>> {
  const [file, other] = await findFiles(input);
  if (other !== undefined)
    throw usageError('a transition has one batch', 'Give one file with --input.');
  const own = await oneBatch(
    messagesIn(file!, isEdit ? 'value' : 'message', { note: output.note, signal }),
  );
  return own !== null && batch !== null && sameBytes(blobCid(own.bytes), batch.cid)
    ? holds('its batch has the messages of your file, in their order', own.bytes)
    : untold('AUDIT_OTHER_INPUT', 'your file is not the batch of this transition');
}
