/**
 * Named API tokens. A token is `NAME.SECRET`, and the file `NAME` holds its scope and its hash.
 * Every request reads that file, so a change needs no restart.
 */
import { hash, randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { tryOrNull } from '../../../protocol/errors.ts';
import { makeFolder, writeSecretOnce } from '../../base/files.ts';
import { namesInFolder } from '../../base/folders.ts';

export const tokenScopes = ['read', 'submit'] as const;
export type TokenScope = (typeof tokenScopes)[number];

export type NamedToken = { readonly name: string; readonly scope: TokenScope };

/** Lower case only, because some file systems ignore the case. */
export function isTokenName(name: string): boolean {
  return /^[a-z0-9][a-z0-9_-]{0,63}$/.test(name);
}

/** Returns the new token, or null if the name is taken. @throws FileError */
export async function createToken(
  folder: string,
  { name, scope }: NamedToken,
): Promise<string | null> {
  const token = `${name}.${randomBytes(32).toString('hex')}`;
  await makeFolder(folder);
  const isNew = await writeSecretOnce(join(folder, name), `${scope} ${hash('sha256', token)}\n`);
  return isNew ? token : null;
}

/** The scope of a token; null if it is wrong or revoked. */
export function scopeOfToken(folder: string, token: string): TokenScope | null {
  const stored = readToken(folder, token.split('.', 1)[0]!);
  return stored?.digest === hash('sha256', token) ? stored.scope : null;
}

export async function listTokens(folder: string): Promise<readonly NamedToken[]> {
  const names = await namesInFolder(folder);
  return names.sort().flatMap((name) => {
    const stored = readToken(folder, name);
    return stored === null ? [] : [{ name, scope: stored.scope }];
  });
}

function readToken(folder: string, name: string): { scope: TokenScope; digest: string } | null {
  if (!isTokenName(name)) return null;
  const text = tryOrNull(() => readFileSync(join(folder, name), 'utf8')) ?? '';
  const [word, digest = ''] = text.trim().split(' ');
  const scope = tokenScopes.find((one) => one === word);
  return scope === undefined ? null : { scope, digest };
}
