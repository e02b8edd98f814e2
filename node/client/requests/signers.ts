/** Signers whose keys WebCrypto holds, in a web page or in Node. */

import { unhex } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { base64Url } from '../base64.ts';
import {
  type RequestScope,
  type RequestSigner,
  type SignedRequest,
  signedText,
  signerId,
} from './request.ts';

/** An error of a key or a passkey: SIGNER_BUSY, SIGNER_CANCELED, SIGNER_INVALID or SIGNER_UNSUPPORTED. */
export class SignerError extends ProtocolError {}

/** A signer, with the `id` by which a table's program knows it. */
export type UserSigner = RequestSigner & { readonly id: string };

/** A `CryptoKeyPair`. IndexedDB can store it, even if its private key cannot be exported. */
export type SignerKeys = Readonly<
  Record<'publicKey' | 'privateKey', InstanceType<typeof CryptoKey>>
>;

/** A signer with a WebCrypto key. Store `keys`, and pass them to {@link signerOf} later. */
export type KeySigner = UserSigner & { readonly keys: SignerKeys };

const algorithms = {
  ed25519: { name: 'Ed25519' },
  p256: { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' },
} as const;

export function signerError(code: string, message: string, cause?: unknown): SignerError {
  return new SignerError({ code }, message, cause === undefined ? {} : { cause });
}

/** The name of a DOMException, which is all that a browser says about a failure. */
export function exceptionName(error: unknown): string | null {
  return error instanceof DOMException ? error.name : null;
}

function subtle(): typeof crypto.subtle {
  if (globalThis.crypto?.subtle !== undefined) return crypto.subtle;
  throw signerError(
    'SIGNER_UNSUPPORTED',
    'WebCrypto needs a secure context; serve the page over HTTPS, or from localhost',
  );
}

/**
 * Creates a key pair whose private key cannot be exported.
 * @throws SignerError SIGNER_UNSUPPORTED if the browser lacks the algorithm or a secure context
 * @example
 * ```ts
 * import { createSigner } from 'anwansi/client';
 * import { defineData, defineTable } from 'anwansi/table';
 * import { memoryTable } from 'anwansi/table/test';
 *
 * const data = defineData({ rows: {} });
 * const table = await memoryTable(defineTable(data, { whoAmI: data.signed(({ signer }) => signer) }));
 *
 * const signer = await createSigner();
 * console.log((await table.whoAmI(null, { signer })) === signer.id); // true
 * ```
 */
export async function createSigner(kind: 'ed25519' | 'p256' = 'ed25519'): Promise<KeySigner> {
  if (!Object.hasOwn(algorithms, kind))
    throw signerError('SIGNER_INVALID', "expected the kind 'ed25519' or 'p256'");
  const keys = await subtle()
    .generateKey(algorithms[kind], false, ['sign', 'verify'])
    .catch((error: unknown) => {
      if (exceptionName(error) !== 'NotSupportedError') throw error;
      const message = `this browser lacks ${algorithms[kind].name}; every browser supports createSigner('p256')`;
      throw signerError('SIGNER_UNSUPPORTED', message, error);
    });
  return signerOf(keys as SignerKeys);
}

/**
 * The signer of a WebCrypto key pair for Ed25519, or for ECDSA with P-256.
 * @throws SignerError SIGNER_INVALID
 */
export async function signerOf(keys: SignerKeys): Promise<KeySigner> {
  const { name, namedCurve }: { name?: string; namedCurve?: string } =
    keys?.privateKey?.algorithm ?? {};
  const isP256 = name === 'ECDSA' && namedCurve === 'P-256';
  if ((name !== 'Ed25519' && !isP256) || !keys.publicKey?.extractable)
    throw signerError('SIGNER_INVALID', 'expected a CryptoKeyPair for Ed25519 or ECDSA with P-256');
  const kind = isP256 ? 'p256' : 'ed25519';
  const publicKey = new Uint8Array(await subtle().exportKey('raw', keys.publicKey));
  return {
    kind,
    publicKey,
    id: signerId({ kind, publicKey }),
    keys,
    sign: async (text) => {
      const signed = await subtle().sign(algorithms[kind], keys.privateKey, Uint8Array.from(text));
      return { signature: new Uint8Array(signed) };
    },
  };
}

/** A request does not name its table, so only its signature or its passkey's challenge shows that. */
export async function isSignedFor(scope: RequestScope, request: SignedRequest): Promise<boolean> {
  const { signed } = request.message;
  const text = Uint8Array.from(signedText(scope, request.key, signed));
  if (signed.kind === 'passkey') return signed.clientData!.includes(base64Url(sha256(text)));
  const algorithm = algorithms[signed.kind];
  const bytesOf = (digits: string) => Uint8Array.from(unhex(digits)!);
  return subtle()
    .importKey('raw', bytesOf(signed.publicKey), algorithm, false, ['verify'])
    .then((key) => subtle().verify(algorithm, key, bytesOf(signed.signature), text))
    .catch((error: unknown) =>
      exceptionName(error) === 'DataError' ? false : Promise.reject(error),
    );
}
