/** The files of a result, and the path at which each is written. */
import { type Hex, hex } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { withoutControls } from '../../base/text.ts';
import { JobError } from '../../program/job-error.ts';
import { type SummedFile, summedFiles } from '../../program/kept-outputs.ts';
import { listedFiles } from '../../program/output.ts';

export type OutputFile = SummedFile & {
  /** Its path relative to the output folder. */
  readonly place: string;
  /** Null if the result has only its hash. */
  readonly bytes: Uint8Array | null;
};

export function digestOf(bytes: Uint8Array): Hex {
  return hex(sha256(bytes));
}

/** No file system has longer paths. */
const pathLengthMax = 4_096;

/** The files of a listing or of a list of hashes; null if the result is neither. */
export function outputFiles(result: Uint8Array): readonly OutputFile[] | null {
  const files =
    summedFiles(result)?.map((file) => ({ ...file, bytes: null })) ??
    listedFiles(result)?.map((file) => ({ ...file, digest: digestOf(file.bytes) }));
  const taken = new Set(files?.map(({ path }) => path));
  if (files === undefined || taken.size < files.length) return null;
  const folders = new Set<string>();
  for (const { path } of files)
    for (let at = path.indexOf('/'); at >= 0 && at < pathLengthMax; at = path.indexOf('/', at + 1))
      folders.add(path.slice(0, at));
  return files.map((file) => {
    if (!folders.has(file.path)) return { ...file, place: file.path };
    // A file `a` cannot coexist with a file `a/b`.
    let place = `${file.path}~`;
    while (folders.has(place) || taken.has(place)) place += '~';
    taken.add(place);
    return { ...file, place };
  });
}

/** Names that Windows treats as a separator, a drive, a device, or an alias of another name. */
const windowsTraps = /[\\:]|[. ]$|^(con|prn|aux|nul|com\d|lpt\d)(\.|$)/i;

/** Whether an untrusted path stays inside a folder. */
export function isPlainPath(path: string): boolean {
  const isPlain = (name: string): boolean =>
    !/^\.{0,2}$|\p{Cc}/u.test(name) &&
    !(globalThis.process?.platform === 'win32' && windowsTraps.test(name));
  return path.split('/').every(isPlain);
}

/** A destination for output files. */
export type FileSink = {
  /** Maximum number of concurrent writes. */
  readonly width: number;
  /** Whether the file already exists with the right content. */
  readonly has: (file: OutputFile) => Promise<boolean>;
  /** @returns Why this file could not be written; null on success. */
  readonly write: (file: OutputFile, bytes: Uint8Array) => Promise<string | null>;
};

/** Whether a path refers to an object store. */
export const isPrefix = (path: string | undefined): boolean => path?.startsWith('s3://') === true;

/** @param reasons - One reason for each file that was not written. */
export function unwritten(folder: string, reasons: readonly string[], cause?: unknown): JobError {
  const more =
    reasons.length > 1 ? `; ${reasons.length - 1} more of its files cannot be written either` : '';
  const message = `the result cannot be written to ${folder}: ${withoutControls(reasons[0]!)}${more}`;
  const hint =
    'The receipt contains the result. Run `anwansi verify` with --out to write it to another folder.';
  return new JobError({ code: 'OUTPUT_UNWRITABLE', message, hint }, { cause });
}

/** @throws JobError OUTPUT_UNWRITABLE */
export function filesFor(folder: string, result: Uint8Array): readonly OutputFile[] {
  const files = outputFiles(result);
  if (files !== null) return files;
  throw unwritten(folder, ['it is not a list of files with UTF-8 names']);
}
