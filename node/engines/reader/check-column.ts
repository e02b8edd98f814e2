/** Decides whether a column can be used in a certain way, or whether the user must settle it first. */

import { SqlError } from '../../base/sql-error.ts';
import { shellWord } from '../../base/text.ts';
import type { DecidedColumn } from './column-type.ts';
import { cellKinds, type ExampleCell, isNumeric, isTemporal } from './tally.ts';
import {
  type CellRemark,
  type ColumnDemand,
  remark,
  sortWarning,
  textRefusal,
} from './text-column.ts';

export type { ColumnDemand };

export const nullsFirstAdvice =
  'which sort first and count toward LIMIT; add NULLS LAST or NULLS FIRST to the ORDER BY term';

function describe({ name }: DecidedColumn, [{ place, text }, reason]: CellRemark): string {
  return `${place} has ${JSON.stringify(text.slice(0, 80))} in the column ${JSON.stringify(name)}, ${reason}`;
}

/**
 * Refuses a column that could give a wrong answer under these demands, and returns the warnings about it.
 * @param handled - Cells that the user deals with explicitly, in the query or with an option.
 * @throws SqlError SQL_CELL, SQL_TABLE
 */
export function checkColumn(
  column: DecidedColumn,
  demands: readonly ColumnDemand[],
  handled: readonly string[] = [],
): readonly string[] {
  const { unreadable } = column.evidence.examples;
  if (unreadable !== undefined)
    throw new SqlError(
      'SQL_TABLE',
      `the column ${JSON.stringify(column.name)} of ${unreadable.place} ${unreadable.text}`,
    );
  for (const demand of demands) {
    const refusal = refusalOf(column, demand, handled);
    if (refusal) throw new SqlError('SQL_CELL', describe(column, refusal));
  }
  return warningsOf(column, demands)
    .filter(([{ text }]) => !handled.includes(text))
    .map((one) => describe(column, one));
}

/** The number of cells that are not NULL; undefined if they were not counted one by one. */
export function valueCount({ evidence: { examples, counts } }: DecidedColumn): number | undefined {
  if (examples.fromPath || examples.declaredBoolean) return undefined;
  return counts.reduce((sum, count) => sum + count) - counts[cellKinds.missing]!;
}

/** The warnings for a column whose lowest values are selected. */
export function checkLowest(column: DecidedColumn, rowCount: number): readonly string[] {
  const { name } = column;
  return (valueCount(column) ?? rowCount) < rowCount
    ? [`the column ${JSON.stringify(name)} has NULLs, ${nullsFirstAdvice}`]
    : [];
}

function refusalOf(
  column: DecidedColumn,
  demand: ColumnDemand,
  handled: readonly string[],
): CellRemark | undefined {
  const { name, type, given, obstacle } = column;
  const { irregularQuotes, number } = column.evidence.examples;
  if (irregularQuotes)
    return [
      irregularQuotes,
      `whose quotes are irregular: add --quote none if quotes are ordinary characters in this file, or --escape with the character that precedes a quote inside a cell`,
    ];
  if (obstacle && given.type !== undefined) return [obstacle.cell, obstacle.reason];
  if (demand === 'plain' || given.type === 'text') return undefined;
  const { localDate, timestamp, time } = column.evidence.examples;
  const spelled = localDate ?? timestamp ?? time;
  if (demand === 'own-key')
    return (
      spelled && [
        spelled,
        'and the other table has another type there: join with ON instead of USING or NATURAL, or add --date-format',
      ]
    );
  if (type === 'text') return textRefusal(column, demand, handled);
  if (demand === 'zoneless')
    return remark(
      column.evidence.examples.offset ?? column.evidence.examples.storedInstant,
      'which DuckDB writes in the time zone of its session: use strftime() for UTC',
    );
  if (demand === 'spelling' && isNumeric(type))
    return remark(
      column.evidence.examples.formatted,
      `which is already read as a number, so string functions do not see this spelling: use the column as it is, or add --type ${shellWord(name)}=text`,
    );
  // SQLite takes a number as a Julian day, which has seven digits.
  if (isNumeric(type) && number && /date/.test(demand) && !/^2\d{6}(\.|$)/.test(number.text))
    return [
      number,
      `which is a number but is used as a date: add --type ${shellWord(name)}=date for YYYYMMDD, or write datetime(…, 'unixepoch') for seconds since 1970 (divide milliseconds by 1000), and date(… + 2415018.5) for Excel's day numbers`,
    ];
  return undefined;
}

function warningsOf(column: DecidedColumn, demands: readonly ColumnDemand[]): CellRemark[] {
  const { name, type, notation, given, obstacle } = column;
  const { examples } = column.evidence;
  const isCompared = demands.some((demand) => demand !== 'plain');
  const remarks: CellRemark[] = [];
  const add = (cell: ExampleCell | undefined, reason: string): void => {
    if (cell !== undefined) remarks.push([cell, reason]);
  };
  // Beside 04109, a cell such as AK039 is one more code, and not a mistyped number.
  const hasCodes =
    obstacle?.kind === 'code' ||
    (obstacle?.kind === 'stray' && examples.code && !examples.fraction);
  if (obstacle && (!hasCodes || demands.includes('order'))) add(obstacle.cell, obstacle.reason);
  if (type === 'text' || notation === 'letters') {
    add(
      examples.null,
      "which is read as NULL, like an empty cell; to keep it as a string, add --null ''",
    );
    add(
      examples.likelyMarker,
      'which is read as a string; if it means a missing value, name it with --null',
    );
    if (given.type === undefined)
      add(
        examples.declaredBoolean,
        `which is a boolean among strings, and is read as "1" or "0": for booleans, add --type ${shellWord(name)}=boolean, and declare other values missing with --null`,
      );
    const isSorted = demands.includes('order') && given.type === undefined && !obstacle;
    const warning = isSorted && sortWarning(column);
    if (warning) remarks.push(warning);
  }
  if (isNumeric(type) && given.type === undefined)
    add(
      examples.mayBeList,
      `which is read as a number with a decimal comma; if it is a list, add --type ${shellWord(name)}=text`,
    );
  if (isNumeric(type) && examples.numberAsText) {
    // The points of number cells say little about a comma that someone has typed.
    const doubted = examples.declaredPoint && examples['ambiguous,'];
    add(
      doubted,
      'which is in a text cell, and whose comma is read as a thousands separator; if that is wrong, correct the cell',
    );
    if (given.type === undefined && !doubted)
      add(
        examples.numberAsText,
        `which is in a text cell but is read as a number; for strings, add --type ${shellWord(name)}=text`,
      );
  }
  if (isNumeric(type))
    add(
      examples.doubtedPoint,
      'which is read with three decimals, although another column has commas; if it has none, add --decimal comma',
    );
  if (isTemporal(type) && demands.includes('spelling'))
    add(
      examples.localDate,
      'which LIKE and string functions see exactly as written; for the ISO format, cast it to date, time or timestamp first',
    );
  if (isTemporal(type) && isCompared) {
    add(examples.shortYear, 'whose year has two digits and is taken to be from 1969 to 2068');
    if (examples.offset)
      add(examples.noOffset, 'which has no offset, unlike other cells, and is taken as UTC');
    if (
      given.order === undefined &&
      !examples['not-mdy'] &&
      !/[a-z]{3}/i.test(examples.customaryDate?.text ?? '') &&
      notation === 'dmy'
    )
      add(
        examples.customaryDate,
        'which is read with the day first; otherwise add --date-format mdy',
      );
  }
  return remarks;
}
