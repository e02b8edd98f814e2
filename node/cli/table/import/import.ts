/**
 * Reads the file of an import as the collection's schema needs it.
 *
 * The command has no schema, only the installed program. It therefore learns about the schema by running
 * the import on this computer, before anything is paid (`trial.ts`).
 *
 * 1. `source.ts` opens the file, and gives each column its possible *readings* (`readings.ts`).
 * 2. `survey.ts` keeps a small sample with every class of cell, and finds out whether the file is an export.
 * 3. `choose.ts` tries the readings on the sample. Its choice holds for the whole column.
 * 4. `losses.ts` runs every row, and names whatever the stored rows will lack.
 */
import { checkRows } from '../../../client/tables/admin/check-rows.ts';
import type { TableAccess } from '../../../client/typed/access.ts';
import { type PreparedImport, prepareImport } from '../../../client/typed/bulk-calls.ts';
import { isRecord } from '../../../definition/checks.ts';
import type { InputFile } from '../../../program/input.ts';
import type { TableRow } from '../../../verifier/tables/batch.ts';
import { quoted } from '../../../verifier/tables/error.ts';
import type { RowFileOptions } from '../../../verifier/tables/tabular-file.ts';
import {
  checkSettled,
  chooseReadings,
  convertedRow,
  type FieldReader,
  fieldOf,
  type ReadingSearch,
  type SourceRow,
  type TriedSample,
  withReading,
} from './choose.ts';
import { reportingLosses } from './losses.ts';
import { firstChoice, type ImportColumn, isBlank, keyColumn } from './readings.ts';
import { type ImportSource, openSource } from './source.ts';
import { type Survey, survey } from './survey.ts';
import { type Trial, withTrial } from './trial.ts';

type SurveyedFile = Survey & {
  readonly source: ImportSource;
  readonly idOfKey: PreparedImport['idOfKey'];
  readonly note: (text: string) => void;
};

type ImportedFile = {
  readonly file: InputFile;
  readonly options: RowFileOptions;
  readonly into?: string | undefined;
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
  for (let value = 1; value < search.columns.get(name)!.readings.value.length; value++) {
    const { outcome } = (await withReading(search, { ...attempt, rows }, name, { value })).rows[0]!;
    if (outcome.kind === 'stored' && fieldOf(outcome.value, name) !== undefined) return true;
  }
  return false;
}

/** Returns a function that reads the rows of the collection, with the readings that suit the schema. */
async function fittedRows(
  { source, idOfKey, isExport, sample, note }: SurveyedFile,
  trial: Trial,
): Promise<() => AsyncIterable<SourceRow>> {
  const keyName = isExport ? undefined : source.keyName;
  const sourceRow = ({ key, value, line }: TableRow): SourceRow | null => {
    const id = isExport ? idOfKey(key) : key;
    if (id === null || value === null) return null;
    return { id, value: keyName === undefined ? value : { ...value!, [keyName]: id }, line: line! };
  };
  const rows = sample.map((row) => sourceRow(row)!);
  const names = new Set(rows.flatMap(({ value }) => (isRecord(value) ? Object.keys(value) : [])));
  const columns = new Map<string, ImportColumn>();
  for (const name of names)
    columns.set(name, name === keyName ? keyColumn(name) : await source.column(name, isExport));

  const search = { columns, trial };
  const asObjects = await chooseReadings(search, rows);
  // With --key, the lines of an export have the column `value` too.
  const hasColumns = source.keyName !== undefined;
  const bare = isExport && hasColumns ? await bareAttempt(search, asObjects) : null;
  const attempt = bare ?? asObjects;
  checkSettled(search, attempt);
  if (keyName !== undefined && (await omitsKeyField(search, attempt, keyName)))
    note(
      `the column ${quoted(keyName)} becomes only the id, because the schema does not require such a field; to store it in the row too, give the file another column for --key`,
    );

  const readers = new Map<string, FieldReader>();
  for (const [name, { field, settle }] of columns)
    readers.set(name, { field, read: settle(attempt.choices.get(name) ?? firstChoice) });
  const readerOf = (name: string): FieldReader | undefined => readers.get(name);
  return async function* () {
    for await (const found of source.rows()) {
      const row = sourceRow(found);
      if (row === null) continue;
      const value = convertedRow(row, readerOf);
      yield { ...row, value: bare === null ? value : bareValue(value) };
    }
  };
}

/**
 * Checks the whole file, and returns a function that reads its rows.
 * @throws TableError TABLE_FILE, TABLE_BATCH, TABLE_KEY_TWICE, TABLE_STEP_THREW
 */
export async function rowsToImport(
  access: TableAccess,
  operation: string,
  { file, options, into }: ImportedFile,
  onProgress: (done: number, total: number) => void = () => {},
): Promise<() => AsyncIterable<SourceRow>> {
  const { note } = options;
  const prepared = await prepareImport(access, operation, { into });
  const source = await openSource(file, options);
  if (source === null) return async function* () {};
  const found = await survey(source, prepared, note);
  return withTrial(access, prepared, async (trial) => {
    const rows = await fittedRows({ ...found, source, idOfKey: prepared.idOfKey, note }, trial);
    const onTried = (done: number): void => {
      if (done < found.rowCount) onProgress(done, found.rowCount);
    };
    await checkRows(() => reportingLosses(rows(), trial, note, onTried));
    return rows;
  });
}
