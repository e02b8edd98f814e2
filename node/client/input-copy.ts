/** Reads a reader's own copy of an input as the program of a receipt does, for the audit to compare. */

import { InputError } from '../../protocol/input/error.ts';
import { blobCid } from '../../protocol/merkle/blob.ts';
import { claimedJob } from '../../protocol/receipt/bundle.ts';
import type { InputCopy } from '../../protocol/receipt/question.ts';
import { ProgramError } from '../../protocol/wasm/error.ts';
import { ClientError } from '../program/error.ts';
import { filesInput, type InputFile } from '../program/input.ts';
import { SqlError } from '../sql/error.ts';
import { sqlQuestionOf } from '../sql/question.ts';

/**
 * @param keep - Gets each item, for a reader who wants to execute some again.
 * @param supplied - The program, if the receipt only names it.
 */
export async function readInputCopy(
  receiptBytes: Uint8Array,
  files: readonly InputFile[],
  signal?: AbortSignal,
  keep?: (item: Uint8Array) => Promise<void>,
  supplied?: Uint8Array,
): Promise<InputCopy> {
  const cids: Uint8Array[] = [];
  const receipt = claimedJob(receiptBytes, [supplied]);
  // The audit says what is wrong with each.
  if (receipt === null || receipt.lacking !== null || receipt.input.kind === 'generated')
    return { cids };
  const { parameters, input } = receipt;
  try {
    const sql = sqlQuestionOf(receipt.program, parameters);
    const copy =
      sql === null ? filesInput(files) : (await import('../sql/copy.ts')).sqlInputCopy(sql, files);
    const read = await copy.read(
      { program: receipt.program, parameters, signal },
      async ({ bytes }) => {
        await keep?.(bytes);
        // One item too many is enough, also of an input without an end.
        return cids.push(blobCid(bytes)) <= input.items;
      },
    );
    return { cids, notes: [...(read.reading === null ? [] : [read.reading]), ...read.notes] };
  } catch (error) {
    const isUnread = error instanceof ClientError && /^INPUT_(EMPTY|DAMAGED)$/.test(error.code);
    if (
      error instanceof InputError ||
      error instanceof ProgramError ||
      error instanceof SqlError ||
      isUnread
    )
      return { refusal: error.message };
    throw error;
  }
}
