/** Lowers a query to the statement that the planners work with: SQLite's syntax and the engine's functions. */

import type { Select } from 'sqlite3-parser';
import { SqlError } from '../../../base/sql-error.ts';
import { missingWord } from '../../reader/cells/words.ts';
import { nameKey } from '../../reader/column-names.ts';
import { escapeCell } from '../../reader/rows.ts';
import { plannerFeatures, type SqlVersions } from '../features.ts';
import { typeCode } from '../result-types.ts';
import type { SqlTable } from '../table.ts';
import type { QueryReading, UsedColumn } from '../table-reader.ts';
import { functionName } from './allowed-functions.ts';
import { duckdbRules } from './duckdb/rules.ts';
import { resolveNames, type SqlNames, type SqlOrigin } from './names.ts';
import { parseSelect, parseStatement, type SqlQuery } from './parse.ts';
import { findNode, isCall } from './syntax.ts';
import { dialectFunctions } from './types/dialect-functions.ts';
import { resultType } from './types/result-type.ts';
import { rewriteTypes } from './types/rewrite.ts';
import { columnType, type TypedExpr, type TypeRules } from './types/typed.ts';

export type LoweredQuery = {
  /** A result column whose expression was rewritten has its original name as an alias. */
  readonly text: string;
  readonly select: Select;
  readonly names: SqlNames;
  readonly uses: readonly UsedColumn[];
  /** A verifier does not compare the dialects, so it still checks for NULLs that sort first. */
  readonly auditedUses: readonly UsedColumn[];
  /** For each table, the columns that the query reads, each with the markers that it keeps. */
  readonly read: readonly ReadonlyMap<number, readonly string[]>[];
  readonly warnings: readonly string[];
  /** Some places where SQLite's meaning is likely to surprise. Empty if the user has named a dialect. */
  readonly differences: readonly string[];
  /** The first place where a value can come from an arbitrary row, unless the user has named a dialect. */
  readonly arbitrary: string | undefined;
  /** The types of the result's columns; empty in version 1. */
  readonly types: readonly TypedExpr[];
  /** The same as a code for the result (`../result-types.ts`), in versions that record it. */
  readonly resultTypes: string | undefined;
  /** Whether dates and booleans of files are shown as in DuckDB, instead of in their own spelling. */
  readonly showsIso: boolean;
  readonly versions: SqlVersions;
};

/** A short query can compare very many, which would stall verifiers. */
const joinedColumnsMax = 2_000;

/** @throws SqlError SQL_UNKNOWN_NAME, SQL_UNSUPPORTED, SQL_TOO_LARGE, SQL_CELL */
export function lowerQuery(
  query: SqlQuery,
  tables: readonly SqlTable[],
  options: unknown,
  versions: SqlVersions,
): LoweredQuery {
  const features = plannerFeatures(versions);
  const statement = parseStatement(query, tables, versions);
  const written = resolveNames(statement.text, statement.select, tables);
  if (features.joinLimit && written.joinedFields.length > joinedColumnsMax)
    throw new SqlError(
      'SQL_TOO_LARGE',
      `USING and NATURAL compare more than ${joinedColumnsMax} columns`,
    );
  const { dialect } = query.settings;
  const { types = {}, asWritten, checksRows = false } = (options ?? {}) as QueryReading;
  const rules: TypeRules = {
    hasCorrections: features.corrections,
    isDialectNamed: dialect !== undefined,
    isDeclared: ({ name }) => Object.keys(types).some((key) => nameKey(key) === nameKey(name)),
    isStrict: dialect === 'duckdb',
    checksRows,
  };
  const typed = features.types
    ? rewriteTypes(statement, written, rules, rules.isStrict ? duckdbRules : undefined)
    : undefined;
  const { text } = typed ?? statement;
  const select = text === statement.text ? statement.select : parseSelect(text);
  const names = text === statement.text ? written : resolveNames(text, select, tables);
  const read = tables.map(() => new Map<number, readonly string[]>());
  const resultTypes = features.resultTypes
    ? typed!.types.map((type) => resultType(type, rules.isStrict))
    : undefined;
  const outputTypes = new Map(
    written.outputs.all.map(({ name }, at) => [nameKey(name), resultTypes?.[at]?.name]),
  );
  const uses = [...written.uses]
    .sort(([a], [b]) => a.table - b.table || a.index - b.index)
    .map(([origin, use]): UsedColumn => {
      const { demands = [], literals = [] } = typed?.usages.get(origin) ?? {};
      read[origin.table]!.set(origin.index, keptMarkers(origin, [...literals], options));
      return {
        table: tables[origin.table]!.name,
        column: origin.name,
        use,
        demands: [...demands],
        literals: [...literals],
        outputType: outputTypes.get(nameKey(origin.name)),
      };
    });
  return {
    text,
    select,
    names,
    uses: features.settings
      ? uses.map((use) => ({ ...use, demands: use.demands.filter((one) => one !== 'lowest') }))
      : uses,
    auditedUses: uses,
    read,
    warnings: typed?.warnings ?? [],
    differences: typed?.differences ?? [],
    arbitrary: typed?.arbitrary,
    types: typed?.types ?? [],
    resultTypes: resultTypes?.map(typeCode).join(''),
    showsIso: dialect === 'duckdb' && !asWritten,
    versions,
  };
}

/**
 * The structure of a query whose columns have no types yet. It cannot be run: each aggregate of DuckDB
 * has the name of one of SQLite that is planned in the same way.
 */
export function outlineQuery(
  query: SqlQuery,
  tables: readonly SqlTable[],
  versions: SqlVersions,
): Pick<LoweredQuery, 'text' | 'select' | 'names'> {
  const { text, select } = parseStatement(query, tables, versions);
  findNode(select, (node) => {
    const kind = isCall(node) && dialectFunctions.get(functionName(node))?.kind;
    if (kind && kind !== 'scalar')
      Object.assign(node, {
        name: { ...node.name, name: kind === 'mergeable' ? 'count' : 'percentile' },
        orderBy: undefined,
      });
    return false;
  });
  return { text, select, names: resolveNames(text, select, tables) };
}

/** A query that tests a column for 'NULL' or 'NA' means the string, unless the user has named markers. */
function keptMarkers(
  column: SqlOrigin,
  literals: readonly string[],
  options: unknown,
): readonly string[] {
  const { nulls } = (options ?? {}) as QueryReading;
  const { kind } = columnType(column);
  if (kind === 'moment' || kind === 'boolean') return literals.includes('') ? [escapeCell('')] : [];
  if (kind !== 'text' && kind !== 'flag') return [];
  return literals
    .filter((one) => one === '' || (missingWord.test(one) && !nulls?.includes(one)))
    .map(escapeCell);
}
