/** Reads receipts, proofs and trust files from disk. */

import { createReadStream } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import {
  devTrust,
  parseTrust,
  type Trust,
  trustTextLengthMax,
} from '../../../protocol/receipt/trust/trust.ts';
import { savedText } from '../../base/saved-text.ts';
import { isMissing } from '../../base/system-error.ts';
import type { Context } from '../frame/command.ts';
import { CliError, exitCodes } from '../frame/error.ts';

const proofFileBytesMax = 512 * 1024 * 1024;
const hint = 'Pass the receipt of a job, or a proof saved with --proof.';

/**
 * Reads a receipt or a state proof.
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
    throw other(`is too large to be a receipt or a proof (${found.size} bytes)`);
  const bytes = new Uint8Array(await readFile(file));
  const { fileKindOf } = await import('../../verifier/kinds.ts');
  if (fileKindOf(bytes) !== null) return bytes;
  const { isSideFile } = await import('../../verifier/tables/input.ts');
  if (isSideFile(bytes))
    throw other('only accompanies a receipt: verify the receipt, and pass this file with --table');
  throw other('is neither a receipt nor a state proof');
}

/** Loads a trust file, or the built-in trust for `dev`. @throws CliError TRUST_NOT_FOUND; TrustError */
export async function readTrust(
  name: string | null,
  context: Pick<Context, 'resolvePath'>,
): Promise<Trust | null> {
  if (name === null) return null;
  if (name === 'dev') return devTrust;
  const file = context.resolvePath(name);
  const text = await readTrustText(file).catch((cause: unknown) => {
    // Opening a folder succeeds, but reading it fails with an error that does not include the path.
    if (!isMissing(cause)) throw Object.assign(cause as Error, { path: file });
    throw new CliError(
      {
        code: 'TRUST_NOT_FOUND',
        message: `there is no trust file ${file}`,
        hint: 'Pass a trust file, or `dev` for a development network.',
        exitCode: exitCodes.notFound,
      },
      { cause },
    );
  });
  return parseTrust(text);
}

/** Reads only slightly more than the maximum size of a trust file, because a device may never end. */
async function readTrustText(file: string): Promise<string> {
  const pieces: Uint8Array[] = [];
  // Leave room for UTF-16 with a byte-order mark.
  const end = 2 * trustTextLengthMax + 3;
  for await (const piece of createReadStream(file, { end })) pieces.push(piece);
  const bytes = Buffer.concat(pieces);
  return savedText(bytes) ?? bytes.toString();
}

/** The path at which a program is saved if the receipt refers to it without including it. */
export function programBeside(receiptFile: string): string {
  return `${receiptFile}.wasm`;
}
