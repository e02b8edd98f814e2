/** Turns the rows of one collection into the input of a query. Receipts are compared with it, so it must never change. */
import { isRecord, parseJson } from '../../../protocol/json.ts';
import { bytesOfLines, linesOfBytes } from '../../../protocol/table/row.ts';
import { SqlError } from '../../base/sql-error.ts';
import { oneLine } from '../../base/text.ts';
import { fits64Bits } from '../../engines/reader/cells/numbers.ts';
import type { DeclaredFile } from '../../engines/reader/source.ts';
import type { FileWithWarnings } from '../../engines/sql/table-reader.ts';
import {
  columnNamer,
  type IdColumn,
  opaqueMigrationText,
  type SqlCollection,
} from './collections.ts';
import { quoted } from './error.ts';
import type { InputVersion } from './input.ts';
import { pagesOf } from './pages.ts';

/** A column of integers becomes one of decimals or reals if a cell has a fraction. */
const columnTypes = {
  string: 'text',
  number: 'integer',
  // Beyond 64 bits, a column of integers would become text, and sort as text.
  bigint: 'decimal',
  boolean: 'boolean',
  json: undefined,
} as const;

/** The parts of the id after a key's colon; null if it has other parts. @see docs/reference/definition-format.md */
function idOf(ids: readonly IdColumn[], text: string): readonly unknown[] | null {
  const [, first, rest] = /^((?:[^%/]|%2F|%25)*)(?:\/(.*))?$/s.exec(text) ?? [];
  const texts = [first, ...(rest?.split(' ') ?? [])];
  if (first === undefined || texts.length !== ids.length) return null;
  const parts = (texts as string[]).map((part, at) => {
    if (ids[at]!.type === 'number') {
      if (at === 0) return `${Number(part)}` === part ? Number(part) : NaN;
      if (!/^-?\d{16}$/.test(part)) return NaN;
      return part[0] === '-' ? -Number(part) - 2 ** 53 : Number(part);
    }
    if (at === 0) return part.replaceAll('%2F', '/').replaceAll('%25', '%');
    return part.replace(/!([0-2][\da-f])/g, (_, code) =>
      String.fromCharCode(Number.parseInt(code, 16)),
    );
  });
  return parts.every((one) => typeof one === 'string' || Number.isSafeInteger(one)) ? parts : null;
}

const isHuge = (value: unknown): boolean =>
  typeof value === 'string' && /^-?\d{19,}$/.test(value) && !fits64Bits(value);
const jsonOf = (value: unknown): string =>
  typeof value === 'bigint' ? `${value}` : JSON.stringify(value);

/** Returns any other value as it is. @see docs/reference/definition-format.md */
function bigintOf(stored: unknown): unknown {
  const digits = /^\{"\$bigint":"(0|-?[1-9]\d{0,998})"\}$/.exec(JSON.stringify(stored))?.[1];
  return digits === undefined ? stored : BigInt(digits);
}

type RowCell = readonly [column: string, value: unknown];

/** Returns the function that gives the cells of a row; null for one that the definition would not store. */
function cellReader(collection: SqlCollection): (key: string, row: unknown) => RowCell[] | null {
  const { name, ids, columns, isOpen, formerFields, filledFields } = collection;
  const declared = new Set(columns.map(({ field }) => field));
  const nameOf = columnNamer([...ids, ...columns]);
  const otherNames = new Map<string, string>();
  return (key, row) => {
    const id = key.startsWith(`${name}:`) ? idOf(ids, key.slice(name.length + 1)) : null;
    const has = (field: string): boolean => isRecord(row) && Object.hasOwn(row, field);
    if (id === null || formerFields.some(has) || !filledFields.every(has)) return null;
    const cells = ids.map((column, at): RowCell => [column.name, id[at]]);
    for (const { name: column, field, type, fallback } of columns) {
      const stored = field === null ? row : has(field) ? Object(row)[field] : fallback;
      const value = type === 'bigint' ? bigintOf(stored) : stored;
      if (value === undefined || (value !== null && type !== 'json' && typeof value !== type))
        return null;
      cells.push([column, value]);
    }
    if (!isOpen) return cells;
    for (const [field, value] of Object.entries(isRecord(row) ? row : { value: row })) {
      if (declared.has(field)) continue;
      if (!otherNames.has(field)) otherNames.set(field, nameOf(field));
      cells.push([otherNames.get(field)!, value]);
    }
    return cells;
  };
}

/**
 * Reading it throws SqlError SQL_TABLE for a row that would give a wrong result.
 * @param isProved - Whether the program carries its outline. If not, another spelling of the name must not hide rows.
 */
export function collectionFile(
  version: InputVersion,
  collection: SqlCollection,
  isProved: boolean,
): DeclaredFile & FileWithWarnings {
  const { name, ids, columns, moveKeys, hasOpaqueMigration } = collection;
  const path = oneLine(`${version.name}.${name}`);
  const start = new RegExp(`^\\["${name}:`, isProved ? '' : 'i');
  const moveStarts = moveKeys.map((key) => `[${JSON.stringify(key)},`);
  const refuse = (problem: string): never => {
    const advice = `finish the deployment with \`anwansi table deploy\`, or query the stored rows with FROM ${quoted(version.name)}`;
    throw new SqlError('SQL_TABLE', `${problem}; ${advice}`);
  };
  /** By column, the key of a row that has a `bigint` or a string of digits beyond 64 bits. */
  const hugeKeys = new Map<string, string>();
  async function* open(): AsyncGenerator<Uint8Array> {
    const cellsOf = cellReader(collection);
    const objectOf = (line: string): string => {
      const [key, row] = parseJson(line) as [string, unknown];
      const cells =
        cellsOf(key, row) ??
        refuse(`the row ${quoted(key)} does not match the definition of ${path}`);
      for (const [column, value] of cells)
        if (isHuge(typeof value === 'bigint' ? `${value}` : value)) hugeKeys.set(column, key);
      return `{${cells.map((cell) => cell.map(jsonOf).join(':')).join()}}`;
    };
    // The reader recognizes JSON by this list, even if no row follows.
    yield bytesOfLines(['[]']);
    for await (const page of pagesOf(version)) {
      const lines = page.length === 0 ? [] : linesOfBytes(page);
      if (moveStarts.some((one) => lines.some((line) => line.startsWith(one))))
        refuse(`a migration has not yet moved all rows into ${path}`);
      const own = lines.filter((line) => start.test(line));
      if (own.length > 0) yield bytesOfLines(own.map(objectOf));
    }
  }
  return {
    path,
    name: path,
    bytes: version.pages.reduce((sum, { bytes }) => sum + bytes, 0),
    open,
    declared: [...ids, ...columns].map((one) => ({ name: one.name, type: columnTypes[one.type] })),
    checkCast: (column) => {
      if (!hugeKeys.has(column)) return;
      const problem = `the row ${quoted(hugeKeys.get(column)!)} has more than 64 bits in the column ${quoted(column)}, which CAST would change`;
      const advice = 'write x::decimal(38, 0) or x::bigint instead of CAST';
      throw new SqlError('SQL_CELL', `${problem}; ${advice}`);
    },
    notes: hasOpaqueMigration ? [opaqueMigrationText(name)] : [],
  };
}
