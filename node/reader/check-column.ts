/** Decides whether a column can be used in a certain way, or whether the user must settle it first. */
import { resemblesDate } from './cells/dates.ts';
import { readNumber } from './cells/numbers.ts';
import type { DecidedColumn } from './column-type.ts';
import { SqlError } from './error.ts';
import { type ExampleCell, isNumeric, isTemporal } from './tally.ts';

/**
 * What is asked of a column's cells. `plain` shows or groups them, `order` sorts them, and `same-date`
 * tests them for equality with a date. `own-key` joins dates with strings as they are. `cast` converts
 * cells to numbers explicitly, and `arithmetic` implicitly. The others take them as values of that type.
 */
export type ColumnDemand =
  | 'plain'
  | 'order'
  | 'same-date'
  | 'own-key'
  | 'cast'
  | 'arithmetic'
  | 'number'
  | 'date'
  | 'boolean';

type CellRemark = readonly [cell: ExampleCell, reason: string];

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
    .map((remark) => describe(column, remark));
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
  // SQLite takes a number as a Julian day, which has seven digits.
  if (isNumeric(type) && number && /date/.test(demand) && !/^2\d{6}(\.|$)/.test(number.text))
    return [
      number,
      `which is a number but is used as a date: add --type ${name}=date for YYYYMMDD, or write datetime(…, 'unixepoch') for seconds since 1970 and date(… + 2415018.5) for Excel's day numbers`,
    ];
  return undefined;
}

function textRefusal(
  column: DecidedColumn,
  demand: ColumnDemand,
  handled: readonly string[],
): CellRemark | undefined {
  const { name, obstacle } = column;
  const { text, marker, localDate, timestamp, formatted, ...others } = column.evidence.examples;
  const blocking: CellRemark | undefined = obstacle && [obstacle.cell, obstacle.reason];
  const asStrings = `for strings, add --type ${name}=text`;
  const unknownDate: CellRemark | undefined =
    text && resemblesDate(text.text)
      ? [text, `which is not a date in a known form: write it as 2024-12-31; ${asStrings}`]
      : undefined;
  // ISO dates work as strings, if the query takes care of the cells that are not dates.
  const isSafeDate =
    !localDate && !others.number && text !== undefined && handled.includes(text.text);
  const hasGroups =
    /^(\(?\d{1,3}( \d{3})?\)?|\d+-|.*,.*)$/.test(formatted?.text ?? '') ||
    others.currency !== undefined;
  switch (demand) {
    case 'same-date':
      return localDate || timestamp
        ? (blocking ??
            (text && [
              text,
              `so its dates are strings: declare the cell a missing value with --null; ${asStrings}`,
            ]))
        : unknownDate;
    case 'cast': {
      const cell = formatted ?? (obstacle?.kind === 'open' ? others.number : undefined);
      const written = text && /[^\d.e+\s-]/i.test(text.text) && readNumber(text.text) ? text : cell;
      return (
        written &&
        (blocking ?? [
          written,
          `which CAST would cut short: add --type ${name}=decimal; ${asStrings}`,
        ])
      );
    }
    case 'order':
      if (isSafeDate || (obstacle?.kind === 'code' && !others.fraction && !hasGroups))
        return undefined;
      if (text && /^[+-]?[\d.,]+\s?%$/.test(text.text))
        return [
          text,
          `which would sort as a string: write cast(rtrim(…, '%') as real); ${asStrings}`,
        ];
      return blocking ?? unknownDate;
    default: {
      if (demand === 'date' && isSafeDate) return undefined;
      if (demand === 'arithmetic' && obstacle?.kind === 'code' && !formatted && !others.huge)
        return undefined;
      const wanted = demand === 'arithmetic' ? 'number' : demand;
      const cell = text ?? others.infinite ?? others.booleanWord ?? others.booleanLetter ?? marker;
      const type = wanted === 'number' ? 'decimal' : wanted;
      const reason = `which the query takes as a ${wanted}: correct the cell or the query, declare a missing value with --null, or add --type ${name}=${type}`;
      return blocking ?? unknownDate ?? (cell && [cell, reason]);
    }
  }
}

function warningsOf(column: DecidedColumn, demands: readonly ColumnDemand[]): CellRemark[] {
  const { name, type, notation, given, obstacle } = column;
  const { examples } = column.evidence;
  const isCompared = demands.some((demand) => demand !== 'plain');
  const remarks: CellRemark[] = [];
  const add = (cell: ExampleCell | undefined, reason: string): void => {
    if (cell !== undefined) remarks.push([cell, reason]);
  };
  if (obstacle && (obstacle.kind !== 'code' || demands.includes('order')))
    add(obstacle.cell, obstacle.reason);
  if (type === 'text' || notation === 'letters') {
    add(
      examples.null,
      "which is read as NULL, like an empty cell; to keep it as a string, add --null ''",
    );
    add(
      examples.likelyMarker,
      'which is read as a string; if it means a missing value, name it with --null',
    );
    const isSorted = demands.includes('order') && given.type === undefined && !obstacle;
    if (isSorted && readNumber(examples.text?.text ?? ''))
      add(
        examples.text,
        `which is a string and sorts as one; for numbers, add --type ${name}=decimal`,
      );
    if (isSorted && examples.localDate)
      add(examples.text, 'so its dates sort as strings; name missing values with --null');
  }
  if (isNumeric(type) && given.type === undefined)
    add(
      examples.mayBeList,
      `which is read as a number with a decimal comma; if it is a list, add --type ${name}=text`,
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
