/**
 * Reads the file of an import as the collection's schema needs it.
 *
 * The command has no schema, only the installed program. It therefore learns about the schema by running
 * the import on this computer, before anything is paid (`node/client/typed/import/`).
 *
 * 1. `source.ts` opens the file, and gives each column its possible *readings* (`readings.ts`).
 * 2. `survey.ts` keeps a small sample with every class of cell, and finds out whether the file is an export.
 * 3. `fields.ts` finds each column's field, and `choose.ts` tries the readings on the sample. Its choice holds
 *    for the whole column.
 * 4. Every row then gets the same check as those of the typed client.
 */
import { tryOrNull } from '../../../../protocol/errors.ts';
import type { TableAccess } from '../../../client/typed/access.ts';
import { checkedRows, fieldOf, isBlank } from '../../../client/typed/import/check.ts';
import {
  type GivenRow,
  mayImport,
  migratedRows,
  type RowRunner,
} from '../../../client/typed/import/exported.ts';
import type { PreparedImport } from '../../../client/typed/import/prepare.ts';
import { type RowOutcome, type Trial, trialOf } from '../../../client/typed/import/trial.ts';
import { isRecord } from '../../../definition/checks.ts';
import type { IdPartType } from '../../../definition/types.ts';
import type { InputFile } from '../../../program/input.ts';
import type { Streamed, TableRow } from '../../../verifier/tables/batch.ts';
import { quoted, TableError } from '../../../verifier/tables/error.ts';
import type { RowFileOptions } from '../../../verifier/tables/tabular-file.ts';
import {
  checkSettled,
  chooseReadings,
  convertedRow,
  type FieldReader,
  type ReadingSearch,
  type SourceRow,
  type TriedSample,
  withReading,
} from './choose.ts';
import { bigintConversions, fieldsShownBy, matchFields } from './fields.ts';
import { firstChoice, type ImportColumn, keyColumn } from './readings.ts';
import { type ImportSource, openSource, readOnce } from './source.ts';
import { type Survey, survey } from './survey.ts';

type SurveyedFile = Survey & {
  readonly source: ImportSource;
  readonly prepared: PreparedImport;
  readonly note: (text: string) => void;
};

type ImportedFile = {
  readonly file: InputFile;
  readonly options: RowFileOptions;
  readonly acceptLossOf?: readonly string[] | undefined;
};

const storedRows = ({ rows }: TriedSample): TriedSample['rows'] =>
  rows.filter(({ outcome }) => outcome.kind === 'stored');

/** An export to columns puts a row that is not an object into the column `value`. */
const bareValue = (row: unknown): unknown => fieldOf(row, 'value') ?? null;

/** Null unless the schema takes more rows if they are only their column `value`. */
async function bareAttempt(
  { columns, trial }: ReadingSearch,
  asObjects: TriedSample,
): Promise<TriedSample | null> {
  const hasOnlyValue = (row: unknown): boolean =>
    Object.entries(Object(row)).every(([name, cell]) => name === 'value' || isBlank(cell));
  if (!asObjects.rows.every(({ given }) => hasOnlyValue(given))) return null;
  const bareTrial: Trial = async (rows) => {
    const outcomes = await trial(rows.map((row) => ({ ...row, value: bareValue(row.value) })));
    return outcomes.map((one) =>
      one.kind === 'stored' ? { ...one, value: { value: one.value } } : one,
    );
  };
  const bare = await chooseReadings({ columns, trial: bareTrial }, asObjects.rows);
  return storedRows(bare).length > storedRows(asObjects).length ? bare : null;
}

/** Whether the rows go without the key, although the schema would store it. */
async function omitsKeyField(
  search: ReadingSearch,
  attempt: TriedSample,
  name: string,
): Promise<boolean> {
  const rows = storedRows(attempt).slice(0, 1);
  if (rows.length === 0 || (attempt.choices.get(name) ?? firstChoice).value !== 0) return false;
  const { field, readings } = search.columns.get(name)!;
  for (let value = 1; value < readings.value.length; value++) {
    const { outcome } = (await withReading(search, { ...attempt, rows }, name, { value })).rows[0]!;
    if (outcome.kind === 'stored' && fieldOf(outcome.value, field) !== undefined) return true;
  }
  return false;
}

/** The id for a key that lists its parts in JSON. Digits suit both types of parts. */
function idWithParts({ key, line }: TableRow, types: readonly IdPartType[]): string {
  const listed: unknown = tryOrNull(() => JSON.parse(key));
  const parts = (Array.isArray(listed) ? listed : []).map((part: unknown, at) => {
    const isWhole = /^-?\d+$/.test(`${part}`) && Number.isSafeInteger(Number(part));
    if (types[at] === 'number') return isWhole ? Number(part) : null;
    return isWhole || (typeof part === 'string' && part !== '') ? `${part}` : null;
  });
  if (parts.length === types.length && !parts.includes(null)) return JSON.stringify(parts);
  throw new TableError(
    'TABLE_FILE',
    `line ${line} has the key ${quoted(key)}, but an id has the parts [${types.join(', ')}], with whole numbers and no empty string: name a column for each part, as in --key order,line, or write the key as a JSON list`,
    { line: line! },
  );
}

/** A row with its id, whose value includes the columns of its key. In an export, the key stays as it is. */
function sourceRow({ source, prepared, isExport }: SurveyedFile, row: TableRow): SourceRow | null {
  const { key, value, line } = row;
  if (value === null || (isExport && !mayImport(prepared, key))) return null;
  if (isExport) return { id: key, value, line: line! };
  const { keyNames } = source;
  const id = prepared.idParts === undefined ? key : idWithParts(row, prepared.idParts);
  if (keyNames.length === 0) return { id, value, line: line! };
  if (keyNames.length === 1) return { id, value: { ...value!, [keyNames[0]!]: key }, line: line! };
  const cells = (JSON.parse(key) as unknown[]).map((cell, at) => [keyNames[at], `${cell}`]);
  return { id, value: { ...value!, ...Object.fromEntries(cells) }, line: line! };
}

/** A trial for the rows of an export, whose `id` is their key. */
function exportTrial(runner: RowRunner, prepared: PreparedImport, trial: Trial): Trial {
  return async (given) => {
    const exported = given.map(({ id, value, line }) => ({ key: `${id}`, value, line: line! }));
    const rows = await migratedRows(runner, prepared, exported);
    const tried = await trial(rows.flatMap((row) => (row && !row.mismatch ? [row] : [])));
    let triedCount = 0;
    return rows.map((row, at): RowOutcome => {
      if (row !== null && row.mismatch === undefined) return tried[triedCount++]!;
      // An issue that names no column speaks against all of them, and that of a skipped row against none.
      const isIssueOf = (name: string): boolean => row?.mismatch?.includes(`.${name}:`) ?? false;
      const name = Object.keys(Object(given[at]!.value)).find(isIssueOf);
      return { kind: 'refused', issue: row === null ? '.' : name === undefined ? '' : `.${name}:` };
    });
  };
}

/** Returns a function that reads the rows of the collection, with the readings that suit the schema. */
async function fittedRows(file: SurveyedFile, trial: Trial): Promise<() => Streamed<GivenRow>> {
  const { source, prepared, isExport, sample, note } = file;
  const keyNames = isExport ? [] : source.keyNames;
  const rows = sample.map((row) => sourceRow(file, row)!);
  const names = new Set(rows.flatMap(({ value }) => (isRecord(value) ? Object.keys(value) : [])));
  const columns = new Map<string, ImportColumn>();
  for (const name of names)
    columns.set(
      name,
      keyNames.includes(name)
        ? keyColumn(name)
        : await source.column(name, isExport, bigintConversions(prepared.bigints, name)),
    );

  const search = { columns, trial };
  // To a migration, a field in another case can be another field.
  const isExact = isExport && prepared.hasMigrations;
  const fields = new Set(isExact ? [] : prepared.fields);
  let asObjects: TriedSample;
  matchFields(columns, fields);
  do {
    asObjects = await chooseReadings(search, rows);
    for (const field of isExact ? [] : fieldsShownBy(asObjects)) fields.add(field);
  } while (matchFields(columns, fields));
  // With --key, the lines of an export have the column `value` too.
  const hasColumns = source.keyNames.length > 0;
  const bare = isExport && hasColumns ? await bareAttempt(search, asObjects) : null;
  const attempt = bare ?? asObjects;
  checkSettled(search, attempt);
  for (const keyName of keyNames)
    if (await omitsKeyField(search, attempt, keyName))
      note(
        `the column ${quoted(keyName)} becomes only the id, because the schema does not require such a field; to store it in the row too, give the file another column for --key`,
      );

  const readers = new Map<string, FieldReader>();
  for (const [name, { field, settle }] of columns)
    readers.set(name, { field, read: settle(attempt.choices.get(name) ?? firstChoice) });
  const readerOf = (name: string): FieldReader | undefined => readers.get(name);
  return readOnce(async function* () {
    for await (const found of source.rows()) {
      const row = sourceRow(file, found);
      if (row === null) continue;
      const { id, line } = row;
      const converted = convertedRow(row, readerOf);
      const value = bare === null ? converted : bareValue(converted);
      yield isExport ? { key: id, value, line } : { id, value, line };
    }
  });
}

/**
 * Checks the whole file, and returns a function that reads its rows.
 * @throws TableError TABLE_FILE, and those of `checkedRows`
 */
export async function rowsToImport(
  access: TableAccess,
  prepared: PreparedImport,
  { file, options, acceptLossOf }: ImportedFile,
  onProgress: (done: number, total: number) => void = () => {},
): ReturnType<typeof checkedRows> {
  const { note, signal } = options;
  const source = await openSource(file, { ...options, hasIdParts: prepared.idParts !== undefined });
  if (source === null) return async function* () {};
  const found = await survey(source, prepared, note);
  const version = await access.latest({ signal });
  const rows = await version.withProgram((sandbox) => {
    const runner = { version, sandbox };
    const trial = trialOf(access, prepared, runner);
    const fitting = found.isExport ? exportTrial(runner, prepared, trial) : trial;
    return fittedRows({ ...found, source, prepared, note }, fitting);
  });
  const onChecked = (done: number): void => {
    if (done < found.rowCount) onProgress(done, found.rowCount);
  };
  return checkedRows(access, prepared, rows, { acceptLossOf, signal, onChecked });
}
