/** Searches the journal, backward, for the transitions whose input may have a message for one row. */
import { isDue, type Paced, pause } from '../../../protocol/pace.ts';
import {
  type RowMessagesView,
  rowChangeCountMax,
  searchedInputBytesMax,
} from '../../api-schema/routes/tables.ts';
import { runInSlices } from '../../base/async.ts';
import { recordOfReceipt } from '../tables/journal/journal.ts';
import type { NodeTables } from '../tables/node-tables.ts';
import { type RowSearch, searchLimits } from './row-changes.ts';

/** The start of a JSON array with a string, up to the string's end or its first escape. */
const keyPattern = /\[\s*(?="([^"\\]{0,200})(["\\]))/g;

/** Never false if a line has the key, however it is spelled. A group's log has its lines as they are. */
function* mayAddress(input: Uint8Array, key: string): Paced<boolean> {
  for (const [, start, end] of new TextDecoder().decode(input).matchAll(keyPattern)) {
    if (end === '"' ? key === start : key.startsWith(start!)) return true;
    if (isDue()) yield pause;
  }
  return false;
}

export async function searchRowMessages(
  journal: Pick<NodeTables['journal'], 'receiptBefore' | 'input'>,
  { table, head, key, before }: Omit<RowSearch, 'store'>,
  signal: AbortSignal,
  limits = { ...searchLimits, bytes: 8 * searchedInputBytesMax },
): Promise<RowMessagesView> {
  const endMs = performance.now() + limits.ms;
  const found = {
    candidates: [] as number[],
    reached: Math.min(before, head.transitions),
    missing: 0,
  };
  for (let count = 1, bytes = 0; found.reached > 0; count++) {
    signal.throwIfAborted();
    const receipt = await journal.receiptBefore(table, found.reached);
    if (receipt === null) return { ...found, end: 'expiry' };
    const { number, outcome, batch, each, endedHeight } = recordOfReceipt(receipt);
    found.missing += found.reached - 1 - number;
    // No transition completes in the block that creates its table.
    if (endedHeight <= head.createdHeight) break;
    found.reached = number;
    if (outcome.kind === 'done' && each !== null) found.candidates.push(number);
    else if (outcome.kind === 'done' && batch !== null) {
      const input = batch.bytes > searchedInputBytesMax ? null : await journal.input(table, number);
      bytes += input?.length ?? 0;
      if (input === null || (await runInSlices(mayAddress(input, key), signal)))
        found.candidates.push(number);
    }
    const isSpent =
      count >= limits.transitions || bytes >= limits.bytes || performance.now() >= endMs;
    if (number > 0 && (isSpent || found.candidates.length === rowChangeCountMax))
      return { ...found, end: 'limit' };
  }
  return { ...found, end: 'creation' };
}
