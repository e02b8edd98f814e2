/** Writes files atomically and durably, and reads files of a limited size. */
import { randomUUID } from 'node:crypto';
import { link, open, readFile, rename, rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { ProtocolError } from '../../protocol/errors.ts';
import { flushFolder, makeFolder as makeAnyFolder } from './folders.ts';
import { systemCode, systemReason } from './system-error.ts';

const secretMode = 0o600;
const publicMode = 0o644;
const folderMode = 0o700;

/** Creates a folder, with its parents, that only its owner can access. @throws FileError */
export async function makeFolder(path: string): Promise<void> {
  try {
    await makeAnyFolder(path, folderMode);
  } catch (cause) {
    throw fileError(path, cause);
  }
}

/** Writes a file atomically, replacing an existing one. @throws FileError */
export async function writeWhole(path: string, content: string | Uint8Array): Promise<void> {
  await writeAtomically(path, content, publicMode, rename);
}

/**
 * Writes a file unless it exists.
 * @returns false if the file already existed, in which case it is left unchanged.
 * @throws FileError
 */
export function writeOnce(path: string, content: string): Promise<boolean> {
  return writeAtomically(path, content, publicMode, linkOnce);
}

/** Like {@link writeOnce}, but only its owner can read it. */
export function writeSecretOnce(path: string, content: string): Promise<boolean> {
  return writeAtomically(path, content, secretMode, linkOnce);
}

/** Removes a file durably, if it exists. @throws FileError */
export async function removeWhole(path: string): Promise<void> {
  try {
    await rm(path, { force: true });
    await flushFolder(dirname(path));
  } catch (cause) {
    throw fileError(path, cause);
  }
}

/** A link never replaces an existing file, and makes the complete file visible at once. */
async function linkOnce(draft: string, target: string): Promise<boolean> {
  try {
    await link(draft, target);
    return true;
  } catch (error) {
    if (systemCode(error) === 'EEXIST') return false;
    throw error;
  } finally {
    await rm(draft, { force: true });
  }
}

async function writeAtomically<T>(
  path: string,
  content: string | Uint8Array,
  mode: number,
  put: (draft: string, target: string) => Promise<T>,
): Promise<T> {
  const draft = `${path}.${randomUUID()}.draft`;
  try {
    await makeAnyFolder(dirname(path), folderMode);
    const file = await open(draft, 'wx', mode);
    try {
      await file.writeFile(content);
      await file.sync();
    } finally {
      await file.close();
    }
    const result = await put(draft, path);
    await flushFolder(dirname(path));
    return result;
  } catch (cause) {
    await rm(draft, { force: true }).catch(() => undefined);
    throw fileError(path, cause);
  }
}

/** Reads a file of at most `bytesMax` bytes; null if there is none, `too-long` if it is longer. */
export async function readBounded(
  path: string,
  bytesMax: number,
): Promise<Uint8Array | null | 'too-long'> {
  try {
    const found = await stat(path);
    if (found.size > bytesMax) return 'too-long';
    return new Uint8Array(await readFile(path));
  } catch (cause) {
    if (['ENOENT', 'ENOTDIR'].includes(systemCode(cause))) return null;
    throw fileError(path, cause);
  }
}

export type FileErrorDetail = Readonly<
  | { code: 'DIRECTORY_UNUSABLE'; path: string; reason: string; userId: number | null }
  | { code: 'STORE_NO_SPACE'; directory: string }
>;

/** A file or folder that cannot be created, read or written; `cause` is the system's error. */
export class FileError extends ProtocolError<FileErrorDetail> {
  constructor(detail: FileErrorDetail, options?: ErrorOptions) {
    super(detail, describe(detail), options);
  }
}

function describe(detail: FileErrorDetail): string {
  if (detail.code === 'STORE_NO_SPACE')
    return `no space left for ${detail.directory}; free some disk space and start again`;
  const { path, reason, userId } = detail;
  if (userId === null) return `${path} cannot be used: ${reason}`;
  return (
    `${path} cannot be used by user ${userId}: ${reason}; to give this user access, run ` +
    `chown -R ${userId} '${path}'`
  );
}

/** Converts the system's error for a path. */
export function fileError(path: string, cause: unknown): FileError {
  const code = systemCode(cause);
  if (['ENOSPC', 'EDQUOT'].includes(code))
    return new FileError({ code: 'STORE_NO_SPACE', directory: path }, { cause });
  const userId = ['EACCES', 'EPERM'].includes(code) ? (process.getuid?.() ?? null) : null;
  const reason = systemReason(cause);
  return new FileError({ code: 'DIRECTORY_UNUSABLE', path, reason, userId }, { cause });
}
