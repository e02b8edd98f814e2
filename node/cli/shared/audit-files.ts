/** Reads the files of an audit, a receipt or state proof and the trust file, and writes what it proves. */

import { createReadStream } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { utf8 } from '../../../protocol/brand.ts';
import { largeProgramBytesMax } from '../../../protocol/params.ts';
import { isAnswerProof } from '../../../protocol/receipt/answer-proof.ts';
import { claimedJob, isBundle } from '../../../protocol/receipt/bundle.ts';
import { proofKindOf } from '../../../protocol/receipt/kind.ts';
import { sourceOf } from '../../../protocol/receipt/question.ts';
import { isTableProof } from '../../../protocol/receipt/table-proof.ts';
import {
  devTrust,
  parseTrust,
  type Trust,
  trustTextLengthMax,
} from '../../../protocol/receipt/trust.ts';
import { savedText } from '../../saved-text.ts';
import { isMissing } from '../../system-error.ts';
import { programOrigin } from '../../wasi/origin.ts';
import type { Context } from '../frame/command.ts';
import { CliError, exitCodes, usageError } from '../frame/error.ts';
import type { Output } from '../frame/output.ts';
import type { ConcludedAudit } from '../print/audit.ts';

const proofFileBytesMax = 512 * 1024 * 1024;
const hint = 'Name a file that `anwansi run --receipt` or `anwansi state get --proof` wrote.';

/**
 * The bytes of a receipt or a state proof.
 * @throws CliError RECEIPT_NOT_FOUND, RECEIPT_NOT_A_RECEIPT
 */
export async function readProof(file: string): Promise<Uint8Array> {
  const missing = (message: string): CliError =>
    new CliError({ code: 'RECEIPT_NOT_FOUND', message, hint, exitCode: exitCodes.notFound });
  const found = await stat(file).catch((error: unknown) => {
    throw isMissing(error) ? missing(`there is no file ${file}`) : error;
  });
  const other = (is: string): CliError =>
    new CliError({
      code: 'RECEIPT_NOT_A_RECEIPT',
      message: `${file} ${is}`,
      hint,
      exitCode: exitCodes.usage,
    });
  if (!found.isFile()) throw missing(`${file} is not a file`);
  if (found.size > proofFileBytesMax)
    throw other(`has ${found.size} bytes, more than any receipt or state proof`);
  const bytes = new Uint8Array(await readFile(file));
  if (
    proofKindOf(bytes) === null &&
    ![isAnswerProof, isBundle, isTableProof].some((is) => is(bytes))
  )
    throw other('is neither a receipt nor a state proof');
  return bytes;
}

/** The trust of an auditor: a trust file, or `dev`. @throws CliError TRUST_NOT_FOUND; TrustError */
export async function readTrust(
  name: string | null,
  context: Pick<Context, 'resolvePath'>,
): Promise<Trust | null> {
  if (name === null) return null;
  if (name === 'dev') return devTrust;
  const file = context.resolvePath(name);
  const text = await readTrustText(file).catch((cause: unknown) => {
    // Opening a folder succeeds; reading it fails with an error that lacks its name.
    if (!isMissing(cause)) throw Object.assign(cause as Error, { path: file });
    throw new CliError(
      {
        code: 'TRUST_NOT_FOUND',
        message: `there is no trust file ${file}`,
        hint: 'Name a trust file, or `dev` for a development network.',
        exitCode: exitCodes.notFound,
      },
      { cause },
    );
  });
  return parseTrust(text);
}

/** Reads little more than a trust file may have, because a device may be endless. */
async function readTrustText(file: string): Promise<string> {
  const pieces: Uint8Array[] = [];
  // In UTF-16, and with its mark.
  const end = 2 * trustTextLengthMax + 3;
  for await (const piece of createReadStream(file, { end })) pieces.push(piece);
  const bytes = Buffer.concat(pieces);
  return savedText(bytes) ?? bytes.toString();
}

/** The reader's copy of a program, and what he knows it as. */
export type ProgramCopy = { readonly name: string; readonly bytes: Uint8Array };

/** Where the program of a receipt is saved, if the receipt only names it. */
export function programBeside(receiptFile: string): string {
  return `${receiptFile}.wasm`;
}

/** The program that a receipt only names, if one of these files is it. */
export async function readSupplied(
  receipt: Uint8Array,
  files: readonly string[],
): Promise<{ readonly file: string; readonly bytes: Uint8Array } | null> {
  if ((claimedJob(receipt)?.lacking ?? null) === null) return null;
  for (const file of files) {
    const found = await stat(file).catch(() => null);
    if (found?.isFile() !== true || found.size > largeProgramBytesMax) continue;
    const bytes = new Uint8Array(await readFile(file));
    if (claimedJob(receipt, [bytes])!.lacking === null) return { file, bytes };
  }
  return null;
}

/** What the reader has of the program of a receipt. */
export type ReadersProgram = {
  /** Empty if the receipt only names it, and it was not supplied. */
  readonly ran: Uint8Array;
  readonly supplied: Uint8Array | undefined;
  readonly copy: ProgramCopy | null;
};

/**
 * Reads what --program names. A receipt that lacks its program gets it from there, or else from the
 * file beside it: the original of a command is not what ran, and only that says how it was linked.
 * @param copyOf - Makes of the reader's file or folder what is compared with the program that ran.
 */
export async function readProgram(
  { file, bytes }: { readonly file: string; readonly bytes: Uint8Array },
  given: { readonly name: string; readonly path: string } | null,
  copyOf: (ran: Uint8Array) => Promise<ProgramCopy>,
): Promise<ReadersProgram> {
  const { program = new Uint8Array(), lacking = null } = claimedJob(bytes) ?? {};
  if (given === null) return { ran: program, supplied: undefined, copy: null };
  if (lacking === null) return { ran: program, supplied: undefined, copy: await copyOf(program) };
  const found = await readSupplied(bytes, [given.path, programBeside(file)]);
  if (found === null) {
    // A folder may still build it. Another file is named as wrong by the audit.
    const isFile = (await stat(given.path).catch(() => null))?.isFile() === true;
    const copy = isFile ? { name: given.name, bytes: program } : await copyOf(program);
    return { ran: claimedJob(bytes, [copy.bytes])!.program, supplied: copy.bytes, copy };
  }
  const ran = found.bytes;
  if (found.file !== given.path) return { ran, supplied: ran, copy: await copyOf(ran) };
  // A linked command does not prove which module it was made of.
  const copy = programOrigin(ran) === null ? { name: given.name, bytes: ran } : null;
  return { ran, supplied: ran, copy };
}

/** @throws CliError USAGE for an option that only receipts take. */
export function refuseJobOptions(file: string, options: Readonly<Record<string, unknown>>): void {
  const given = Object.keys(options).find((name) => (options[name] ?? null) !== null);
  if (given === undefined) return;
  const what = given === 'out' ? 'result' : given;
  throw usageError(`${file} is a state proof: it has no ${what}`, `Leave out --${given}.`);
}

/** Writes the verified result and the source of the program to their files, or says why not. */
export async function writeProved(
  { audit, conclusion }: ConcludedAudit,
  { out, source }: { readonly out: string | null; readonly source: string | null },
  write: (file: string, bytes: Uint8Array) => Promise<void>,
  output: Output,
): Promise<void> {
  if (out !== null && conclusion.result !== null) await write(out, conclusion.result);
  else if (out !== null) output.warn(`${out} was not written: there is no result`);
  if (source === null) return;
  const carried = audit.question && sourceOf(audit.receipt!.program);
  if (carried === null)
    return output.warn(`${source} was not written: the receipt proves no program with a source`);
  await write(source, utf8(carried.text));
  const what = carried.isWhole ? 'the source' : 'the functions, without the other statements,';
  output.note(`${source} has ${what} inside the program; only --program proves that this ran`);
}
