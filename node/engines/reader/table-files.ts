/** Selects the files of a folder, prefix or pattern that hold the rows of a table. */

import { SqlError } from '../../base/sql-error.ts';
import type { InputFile } from '../../program/input.ts';

/** A table whose log decides which of its files and rows are current. */
export type ManagedTable = {
  readonly format: 'Delta Lake' | 'Iceberg' | 'Hudi';
  readonly folder: string;
};

export type FoundFile = InputFile & {
  /** Set if the search saw the log of such a table, which need not be among the files. */
  readonly partOf?: ManagedTable;
};

export type SelectedFiles = {
  readonly files: readonly InputFile[];
  readonly notes: readonly string[];
};

/** Names that only these formats use. Each match begins where the name of the folder ends. */
const managedNames: readonly (readonly [ManagedTable['format'], RegExp])[] = [
  ['Delta Lake', /\/_delta_log\//],
  ['Iceberg', /\/metadata\/(v\d+|\d+-[^/]+)(\.gz)?\.metadata\.json(\.gz)?$/],
  ['Iceberg', /\/metadata\/(snap-[^/]+\.avro|version-hint\.text)$/],
  ['Hudi', /\/\.hoodie(\/|_partition_metadata)/],
  ['Hudi', /\/[\da-f-]{36}-\d+_\d+-\d+-\d+_\d{14,17}\.parquet$/],
];

const dataExtension = /\.(csv|tsv|psv|tab|txt|json|jsonl|ndjson|parquet|xlsx)(\.(gz|zstd?))?$/i;

const bookkeeping: readonly RegExp[] = [
  // Hadoop, Spark, Hive, Flink and Databricks.
  /^_(SUCCESS|(common_)?metadata|started_|committed_|manifest|schema\.|tmp\.)/i,
  /(_\$folder\$|\.crc|\._COPYING_|\.inprogress(\.[\w-]+)?)$/,
  // Athena, Redshift, S3 Inventory and DynamoDB.
  /(\.metadata|manifest)$/i,
  /^([\da-f]{8}-[\da-f-]+|\d{8}_\d{6}_\w+)-manifest\.csv$/,
  /^manifest-(summary|files)\.json$/,
  // Office and file managers.
  /^(~\$|\.~lock\.|(thumbs\.db|desktop\.ini|\.DS_Store|Icon\r)$)/i,
];

const documents: readonly RegExp[] = [
  /^_?(read_?me([-_. ][\w-]+)?\.txt|read_?me)$/i,
  /^(licen[cs]e|copying|notice|changelog|citation|(md5|sha\d+|check)sums?)(\.txt)?$/i,
  /^(makefile|datapackage\.json|dataset[-_](infos?|metadata)\.json)$|\.csv-metadata\.json$/i,
  /\.(md|markdown|rst|pdf|docx?|pptx?|rtf|html?|png|jpe?g|gif|svg|cff)$/i,
  /\.(py|ipynb|r|sh|sql|ya?ml|toml|ini|avsc|csvt|md5|sha\d+|checksum|sig|lock|dvc)$/i,
];

/** These describe the table if it has other files, and none of those is JSON. */
const description = /(^|[/._-])(manifest|metadata|schema)\.json$/i;
/** These are leftovers if the table has other files. */
const leftover = /(~|\.(bak|orig|swp|tmp|crdownload|partial))$/i;

/** The number of files that a message names. */
const namedCountMax = 5;

/**
 * Skips the files that hold no rows, and names them in a note. A file that was named directly is never
 * skipped. Returns the same array if nothing is skipped.
 * @throws SqlError SQL_TABLE for a Delta Lake, Iceberg or Hudi table, or if no file remains
 */
export function tableFiles(found: readonly FoundFile[]): SelectedFiles {
  for (const file of found) if (file.isFound) refuseManaged(file);
  const candidates = found.filter(({ name, isFound }) => !isFound || mayBeData(name));
  const certain = candidates.filter(
    ({ name, isFound }) => !isFound || !(leftover.test(name) || description.test(name)),
  );
  const isJson = certain.some(({ name }) => /\.json$/i.test(name));
  const kept = new Set(certain.length === 0 ? candidates : certain);
  if (isJson) for (const file of candidates) if (description.test(file.name)) kept.add(file);
  const skipped = found.filter((file) => !kept.has(file));
  if (skipped.length === 0) return { files: found, notes: [] };
  const paths = skipped.slice(0, namedCountMax).map(({ path }) => path);
  const more = skipped.length > paths.length ? ` and ${skipped.length - paths.length} more` : '';
  const list = `${paths.join(', ')}${more}. To read such a file, name it directly`;
  if (kept.size === 0) throw new SqlError('SQL_TABLE', `found no data files, only ${list}`);
  const count = skipped.length === 1 ? '1 file that is' : `${skipped.length} files that are`;
  return {
    files: found.filter((file) => kept.has(file)),
    notes: [`skipped ${count} not table data: ${list}`],
  };
}

function mayBeData(name: string): boolean {
  const folders = name.split('/');
  const base = folders.pop()!;
  // Hadoop's convention for folders such as _temporary. A partition's column may begin with _ too.
  if (folders.some((folder) => /^(_[^=]*$|\.(hive|spark)-staging)/.test(folder))) return false;
  if (base.startsWith('_') && !dataExtension.test(base)) return false;
  return ![...bookkeeping, ...documents].some((pattern) => pattern.test(base));
}

function refuseManaged(file: FoundFile): void {
  const table = file.partOf ?? managedByName(file);
  if (table === null) return;
  throw new SqlError(
    'SQL_TABLE',
    `${table.folder} holds a table in the ${table.format} format, which is not supported: its files ` +
      'may include deleted and outdated rows. Export the current rows as Parquet or CSV, and read those',
  );
}

function managedByName({ path, name }: InputFile): ManagedTable | null {
  for (const [format, pattern] of managedNames) {
    const at = `/${name}`.search(pattern);
    if (at >= 0) return { format, folder: path.slice(0, at - name.length) || 'the folder' };
  }
  return null;
}
