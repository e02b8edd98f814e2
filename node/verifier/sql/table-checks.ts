/**
 * Checks the submitter's choices against the reader's copies, once these match the tables of a query.
 *
 * Matching rows are not enough. The submitter also decides which file is which table, whether to run the
 * checks on columns, and in which order the rows are read. Single jobs, bundles and staged queries share
 * these checks.
 */

import { mark } from '../../../protocol/assert.ts';
import { groupBy } from '../../../protocol/group-by.ts';
import { cannotTell, type Finding, findingOf } from '../../../protocol/receipt/verdict.ts';
import { SqlError } from '../../base/sql-error.ts';
import { oneLine } from '../../base/text.ts';
import { isDefaultPlan } from '../../engines/sql/default-plan.ts';
import { plannerFeatures } from '../../engines/sql/features.ts';
import { checkColumns, type ReadTable } from '../../engines/sql/job.ts';
import { isPattern, isScattered, resembles, tablesLike } from '../../engines/sql/match-files.ts';
import { type LoweredQuery, lowerQuery } from '../../engines/sql/planner/lower.ts';
import type { RowOrder } from '../../engines/sql/planner/stages/stage.ts';
import { findNode, isCall } from '../../engines/sql/planner/syntax.ts';
import type { SqlTable } from '../../engines/sql/table.ts';
import type { VersionedQuery } from '../../engines/sql/versions.ts';
import { fewNotes, type InputFile } from '../../program/input.ts';
import type { Caution } from '../evidence.ts';
import { fewNames, namedPaths } from '../text.ts';
import { commandCaution } from './cautions.ts';

/** The reader's files that have the content of a table, as they were read. */
export type MatchedCopy = {
  readonly files: readonly InputFile[];
  readonly read: ReadTable;
  readonly rowCount: number;
  /** The size of the rows. */
  readonly bytes: number;
};

export type CheckedTable = SqlTable & {
  /** The files that the table's name selects. */
  readonly named: readonly InputFile[];
  /** For a table of the network: the reader's export. */
  readonly exported?: InputFile | undefined;
  readonly match: MatchedCopy | undefined;
};

export type TableChecks = {
  /** The warnings about columns, as the command words them. They are among the cautions too. */
  readonly warnings?: readonly string[];
  readonly findings: readonly Finding[];
  readonly cautions: readonly Caution[];
};

/** @param rowOrder - Null for a single job, whose input is the first table. */
export function checkMatches(
  request: VersionedQuery,
  tables: readonly CheckedTable[],
  rowOrder: RowOrder | null,
  given: readonly InputFile[],
): TableChecks {
  const lowered = lowerQuery(request.query, tables, request.options, request);
  const names = checkNames(tables.map(byExport));
  const cells = checkCells(lowered, tables, request);
  return {
    ...cells,
    findings: [...names.findings, ...cells.findings],
    cautions: [
      ...names.cautions,
      ...repeatedPathCautions(given),
      ...tables.flatMap(addedFileCautions),
      ...cells.cautions,
      ...(rowOrder === null ? singleJobCautions(lowered) : []),
      ...planCautions(lowered, tables, rowOrder, request),
    ],
  };
}

/** The submitter can give a table of the network any name, so only the name of its export counts. */
function byExport(table: CheckedTable): CheckedTable {
  const { exported, match } = table;
  if (exported === undefined || resembles(exported, table)) return table;
  return { ...table, named: [], match: match && { ...match, files: [exported] } };
}

function refused(code: string, reason: string): TableChecks {
  return { findings: [findingOf('same-input', cannotTell(code, reason))], cautions: [] };
}

/** @see spec/protocol/stages.md I18 */
function checkNames(tables: readonly CheckedTable[]): TableChecks {
  mark('I18');
  const paths = new Map(tables.map((one) => [one, new Set(namedPaths(one.match?.files ?? []))]));
  const guessed: { readonly table: CheckedTable; readonly path: string }[] = [];
  for (const table of tables) {
    const named = new Set(table.named.map(({ path }) => path));
    const others = table.match?.files.filter(({ path }) => !named.has(path)) ?? [];
    for (const path of namedPaths(others)) {
      const alike = tablesLike(path, tables).filter((one) => one.named.length === 0);
      if (alike.length > 0 && !alike.some((one) => paths.get(one)!.has(path)))
        return refused(
          'AUDIT_OTHER_TABLE',
          `the query read ${path} as the table ${table.name}, not as the table ${alike[0]!.name}`,
        );
      if (alike.length !== 1 || alike[0] !== table) guessed.push({ table, path });
    }
  }
  // One remaining file for one remaining table leaves the submitter no choice.
  const isForced = guessed.every(
    ({ table, path }) =>
      guessed.length === 1 &&
      table.named.length === 0 &&
      tables.every((one) =>
        one === table ? paths.get(one)!.size === 1 : one.match && !paths.get(one)!.has(path),
      ),
  );
  if (tables.length === 1 || isForced) return { findings: [], cautions: [] };
  const pairs = guessed.map(({ table, path }) => `${path} as the table ${table.name}`);
  const caution = `The submitter chose which file is which table, and the query read ${oneLine(fewNotes(pairs).join(', '))}. To confirm this, name each file or folder after its table.`;
  return { findings: [], cautions: [caution] };
}

/** The other checks tell files apart by their paths, and a file in a web page has only a name. */
function repeatedPathCautions(files: readonly InputFile[]): readonly string[] {
  const repeated = [...groupBy(files, ({ path }) => path)].flatMap(([path, same]) =>
    same.length > 1 ? [path] : [],
  );
  if (repeated.length === 0) return [];
  return [
    `You gave several files named ${fewNames(repeated)}, and the query may have read only one of them. Give each file once, with its folder.`,
  ];
}

/** The reader expects a table to consist of exactly the files that its name selects, if it selects any. */
function addedFileCautions(table: CheckedTable): readonly Caution[] {
  const named = new Set(table.named.map(({ path }) => path));
  const files = table.match?.files ?? [];
  if (files.length > 1 && isScattered(table.name, table.named))
    return [
      `The table ${oneLine(table.name)} was read from several places: ${fewNames(namedPaths(files))}. Check that all of them belong to it.`,
    ];
  const isSelected = named.size > 0 || isPattern(table.name);
  const added = files.filter((file) =>
    isSelected ? !named.has(file.path) : !resembles(file, table),
  );
  const read = new Set(files.map(({ path }) => path));
  const omitted = files.length === 0 ? [] : [...named].filter((path) => !read.has(path));
  return [
    added.length > 0 &&
      (isSelected || added.length < files.length) &&
      `The submitter added ${fewNames(added.map(({ path }) => path))} to the table ${oneLine(table.name)}, besides the files of that name.`,
    omitted.length > 0 && {
      contradiction: `the submitter left ${fewNames(omitted)} out of the table ${oneLine(table.name)}`,
    },
  ].filter((caution) => caution !== false);
}

/** @see spec/protocol/stages.md I19 */
function checkCells(
  { auditedUses: uses }: LoweredQuery,
  tables: readonly CheckedTable[],
  { options }: VersionedQuery,
): TableChecks {
  mark('I19');
  const read = tables.flatMap(({ name, match }) =>
    match ? [{ name, ...match.read.reader.table(), ...match }] : [],
  );
  const losses = fewNotes(read.flatMap((one) => one.read.reader.losses));
  try {
    // An option may name a column of a table that the reader did not give.
    const warnings = checkColumns(uses, read, read.length === tables.length ? options : {});
    return { findings: [], warnings, cautions: [...losses, ...warnings].map(commandCaution) };
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    return refused(
      'AUDIT_QUERY_REFUSED',
      `an unmodified client refuses to run this query on your files, and tells the submitter: ${error.message}`,
    );
  }
}

/** @see spec/protocol/stages.md I20 */
function planCautions(
  query: LoweredQuery,
  tables: readonly CheckedTable[],
  rowOrder: RowOrder | null,
  { options }: VersionedQuery,
): readonly string[] {
  mark('I20');
  if (!plannerFeatures(query.versions).stages) return [];
  const sizes = tables.map(({ name, match }) => ({ name, bytes: match?.bytes ?? 0 }));
  // Unused columns make tables larger, and the command reads them only for data sets.
  const hasDataSet = tables.some(({ match }) => match?.files.some((file) => 'dataSet' in file));
  const smallWithLargest = (largest: CheckedTable): typeof sizes =>
    tables.map((one) => ({ name: one.name, bytes: Number(one === largest) }));
  const others = options.allColumns && !hasDataSet ? tables.map(smallWithLargest) : [];
  const isDefault = [sizes, ...others].every((some) => isDefaultPlan(query, some, rowOrder));
  if (isDefault || tables.every(({ match }) => !match)) return [];
  return [
    `The query ran ${rowOrder === null ? 'as a single job' : 'in stages'}, with a plan that may not be the default for your files. It can read the rows in a different order, which decides ties and LIMIT without ORDER BY, or compare values of mixed types differently.`,
  ];
}

/** The known faults of a single job before SQL version 3. @see docs/reference/sql.md */
function singleJobCautions({ select, versions }: LoweredQuery): readonly string[] {
  if (plannerFeatures(versions).corrections) return [];
  const isGrouped = select.select.type === 'SelectFrom' && select.select.groupBy !== undefined;
  const writesJson = /^jsonb?_(array|object|quote|set|insert|replace)$/i;
  return [
    findNode(select, ({ type }) => type === 'InSelectExpr' || type === 'InTableExpr') &&
      'IN with a subquery can miss values of another type or collation',
    isGrouped &&
      findNode(select, (node) => isCall(node) && writesJson.test(node.name.name)) &&
      'a JSON function can take a group key for text',
  ].flatMap((fault) => (fault ? [`The query ran as a single job, in which ${fault}.`] : []));
}
