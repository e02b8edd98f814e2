/** Keeps the results of deterministic work in the user's cache folder. */
import { createHash, randomUUID } from 'node:crypto';
import type { Stats } from 'node:fs';
import { lstat, open, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { isAbsolute, join } from 'node:path';
import { makeFolder } from './folders.ts';

/** Room for the engines and some tens of large programs. The least recently used entries go first. */
const cacheBytesMax = 2 ** 30;
const checksumBytes = 32;

/**
 * Returns the stored result for a key, or makes and stores it. An entry that is damaged, or that another
 * user could have written, is made again. Without a usable folder, nothing is stored.
 * @param kind - Starts the entry's file name.
 * @param key - Everything that the result depends on, including the version of the code that makes it.
 */
export async function cached(
  kind: string,
  key: readonly (string | Uint8Array)[],
  make: () => Promise<Uint8Array>,
): Promise<Uint8Array> {
  const folder = await privateFolder().catch(() => null);
  if (folder === null) return make();
  const name = `${kind}-${digest(key).toString('hex')}`;
  const stored = await readEntry(folder, name).catch(() => null);
  if (stored !== null) return stored;
  const made = await make();
  // A full or read-only disk only costs time.
  await writeEntry(folder, name, made).catch(() => {});
  return made;
}

function digest(parts: readonly (string | Uint8Array)[]): Buffer {
  const hash = createHash('sha256');
  for (const part of parts) hash.update(`${Buffer.byteLength(part)}:`).update(part);
  return hash.digest();
}

/** Windows has no such modes; there, the cache is inside the user's profile. */
function isPrivate({ uid, mode }: Stats): boolean {
  return process.getuid === undefined || (uid === process.getuid() && (mode & 0o022) === 0);
}

async function privateFolder(): Promise<string | null> {
  // Loaded on demand, because it throws if the user has no home folder.
  const { default: envPaths } = await import('env-paths');
  const folder = join(envPaths('anwansi', { suffix: '' }).cache, 'built');
  if (!isAbsolute(folder)) return null;
  await makeFolder(folder, 0o700);
  const status = await lstat(folder);
  return status.isDirectory() && isPrivate(status) ? folder : null;
}

async function readEntry(folder: string, name: string): Promise<Uint8Array | null> {
  const file = await open(join(folder, name));
  try {
    if (!isPrivate(await file.stat())) return null;
    const entry = await file.readFile();
    const content = entry.subarray(0, -checksumBytes);
    if (!digest([name, content]).equals(entry.subarray(-checksumBytes))) return null;
    await file.utimes(new Date(), new Date()).catch(() => {});
    return new Uint8Array(content.buffer, content.byteOffset, content.length);
  } finally {
    await file.close();
  }
}

/** Does not flush: after a power failure, the checksum reveals an incomplete entry. */
async function writeEntry(folder: string, name: string, content: Uint8Array): Promise<void> {
  const draft = join(folder, `draft-${randomUUID()}`);
  try {
    await writeFile(draft, [content, digest([name, content])], { mode: 0o600, flag: 'wx' });
    await rename(draft, join(folder, name));
  } finally {
    await rm(draft, { force: true });
  }
  await evict(folder);
}

async function evict(folder: string): Promise<void> {
  const paths = (await readdir(folder)).map((name) => join(folder, name));
  const entries = await Promise.all(paths.map(async (path) => ({ path, ...(await lstat(path)) })));
  let total = 0;
  for (const { path, size } of entries.sort((a, b) => b.mtimeMs - a.mtimeMs)) {
    total += size;
    if (total > cacheBytesMax) await rm(path, { force: true });
  }
}
