/** Runs every row of an import before it is sent, and stops at a lost value, or a repeated id or unique value. */
import { nearestWord, plainText, shellWord } from '../../../base/text.ts';
import { demand, isRecord } from '../../../definition/checks.ts';
import { collectionOfKey } from '../../../definition/moves.ts';
import type { RowId } from '../../../definition/types.ts';
import { readBoolean } from '../../../engines/reader/cells/words.ts';
import { keyTwice, type Streamed, type TableRow } from '../../../verifier/tables/batch.ts';
import { quoted, TableError } from '../../../verifier/tables/error.ts';
import { keepsDigits } from '../../../verifier/tables/exact-number.ts';
import { checkRows } from '../../tables/admin/check-rows.ts';
import type { TableAccess } from '../access.ts';
import { type GivenRow, importedRows } from './exported.ts';
import type { ImportedRow, PreparedImport } from './prepare.ts';
import { type RowOutcome, type Trial, trialOf } from './trial.ts';

declare module '../../../verifier/tables/error.ts' {
  interface TableErrorDetail {
    /** Set for TABLE_IMPORT_LOSS: the fields to give in `acceptLossOf`. */
    readonly fields?: readonly string[];
  }
}

export type ImportCheck = {
  readonly acceptLossOf?: readonly string[] | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly onChecked?: (count: number) => void;
};
type NewRow = ImportedRow<unknown, RowId>;
/** By field, the first value that is lost. */
type Losses = Map<string, { readonly line: number; readonly text: string }>;

/** A schema that drops the keys of a record has no end of fields. */
const namedFieldsMax = 1_000;
/** The rows that one call of the program takes. */
const trialRowCount = 1_024;
/** The sandboxes run these while the next rows are read. */
const runningTrialsMax = 4;

export const isBlank = (value: unknown): boolean => value == null || value === '';

export const fieldOf = (row: unknown, name: string): unknown =>
  isRecord(row) && Object.hasOwn(row, name) ? row[name] : undefined;

const shown = (value: unknown): string => plainText(JSON.stringify(value), 80);
const normalized = (value: unknown): string => `${value}`.trim().normalize().toLowerCase();

/** Whether a schema has only changed a value's type, its case, or the spaces around it. */
function meansTheSame(given: unknown, stored: unknown): boolean {
  if (typeof given === 'object' || typeof stored === 'object' || stored === undefined) return false;
  const text = normalized(given);
  if (typeof stored === 'boolean') return readBoolean(text) === stored;
  if (typeof stored === 'number' && Number(given) === stored) return keepsDigits(text);
  return text === normalized(stored);
}

/** Calls `lose` for each part of a value that the stored one lacks. `added` lists the new fields beside it. */
function compare(
  given: unknown,
  stored: unknown,
  lose: (path: string, given: unknown, stored: unknown, added: () => string[]) => void,
  path = '',
  added = (): string[] => [],
): void {
  if (given === stored || isBlank(given)) return;
  if (isRecord(given) && isRecord(stored)) {
    const others = (): string[] =>
      Object.keys(stored).filter((name) => !Object.hasOwn(given, name));
    for (const [name, value] of Object.entries(given))
      compare(value, fieldOf(stored, name), lose, path ? `${path}.${name}` : name, others);
  } else if (Array.isArray(given) && Array.isArray(stored) && given.length === stored.length)
    for (const [at, value] of given.entries()) compare(value, stored[at], lose, `${path}[]`);
  else if (!meansTheSame(given, stored)) lose(path || 'value', given, stored, added);
}

function lossText(field: string, given: unknown, stored: unknown, added: string[]): string {
  const start = `${shown(given)} in ${quoted(field)}`;
  if (stored !== undefined) return `${start}, which the schema changes to ${shown(stored)}`;
  const meant = nearestWord(plainText(field.slice(field.lastIndexOf('.') + 1), 80), added);
  return `${start}, but the schema drops that field${meant === null ? '' : ` (did you mean ${quoted(meant)}?)`}`;
}

/** Describes the first loss, and names all fields, so that one more attempt is enough. */
function lossError(losses: Losses): TableError {
  const fields = [...losses.keys()];
  const { line, text } = losses.get(fields[0]!)!;
  const others = fields.length > 1 ? '; other fields lose values too' : '';
  const flags = fields.map((field) => `--accept-loss-of ${shellWord(field)}`).join(' ');
  const message = `line ${line} has ${text}${others}; to accept that, add ${flags} (in the library: acceptLossOf)`;
  return new TableError('TABLE_IMPORT_LOSS', message, { line, fields });
}

/** Runs all rows, because a schema can drop a field only in some kinds of rows. */
async function* triedRows(
  rows: AsyncIterable<NewRow>,
  trial: Trial,
): AsyncGenerator<readonly [readonly NewRow[], readonly RowOutcome[]]> {
  const running: Promise<readonly [NewRow[], readonly RowOutcome[]]>[] = [];
  const waiting: NewRow[] = [];
  const start = (some: NewRow[]): void => {
    running.push(trial(some).then((outcomes) => [some, outcomes]));
    // A failure is thrown later, when this trial is awaited.
    running.at(-1)!.catch(() => undefined);
  };
  for await (const row of rows) {
    if (waiting.push(row) === trialRowCount) start(waiting.splice(0));
    if (running.length === runningTrialsMax) yield await running.shift()!;
  }
  start(waiting);
  for (const tried of running) yield await tried;
}

/** Yields the keys that no two rows may share. @throws TableError TABLE_STEP_THREW, TABLE_IMPORT_LOSS */
async function* claimedKeys(
  tried: ReturnType<typeof triedRows>,
  { lineOf }: PreparedImport,
  { acceptLossOf = [], signal, onChecked }: ImportCheck,
): AsyncGenerator<TableRow> {
  const losses: Losses = new Map();
  let count = 0;
  for await (const [rows, outcomes] of tried) {
    signal?.throwIfAborted();
    for (const [at, outcome] of outcomes.entries()) {
      if (outcome.kind === 'threw') throw outcome.error;
      const row = rows[at]!;
      const line = row.line!;
      yield { key: lineOf(row).key, value: null, line };
      if (outcome.kind === 'refused') continue;
      for (const key of outcome.uniqueKeys) yield { key, value: null, line };
      compare(row.value, outcome.value, (field, given, stored, added) => {
        if (losses.size < namedFieldsMax && !losses.has(field) && !acceptLossOf.includes(field))
          losses.set(field, { line, text: lossText(field, given, stored, added()) });
      });
    }
    count += rows.length;
    onChecked?.(count);
  }
  if (losses.size > 0) throw lossError(losses);
}

/**
 * Checks all rows, and returns a function that reads them again, ready to be sent.
 * @throws TableError TABLE_BATCH, TABLE_IMPORT_LOSS, TABLE_IMPORT_OLD_ROW, TABLE_KEY_TWICE, TABLE_STEP_THREW,
 * TABLE_UNIQUE_TWICE
 */
export async function checkedRows(
  access: TableAccess,
  prepared: PreparedImport,
  open: () => Streamed<GivenRow>,
  check: ImportCheck,
): Promise<() => AsyncIterable<NewRow>> {
  const { acceptLossOf = [], signal } = check;
  demand(Array.isArray(acceptLossOf), 'acceptLossOf must be a list of fields');
  const version = await access.latest({ signal });
  let hasMigrations = false;
  const rows = (): AsyncIterable<NewRow> =>
    importedRows(version, prepared, open(), () => {
      hasMigrations = true;
    });
  const repeatError = (key: string, first: number, line: number): TableError => {
    const id = prepared.idOfKey(key);
    if (id !== null) return keyTwice(id, first, line);
    const message = `lines ${first} and ${line} have the same value in the unique index ${collectionOfKey(key)}`;
    return new TableError('TABLE_UNIQUE_TWICE', message, { key, line });
  };
  let checkedCount = 0;
  const onChecked = (count: number): void => {
    checkedCount = count;
    check.onChecked?.(count);
  };
  await version.withProgram((sandbox) => {
    const trial = trialOf(access, prepared, { version, sandbox });
    const keys = (): AsyncIterable<TableRow> =>
      claimedKeys(triedRows(rows(), trial), prepared, { ...check, onChecked });
    return checkRows(keys, repeatError);
  });
  return async function* () {
    let count = 0;
    for await (const row of importedRows(version, { ...prepared, hasMigrations }, open())) {
      count++;
      yield row;
    }
    demand(
      count === checkedCount,
      `the input had ${checkedCount} rows when it was checked, but ${count} when it was read again`,
    );
  };
}
