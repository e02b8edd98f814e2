/** The `rows` form, in which every item starts with a header row of unique column names. */
import { mark } from '../assert.ts';
import { utf8 } from '../bytes.ts';
import { recordOf } from './csv.ts';
import { readDecimal } from './decimal.ts';
import { InputError } from './error.ts';
import type { DeclaredColumns } from './form.ts';
import { columnNamed, shownCells, type TableLayout } from './header-row.ts';
import { headerWidth } from './records.ts';

export type RowHeader = {
  /** The header row, including its line feed. */
  readonly line: Uint8Array;
  /** Zero-based indexes of the columns that are declared as numbers. */
  readonly numbers: readonly number[];
  readonly notes: readonly string[];
};

/**
 * Builds the header row that the program receives.
 * @throws {@link InputError} INPUT_COLUMN
 * @see spec/protocol/execution.md X125
 */
export function rowHeader(layout: TableLayout, declared: DeclaredColumns): RowHeader {
  mark('X125');
  const { rows, header } = layout;
  const given = header === null ? [] : rows[header]!;
  const names = Array.from({ length: headerWidth(layout) }, (_, at) => given[at]?.trim() ?? '');
  const named = new Map<number, string>();
  for (const [position, name] of Object.keys(declared).entries()) {
    const column = header === null ? position : columnNamed(layout, name);
    if (named.has(column) || column >= names.length) {
      const reason = `the table has no separate column for it: ${shownCells(rows[header ?? 0] ?? [])}`;
      throw new InputError({ code: 'INPUT_COLUMN', column: name, reason });
    }
    named.set(column, name);
  }
  const taken = new Set(named.values());
  const renamed: string[] = [];
  const unique = names.map((title, at) => {
    if (named.has(at)) return named.get(at)!;
    let name = title === '' ? `${at + 1}` : title;
    while (taken.has(name)) name = `${name} (${at + 1})`;
    if (title !== '' && name !== title) renamed.push(name);
    taken.add(name);
    return name;
  });
  const numbers = [...named].flatMap(([at, name]) => (declared[name] === 'number' ? [at] : []));
  const twice = `columns with duplicate names were renamed to: ${shownCells(renamed)}`;
  // A program that declares its columns has already specified which ones are numbers.
  const unread = named.size === 0 ? writtenNumbers(layout, unique) : [];
  const notes = [...(renamed.length > 0 ? [twice] : []), ...unread];
  return { line: utf8(`${recordOf(unique)}\n`), numbers, notes };
}

/** A note on the first number that a program would misread as text, such as `21,50`. */
function writtenNumbers(layout: TableLayout, names: readonly string[]): string[] {
  const { rows, lines, dataFrom, numeric } = layout;
  for (let at = dataFrom; at < rows.length; at++)
    for (const column of numeric) {
      const cell = rows[at]![column] ?? '';
      if (!Number.isNaN(Number(cell)) || readDecimal(cell) === null) continue;
      const title = JSON.stringify(shownCells([names[column] ?? `${column + 1}`]));
      return [
        `line ${lines[at]} has "${shownCells([cell])}", which the program gets as a string; for ` +
          'plain numbers, its program.json needs "input": ' +
          `{"kind":"rows","columns":{${title}:"number"}}`,
      ];
    }
  return [];
}
