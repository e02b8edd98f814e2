/** Answers a sandbox process's questions about a table's rows, and checks what it sends. Web pages import this too. */
import { largeOrderLimits } from '../../../protocol/table/limits.ts';
import { isKey, keyText, rowValueBytesMax, utf8Length } from '../../../protocol/table/row.ts';
import {
  keyBytes,
  rangeCost,
  rangeQueryOf,
  rowCost,
} from '../../../protocol/table/transact/message.ts';
import {
  type KeySample,
  lookAheadCount,
  sampledKeyCountMax,
} from '../../../protocol/table/transact/prefetch/look-ahead.ts';
import type {
  RowWrite,
  SequenceResult,
  SequenceTask,
} from '../../../protocol/table/transact/sequence.ts';
import type { HostRows } from '../../base/interfaces.ts';
import type { Answerer } from './channel.ts';

/** Parsed JSON can take 60 times its length in memory, so a question carries only this many writes. */
export const sentWriteCountMax = 16;
/** Enough for those writes, and for the keys of one guess, even if they consist of escapes. */
const questionLengthMax = 1024 * 1024;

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

/** Returns the bytes that an honest child has counted for these writes, at least. */
function checkWrites(changes: readonly RowWrite[], bytesMax: number): number {
  check(Array.isArray(changes));
  let bytes = 0;
  for (const [key, value] of changes) {
    bytes += keyBytes + keyText(key).length + checkLine(value, rowValueBytesMax);
    check(bytes <= bytesMax);
  }
  return bytes;
}

function checkedSample(sample: unknown): KeySample {
  check(Array.isArray(sample) && sample.length === 2);
  for (const keys of sample)
    check(Array.isArray(keys) && keys.length <= sampledKeyCountMax && keys.every(isKey));
  return [sample[0], sample[1]];
}

/** The parent keeps all rows that the child reads and writes, so it counts their bytes too. */
export function rowAnswerer(
  { separator, spare, wantsSample = false }: SequenceTask,
  rows: HostRows,
): Answerer {
  // A written key counts twice here, and so does a spare byte that a guess and a scout both use. The rest
  // covers the answers with which an honest child exceeds its allowances.
  let bytesLeft = 3 * largeOrderLimits.rowBytes + 2 * Math.max(spare.bytes, 0);
  let isSampleDue = wantsSample;
  return {
    lengthMax: questionLengthMax,
    answer: async (question) => {
      const [kind, asked, changes] = question as [string, string[], RowWrite[]];
      check(bytesLeft >= 0);
      if (kind === 'load') return rows.load({ isNeeded: Boolean(asked) });
      if (kind === 'sample') {
        check(isSampleDue);
        isSampleDue = false;
        return rows.sample?.(checkedSample(asked));
      }
      if (kind === 'rows') {
        check(asked.length <= 1 + lookAheadCount);
        asked.forEach(keyText);
        const found = rows.rows(asked);
        for (const [at, row] of found.entries())
          if (row) bytesLeft -= rowCost(asked[at]!, row).bytes;
        return found;
      }
      check((kind === 'writes' || kind === 'range') && changes.length <= sentWriteCountMax);
      bytesLeft -= checkWrites(changes, bytesLeft);
      if (kind === 'writes') return rows.write(changes);
      const query = rangeQueryOf(asked, separator);
      const range = await rows.rangeInSlices(query, changes);
      if (range !== null) bytesLeft -= rangeCost(query, range).bytes;
      return range;
    },
  };
}

/** A compromised child can lie about a result, but must not make the host store or encode something invalid. @throws */
export function checkSequenceResult(task: SequenceTask, result: SequenceResult): void {
  if (result.end === 'no-entry') return;
  const { spare } = result;
  check(typeof spare.fuel === 'bigint' && spare.fuel <= task.spare.fuel);
  check(Number.isInteger(spare.bytes) && spare.bytes <= task.spare.bytes);
  if (result.end === 'exceeded') return;
  const { outcomes, changes, used } = result;
  const { outcomeBytes, rowBytes } = largeOrderLimits;
  check(result.end === 'done' && Array.isArray(outcomes) && outcomes.length === task.lines.length);
  check(typeof used.fuel === 'bigint' && used.fuel >= 0n && used.fuel <= task.limit);
  check(Number.isInteger(used.bytes) && used.bytes >= 0 && used.bytes <= rowBytes);
  let bytesLeft: number = outcomeBytes;
  for (const outcome of outcomes) bytesLeft -= checkLine(outcome, bytesLeft - 1) + 1;
  checkWrites(changes, used.bytes);
}
