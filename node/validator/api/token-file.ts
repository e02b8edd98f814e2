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

const tokenPattern = new RegExp(`^[!-~]{${tokenLengthMin},${tokenLengthMax}}$`);
/** Enough for the nodes of any list. */
const listedCountMax = 64;

function refuserFor(path: string): (reason: string, cause?: unknown) => never {
  return (reason, cause) => {
    throw new ApiServerError({ code: 'API_TOKEN_FILE', path, reason }, { cause });
  };
}

async function privateText(path: string, bytesMax: number): Promise<string> {
  const refuse = refuserFor(path);
  const unreadable = (cause: unknown): never => refuse(systemReason(cause), cause);
  const found = await stat(path).catch(unreadable);
  if (!found.isFile() || found.size > bytesMax) refuse('it is too large, or not a regular file');
  if (process.platform !== 'win32' && !isCredential(path) && (found.mode & 0o077) !== 0)
    refuse(`others may read it: run "chmod 600 ${path}"`);
  return savedText(await readFile(path).catch(unreadable))?.trim() ?? '';
}

/** Reads a token file, which must be private to its owner. @throws ApiServerError API_TOKEN_FILE */
export async function readTokenFile(path: string): Promise<string> {
  const token = await privateText(path, tokenFileBytesMax);
  if (tokenPattern.test(token)) return token;
  return refuserFor(path)(
    `expected one word of ${tokenLengthMin} to ${tokenLengthMax} printable characters`,
  );
}

const baseOf = (url: string): string | undefined => URL.parse(url)?.href.replace(/\/$/, '');

/**
 * A client's token for one node. Its file can also have one line `URL TOKEN` for each node.
 * @param isListed - Whether the client has other nodes too. A bare token could then be that of any of them.
 */
export async function readNodeToken(
  path: string,
  url: string,
  isListed: boolean,
): Promise<string | undefined> {
  const text = await privateText(path, listedCountMax * tokenFileBytesMax);
  if (!isListed && !/^https?:\S+\s/i.test(text)) return readTokenFile(path);
  const lines = text.split(/[\r\n]\s*/).map((line) => line.trim().split(/\s+/));
  const isValid = ([node, token, more]: string[]): boolean =>
    URL.canParse(node!) && tokenPattern.test(token ?? '') && more === undefined;
  if (!lines.every(isValid))
    refuserFor(path)(
      'for several nodes, each line must have the URL of a node, a space and its token',
    );
  return lines.find(([node]) => baseOf(node!) === baseOf(url))?.[1];
}
