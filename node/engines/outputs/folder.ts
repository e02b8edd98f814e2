/** Writes the files of a result inside a folder and nowhere else, because their paths are untrusted. */
import { constants, lstatSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { access, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { valueBytesMax } from '../../../protocol/params.ts';
import { makeFolder } from '../../base/folders.ts';
import { secretRefusal } from '../../base/secret-file.ts';
import { isMissing, systemCode, systemReason } from '../../base/system-error.ts';
import { JobError } from '../../program/job-error.ts';
import { digestOf, type FileSink, isPlainPath, type OutputFile, unwritten } from './files.ts';

/** Checks that a folder is writable or can be created, before the work starts. @throws JobError */
export async function checkFolder(folder: string): Promise<void> {
  const refuse = (cause: Error): never => {
    throw unwritable(folder, systemReason(cause), cause);
  };
  for (let at = folder; ; at = dirname(at)) {
    const found = await stat(at).catch((cause: Error) =>
      isMissing(cause) && at !== dirname(at) ? null : refuse(cause),
    );
    if (found === null) continue;
    if (!found.isDirectory())
      throw unwritable(folder, `${at} is a file, but the result is a folder`);
    return access(at, constants.W_OK | constants.X_OK).catch(refuse);
  }
}

function unwritable(folder: string, reason: string, cause?: Error): JobError {
  const message = `${folder} cannot be written: ${reason}`;
  const hint = 'Choose a path in an existing, writable directory.';
  return new JobError({ code: 'OUTPUT_UNWRITABLE', message, hint }, { cause });
}

/**
 * Creates a sink that writes into a folder. It never follows links inside the folder, and it replaces
 * an existing file instead of writing into it.
 * @param replaces - Whether a file with different content may be replaced. A secret never is.
 * @throws JobError OUTPUT_UNWRITABLE
 */
export async function folderSink(folder: string, replaces: boolean): Promise<FileSink> {
  const entered = new Set<string>();
  const written = new Set<string>();
  const found = (path: string) => lstatSync(path, { bigint: true, throwIfNoEntry: false });
  const identity = (path: string): string => `${found(path)?.dev}:${found(path)?.ino}`;
  /** Creates a file's parent folders. @returns Why the file cannot be written there; null if it can. */
  const enter = (place: string): string | null => {
    if (!isPlainPath(place)) return `it contains the invalid path ${JSON.stringify(place)}`;
    let at = folder;
    for (const name of place.split('/').slice(0, -1)) {
      at = join(at, name);
      if (entered.has(at)) continue;
      const there = found(at);
      if (there === undefined) mkdirSync(at);
      else if (!there.isDirectory()) return `${at} is a file or a link`;
      entered.add(at);
    }
    return null;
  };
  const has = ({ place, digest }: OutputFile): boolean => {
    const file = join(folder, place);
    const there = enter(place) === null ? found(file) : undefined;
    if (!there?.isFile() || there.size > valueBytesMax) return false;
    if (digestOf(readFileSync(file)) !== digest) return false;
    written.add(identity(file));
    return true;
  };
  const write = ({ place }: OutputFile, bytes: Uint8Array): string | null => {
    const refusal = enter(place);
    if (refusal !== null) return refusal;
    const file = join(folder, place);
    const there = found(file);
    if (there !== undefined) {
      if (!there.isFile()) return `${file} is a folder or a link`;
      // Some file systems treat two different spellings as the same name.
      if (written.has(identity(file))) return `two of its files map to the same path, ${file}`;
      if (!replaces)
        return `${file} already exists with different content, and was not overwritten`;
      rmSync(file);
    }
    writeFileSync(file, bytes, { flag: 'wx' });
    written.add(identity(file));
    return null;
  };
  const fail = (cause: unknown): never => {
    throw unwritten(folder, [(cause as Error).message], cause);
  };
  /** An error such as a full disk aborts the operation; an error about a single file name does not. */
  const tried = <T>(work: () => T, refused: (reason: string) => T): T => {
    try {
      return work();
    } catch (error) {
      const isOfOne = /^(ENAMETOOLONG|EINVAL|EILSEQ|EACCES|EPERM)$/.test(systemCode(error));
      return isOfOne ? refused((error as Error).message) : fail(error);
    }
  };
  await makeFolder(folder).catch(fail);
  return {
    width: 1,
    has: async (file) =>
      tried(
        () => has(file),
        () => false,
      ),
    write: async (file, bytes) =>
      (await secretRefusal(join(folder, file.place))) ?? tried(() => write(file, bytes), String),
  };
}
