/**
 * Chooses the readings of each column, by trying them on a sample of rows.
 *
 * Every column starts with the reading that it has without a schema. It gets another only if the schema
 * refuses or coerces the first, and only if no row changes that the schema has taken as it was.
 */
import { fieldOf } from '../../../client/typed/import/check.ts';
import type { ImportedRow } from '../../../client/typed/import/prepare.ts';
import type { RowOutcome, Trial } from '../../../client/typed/import/trial.ts';
import { isRecord } from '../../../definition/checks.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import {
  type CellReading,
  cellKinds,
  firstChoice,
  type ImportCellKind,
  type ImportColumn,
  type ReadingChoice,
} from './readings.ts';

export type SourceRow = ImportedRow & { readonly line: number };
type Unreadable = { readonly kind: 'unreadable'; readonly field: string };
/** `given` is the row that the schema has got. */
type TriedRow = SourceRow & { readonly given: unknown; readonly outcome: RowOutcome | Unreadable };
/** Columns and their choices have the names that the file gives them. */
export type ReadingSearch = {
  readonly columns: ReadonlyMap<string, ImportColumn>;
  readonly trial: Trial;
};
export type TriedSample = {
  readonly choices: ReadonlyMap<string, ReadingChoice>;
  readonly rows: readonly TriedRow[];
};
export type FieldReader = { readonly field: string; readonly read: CellReading };

/** A reading that helps none of this many rows is not tried on the others. */
const screenedRowsMax = 32;

/** A field without a reader stays as it is. */
export function convertedRow(
  { value, line }: SourceRow,
  readerOf: (name: string) => FieldReader | undefined,
): unknown {
  if (!isRecord(value)) return value;
  const fields: [string, unknown][] = [];
  for (const name of Object.keys(value)) {
    const reader = readerOf(name);
    const cell = reader ? reader.read(value[name], line) : value[name];
    if (cell !== undefined) fields.push([reader?.field ?? name, cell]);
  }
  return Object.fromEntries(fields);
}

/** Runs only the rows that differ from their last trial. */
async function retried(
  { columns, trial }: ReadingSearch,
  { choices, rows }: TriedSample,
): Promise<TriedSample> {
  let field = '';
  const readerOf = (name: string): FieldReader | undefined => {
    const column = columns.get(name);
    if (column === undefined) return undefined;
    const choice = choices.get(name) ?? firstChoice;
    const read: CellReading = (cell, line) => {
      const kind = column.kindOf(cell, line);
      return column.readings[kind][choice[kind]]!(cell, line);
    };
    field = column.field;
    return { field, read };
  };
  const next = [...rows];
  const fresh: (ImportedRow & { readonly at: number })[] = [];
  for (const [at, row] of rows.entries())
    try {
      const value = convertedRow(row, readerOf);
      if (JSON.stringify(value) !== JSON.stringify(row.given)) fresh.push({ ...row, value, at });
    } catch (error) {
      if (!(error instanceof TableError)) throw error;
      next[at] = { ...row, given: undefined, outcome: { kind: 'unreadable', field } };
    }
  const outcomes = await trial(fresh);
  for (const [position, { at, value }] of fresh.entries())
    next[at] = { ...rows[at]!, given: value, outcome: outcomes[position]! };
  return { choices, rows: next };
}

export function withReading(
  search: ReadingSearch,
  { choices, rows }: TriedSample,
  name: string,
  change: Partial<ReadingChoice>,
): Promise<TriedSample> {
  const choice = { ...(choices.get(name) ?? firstChoice), ...change };
  return retried(search, { choices: new Map(choices).set(name, choice), rows });
}

/** Whether the schema has only forced a value into another type, as in `Number(null)` or `String(1.50)`. */
function isCoerced(given: unknown, stored: unknown): boolean {
  if (given === stored || (typeof given === 'object' && given !== null)) return false;
  return [String(given), Number(given), Boolean(given)].includes(stored as string);
}

/** How strongly a row speaks against the reading of a column. A refusal names only its first issue. */
const objections = { none: 0, coerced: 1, mayBeRefused: 2, refused: 3, threw: 4 } as const;

function objectionTo({ columns }: ReadingSearch, name: string, row: TriedRow): number {
  const { field, kindOf, readings } = columns.get(name)!;
  const { outcome, line } = row;
  const cell = fieldOf(row.value, name);
  if (cell === undefined) return objections.none;
  if (outcome.kind === 'threw') return objections.threw;
  // The reader's error is better than a reading that the schema would only coerce.
  if (outcome.kind === 'unreadable')
    return outcome.field === field ? objections.coerced : objections.none;
  if (outcome.kind === 'refused') {
    const { issue } = outcome;
    if (issue.startsWith(`.${field}:`) || issue.startsWith(`.${field}.`)) return objections.refused;
    return issue.startsWith('.') ? objections.none : objections.mayBeRefused;
  }
  const given = fieldOf(row.given, field);
  const stored = fieldOf(outcome.value, field);
  // A default must not take the place of the key, or of a null that an export has left empty. An empty string is
  // no better, because an export puts that in quotes.
  const isLeftOut =
    (given === undefined || given === '') &&
    readings[kindOf(cell, line)][0]!(cell, line) === undefined;
  const isReplaced = isLeftOut ? stored !== undefined : isCoerced(given, stored);
  return isReplaced ? objections.coerced : objections.none;
}

function kindIn(
  { columns }: ReadingSearch,
  name: string,
  { value, line }: SourceRow,
): ImportCellKind {
  return columns.get(name)!.kindOf(fieldOf(value, name), line);
}

/** The attempt with the first of the best readings for one kind of cell. */
async function improved(
  search: ReadingSearch,
  start: TriedSample,
  name: string,
  kind: ImportCellKind,
) {
  const totalOf = ({ rows }: TriedSample): number =>
    rows.reduce((sum, row) => sum + objectionTo(search, name, row), 0);
  const objects = (row: TriedRow): boolean =>
    objectionTo(search, name, row) > objections.none && kindIn(search, name, row) === kind;
  const objecting = start.rows.filter(objects);
  if (objecting.length === 0) return start;
  const screened = { ...start, rows: objecting.slice(0, screenedRowsMax) };
  let best = start;
  for (const index of search.columns.get(name)!.readings[kind].keys()) {
    const change = { [kind]: index };
    if (totalOf(await withReading(search, screened, name, change)) >= totalOf(screened)) continue;
    const next = await withReading(search, start, name, change);
    if (totalOf(next) < totalOf(best)) best = next;
    if (!best.rows.some(objects)) break;
  }
  return best;
}

const isTaken = (search: ReadingSearch, name: string, row: TriedRow): boolean =>
  row.outcome.kind === 'stored' && objectionTo(search, name, row) === objections.none;

/** Goes back to the first reading if the schema takes that in some row, and stores something else. */
async function restored(
  search: ReadingSearch,
  start: TriedSample,
  name: string,
  kind: ImportCellKind,
) {
  if (start.choices.get(name)![kind] === 0) return start;
  const first = await withReading(search, start, name, { [kind]: 0 });
  const hasChanged = (row: TriedRow, at: number): boolean =>
    isTaken(search, name, row) &&
    JSON.stringify(row.outcome) !== JSON.stringify(start.rows[at]!.outcome);
  return first.rows.some(hasChanged) ? first : start;
}

export async function chooseReadings(
  search: ReadingSearch,
  sample: readonly SourceRow[],
): Promise<TriedSample> {
  const rows = sample.map(
    (row): TriedRow => ({ ...row, given: undefined, outcome: { kind: 'unreadable', field: '' } }),
  );
  let attempt = await retried(search, { choices: new Map(), rows });
  // A pass can uncover the issues of a column that comes later in the schema, but earlier in the file.
  for (let pass = 0; pass <= cellKinds.length * search.columns.size; pass++) {
    const before = attempt;
    for (const name of search.columns.keys())
      for (const kind of cellKinds) attempt = await improved(search, attempt, name, kind);
    if (attempt === before) break;
  }
  for (const name of attempt.choices.keys())
    for (const kind of cellKinds) attempt = await restored(search, attempt, name, kind);
  return attempt;
}

/** @throws TableError TABLE_FILE if the schema does not settle how an ambiguous column is read */
export function checkSettled(search: ReadingSearch, { rows }: TriedSample): void {
  for (const [name, { doubt }] of search.columns) {
    const settles = (row: TriedRow): boolean =>
      isTaken(search, name, row) && kindIn(search, name, row) === 'value';
    if (doubt !== undefined && !rows.some(settles)) throw doubt;
  }
}
