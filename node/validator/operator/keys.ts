/** Creates and reads secret keys, and refuses key files that other users can access. */

import { randomBytes } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { hex } from '../../../protocol/bytes.ts';
import { nativeKeys } from '../../base/crypto.ts';
import {
  fileError,
  makeFolder,
  readBounded,
  writeSecretOnce,
  writeWhole,
} from '../../base/files.ts';
import { isCredential, type OperatorPaths } from '../../base/paths.ts';
import { bareDigits, savedBytes, savedText } from '../../base/saved-text.ts';
import { shellWord } from '../../base/text.ts';
import { OperatorError } from './error.ts';

/** Permission bits of other users. */
const othersMask = 0o077;
/** Length of the seed from which all keys of a seat, or a peer id, are derived. */
export const seedBytes = 32;
/** Maximum length of a key file. */
const keyFileBytesMax = 4_096;

/** The files that {@link makeKeys} created; existing ones are not changed. */
export type MadeKeys = { readonly made: readonly string[]; readonly kept: readonly string[] };

/** Writes a new key; false if the file exists. @throws OperatorError */
export function makeKey(file: string): Promise<boolean> {
  return writeSecretOnce(file, `${hex(randomBytes(seedBytes))}\n`);
}

/** Creates missing keys from this machine's randomness. @throws OperatorError */
export async function makeKeys(paths: OperatorPaths): Promise<MadeKeys> {
  await makeFolder(paths.keys);
  await checkPrivate(paths.keys);
  const made: string[] = [];
  const kept: string[] = [];
  for (const file of [paths.seatKey, paths.peerKey, paths.apiToken]) {
    const isNew = !isCredential(file) && (await makeKey(file));
    (isNew ? made : kept).push(file);
  }
  if (made.includes(paths.seatKey)) await markUnused(paths, await readKey(paths, paths.seatKey));
  return { made, kept };
}

/** Lets the key of this seed sign at the next start, even without a database. */
export function markUnused(paths: OperatorPaths, seed: Uint8Array): Promise<void> {
  return writeWhole(paths.unused, `${hex(nativeKeys(seed).publicKey)}\n`);
}

/** Reads a key of a node. @throws OperatorError `KEY_MISSING`, `KEY_MODE`, `KEY_MALFORMED` */
export function readKey(paths: Pick<OperatorPaths, 'keys'>, file: string): Promise<Uint8Array> {
  return readSeed(file, [paths.keys, file], 'node init');
}

/** Reads an account's key, which may be in any folder. @throws as {@link readKey} */
export function readAccountKey(file: string): Promise<Uint8Array> {
  return readSeed(file, [file], `account new --key-file ${shellWord(file)}`);
}

async function readSeed(
  file: string,
  secret: readonly string[],
  madeBy: string,
): Promise<Uint8Array> {
  const bytes = await readBounded(file, keyFileBytesMax);
  if (bytes === null) throw new OperatorError({ code: 'KEY_MISSING', file, madeBy });
  const text = bytes === 'too-long' ? null : savedText(bytes);
  const seed = text === null ? null : savedBytes(text, seedBytes);
  if (seed === null)
    throw new OperatorError({
      code: 'KEY_MALFORMED',
      file,
      reason: `${otherContent(text)}; a key is ${2 * seedBytes} hexadecimal digits`,
    });
  if (!isCredential(file)) for (const path of secret) await checkPrivate(path);
  return seed;
}

/** Describes a file that is not a key. Never quotes its content, which may be most of a secret. */
function otherContent(text: string | null): string {
  if (text === null) return 'it is too large, or not a text file';
  const digits = bareDigits(text);
  if (digits === '') return 'it is empty';
  if (digits.startsWith('{')) return 'it is JSON, as the public files are';
  if (digits.startsWith('-----begin')) return 'it is in the PEM format of other programs';
  return /^[0-9a-f]+$/.test(digits) ? `it has ${digits.length} digits` : 'it has other characters';
}

/**
 * Refuses a file or folder that other users can access. Windows has no such permissions.
 * @throws OperatorError `KEY_MODE`
 */
export async function checkPrivate(path: string): Promise<void> {
  if (process.platform === 'win32' || isCredential(path)) return;
  const found = await stat(path).catch((cause: unknown) => {
    throw fileError(path, cause);
  });
  if ((found.mode & othersMask) === 0) return;
  const mode = (found.mode & 0o777).toString(8).padStart(3, '0');
  throw new OperatorError({
    code: 'KEY_MODE',
    path,
    mode,
    wanted: found.isDirectory() ? '700' : '600',
  });
}
