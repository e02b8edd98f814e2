/** Finds the files of an input on this computer, given as file paths, folders or glob patterns. */

import { constants, createReadStream, type Stats } from 'node:fs';
import { access, open, readdir, stat } from 'node:fs/promises';
import { basename, dirname, join, relative, sep } from 'node:path';
import { InputError } from '../../protocol/input/error.ts';
import { itemCountMax } from '../../protocol/params.ts';
import { isMissing, systemReason } from '../base/system-error.ts';
import { ClientError } from './error.ts';
import { type InputFile, pathsOf } from './input.ts';

const pieceBytes = 1024 * 1024;
/** Node substitutes this character for the bytes of a name that are not UTF-8. */
const replacement = '\ufffd';
const patternSigns = /[*?[{]/;

/**
 * Returns the files in the order of `paths`. Files from one folder or pattern are sorted by name,
 * which gives the same order on every computer. When a folder is read, hidden files are skipped, and
 * so are the receipts that commands leave there.
 * @param mayBeEmpty - Whether all files may be empty, for example when each file is an item.
 * @throws ClientError if a path matches nothing readable, or all files are empty
 */
export async function findFiles(
  paths: readonly string[],
  { mayBeEmpty = false } = {},
): Promise<readonly InputFile[]> {
  const files: InputFile[] = [];
  for (const path of paths) {
    const found = await stat(path).catch((cause: unknown) =>
      isMissing(cause) && patternSigns.test(path) ? null : refuse(path, cause),
    );
    if (found !== null && !found.isDirectory()) {
      files.push(await diskFile(path, basename(path), found));
      continue;
    }
    const own = found === null ? await matches(path) : await filesBelow(path, path, []);
    if (own.length === 0)
      throw new ClientError({ code: found ? 'INPUT_IS_DIRECTORY' : 'INPUT_NOT_FOUND', path });
    for (const file of own.sort((a, b) => (a.name < b.name ? -1 : 1)))
      files.push({ ...file, isFound: true });
  }
  if (!mayBeEmpty && files.every(({ bytes }) => bytes === 0))
    throw new ClientError({ code: 'INPUT_EMPTY', path: pathsOf(files) });
  return files;
}

async function matches(pattern: string): Promise<InputFile[]> {
  // The names of parent folders may themselves contain glob characters.
  let root = dirname(pattern);
  while ((await stat(root).catch(() => null)) === null) root = dirname(root);
  // `anwansi-verify` also runs on Node 20, which has no `glob`.
  const { glob } = await import('node:fs/promises');
  if (glob === undefined) {
    const reason = 'patterns need Node 22: pass the folder that contains the files instead';
    throw new ClientError({ code: 'INPUT_UNREADABLE', path: pattern, reason });
  }
  // `glob` silently skips a folder that it cannot open because its name is not UTF-8.
  for (let above = dirname(relative(root, pattern)); above !== '.'; above = dirname(above))
    for await (const entry of glob(above, { cwd: root, withFileTypes: true })) {
      const path = join(entry.parentPath, entry.name);
      if (entry.isDirectory() && entry.name.includes(replacement))
        await stat(path).catch((cause: unknown) => refuse(path, cause));
    }
  const files: InputFile[] = [];
  for await (const name of glob(relative(root, pattern), { cwd: root })) {
    const path = join(root, name);
    const found = await stat(path).catch((cause: unknown) => refuse(path, cause));
    if (found.isFile()) bounded(files.push(await diskFile(path, nameBelow(root, path), found)));
  }
  return files;
}

/** Whether a folder entry is skipped when the folder is read as an input. */
export function isPassedOver(name: string): boolean {
  return /^\.|\.receipt$|\.receipts(\.part)?$/.test(name);
}

/** @param above - The ancestor folders. A link back to one of them is not followed. */
async function filesBelow(
  root: string,
  folder: string,
  above: readonly string[],
  files: InputFile[] = [],
): Promise<InputFile[]> {
  const { dev, ino } = await stat(folder, { bigint: true });
  if (above.includes(`${dev}:${ino}`)) return files;
  for (const name of await readdir(folder).catch((cause: unknown) => refuse(folder, cause))) {
    if (isPassedOver(name)) continue;
    const path = join(folder, name);
    const found = await stat(path).catch((cause: unknown) => refuse(path, cause));
    if (found.isDirectory()) await filesBelow(root, path, [...above, `${dev}:${ino}`], files);
    else if (found.isFile())
      bounded(files.push(await diskFile(path, nameBelow(root, path), found)));
  }
  return files;
}

/** Normalizes the name, because macOS may return it in a different Unicode normalization form. */
function nameBelow(root: string, path: string): string {
  return relative(root, path).split(sep).join('/').normalize('NFC');
}

function bounded(count: number): void {
  if (count > itemCountMax) throw new InputError({ code: 'INPUT_TOO_MANY_ITEMS', itemCountMax });
}

export async function diskFile(path: string, name: string, found: Stats): Promise<InputFile> {
  await access(path, constants.R_OK).catch((cause: unknown) => refuse(path, cause));
  // Each read allocates a buffer of this size, even for a small file.
  const highWaterMark = found.isFile() ? Math.min(pieceBytes, found.size + 4096) : pieceBytes;
  const stream: InputFile['open'] = (signal) =>
    createReadStream(path, { highWaterMark, ...(signal && { signal }) });
  if (!found.isFile()) return { path, name, bytes: null, open: stream };
  const slice = async (start: number, end: number): Promise<Uint8Array> => {
    const file = await open(path);
    const bytes = new Uint8Array(Math.max(0, Math.min(end, found.size) - start));
    const { bytesRead } = await file
      .read(bytes, 0, bytes.length, start)
      .finally(() => file.close());
    return bytes.subarray(0, bytesRead);
  };
  return { path, name, bytes: found.size, open: stream, slice };
}

function refuse(path: string, cause: unknown): never {
  if (isMissing(cause) && path.includes(replacement)) {
    const reason = 'its name is not UTF-8: rename it, for example with `convmv -f latin1 -t utf8`';
    throw new ClientError({ code: 'INPUT_UNREADABLE', path, reason }, { cause });
  }
  throw isMissing(cause)
    ? new ClientError({ code: 'INPUT_NOT_FOUND', path }, { cause })
    : new ClientError({ code: 'INPUT_UNREADABLE', path, reason: systemReason(cause) }, { cause });
}

/** The files given with `--file`, named as a command sees them. A folder's name stays in the path. */
export async function findLinkedFiles(paths: readonly string[]): Promise<readonly InputFile[]> {
  const found: InputFile[] = [];
  for (const path of paths) {
    const files = await findFiles([path], { mayBeEmpty: true });
    const isFolder = (await stat(path).catch(() => null))?.isDirectory() === true;
    const above = isFolder && basename(path) !== '' ? `${basename(path)}/` : '';
    for (const file of files) found.push({ ...file, name: `${above}${file.name}` });
  }
  return found;
}
