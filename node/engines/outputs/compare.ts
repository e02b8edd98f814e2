/** Compares a reader's files with the outputs that a result proves. */
import { sha256 } from '@noble/hashes/sha2.js';
import { type Hex, hex } from '../../../protocol/bytes.ts';
import type { InputFile } from '../../program/input.ts';
import type { OutputFile } from './files.ts';

export type HashedFile = { readonly file: InputFile; readonly digest: Hex };

/** A reader's copy of the outputs: the files under a folder or prefix, or a single file. */
export type OutputCopy = {
  readonly name: string;
  readonly isFolder: boolean;
  readonly files: readonly HashedFile[];
};

export type OutputComparison = {
  /** The reader's files that match outputs, by output path. */
  readonly proved: ReadonlyMap<string, InputFile>;
  /** Paths of the outputs that are missing from a folder, and of those whose content differs. */
  readonly missing: readonly string[];
  readonly changed: readonly string[];
  /** Names of files that the job did not output. */
  readonly foreign: readonly string[];
};

export async function hashedFile(file: InputFile, signal?: AbortSignal): Promise<HashedFile> {
  // Not an import, so that this file also runs in web pages.
  const native = globalThis.process?.getBuiltinModule?.('node:crypto');
  const hash = native?.createHash('sha256') ?? sha256.create();
  for await (const piece of file.open(signal)) hash.update(piece);
  return { file, digest: hex(hash.digest()) };
}

/** Such files are skipped as input, so a folder may contain them in addition to the outputs. */
export function isPassedOver(path: string): boolean {
  return /(^|\/)\.|\.receipt(\/|$)/.test(path);
}

/** Outputs by path, normalized in the same way as the names of files that are found. */
export type OutputIndex = ReadonlyMap<string, OutputFile>;

export function outputIndex(outputs: readonly OutputFile[]): OutputIndex {
  const places = new Set(outputs.map(({ place }) => place));
  // Two outputs whose paths differ only in Unicode normalization stay distinct.
  const nameOf = ({ place }: OutputFile): string =>
    places.has(place.normalize('NFC')) ? place : place.normalize('NFC');
  return new Map(outputs.map((one) => [nameOf(one), one]));
}

export function compareOutputs(
  outputs: OutputIndex,
  { isFolder, files }: OutputCopy,
): OutputComparison {
  const proved = new Map<string, InputFile>();
  const changed = new Set<string>();
  const foreign = new Set<string>();
  for (const { file, digest } of files) {
    const name = isFolder ? file.name.normalize('NFC') : singleName({ file, digest }, outputs);
    const output = outputs.get(name);
    if (output?.digest === digest) proved.set(output.place, file);
    else if (output !== undefined) changed.add(output.place);
    else if (!isFolder || !isPassedOver(name)) foreign.add(name);
  }
  const places = isFolder ? [...outputs.values()].map(({ place }) => place) : [];
  const missing = places.filter((place) => !proved.has(place) && !changed.has(place));
  return { proved, missing, changed: [...changed], foreign: [...foreign] };
}

/**
 * Matches a single file to the output that its path ends with. Only if there is none is it matched by
 * hash, as a renamed file.
 */
function singleName({ file, digest }: HashedFile, outputs: OutputIndex): string {
  const names = file.path
    .normalize('NFC')
    .split(globalThis.process?.platform === 'win32' ? /[/\\]/ : '/');
  const named = names.map((_, at) => names.slice(at).join('/')).find((end) => outputs.has(end));
  return named ?? [...outputs].find(([, one]) => one.digest === digest)?.[0] ?? file.name;
}
