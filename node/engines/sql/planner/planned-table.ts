/** How the parameters of a job, and its program, describe the columns of a table. */

import { SqlError } from '../../../base/sql-error.ts';
import type { TypedColumn } from '../../reader/column-type.ts';
import { plannerFeatures, type SqlVersions } from '../features.ts';
import type { SqlTable } from '../table.ts';
import { folded } from './syntax.ts';
import { storageType } from './types/typed.ts';

export type SqlPlannedTable = {
  readonly name: string;
  /** A letter for each column, in lower case if the query does not read it. */
  readonly types: string;
  readonly columns: readonly string[];
  /** From version 2: a character for each column, and the cells that are NULL. */
  readonly notations?: string;
  readonly nulls?: readonly string[];
  /** Markers that stay strings in a column, because the query tests the column for them. */
  readonly kept?: readonly (readonly [column: number, cell: string])[];
  readonly iso?: true;
};

/** W is a wide decimal. */
const typeLetters = {
  integer: 'I',
  real: 'R',
  text: 'T',
  decimal: 'N',
  boolean: 'B',
  timestamp: 'S',
  date: 'D',
  time: 'C',
} as const;
const notationLetters = {
  ',': ',',
  dmy: 'd',
  mdy: 'm',
  ymd: 'y',
  digits: '1',
  letters: 'l',
  declared: 'x',
  nested: '{',
  'nested[]': '[',
  'null[]': 'n',
  'text[]': 't',
  'integer[]': 'i',
  'double[]': 'r',
  'boolean[]': 'b',
} as const;

/** The two characters for a column's type and notation. */
export function columnCode({ type, notation, isWide }: TypedColumn): string {
  return (isWide ? 'W' : typeLetters[type]) + (notation ? notationLetters[notation] : '-');
}

/** The reverse of `columnCode`. An invalid code gives a column with another code. */
export function columnOfCode(name: string, [letter, sign]: string): TypedColumn {
  const keyOf = <Key extends string>(
    letters: Readonly<Record<Key, string>>,
    wanted: string | undefined,
  ) => (Object.keys(letters) as Key[]).find((key) => letters[key] === wanted);
  const type = letter === 'W' ? 'decimal' : (keyOf(typeLetters, letter) ?? 'text');
  const notation = /^([IRNW],|[NW]x|[DS][dmy]|B[1l]|T[{[ntirb])$/.test(`${letter}${sign}`)
    ? keyOf(notationLetters, sign)
    : undefined;
  return { name, type, ...(notation && { notation }), ...(letter === 'W' && { isWide: true }) };
}

type TableReading = {
  readonly versions: SqlVersions;
  /** The columns that the query reads, each with the markers that it keeps. */
  readonly read: ReadonlyMap<number, readonly string[]>;
  /** The names of the other columns may be left empty, so that wide tables fit. */
  readonly hasAllNames: boolean;
  readonly showsIso: boolean;
};

export function plannedTable(
  { name, columns, nulls = [] }: SqlTable,
  { versions, read, hasAllNames, showsIso }: TableReading,
): SqlPlannedTable {
  const seen = new Set<string>();
  for (const at of read.keys()) {
    const title = columns[at]!.name;
    if (seen.has(folded(title)) || title.includes('\0') || !title.isWellFormed()) {
      const reason = `${name} has a second column ${JSON.stringify(title)}, or the name is not a string`;
      throw new SqlError('SQL_UNSUPPORTED', reason);
    }
    seen.add(folded(title));
  }
  // New data in a column that is not read should rarely change the parameters, so it gets few details.
  const codes = columns.map((column, at) =>
    read.has(at) ? columnCode(column) : `${column.isWide ? 'r' : storageType(column)[0]}-`,
  );
  const common = {
    name,
    types: codes.map(([letter]) => letter).join(''),
    columns: columns.map((column, at) => (hasAllNames || read.has(at) ? column.name : '')),
  };
  if (!plannerFeatures(versions).types) return common;
  const kept = [...read].flatMap(([at, cells]) => cells.map((cell) => [at, cell] as const));
  return {
    ...common,
    notations: codes.map(([, sign]) => sign).join(''),
    nulls,
    kept,
    ...(showsIso && { iso: true }),
  };
}

/** Reads a table from untrusted parameters. Only planning it again shows that they were valid. */
export function tableOfPlan({ name, types, columns, notations, nulls }: SqlPlannedTable): SqlTable {
  return {
    name: String(name),
    columns: columns.map((title, at) =>
      columnOfCode(String(title), types[at]!.toUpperCase() + (notations?.[at] ?? '')),
    ),
    ...(nulls && { nulls: nulls.map(String) }),
  };
}
