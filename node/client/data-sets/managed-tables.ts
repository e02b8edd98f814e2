/** Looks for the log of a Delta Lake, Iceberg or Hudi table next to the Parquet files that were found. */
import { readdir } from 'node:fs/promises';
import { sep } from 'node:path';
import type { FoundFile, ManagedTable } from '../../engines/reader/table-files.ts';
import type { InputFile } from '../../program/input.ts';

/** Returns some of the names in a folder, or none if the folder cannot be listed. */
type PeekFolder = (folder: string) => Promise<readonly string[]>;

/** The number of folders that are examined in an object store, where each costs requests. */
const remoteFolderCountMax = 16;

const peekDisk: PeekFolder = (folder) => readdir(folder).catch(() => []);

/**
 * Sets `partOf` on the files of such tables. The reader decides whether to refuse them.
 * @param peekStore - Absent for files on disk.
 */
export async function markManaged(
  files: readonly InputFile[],
  peekStore?: PeekFolder,
): Promise<readonly FoundFile[]> {
  const folders = files.map(tableFolder);
  const distinct = [...new Set(folders)].filter((folder) => folder !== null);
  const tables = new Map<string | null, ManagedTable | null>();
  for (const folder of peekStore ? distinct.slice(0, remoteFolderCountMax) : distinct)
    tables.set(folder, await tableAt(folder, peekStore ?? peekDisk));
  return files.map((file, at) => {
    const partOf = tables.get(folders[at]!);
    return partOf ? { ...file, partOf } : file;
  });
}

/** The folder of a found Parquet file, above any partitions. */
function tableFolder({ path, isFound }: InputFile): string | null {
  if (!isFound || !path.endsWith('.parquet')) return null;
  const parts = path.replaceAll(sep, '/').split('/').slice(0, -1);
  while (parts.at(-1)?.includes('=')) parts.pop();
  return `${parts.join('/') || '.'}/`;
}

async function tableAt(folder: string, peek: PeekFolder): Promise<ManagedTable | null> {
  // With column mapping, Delta Lake puts files into folders with two random characters as names.
  for (const root of new Set([folder, folder.replace(/(?<!:\/)\/\w\w\/$/, '/')]))
    if ((await peek(`${root}_delta_log/`)).length > 0)
      return { format: 'Delta Lake', folder: root };
  if ((await peek(`${folder}.hoodie/`)).length > 0) return { format: 'Hudi', folder };
  const root = /^(|.*[^/]\/)data\//s.exec(folder)?.[1];
  const names = root === undefined ? [] : await peek(`${root}metadata/`);
  const isIceberg = names.some((name) =>
    /^(v\d+|\d+-.+)(\.gz)?\.metadata\.json|-m\d+\.avro$/.test(name),
  );
  return isIceberg ? { format: 'Iceberg', folder: root || './' } : null;
}
