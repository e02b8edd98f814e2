/**
 * Turns the rows of an export into those of an import.
 *
 * The installed program migrates them here, with the built-in operations of a deployment, so they become what they
 * would have become in their table. A row with an id is never migrated: it is new, even if it looks like an old one.
 */
import { DefinitionMistake } from '../../../definition/checks.ts';
import type { RowFindings } from '../../../definition/inspect.ts';
import type { RowId } from '../../../definition/types.ts';
import type { TableSandbox } from '../../../program/local-table.ts';
import {
  checkedKey,
  checkedValue,
  type Streamed,
  type TableRow,
} from '../../../verifier/tables/batch.ts';
import { quoted, TableError } from '../../../verifier/tables/error.ts';
import type { OpenedVersion } from '../access.ts';
import { askWithRows } from '../reads.ts';
import type { ImportedRow, PreparedImport } from './prepare.ts';

/** A row with a key comes from an export. */
export type GivenRow = ImportedRow<unknown, RowId> | TableRow;
/** Null for a row that belongs elsewhere. `mismatch` says why a row cannot be migrated. */
export type MigratedRow = (ImportedRow & { readonly mismatch?: string }) | null;
export type RowRunner = { readonly version: OpenedVersion; readonly sandbox: TableSandbox };

/** This many of the longest keys fit into a message. */
const keysPerMessage = 64;
/** The rows for which the program is loaded once. */
const migratedRowCount = 4_096;

/** Runs a built-in operation on a table that has only these rows. */
async function runOn<Reply>(
  { version, sandbox }: RowRunner,
  operation: string,
  rows: readonly TableRow[],
  written?: Map<string, string>,
): Promise<Reply> {
  const values = new Map<string, string>();
  for (const { key, value, line = null } of rows) {
    checkedKey(key, line);
    values.set(key, checkedValue(value, key, line));
  }
  const line = { key: operation, message: rows.map(({ key }) => key) };
  return (await askWithRows<Reply>(version, sandbox, [line], values, written))[0]!;
}

/** Divides rows that exceed a limit together, or that conflict. The check reports a conflict with its lines. */
async function migrate(
  runner: RowRunner,
  rows: readonly TableRow[],
  written: Map<string, string>,
): Promise<void> {
  try {
    if (rows.length > 0) await runOn(runner, '$migrate', rows, written);
  } catch (error) {
    if (rows.length === 1 || !(error instanceof TableError)) throw error;
    await migrate(runner, rows.slice(0, rows.length >> 1), written);
    await migrate(runner, rows.slice(rows.length >> 1), written);
  }
}

/** @param rows - Rows of the collection, or of former ones. */
export async function migratedRows(
  runner: RowRunner,
  { idOfKey, hasMigrations }: PreparedImport,
  rows: readonly TableRow[],
): Promise<MigratedRow[]> {
  if (!hasMigrations) return rows.map(({ key, ...row }) => ({ ...row, id: idOfKey(key)! }));
  const results: MigratedRow[] = [];
  while (results.length < rows.length) {
    const some = rows.slice(results.length, results.length + keysPerMessage);
    const findings = await runOn<RowFindings[]>(runner, '$inspect', some);
    const old: TableRow[] = [];
    const checked = findings.map(({ to, migrations, mismatch, failedAt, isStranded }, at) => {
      const { key, value, line } = some[at]!;
      const id = idOfKey(to ?? key);
      if (isStranded) return { id: key, value, line, mismatch: 'no migration takes the row' };
      if (id === null && (to !== undefined || mismatch === undefined)) return null;
      if (migrations === undefined && failedAt !== 'migration') return { id: id!, value, line };
      if (mismatch !== undefined) return { id: key, value, line, mismatch };
      old.push(some[at]!);
      return { id: id!, value, line, storedAt: to ?? key };
    });
    const written = new Map<string, string>();
    await migrate(runner, old, written);
    for (const row of checked) {
      const text = row?.storedAt && written.get(row.storedAt);
      results.push(text ? { id: row.id, value: JSON.parse(text), line: row.line } : row);
    }
  }
  return results;
}

/** Whether an export's key is that of a row which the import may take. */
export function mayImport({ idOfKey, isFormer }: PreparedImport, key: string): boolean {
  return idOfKey(key) !== null || isFormer(key);
}

/**
 * Numbers the rows, and replaces those of an export.
 * @param onOldRow - Is called for each row that a migration changes, moves or deletes.
 * @throws TableError TABLE_IMPORT_OLD_ROW
 */
export async function* importedRows(
  version: OpenedVersion,
  prepared: PreparedImport,
  given: Streamed<GivenRow>,
  onOldRow: () => void = () => {},
): AsyncGenerator<ImportedRow<unknown, RowId>> {
  async function* migrated(rows: readonly TableRow[]): AsyncGenerator<ImportedRow> {
    const results = await version.withProgram((sandbox) =>
      migratedRows({ version, sandbox }, prepared, rows),
    );
    for (const [at, row] of results.entries()) {
      const { key, value, line } = rows[at]!;
      if (row?.mismatch !== undefined) {
        const message = `line ${line}, ${quoted(key)}, cannot be migrated: ${row.mismatch}`;
        throw new TableError('TABLE_IMPORT_OLD_ROW', message, { key, line: line! });
      }
      if (row?.value !== value || prepared.isFormer(key)) onOldRow();
      if (row !== null) yield row;
    }
  }
  const waiting: TableRow[] = [];
  let count = 0;
  for await (const row of given) {
    count++;
    const { value, line = count } = row;
    if ('id' in row || !('key' in row)) {
      yield { id: row.id, value, line };
      continue;
    }
    const { key } = row;
    // The other rows of an export are skipped, which must not happen to a key that was meant as an id.
    if (!/^_|:/.test(key))
      throw new DefinitionMistake(`line ${line} is not from an export: give it as { id, value }`);
    if (!mayImport(prepared, key)) continue;
    if (!prepared.hasMigrations) yield { id: prepared.idOfKey(key)!, value, line };
    else if (waiting.push({ key, value, line }) === migratedRowCount)
      yield* migrated(waiting.splice(0));
  }
  if (waiting.length > 0) yield* migrated(waiting);
}
