/**
 * The format of a request that an end user signs, and that any writer can submit to a table.
 *
 * The signature covers the table's address and creation time, which do not travel with the request. The
 * program adds its own, so a request is valid for one table only. When the program runs a request, it writes
 * a *marker* row with the outcome. `programs/runtime/javascript/modules/requests.js` is the program's side.
 */
import { sha256 } from '@noble/hashes/sha2.js';
import { randomBytes } from '@noble/hashes/utils.js';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { checkedKey, checkedValue } from '../../verifier/tables/batch.ts';
import { TableError } from '../../verifier/tables/error.ts';

export const markerPrefix = 'signed-request/';
/** Enough for any safe integer. */
const deadlineDigits = 16;
/** How far a deadline can be ahead of the chain's time. This bounds the number of markers. */
export const requestLifetimeMsMax = 86_400_000;
/** How long a marker stays after its deadline, so that the signer can still read the outcome. */
export const markerKeptMs = 3_600_000;

export type SignerKind = 'ed25519' | 'p256' | 'passkey';

/** The table for which a request is valid. */
export type RequestScope = {
  /** Its address in hexadecimal, which differs on each network. */
  readonly table: string;
  /** Distinguishes it from a deleted table with the same address. */
  readonly createdMs: number;
};

/** A user's key. Implement this type for a key that is held elsewhere, such as in a hardware module. */
export type RequestSigner = {
  readonly kind: SignerKind;
  /** 32 bytes for Ed25519, and otherwise an uncompressed point of 65 bytes. */
  readonly publicKey: Uint8Array;
  /** Returns 64 bytes. A passkey takes the SHA-256 of the text as its challenge, and adds its two fields. */
  readonly sign: (text: Uint8Array) => Promise<{
    readonly signature: Uint8Array;
    readonly authenticatorData?: Uint8Array;
    readonly clientData?: string;
  }>;
};

type RequestFields = {
  readonly kind: SignerKind;
  readonly publicKey: string;
  readonly deadlineMs: number;
  readonly nonce: string;
  /** JSON text, so that the program checks exactly the bytes that were signed. */
  readonly body: string;
};

/** Plain JSON, in the form that `writer.send` and batch files take. */
export type SignedRequest = {
  readonly key: string;
  readonly message: {
    readonly signed: RequestFields & {
      readonly signature: string;
      readonly authenticatorData?: string;
      readonly clientData?: string;
    };
  };
};

export type RequestContent = {
  readonly key: string;
  readonly body: unknown;
  /** The last chain time at which the request can run. */
  readonly deadlineMs: number;
  /** Distinguishes equal requests: 1 to 64 letters, digits, `_` or `-`. Default: random. */
  readonly nonce?: string | undefined;
};

/** The name under which a program knows a signer. */
export function signerId({ kind, publicKey }: Omit<RequestSigner, 'sign'>): string {
  return hex(sha256(utf8(`anwansi signer 1\n${kind}\n${hex(publicKey)}`)));
}

/** @throws TableError REQUEST_INVALID, or as for a message's key and value */
export async function signRequest(
  signer: RequestSigner,
  scope: RequestScope,
  { key, body, deadlineMs, nonce = hex(randomBytes(12)) }: RequestContent,
): Promise<SignedRequest> {
  if (typeof signer?.sign !== 'function')
    throw invalid('expected a signer; await createSigner or createPasskey first');
  checkedKey(key, null);
  if (!/^[0-9a-f]{64}$/.test(scope.table) || !Number.isSafeInteger(scope.createdMs))
    throw invalid("a request needs its table's address, in hexadecimal, and its createdMs");
  if (!Number.isSafeInteger(deadlineMs) || deadlineMs < 0)
    throw invalid('deadlineMs must be a whole number of milliseconds since 1970');
  if (typeof nonce !== 'string' || !/^[\w-]{1,64}$/.test(nonce))
    throw invalid('a nonce has 1 to 64 letters, digits, _ or -');
  const fields: RequestFields = {
    kind: signer.kind,
    publicKey: hex(signer.publicKey),
    deadlineMs,
    nonce,
    body: checkedValue(body, key, null),
  };
  const { signature, authenticatorData, clientData } = await signer.sign(
    signedText(scope, key, fields),
  );
  const assertion = authenticatorData && { authenticatorData: hex(authenticatorData), clientData };
  return { key, message: { signed: { ...fields, signature: hex(signature), ...assertion } } };
}

/** The key of the row that records a request's outcome. It does not depend on the signature. */
export function markerKeyOf(scope: RequestScope, { key, message }: SignedRequest): string {
  const deadline = `${message.signed.deadlineMs}`.padStart(deadlineDigits, '0');
  return `${markerPrefix}${deadline}-${hex(sha256(signedText(scope, key, message.signed)))}`;
}

export function signedText(
  { table, createdMs }: RequestScope,
  key: string,
  { kind, publicKey, deadlineMs, nonce, body }: RequestFields,
): Uint8Array {
  const fields = [table, createdMs, kind, publicKey, deadlineMs, nonce, body, key];
  return utf8(`anwansi request 1\n${fields.join('\n')}`);
}

function invalid(message: string): TableError {
  return new TableError('REQUEST_INVALID', message);
}
