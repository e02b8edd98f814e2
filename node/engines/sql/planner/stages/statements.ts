/** Completes a fragment to a stage: prints its statement, and describes the tables that it reads. */

import { type SqlShape, wholeSteps } from '../parameters.ts';
import { plannedTable, type SqlPlannedTable } from '../planned-table.ts';
import { type Fragment, type Planning, readsFile, sourceClauses } from './fragment.ts';
import { newStage, type Stage } from './stage.ts';
import {
  isColumn,
  isNumeric,
  newColumn,
  oneTerm,
  operands,
  separated,
  sql,
  type Term,
  type TermPiece,
  type TermTable,
} from './terms.ts';

export type StageOutput = {
  /** The cells of a row, or the keys and the arguments of aggregates. */
  readonly cells: readonly Term[];
  readonly shape?: Partial<SqlShape>;
  /** The names of the columns, if this is the result of the query. */
  readonly names?: readonly string[] | undefined;
  /** A complete statement that gives the cells. */
  readonly statement?: Term;
};

/** Names are numbered as they appear, so that equal parts of a query give equal stages. */
class StatementPrinter {
  readonly tables: TermTable[] = [];
  readonly names = new Map<Term, string>();
  readonly #prefix: string;

  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  readonly name = (column: Term): string => {
    if (!this.names.has(column)) this.names.set(column, this.#prefix + this.names.size);
    return this.names.get(column)!;
  };

  table(table: TermTable): string {
    if (!this.tables.includes(table)) this.tables.push(table);
    return `main.t${this.tables.indexOf(table)}`;
  }

  /**
   * A table's column always has an affinity, which `+` removes. That also disables the index, so it
   * is left out of an equality unless it matters, which is only beside text.
   */
  print(part: TermPiece, mayBeBare = false): string {
    if (typeof part === 'string') return part;
    if (part.table !== undefined) return this.table(part.table);
    if (part.nameOf !== undefined) return this.name(part.nameOf);
    if (isColumn(part))
      return part.affinity === 'none' && !mayBeBare ? `(+${this.name(part)})` : this.name(part);
    const areBare = part.isEquality
      ? operands(part).every((one) => one.affinity !== 'text' || one.collation === 'typed')
      : mayBeBare && part.parts.at(-1) === ` collate ${part.collation})`;
    return part.parts.map((one) => this.print(one, areBare)).join('');
  }
}

export function stageOf(planning: Planning, fragment: Fragment, output: StageOutput): Stage {
  const { cells, names } = output;
  const { driver, filters, isDirect } = fragment;
  const blank = wholeSteps('');
  const shape = { ...blank.shape, width: cells.length, shown: cells.length, ...output.shape };
  const stateAt = (at: number): string => shape.states[at - shape.keys] ?? '';
  const sources = cells.map((cell, at) => {
    // Only SQLite knows which number a sum takes a string for.
    const isConverted = /[sat]/.test(stateAt(at)) && !isNumeric(cell);
    return isDirect && !isConverted ? driver!.columns.indexOf(cell) : -1;
  });
  const computed = cells.filter((_, at) => sources[at]! < 0 && stateAt(at) !== 'n');
  const list =
    shape.mode === 'groups'
      ? [sql`gather(${separated(computed)})`]
      : computed.length > 0
        ? computed
        : [oneTerm];
  const printer = new StatementPrinter(planning.prefix);
  if (driver !== null) printer.table(driver);
  for (const index of [...sources, ...filters.map(([column]) => column)])
    if (index >= 0) printer.name(driver!.columns[index]!);
  const isPlain = isDirect && computed.length === 0 && fragment.where.length === 0;
  const partial = isPlain
    ? ''
    : printer.print(output.statement ?? sql`select ${separated(list)}${sourceClauses(fragment)}`);
  const tables = printer.tables.map((table) =>
    typeof table.from === 'number'
      ? fileTable(planning, table.from, table, printer)
      : storedTable(table, printer),
  );
  const kind = names !== undefined ? 'last' : readsFile(fragment) ? 'scan' : 'exchange';
  const steps = [...(kind === 'scan' ? [`scan ${tables[0]!.name}`] : []), ...fragment.steps];
  return newStage({
    version: planning.versions.version,
    kind,
    label: steps.join(', ') || 'compute columns',
    // The engine expects a table, even if the statement reads none.
    tables: tables.length > 0 ? tables : [storedTable({ columns: [newColumn()] }, printer)],
    inputs: printer.tables.flatMap(({ from }) => (typeof from === 'number' ? [] : [from])),
    partitionsRead: fragment.partitions,
    steps: { ...blank, filters, sources, partial, shape },
    ...(names && { names, resultTypes: planning.resultTypes }),
  });
}

function fileTable(
  { tables, read, versions, showsIso }: Planning,
  file: number,
  { columns }: TermTable,
  { names }: StatementPrinter,
): SqlPlannedTable {
  const table = tables[file]!;
  const named = table.columns.map((column, at) => ({
    ...column,
    name: names.get(columns[at]!) ?? '',
  }));
  const used = named.flatMap(({ name }, at) =>
    name === '' ? [] : [[at, read[file]!.get(at) ?? []] as const],
  );
  // The engine does not look beyond the last column that it reads.
  const width = (used.at(-1)?.[0] ?? 0) + 1;
  return plannedTable(
    { ...table, columns: named.slice(0, width) },
    { versions, read: new Map(used), hasAllNames: false, showsIso },
  );
}

const affinityLetters = {
  integer: 'I',
  real: 'R',
  numeric: 'N',
  text: 'T',
  blob: 'A',
  none: 'A',
} as const;

function storedTable(
  { columns, names }: Omit<TermTable, 'from'>,
  printer: StatementPrinter,
): SqlPlannedTable {
  return {
    name: '',
    types: columns.map(({ affinity }) => affinityLetters[affinity]).join(''),
    columns: columns.map((column, at) => names?.[at] ?? printer.name(column)),
    notations: columns.map(({ collation }) => collation[0]).join(''),
    nulls: [],
    kept: [],
  };
}
