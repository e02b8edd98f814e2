/** The ids that a contract pins, and the rows of a result in the types that it asks for. */
import { code, mark } from '../../../protocol/assert.ts';
import { type AbiCell, type AbiValue, abiType, cellText } from '../../../protocol/attest/abi.ts';
import { AttestError } from '../../../protocol/attest/error.ts';
import type { AttestSubject, ResultStatement } from '../../../protocol/attest/formats.ts';
import { paramsHash } from '../../../protocol/attest/messages.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { canonicalText } from '../../../protocol/table/row.ts';
import { cutText, oneLine } from '../../base/text.ts';
import { pickVersions, plannerFeatures } from '../../engines/sql/features.ts';
import { columnCode } from '../../engines/sql/planner/planned-table.ts';
import type { RowOrder } from '../../engines/sql/planner/stages/stage.ts';
import type { SqlQuestion } from '../../engines/sql/question.ts';
import type { SqlResult } from '../../engines/sql/result.ts';
import { pickSettings } from '../../engines/sql/settings.ts';
import type { SqlTable } from '../../engines/sql/table.ts';

export type PinnedIds = Pick<ResultStatement, 'question' | 'params' | 'data'>;

/** A query with everything that decides its result, whether it ran locally or on a network. */
export type PinnedQuery = Omit<SqlQuestion, 'engine' | 'statements' | 'input'> & {
  /** The tables that are not linked, with the number and the root of their items. */
  readonly tables: readonly (SqlTable & { readonly items: number; readonly root: Uint8Array })[];
  readonly order: RowOrder | 'job';
};

export function documentId(document: object): Uint8Array {
  return sha256(utf8(canonicalText(JSON.parse(JSON.stringify(document)))));
}

export function queryIds(
  query: PinnedQuery,
  { abi, adversary }: Pick<AttestSubject, 'abi' | 'adversary'>,
): PinnedIds {
  mark('O15');
  // The earlier versions ignore these options, so a receipt could claim any.
  const { dialect = 'sqlite', params = {} } = plannerFeatures(query).settings
    ? pickSettings(query.options)
    : {};
  const described = ({ name, columns, nulls = [] }: SqlTable): object => ({
    name,
    columns: columns.map((column) => [column.name, columnCode(column)]),
    nulls,
  });
  const kinds = Object.entries(params).map(([name, value]) => [
    name,
    value === null ? 'null' : typeof value,
  ]);
  return {
    question: documentId({
      schema: 'anwansi/query/1',
      query: query.query,
      dialect,
      ...pickVersions(query),
      params: Object.fromEntries(kinds),
      abi,
      adversary,
    }),
    params: paramsHash(params),
    data: documentId({
      schema: 'anwansi/data/1',
      tables: query.tables.map((table) => ({
        ...described(table),
        items: table.items,
        root: hex(table.root),
      })),
      linked: query.linked.map((table) => ({ ...described(table), sha256: table.sha256 })),
      options: { ...Object(query.options), dialect: undefined, params: undefined },
      order: query.order,
    }),
  };
}

export type CellTable = {
  readonly columns: readonly string[];
  readonly rows: readonly (readonly AbiCell[])[];
};

/** @param isExact - Whether a number is known to have kept all its digits. */
export function abiCell(value: unknown, isExact = false): AbiCell {
  if (value === null) return { unusable: 'NULL' };
  if (value === undefined) return { unusable: 'a missing field' };
  if (typeof value === 'object') return { unusable: 'a nested value' };
  if (typeof value === 'number' && !isExact && !(Math.abs(value) <= Number.MAX_SAFE_INTEGER))
    return { unusable: `the inexact real ${value}` };
  return typeof value === 'string' ? value : { digits: `${value}` };
}

export function resultCells({ columns, types, rows, decimals }: SqlResult): CellTable {
  const cells = rows.map((row, index) =>
    row.map((value, at) => {
      const digits = decimals?.get(index * columns.length + at);
      return digits === undefined ? abiCell(value, types?.[at]?.name === 'decimal') : { digits };
    }),
  );
  return { columns, rows: cells };
}

/** @throws AttestError ATTEST_TERMS, ATTEST_CELL */
export function abiValues(
  { columns, rows }: CellTable,
  abi: readonly string[],
): readonly (readonly AbiValue[])[] {
  const types = abi.map(abiType);
  if (types.length !== columns.length)
    throw new AttestError(
      code('O17', 'ATTEST_TERMS'),
      oneLine(`the types ${abi.join(', ')} do not match the columns ${columns.join(', ')}`),
    );
  return rows.map((row, index) =>
    row.map((cell, at) => {
      const value = types[at]!.read(cell);
      if (value !== null) return value;
      const shown = cutText(typeof cell === 'string' ? JSON.stringify(cell) : cellText(cell), 80);
      const isMistyped =
        abi[at] === 'address' &&
        types[at]!.read(cellText(cell).toLowerCase()) !== null &&
        !/^0X/.test(cellText(cell));
      const problem = isMistyped
        ? 'has a wrong checksum (EIP-55), so it may be mistyped'
        : `does not fit the type ${abi[at]}`;
      throw new AttestError(
        code('O18', 'ATTEST_CELL'),
        oneLine(`row ${index + 1}, column ${columns[at]}: ${shown} ${problem}`),
      );
    }),
  );
}

/** Splits a list such as `address, uint128:18`. */
export function commaList(given: string | readonly string[]): readonly string[] {
  return typeof given === 'string' ? given.split(',').map((word) => word.trim()) : given;
}
