/** Answers a sandbox process's questions about a table's rows, and checks what it sends. Web pages import this too. */
import { largeOrderLimits } from '../../../protocol/table/limits.ts';
import { callCountOf, type PartTask } from '../../../protocol/table/parts/part.ts';
import { keyText, rowValueBytesMax, utf8Length } from '../../../protocol/table/row.ts';
import {
  keyBytes,
  rangeCost,
  rangeQueryOf,
  rowCost,
} from '../../../protocol/table/transact/message.ts';
import type {
  RowWrite,
  SequenceTask,
  SequenceTerms,
} from '../../../protocol/table/transact/sequence.ts';
import type { HostRows, StoredGroup, TransactResult } from '../../base/interfaces.ts';
import type { Answerer } from './channel.ts';

/** Parsed JSON can take 60 times its length in memory, so a question carries only this many writes. */
export const sentWriteCountMax = 16;
/** Enough for those writes and the values before them, even if they consist of escapes. */
const questionLengthMax = 2 * 1024 * 1024;

/** The keys of an order as reads and as writes, and its ranges even if they consist of escapes. */
const footprintsBytesMax = 3 * largeOrderLimits.rowBytes;

function check(isSound: boolean): asserts isSound {
  if (!isSound) throw new Error('the sandbox process has sent something invalid');
}

/** Returns the bytes of the line. */
function checkLine(text: unknown, bytesMax: number): number {
  check(typeof text === 'string' && text.isWellFormed() && !text.includes('\n'));
  const bytes = utf8Length(text);
  check(bytes <= bytesMax);
  return bytes;
}

/**
 * Returns the bytes that an honest child has counted for these writes, at least.
 * @param hasRead - Whether the child reads by itself, so that each write must say what it has read.
 */
function checkWrites(changes: readonly RowWrite[], bytesMax: number, hasRead: boolean): number {
  check(Array.isArray(changes));
  let bytes = 0;
  for (const change of changes) {
    // The parent keeps the whole list, and would not count a further item.
    check(change.length === (hasRead ? 3 : 2));
    const [key, value, before] = change;
    bytes += keyBytes + keyText(key).length + checkLine(value, rowValueBytesMax);
    if (hasRead) {
      check(Array.isArray(before) && before.length === 2 && Number.isSafeInteger(before[1]));
      bytes += checkLine(before[0], rowValueBytesMax);
    }
    check(bytes <= bytesMax);
  }
  return bytes;
}

/** For a child that reads the table's files. It asks only for the earlier orders' changes, and sends its own. */
export function changeAnswerer(
  { changeCount, changesFrom }: StoredGroup,
  rows: Pick<HostRows, 'write'>,
): Answerer {
  let bytesLeft: number = largeOrderLimits.rowBytes;
  let unsent = 0;
  return {
    lengthMax: questionLengthMax,
    answer: (question) => {
      const [kind, index, changes] = question as [string, number, RowWrite[]];
      if (kind === 'changes') {
        check(Number.isInteger(index) && index >= unsent && index < changeCount);
        const found = changesFrom(index);
        unsent = index + found.length;
        return found;
      }
      check(kind === 'writes' && changes.length > 0 && changes.length <= sentWriteCountMax);
      bytesLeft -= checkWrites(changes, bytesLeft, true);
      return rows.write(changes);
    },
  };
}

/** The parent keeps all rows that the child reads and writes, so it counts their bytes too. */
export function rowAnswerer({ separator, spare }: SequenceTerms, rows: HostRows): Answerer {
  // A written key counts twice here. The rest covers the answers with which an honest child exceeds its
  // allowances.
  let bytesLeft = 3 * largeOrderLimits.rowBytes + Math.max(spare.bytes, 0);
  return {
    lengthMax: questionLengthMax,
    answer: async (question) => {
      const [kind, asked, changes] = question as [string, string[], RowWrite[]];
      check(bytesLeft >= 0);
      if (kind === 'load') return rows.load({ isNeeded: Boolean(asked) });
      if (kind === 'rows') {
        check(Array.isArray(asked) && asked.length === 1);
        keyText(asked[0]!);
        const [row = null] = rows.rows(asked);
        if (row !== null) bytesLeft -= rowCost(asked[0]!, row).bytes;
        return [row];
      }
      check((kind === 'writes' || kind === 'range') && changes.length <= sentWriteCountMax);
      bytesLeft -= checkWrites(changes, bytesLeft, false);
      if (kind === 'writes') return rows.write(changes);
      const query = rangeQueryOf(asked, separator);
      const range = await rows.rangeInSlices(query, changes);
      if (range !== null) bytesLeft -= rangeCost(query, range).bytes;
      return range;
    },
  };
}

/** Returns normally if there are this many lines, with at most these bytes and their line feeds. */
function checkLines(lines: readonly string[] | undefined, count: number, bytesMax: number): void {
  check(Array.isArray(lines) && lines.length === count);
  let bytesLeft = bytesMax;
  for (const line of lines) bytesLeft -= checkLine(line, bytesLeft - 1) + 1;
}

/** @throws unless the records fit into the part's limit */
export function checkPartResult(task: PartTask, result: TransactResult): void {
  if (result.end === 'no-entry') return;
  check(result.end === 'recorded');
  const count = callCountOf(task);
  checkLines(result.records, count, task.bytes + count);
}

/** A compromised child can lie about a result, but must not make the host store or encode something invalid. @throws */
export function checkSequenceResult(
  task: SequenceTask,
  result: TransactResult,
  hasRead: boolean,
): void {
  if (result.end === 'no-entry') return;
  check(result.end === 'done' || result.end === 'exceeded');
  const { spare } = result;
  check(typeof spare.fuel === 'bigint' && spare.fuel <= task.spare.fuel);
  check(Number.isInteger(spare.bytes) && spare.bytes <= task.spare.bytes);
  if (result.end === 'exceeded') return;
  const { outcomes, changes, used, writes = [] } = result;
  const { outcomeBytes, rowBytes } = largeOrderLimits;
  check(typeof used.fuel === 'bigint' && used.fuel >= 0n && used.fuel <= task.limit);
  check(Number.isInteger(used.bytes) && used.bytes >= 0 && used.bytes <= rowBytes);
  checkLines(outcomes, task.lines.length, outcomeBytes);
  checkLines(result.footprints ?? [], task.isProfiled ? task.lines.length : 0, footprintsBytesMax);
  checkWrites(changes, used.bytes, hasRead);
  check(Array.isArray(writes) && writes.length === (task.reportsWrites ? task.lines.length : 0));
  let bytesLeft = used.bytes;
  for (const some of writes) bytesLeft -= checkWrites(some, bytesLeft, false);
}
