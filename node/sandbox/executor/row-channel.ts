/** The questions by which a sandbox process reads a table's rows, and the parent's checks of what it sends. */
import { largeOrderLimits } from '../../../protocol/table/limits.ts';
import { keyText, rowValueBytesMax, utf8Length } from '../../../protocol/table/row.ts';
import { lookAheadCount } from '../../../protocol/table/transact/look-ahead.ts';
import { rangeQueryOf } from '../../../protocol/table/transact/message.ts';
import type {
  RowChannel,
  RowFetch,
  RowWrite,
  SequenceResult,
  SequenceTask,
} from '../../../protocol/table/transact/sequence.ts';
import type { HostRows } from '../../base/interfaces.ts';
import { type Answerer, askParent } from './channel.ts';
import { HostFailure } from './instance.ts';

/** An order's writes are JSON inside JSON, which doubles their length, and a key has at most six times its bytes. */
const questionLengthMax = 6 * largeOrderLimits.rowBytes;

/** Runs in the child, and blocks until the parent has fetched what it lacked. */
export function awaitRows({ isNeeded }: RowFetch): void {
  if (!askParent<boolean>(['load', isNeeded]))
    throw new HostFailure('unavailable', 'rows of the table are unavailable');
}

/** The child's side. */
export const parentRows: RowChannel = {
  rows: (keys) => askParent(['rows', keys]),
  range: ({ prefix, from, limit }, changes) => askParent(['range', [prefix, from, limit], changes]),
  wait: () => awaitRows({ isNeeded: true }),
};

function check(isSound: boolean): void {
  if (!isSound) throw new Error('the sandbox process has sent something invalid');
}

function checkLine(text: string, bytesMax: number): void {
  check(text.isWellFormed() && !text.includes('\n') && utf8Length(text) <= bytesMax);
}

function checkWrites(changes: readonly RowWrite[]): void {
  check(Array.isArray(changes));
  for (const [key, value] of changes) {
    keyText(key);
    checkLine(value, rowValueBytesMax);
  }
}

/** The parent's side. */
export function rowAnswerer({ separator }: SequenceTask, rows: HostRows): Answerer {
  return {
    lengthMax: questionLengthMax,
    answer: (question) => {
      const [kind, asked, changes] = question as [string, string[], RowWrite[]];
      if (kind === 'load') return rows.load({ isNeeded: Boolean(asked) });
      if (kind === 'range') {
        checkWrites(changes);
        return rows.range(rangeQueryOf(asked, separator), changes);
      }
      check(kind === 'rows' && asked.length <= 1 + lookAheadCount);
      asked.forEach(keyText);
      return rows.rows(asked);
    },
  };
}

/** A compromised child can lie about a result, but must not make the host store or encode something invalid. @throws */
export function checkSequenceResult(task: SequenceTask, result: SequenceResult): void {
  if (result.end === 'no-entry') return;
  check(result.spare.fuel <= task.spare.fuel && result.spare.bytes <= task.spare.bytes);
  if (result.end === 'exceeded') return;
  const { outcomes, changes, used } = result;
  const { outcomeBytes, rowBytes } = largeOrderLimits;
  check(result.end === 'done' && outcomes.length === task.lines.length);
  check(typeof used.fuel === 'bigint' && used.fuel >= 0n && used.fuel <= task.limit);
  check(Number.isInteger(used.bytes) && used.bytes >= 0 && used.bytes <= rowBytes);
  checkLine(outcomes.join(''), outcomeBytes - outcomes.length);
  checkWrites(changes);
}
