/**
 * The users who sign requests in a table's test. A user's key is derived from the user's name, and the
 * *placeholder* `<name>` stands for the user's id in the files and in the report of the test.
 */
import { z } from 'zod';
import { hash } from '../../protocol/crypto/hash.ts';
import { nativeKeys } from '../base/crypto.ts';
import { type RequestSigner, signerId } from '../client/requests/request.ts';

const placeholders = /<([a-z][a-z\d-]{0,31})>/g;

export const signerName = z
  .string()
  .regex(/^[a-z][a-z\d-]{0,31}$/, 'expected a name such as "ama", of up to 32 of a-z, 0-9 and -');

/** The users' ids by name. It is empty for a test without signed requests, which has no placeholders. */
export type SignerIds = ReadonlyMap<string, string>;

export function testSigner(name: string): RequestSigner {
  const { publicKey, sign } = nativeKeys(hash('dev', `signer ${name}`));
  return { kind: 'ed25519', publicKey, sign: async (text) => ({ signature: sign(text) }) };
}

/** The ids of the signers, and of the users who only appear as a placeholder in the text. */
export function signerIdsOf(signers: readonly string[], text: string): SignerIds {
  if (signers.length === 0) return new Map();
  const names = new Set([...signers, ...Array.from(text.matchAll(placeholders), (one) => one[1]!)]);
  return new Map([...names].map((name) => [name, signerId(testSigner(name))]));
}

export function withIds(text: string, ids: SignerIds): string {
  return text.replace(placeholders, (whole, name) => ids.get(name) ?? whole);
}

export function withPlaceholders(text: string, ids: SignerIds): string {
  return [...ids].reduce((shown, [name, id]) => shown.replaceAll(id, `<${name}>`), text);
}
