/** Reads the files of one table of a query, behind an interface that both versions of the reader have. */

import type { AstNode, FromClause } from 'sqlite3-parser';
import { SqlError } from '../../base/sql-error.ts';
import { type InputFile, type InputOf, naming } from '../../program/input.ts';
import { changedTypeWarnings, hasNul, nulWarning } from '../reader/changed-values.ts';
import { type ColumnDemand, checkColumn, checkLowest, valueCount } from '../reader/check-column.ts';
import { nameKey } from '../reader/column-names.ts';
import { type DecidedColumn, withNesting } from '../reader/column-type.ts';
import { type ColumnsOfFile, TableColumns } from '../reader/columns.ts';
import { exportedTypes, withExportedType } from '../reader/exported.ts';
import type { LossOptions } from '../reader/losses.ts';
import { type ReadOptions, readOptionNames } from '../reader/options.ts';
import { pathColumns } from '../reader/path-columns.ts';
import { readFile } from '../reader/read-file.ts';
import { cutItems } from '../reader/rows.ts';
import { tableFiles } from '../reader/table-files.ts';
import { plannerFeatures, readerFeatures, type SqlVersions } from './features.ts';
import { fileName, joinBits, joinType, type SqlColumnUse } from './planner/names.ts';
import type { SqlQuery } from './planner/parse.ts';
import { findNode } from './planner/syntax.ts';
import type { ResultTypeName } from './result-types.ts';
import type { QuerySettings } from './settings.ts';
import { type SqlTable, tableSheet } from './table.ts';

/** The options of reading, as the parameters of a job record them. */
export type QueryReading = ReadOptions &
  QuerySettings & {
    /** Reads every column of a Parquet file, so that the items of a data set serve all queries. */
    readonly allColumns?: true | undefined;
    /** Joins the rows into one item that computes the result, so that the receipt has nothing else. */
    readonly oneItem?: true | undefined;
    /** Shows dates as the file spells them in either dialect, to compare the two. No receipt has it. */
    readonly asWritten?: true | undefined;
    /** Fails where a value would come from one of several rows that differ. No receipt has it. */
    readonly checksRows?: true | undefined;
  };

/** How a query uses a column. Version 1 has only `use`. */
export type UsedColumn = {
  readonly table: string;
  readonly column: string;
  readonly use: SqlColumnUse;
  readonly demands: readonly ColumnDemand[];
  readonly literals: readonly string[];
  /** The type of the result's column of the same name, if there is one. */
  readonly outputType?: ResultTypeName | undefined;
};

/** A file whose source adds its own warnings about the columns that a query uses. */
export type FileWithWarnings = InputFile & {
  warningsOf?(column: DecidedColumn, outputType?: ResultTypeName): string[];
  /** Called for a column that SQLite's CAST may convert, which has only 64 bits. @throws SqlError */
  checkCast?(column: string): void;
};

/** Receives an item, the names of the columns so far, and whether the file may still add to them. */
export type KeepRows = (
  item: Uint8Array,
  names: readonly string[],
  mayGrow: boolean,
) => Promise<unknown>;

/** @typeParam Found - What a file adds to the columns, as plain JSON. */
export type QueryTableReader<Found = unknown> = {
  /** Everything that decides the items of all files, and what decides those of one more file. */
  readonly form: readonly [name: string, ...settings: unknown[]];
  readonly context: (file: InputFile) => string;
  /** Selects the data among the files of a folder. */
  readonly select: (files: readonly InputFile[]) => {
    readonly files: readonly InputFile[];
    readonly notes: readonly string[];
  };
  /** Reads the file that will be added next. */
  cut(
    file: InputFile,
    job: Pick<InputOf, 'signal' | 'onRead'>,
    keep: KeepRows,
  ): Promise<{ readonly columns: Found; readonly notes: readonly string[] }>;
  add(columns: Found): void;
  /** The losses in the files that were cut so far. */
  readonly losses: readonly string[];
  readonly table: () => Omit<SqlTable, 'name'>;
  /** Whether the rows lack columns that the query does not name. */
  readonly isPartial?: () => boolean;
  /** The number of a column's cells that are not NULL, if it is known. */
  readonly valueCount?: (index: number) => number | undefined;
  /** Returns the warnings about these columns. @throws SqlError if one could give a wrong answer */
  readonly check: (uses: readonly UsedColumn[], rowCount: number) => readonly string[];
};

export function tableReader(
  query: SqlQuery,
  given: QueryReading,
  { accept, ...versions }: SqlVersions & LossOptions,
  tableName = '',
): QueryTableReader<ColumnsOfFile> {
  const { dialect, params: _, ...options } = { ...given, ...query.reading };
  const differing = readOptionNames.find(
    (name) => (given[name] ?? options[name]) !== options[name],
  );
  if (differing !== undefined)
    throw new SqlError(
      'SQL_UNSUPPORTED',
      `the query and an option give different values for ${differing}; leave out one of them`,
    );
  const sheet = plannerFeatures(versions).sheets && tableSheet(tableName);
  if (sheet) options.sheet = sheet;
  const table = new TableColumns(options);
  const { named, readsAll } = namesIn(query);
  const isProjected =
    readerFeatures(versions).projection && !readsAll && options.allColumns !== true;
  /** The columns that some file other than an export has. */
  const inferred = new Set<number>();
  const decided = (): readonly DecidedColumn[] =>
    readerFeatures(versions).nestedColumns
      ? table
          .decided()
          .map((one, at) => withNesting(inferred.has(at) ? one : withExportedType(one)))
      : table.decided();
  const { changedValues } = readerFeatures(versions);
  let isPartial = false;
  let lastFile: FileWithWarnings | undefined;
  const losses: string[] = [];
  return {
    losses,
    isPartial: () => isPartial,
    form: [`sql-${versions.reader}`, options, isProjected ? [...named] : null, accept],
    context: (file) => JSON.stringify([table.layout(), pathColumns(file, named)]),
    select: tableFiles,
    cut: async (file, job, keep) => {
      const { rows, columns, notes } = readFile(file, table.layout(), {
        ...job,
        options,
        accept,
        onLoss: (text) => losses.push(text),
        named,
        isProjected,
        typedCells: readerFeatures(versions).typedCells,
        receiver: 'query',
      });
      let foundNul = false;
      await naming(file.path, async () => {
        for await (const item of cutItems(rows)) {
          foundNul ||= changedValues && hasNul(item);
          await keep(item, columns.names.all, columns.mayGrow);
        }
      });
      isPartial ||= columns.isPartial;
      lastFile = file;
      return {
        columns: columns.evidence(),
        notes: foundNul ? [...notes, `${file.path}: ${nulWarning}`] : notes,
      };
    },
    add: (file) => {
      table.add(file);
      for (const [at, evidence] of file.columns.entries())
        if (evidence !== null && exportedTypes(evidence).length === 0) inferred.add(at);
    },
    table: () => ({
      columns: decided(),
      nulls: [...table.nulls].sort(),
    }),
    // Among strings, only the default markers are counted exactly.
    valueCount: (index) => (options.nulls ? undefined : valueCount(decided()[index]!)),
    check: (uses, rowCount) => {
      const columns = new Map(decided().map((column) => [column.name, column]));
      if (dialect !== 'duckdb' && /\bas\s+(\w*int\w*|numeric)\s*\)/i.test(query.text))
        for (const { column, demands } of uses)
          if (demands.includes('cast')) lastFile?.checkCast?.(column);
      return uses.flatMap(({ column, demands, literals, outputType }) => [
        ...checkColumn(columns.get(column)!, demands, [...literals, ...(options.nulls ?? [])]),
        ...(changedValues && dialect !== 'sqlite' ? changedTypeWarnings(columns.get(column)!) : []),
        ...(lastFile?.warningsOf?.(columns.get(column)!, outputType) ?? []),
        ...(demands.includes('lowest') ? checkLowest(columns.get(column)!, rowCount) : []),
      ]);
    },
  };
}

/** Every name in a query that may be a column, and whether it reads columns without naming them. */
function namesIn({ select, tables }: SqlQuery): {
  readonly named: ReadonlySet<string>;
  readonly readsAll: boolean;
} {
  const named = new Set<string>();
  let readsAll = false;
  /** The SELECTs after EXISTS whose columns do not matter. */
  const unread = new Set<AstNode>();
  const hasFile = ({ select: first, joins = [] }: FromClause): boolean =>
    [first, ...joins.map(({ table }) => table)].some(
      (table) =>
        table?.type === 'SubSelectTable' ||
        (table?.type === 'TableSelectTable' && tables.includes(fileName(table.tblName))),
    );
  findNode(select, (node) => {
    if (node.type === 'ExistsExpr' && !node.select.compounds && !node.select.limit)
      unread.add(node.select.select);
    if (node.type === 'SelectFrom' && node.from && (node.groupBy || !unread.has(node)))
      readsAll ||=
        hasFile(node.from) && node.columns.some(({ type }) => type !== 'ExprResultColumn');
    if (node.type === 'Id') named.add(nameKey(node.name));
    if (node.type === 'QualifiedExpr') named.add(nameKey(node.column.text));
    if (node.type === 'UsingJoinConstraint')
      for (const { text } of node.columns) named.add(nameKey(text));
    readsAll ||=
      node.type === 'InTableExpr' ||
      (node.type === 'JoinedSelectTable' && (joinType(node) & joinBits.natural) !== 0);
    return false;
  });
  return { named, readsAll };
}
