/** Compares the files that are linked into a command (`exec --file`) with the reader's copies. */
import { hex } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { unlessThrown } from '../../../protocol/errors.ts';
import { ProgramError } from '../../../protocol/wasm/error.ts';
import { oneLine, shellWord } from '../../base/text.ts';
import { type HashedFile, hashedFile } from '../../engines/outputs/compare.ts';
import { linkedFiles } from '../../engines/wasi/link.ts';
import { type CommandOrigin, programOrigin, type SideFile } from '../../engines/wasi/origin.ts';
import type { InputFile } from '../../program/input.ts';
import { type CopyComparison, type Dependency, notCompared } from '../evidence.ts';
import { fewNames } from '../text.ts';

export type LinkedCopies = {
  /** The files that the reader gave as copies of linked files. */
  readonly files: readonly InputFile[];
  readonly inputs: readonly InputFile[];
  readonly signal: AbortSignal;
};

const code = 'AUDIT_OTHER_FILE';

/** `digest` is null if the content of the file is not known. */
type FileClaim = { readonly name: string; readonly digest: string | null; readonly detail: string };

export function linkedFileRows(
  program: Uint8Array,
  copies: LinkedCopies,
): Promise<readonly Dependency[]> {
  const origin = programOrigin(program);
  const contents = origin && contentsOf(program, origin);
  const claims = (origin?.files ?? []).map(({ name, bytes, sha256: claimed }, at) => ({
    name,
    // The hash in the program is only a claim, so the bytes count too.
    digest: contents !== null && hex(sha256(contents[at]!.bytes)) === claimed ? claimed : null,
    detail: `linked into the command: ${bytes} bytes, SHA-256 ${claimed}`,
  }));
  return fileRows(claims, copies);
}

/**
 * Returns a row for each claim, and then one for each copy that matches no name.
 *
 * A command can read a linked file where the reader expects it to read the input. So an input file that has
 * the name of a linked file counts as a copy of that file, unless the reader gives another.
 */
export async function fileRows(
  claims: readonly FileClaim[],
  { files, inputs, signal }: LinkedCopies,
): Promise<readonly Dependency[]> {
  const unused = new Set(files);
  // A forged program can claim one name thousands of times, so each copy is read only once.
  const digests = new Map<InputFile, Promise<HashedFile>>();
  const hashed = (file: InputFile): Promise<HashedFile> => {
    if (!digests.has(file)) digests.set(file, hashedFile(file, signal));
    return digests.get(file)!;
  };
  const rows: Dependency[] = [];
  for (const { name, digest, detail } of claims) {
    const own = copiesNamed(name, files, claims);
    for (const file of own) unused.delete(file);
    const copies = own.length > 0 ? own : inputs.filter((file) => mayPassFor(name, file));
    rows.push({
      role: 'file',
      description: oneLine(shellWord(name)),
      details: [detail],
      give: 'file',
      ...(await compareFile({ name, digest }, copies, own.length === 0, hashed)),
    });
  }
  for (const { path } of unused) {
    const reason = `the job has no linked file with the name of ${path}`;
    rows.push({ role: 'file', description: '', status: 'unmatched', copy: path, code, reason });
  }
  return rows;
}

/** A command may miss a file that the submitter has moved, or find an input where it expects none. */
export function movedFileCautions(
  linked: readonly { readonly name: string }[],
  { files, inputs }: LinkedCopies,
): readonly string[] {
  const isInPlace = (file: InputFile, name: string): boolean =>
    file.name.replace(/^\.\//, '') === name.replace(/^\.\//, '');
  const isMoved = (name: string): boolean => {
    const own = copiesNamed(name, files, linked);
    return own.length === 0
      ? inputs.some((file) => mayPassFor(name, file))
      : !own.every((file) => isInPlace(file, name));
  };
  const moved = linked.map(({ name }) => name).filter(isMoved);
  if (moved.length === 0) return [];
  return [
    `Only the content and the file name of ${fewNames(moved)} were compared. The submitter chose the folder, so check that the program looks there.`,
  ];
}

function hasPath(file: InputFile, name: string): boolean {
  return file.name === name || `/${file.path}`.endsWith(`/${name}`);
}

/** Null if the program is not a valid module, or claims more than it has. The audit has not seen it yet. */
function contentsOf(program: Uint8Array, origin: CommandOrigin): readonly SideFile[] | null {
  if (origin.files.reduce((sum, { bytes }) => sum + bytes, 0) > program.length) return null;
  return unlessThrown(ProgramError, () => linkedFiles(program, origin));
}

const baseName = (path: string): string => path.replace(/^.*[/\\]/s, '');

const folded = (name: string): string => name.normalize('NFC').toLowerCase();

/** By the whole name; or by its last part, where that is unambiguous. A web page knows no folders. */
function copiesNamed(
  name: string,
  files: readonly InputFile[],
  linked: readonly { readonly name: string }[],
): readonly InputFile[] {
  if (!files.some(({ name: own, path }) => [own, path].map(baseName).includes(baseName(name))))
    return [];
  const exact = files.filter((file) => hasPath(file, name));
  const isUnique = linked.filter((one) => baseName(one.name) === baseName(name)).length === 1;
  if (exact.length > 0 || !isUnique)
    return exact.filter(
      (file) => file.name === name || !linked.some((one) => one.name === file.name),
    );
  return files.filter((file) => file.name === baseName(name));
}

function mayPassFor(name: string, { name: own, path, isFound }: InputFile): boolean {
  if (isFound !== true) return folded(baseName(path)) === folded(baseName(name));
  return folded(own) === folded(name) || folded(`/${path}`).endsWith(folded(`/${name}`));
}

async function compareFile(
  { name, digest }: { readonly name: string; readonly digest: string | null },
  copies: readonly InputFile[],
  isInput: boolean,
  hashed: (file: InputFile) => Promise<HashedFile>,
): Promise<CopyComparison> {
  for (const file of copies) {
    // An input that is a stream has been read already.
    if (isInput && file.bytes === null)
      return {
        status: 'needed',
        code,
        reason: `the linked file ${name} has the name of your input, so your copy of it is needed`,
      };
    if ((await hashed(file)).digest === digest) continue;
    const reason = isInput
      ? `the command has a linked file ${name} that differs from your input ${file.path}, and may have read that instead`
      : `the linked file ${name} differs from ${file.path}`;
    return { status: 'different', copy: file.path, code, reason };
  }
  return copies.length === 0 ? notCompared : { status: 'same', copy: copies[0]!.path };
}
