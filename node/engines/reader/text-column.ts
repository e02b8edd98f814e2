/** Decides which uses of a string column would give a wrong answer, because its cells are meant as values. */
import { shellWord } from '../../base/text.ts';
import type { DecidedColumn } from './column-type.ts';
import { cellKinds, type ExampleCell } from './tally.ts';

/** What is asked of a column's cells. */
export type ColumnDemand =
  /** To be shown or grouped; sorted; taken apart by a string function. */
  | ('plain' | 'order' | 'spelling')
  /** To select the rows with the lowest values, with NULL sorting first. */
  | 'lowest'
  /** To be shown or computed with as a timestamp without a time zone. */
  | 'zoneless'
  /** To be tested for equality with a date; joined with dates without a conversion. */
  | ('same-date' | 'own-key')
  /** To be converted to numbers explicitly; implicitly. */
  | ('cast' | 'arithmetic')
  /** To be values of this type. */
  | ('number' | 'date' | 'boolean');

export type CellRemark = readonly [cell: ExampleCell, reason: string];

export function remark(cell: ExampleCell | undefined, reason: string): CellRemark | undefined {
  return cell && [cell, reason];
}

function durationRemark(name: string, cell: ExampleCell | undefined): CellRemark | undefined {
  return remark(
    cell,
    `which is a duration and is read as a string: for hours, add --type ${shellWord(name)}=real`,
  );
}

/** @param handled - Cells that the query tests for, or that an option names. */
export function textRefusal(
  column: DecidedColumn,
  demand: ColumnDemand,
  handled: readonly string[],
): CellRemark | undefined {
  const { name, obstacle } = column;
  const { examples } = column.evidence;
  const { word, localDate, formatted, number } = examples;
  const blocking = obstacle && remark(obstacle.cell, obstacle.reason);
  const isFiltered = word !== undefined && handled.includes(word.text);
  // ISO dates work as strings, if the query takes care of the only other cell.
  const isSafeDate =
    isFiltered && !examples.otherWord && !localDate && !number && !unreadValue(column);
  if (examples.duration && !obstacle) {
    if (demand === 'order') return durationRemark(name, examples.unsortedDuration);
    if (demand === 'arithmetic' || demand === 'number')
      return durationRemark(name, examples.duration);
  }
  switch (demand) {
    case 'lowest':
    case 'zoneless':
    case 'spelling':
      return undefined;
    case 'same-date':
      if (localDate || examples.timestamp) return blocking ?? mixedValues(column);
      return examples.dateLike && unreadValue(column);
    case 'cast': {
      const cell =
        examples.formattedString ?? formatted ?? (obstacle?.kind === 'open' ? number : undefined);
      return (
        cell &&
        (blocking ??
          remark(
            cell,
            `which CAST would truncate: add --type ${shellWord(name)}=decimal, or clean it with replace()`,
          ))
      );
    }
    case 'order': {
      if (isSafeDate || (obstacle?.kind === 'code' && !resemblesAmounts(column))) return undefined;
      if (blocking || (word && !isFiltered)) return blocking;
      return unreadValue(column) ?? mixedValues(column);
    }
    default: {
      if (demand === 'date' && isSafeDate) return undefined;
      if (demand === 'arithmetic' && obstacle?.kind === 'code' && !formatted && !examples.huge)
        return undefined;
      const wanted = demand === 'arithmetic' ? 'number' : demand;
      const cell =
        word ??
        examples.text ??
        examples.infinite ??
        examples.booleanWord ??
        examples.booleanLetter ??
        examples.marker;
      const remedy =
        examples.numberString && !word
          ? `add --type ${shellWord(name)}=${wanted === 'number' ? 'decimal' : wanted}`
          : `compare it with a string, declare a missing value with --null, or add --type ${shellWord(name)}=text to turn this check off`;
      return (
        blocking ??
        unreadValue(column) ??
        remark(cell, `which the query takes as a ${wanted}: ${remedy}`)
      );
    }
  }
}

/** The warning for a text column that is sorted, although some of its cells look like values. */
export function sortWarning(column: DecidedColumn): CellRemark | undefined {
  const { word, otherWord, dateLike, numberString, duration } = column.evidence.examples;
  if (duration) return durationRemark(column.name, duration);
  if (word === undefined)
    return remark(
      numberString,
      `which is a string and sorts as one; for numbers, add --type ${shellWord(column.name)}=decimal`,
    );
  // Among several kinds of words, a cell such as "28 Days" is just another name.
  const isName = otherWord && !dateLike;
  return (isName ? undefined : unreadValue(column)) ?? mixedValues(column);
}

/** Codes sort well as strings. 1 200, (50) and USD 10 do not. */
function resemblesAmounts({ evidence: { examples } }: DecidedColumn): boolean {
  if (examples.spelledText && !examples.declaredPoint && !examples.formatted) return false;
  if (examples.fraction || examples.currency) return true;
  return /^(\(?\d{1,3}( \d{3})?\)?|\d+-|(?=.*,).*)$/.test(examples.formatted?.text ?? '');
}

/** A date or a quantity in a form that the reader does not know. */
function unreadValue({ name, evidence: { examples } }: DecidedColumn): CellRemark | undefined {
  const asStrings = `for strings, add --type ${shellWord(name)}=text`;
  return (
    remark(
      examples.dateLike,
      `which is not a date in a known form: write it as 2024-12-31; ${asStrings}`,
    ) ??
    remark(
      examples.quantity,
      `which has a unit and is a string: remove the unit, as in replace(x, 'kg', '')::double; ${asStrings}`,
    )
  );
}

/** Numbers or dates among strings, unless they are as rare as the numbers among the names of films. */
function mixedValues({
  name,
  evidence: { examples, counts },
}: DecidedColumn): CellRemark | undefined {
  const values = counts[cellKinds.number]! + counts[cellKinds.moment]!;
  // Beside 1-URGENT, 5-LOW is a label, although it has the form of a negative amount with a currency.
  const isLabel = /^\d+-\p{L}+$/u.test(examples.number?.text ?? '');
  if (examples.otherWord && (isLabel || 20 * values < counts[cellKinds.text]!)) return undefined;
  return remark(
    examples.number ?? examples.date ?? examples.timestamp ?? examples.time,
    `which is compared as a string because of cells such as ${JSON.stringify(examples.text?.text.slice(0, 40))}: declare them missing values with --null; for strings, add --type ${shellWord(name)}=text`,
  );
}
