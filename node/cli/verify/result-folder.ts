/** Writes the files of a result inside a folder and nowhere else, because their paths are untrusted. */
import { constants, lstatSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { access, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { valueBytesMax } from '../../../protocol/params.ts';
import { deliver } from '../../client/jobs/output-files.ts';
import { makeFolder } from '../../folders.ts';
import type { FileSink } from '../../outputs/files.ts';
import { digestOf, isPlainPath, type OutputFile, outputFiles } from '../../outputs/files.ts';
import { isMissing, systemCode, systemReason } from '../../system-error.ts';
import { withoutControls } from '../../text.ts';
import { CliError, exitCodes } from '../frame/error.ts';
import { unwritable } from '../frame/options.ts';

/** Whether a path refers to an object store. */
export const isPrefix = (path: string | undefined): boolean => path?.startsWith('s3://') === true;

/** Checks that a folder is writable or can be created, before the work starts. @throws CliError */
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
      throw unwritable(folder, `${at} is a file, and the result is a folder`);
    return access(at, constants.W_OK | constants.X_OK).catch(refuse);
  }
}

/** @param reasons - One reason for each file that was not written. */
export function unwritten(folder: string, reasons: readonly string[], cause?: unknown): CliError {
  const more = reasons.length > 1 ? `; nor can ${reasons.length - 1} more of its files` : '';
  const message = `the result cannot be written to ${folder}: ${withoutControls(reasons[0]!)}${more}`;
  const hint = 'The receipt holds it: `anwansi verify` with --out writes it to another folder.';
  return new CliError(
    { code: 'OUTPUT_UNWRITABLE', message, hint, exitCode: exitCodes.usage },
    { cause },
  );
}

/** @throws CliError OUTPUT_UNWRITABLE */
export function filesFor(folder: string, result: Uint8Array): readonly OutputFile[] {
  const files = outputFiles(result);
  if (files !== null) return files;
  throw unwritten(folder, ['it is not a listing of files with names in UTF-8']);
}

/**
 * Creates a sink that writes into a folder. It never follows links inside the folder, and it replaces
 * an existing file instead of writing into it.
 * @param replaces - Whether a file with different content may be replaced.
 * @throws CliError OUTPUT_UNWRITABLE
 */
export async function folderSink(folder: string, replaces: boolean): Promise<FileSink> {
  const entered = new Set<string>();
  const written = new Set<string>();
  const found = (path: string) => lstatSync(path, { bigint: true, throwIfNoEntry: false });
  const identity = (path: string): string => `${found(path)?.dev}:${found(path)?.ino}`;
  /** Creates a file's parent folders. @returns Why the file cannot be written there; null if it can. */
  const enter = (place: string): string | null => {
    if (!isPlainPath(place)) return `it has the path ${JSON.stringify(place)}`;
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
      if (written.has(identity(file))) return `two of its files are ${file} here`;
      if (!replaces) return `${file} is there with other content, and is kept`;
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
    write: async (file, bytes) => tried(() => write(file, bytes), String),
  };
}

/** The file that is written when a result contains only the hashes of its files. */
const sumsName = 'SHA256SUMS';

/**
 * Writes the files contained in a receipt or, if it has only their hashes, a checksum file.
 * @returns The number of files written.
 * @throws CliError OUTPUT_UNWRITABLE
 */
export async function writeFolder(
  folder: string,
  result: Uint8Array,
  replaces: boolean,
): Promise<number> {
  const named = filesFor(folder, result);
  const files = named.some(({ bytes }) => bytes === null)
    ? [{ path: sumsName, place: sumsName, digest: digestOf(result), bytes: result }]
    : named;
  const { refusals } = await deliver(files, await folderSink(folder, replaces), null);
  if (refusals.length > 0) throw unwritten(folder, refusals);
  return files.length;
}
