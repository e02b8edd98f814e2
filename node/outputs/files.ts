/** The files of a result, and the path at which each is written. */
import { type Hex, hex } from '../../protocol/brand.ts';
import { sha256 } from '../../protocol/crypto/hash.ts';
import { type SummedFile, summedFiles } from '../program/kept-outputs.ts';
import { listedFiles } from '../program/output.ts';

export type OutputFile = SummedFile & {
  /** Its path below a folder. */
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
    // `a` cannot stand beside `a/b`.
    let place = `${file.path}~`;
    while (folders.has(place) || taken.has(place)) place += '~';
    taken.add(place);
    return { ...file, place };
  });
}

/** What Windows takes for a separator, a drive, a device, or another spelling of a name. */
const windowsTraps = /[\\:]|[. ]$|^(con|prn|aux|nul|com\d|lpt\d)(\.|$)/i;

/** Whether a stranger's path stays below a folder. */
export function isPlainPath(path: string): boolean {
  const isPlain = (name: string): boolean =>
    !/^\.{0,2}$|\p{Cc}/u.test(name) && !(process.platform === 'win32' && windowsTraps.test(name));
  return path.split('/').every(isPlain);
}

/** Where files go. */
export type FileSink = {
  /** Files that may be written at the same time. */
  readonly width: number;
  /** Whether the file is there, with its content. */
  readonly has: (file: OutputFile) => Promise<boolean>;
  /** @returns Why this one file cannot be written; null if it was. */
  readonly write: (file: OutputFile, bytes: Uint8Array) => Promise<string | null>;
};
