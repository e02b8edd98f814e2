/** Reads and writes the files of a cache folder. Each ends with a checksum of its name and content. */
import { createHash, randomUUID } from 'node:crypto';
import {
  appendFileSync,
  closeSync,
  fstatSync,
  lstatSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  type Stats,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { tryOrNull } from '../../../protocol/errors.ts';
import type { CacheKey, Memo } from './memo.ts';

/** Room for the engines and some tens of large programs. The least recently used entries go first. */
const folderBytesMax = 2 ** 30;
const trailerBytes = 67;

export function digest(parts: CacheKey): string {
  const hash = createHash('sha256');
  for (const part of parts) hash.update(`${Buffer.byteLength(part)}:`).update(part);
  return hash.digest('hex');
}

/** A comment, so that an entry with JavaScript can be run as it is. */
function trailer(path: string, content: Uint8Array): string {
  return `\n//${digest([basename(path), content])}`;
}

/** Windows has no such modes; there, the cache is inside the user's profile. */
export function isPrivate({ uid, mode }: Stats): boolean {
  return process.getuid === undefined || (uid === process.getuid() && (mode & 0o022) === 0);
}

export function entryPath(folder: string, kind: string, key: CacheKey): string {
  return join(folder, `${kind}-${digest(key)}`);
}

export function folderMemo(folder: string, version: string): Memo {
  const pathOf = (kind: string, key: CacheKey): string =>
    entryPath(folder, kind, [version, ...key]);
  return {
    folder,
    version,
    read: (kind, key) => readEntry(pathOf(kind, key)),
    write: (kind, key, content) => void writeEntry(pathOf(kind, key), content),
  };
}

/** Null if the entry is missing, damaged, or could have been written by another user. */
export function readEntry(path: string): Uint8Array | null {
  // A missing file, a full disk or a denied access only costs time.
  const file = tryOrNull(() => openSync(path, 'r'));
  if (file === null) return null;
  const entry = tryOrNull(() => (isPrivate(fstatSync(file)) ? readFileSync(file) : null));
  closeSync(file);
  if (entry === null) return null;
  const content = entry.subarray(0, -trailerBytes);
  if (String(entry.subarray(-trailerBytes)) !== trailer(path, content)) return null;
  tryOrNull(() => utimesSync(path, new Date(), new Date()));
  return new Uint8Array(content.buffer, content.byteOffset, content.length);
}

/** Returns whether it worked. It does not flush, since the checksum reveals an incomplete entry. */
export function writeEntry(path: string, content: Uint8Array): boolean {
  const draft = join(dirname(path), `draft-${randomUUID()}`);
  try {
    writeFileSync(draft, content, { mode: 0o600, flag: 'wx' });
    appendFileSync(draft, trailer(path, content));
    renameSync(draft, path);
  } catch {
    tryOrNull(() => rmSync(draft));
    return false;
  }
  tryOrNull(() => evict(dirname(path)));
  return true;
}

function evict(folder: string): void {
  const paths = readdirSync(folder).map((name) => join(folder, name));
  const entries = paths.map((path) => ({ path, ...lstatSync(path) }));
  let total = 0;
  for (const { path, size } of entries.sort((a, b) => b.mtimeMs - a.mtimeMs)) {
    total += size;
    if (total > folderBytesMax) rmSync(path, { force: true });
  }
}
