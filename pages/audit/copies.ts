/** Classifies the files that a reader drops on the page as copies for the verifier. */

import {
  envelopeKind,
  readEnvelope,
  withoutEnvelope,
} from '../../node/engines/python/receipt/envelope.ts';
import { readScriptRecipe } from '../../node/engines/python/receipt/receipt.ts';
import { commandName } from '../../node/engines/python/script-layout.ts';
import { commandCall, programOrigin } from '../../node/engines/wasi/origin.ts';
import { peeked, unpacked } from '../../node/program/decompress.ts';
import { type InputFile, memoryFile } from '../../node/program/input.ts';
import { moduleBytesMax } from '../../node/program/linker/module.ts';
import { moduleSource } from '../../node/verifier/jobs/program.ts';
import { type CopyRole, fileKindOf, fileKinds } from '../../node/verifier/kinds.ts';
import type { VerifyRequest } from '../../node/verifier/request.ts';
import { isExportStart, isSideFile } from '../../node/verifier/tables/input.ts';
import { openingFileBytesMax, openingInFile } from '../../node/verifier/tables/openings.ts';
import { sameBytes } from '../../protocol/bytes.ts';
import { claimedJob } from '../../protocol/receipt/job/bundle.ts';
import { moduleMagic } from '../../protocol/wasm/sections.ts';

/** The roles that the page has a button for. */
export type ChosenRole = 'input' | 'program' | 'file';

/** `supplied` is the program itself, for a receipt that only names it. */
export type PageCopy = { readonly file: File; readonly role: CopyRole | 'supplied' };

/** The length of a file's start that shows its role. */
const startBytes = 4_096;

const bytesOf = async (file: Blob): Promise<Uint8Array> => new Uint8Array(await file.arrayBuffer());

/**
 * Determines a file's role from its content and name; null if it was chosen as a program but is not
 * one, or if it looks like a damaged proof.
 * @param earlier - The copies so far.
 */
export async function roleOf(
  file: File,
  proof: Uint8Array,
  earlier: readonly PageCopy[],
  chosen?: ChosenRole,
): Promise<PageCopy['role'] | null> {
  if (chosen === 'input' || chosen === 'file') return chosen;
  const start = await bytesOf(file.slice(0, startBytes));
  if (sameBytes(start.subarray(0, moduleMagic.length), moduleMagic)) {
    if (file.size > moduleBytesMax) return null;
    const bare = withoutEnvelope(proof);
    const isNamed =
      claimedJob(bare)?.lacking && claimedJob(bare, [await bytesOf(file)])!.lacking === null;
    return isNamed && chosen === undefined ? 'supplied' : 'program';
  }
  if (envelopeKind(proof) !== null && (chosen === 'program' || /\.(py|whl)$/.test(file.name)))
    return chosen ?? ((await linkedNames(proof, earlier)).includes(file.name) ? 'file' : 'program');
  if (chosen === 'program') return null;
  if (fileKindOf(proof) === 'statement' && (await isOpening(file))) return 'opening';
  if (isSideFile(start)) return 'table';
  if (/\.(proof|receipts?|statement|attestation)$/i.test(file.name)) return null;
  const hasTable = earlier.some(({ role }) => role === 'table');
  if (hasTable && (await isExport(file))) return 'rows';
  // The sender chooses the names of linked files, so the reader's only file is always taken as the input.
  if (!earlier.some(({ role }) => role === 'input')) return 'input';
  return (await linkedNames(proof, earlier)).includes(file.name) ? 'file' : 'input';
}

export async function isOpening(file: File): Promise<boolean> {
  return file.size <= openingFileBytesMax && openingInFile(await bytesOf(file)) !== null;
}

/** An export may be compressed, and that of an empty table is empty. */
async function isExport(file: File): Promise<boolean> {
  const input = memoryFile(file.name, file);
  const content = unpacked(input.open(), input);
  try {
    const [start] = await peeked(content, startBytes);
    return start.length === 0 || isExportStart(start.subarray(0, startBytes));
  } catch {
    // The verifier reports a damaged input.
    return false;
  } finally {
    await content.return();
  }
}

/** The names, without folders, of the files that are linked into the command of a receipt. */
export async function linkedNames(
  proof: Uint8Array,
  earlier: readonly PageCopy[],
): Promise<readonly string[]> {
  const supplied = earlier.find(({ role }) => role === 'supplied');
  const program = supplied ? await bytesOf(supplied.file) : claimedJob(proof)?.program;
  const recipe = readScriptRecipe(readEnvelope(proof)?.value?.recipe ?? new Uint8Array());
  const linked = recipe
    ? [...recipe.files, ...recipe.added.filter(({ name }) => name !== scriptName(proof))]
    : ((program && programOrigin(program)?.files) ?? []);
  return linked.map(({ name }) => name.split('/').at(-1)!);
}

/** A long script is among the added files, but the reader compares it as the program. */
function scriptName(proof: Uint8Array): string | undefined {
  const { parameters = new Uint8Array() } = claimedJob(withoutEnvelope(proof)) ?? {};
  return commandCall(parameters, { name: commandName })?.args[1];
}

/** Whether a file of this kind can be compared with a copy in that role. */
export function isAccepted(proof: Uint8Array, role: PageCopy['role']): boolean {
  return fileKinds[fileKindOf(proof)!].accepts.includes(role === 'supplied' ? 'program' : role);
}

export async function requestCopies(
  proof: Uint8Array,
  all: readonly PageCopy[],
): Promise<Pick<VerifyRequest, 'copies' | 'supplied'>> {
  const having = (role: PageCopy['role']): readonly File[] =>
    all.filter((one) => one.role === role).map(({ file }) => file);
  const filesOf = (role: CopyRole): readonly InputFile[] =>
    having(role)
      .toSorted((a, b) => (a.name < b.name ? -1 : 1))
      .map((file) => memoryFile(file.name, file));
  const input = filesOf('input');
  const [program, ...morePrograms] = await Promise.all(
    having('program')
      .slice(fileKindOf(proof) === 'table-history' ? 0 : -1)
      .map(async (file) => moduleSource({ name: file.name, bytes: await bytesOf(file) })),
  );
  const table = having('table').at(-1);
  return {
    copies: {
      input:
        input.length === 0
          ? undefined
          : { name: input.map(({ name }) => name).join(', '), files: async () => input },
      program,
      morePrograms,
      file: filesOf('file'),
      table: table && (await bytesOf(table)),
      rows: filesOf('rows'),
      opening: await Promise.all(
        having('opening').map(async (file) => ({ name: file.name, bytes: await bytesOf(file) })),
      ),
    },
    supplied: await Promise.all(having('supplied').map(bytesOf)),
  };
}
