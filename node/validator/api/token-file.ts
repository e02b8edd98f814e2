/** Reads the API token from a file, for the server and for commands. */

import { readFile, stat } from 'node:fs/promises';
import { isCredential } from '../../base/paths.ts';
import { savedText } from '../../base/saved-text.ts';
import { systemReason } from '../../base/system-error.ts';
import { ApiServerError } from './error.ts';

/** Minimum and maximum length of a token. */
const tokenLengthMin = 32;
const tokenLengthMax = 512;
/** Room for the longest token in UTF-16, and for empty lines. */
const tokenFileBytesMax = 2_048;

/** Reads a token file, which must be private to its owner. @throws ApiServerError API_TOKEN_FILE */
export async function readTokenFile(path: string): Promise<string> {
  const refuse = (reason: string, cause?: unknown): never => {
    throw new ApiServerError({ code: 'API_TOKEN_FILE', path, reason }, { cause });
  };
  const unreadable = (cause: unknown): never => refuse(systemReason(cause), cause);
  const found = await stat(path).catch(unreadable);
  if (!found.isFile() || found.size > tokenFileBytesMax)
    refuse('it is too large, or not a regular file');
  if (process.platform !== 'win32' && !isCredential(path) && (found.mode & 0o077) !== 0)
    refuse(`others may read it: run "chmod 600 ${path}"`);
  const token = savedText(await readFile(path).catch(unreadable))?.trim() ?? '';
  if (!new RegExp(`^[!-~]{${tokenLengthMin},${tokenLengthMax}}$`).test(token))
    refuse(`expected one word of ${tokenLengthMin} to ${tokenLengthMax} printable characters`);
  return token;
}
