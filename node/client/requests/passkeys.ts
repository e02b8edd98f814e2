/** Signers whose keys an authenticator holds, through the browser's WebAuthn API. */
import { p256 } from '@noble/curves/nist.js';
import { concatBytes, hex, unhex } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { signerId } from './request.ts';
import { exceptionName, signerError, type UserSigner } from './signers.ts';

/** What a page stores about a passkey. It is plain JSON, and has no secret. */
export type SavedPasskey = PasskeyOptions & {
  readonly credentialId: string;
  readonly publicKey: string;
};

/** A signer with a passkey. Store `saved`, and pass it to {@link passkeyOf} later. */
export type PasskeySigner = UserSigner & { readonly saved: SavedPasskey };

/** Where a passkey is valid. */
export type PasskeyOptions = {
  /** The page's host name, or a domain above it. Default: the host name. */
  readonly relyingParty?: string | undefined;
};

/** The parts of WebAuthn that are used here. Node has no types for it. */
type WebAuthnCredential<Response> = { readonly rawId: ArrayBuffer; readonly response: Response };
type WebAuthnResponses = {
  readonly create: { getPublicKey?(): ArrayBuffer | null };
  readonly get: Readonly<Record<'authenticatorData' | 'clientDataJSON' | 'signature', ArrayBuffer>>;
};

type WebAuthnApi = {
  readonly [Method in keyof WebAuthnResponses]: (options: {
    readonly publicKey: object;
  }) => Promise<WebAuthnCredential<WebAuthnResponses[Method]> | null>;
};

/** The COSE number of ECDSA with P-256 and SHA-256. */
const es256 = -7;
/** An SPKI document ends with the uncompressed point. */
const keyBytes = { spki: 91, point: 65 };

const randomBytes = (): Uint8Array => crypto.getRandomValues(new Uint8Array(32));

async function askAuthenticator<Method extends keyof WebAuthnResponses>(
  method: Method,
  publicKey: object,
): Promise<WebAuthnCredential<WebAuthnResponses[Method]>> {
  const { credentials }: { readonly credentials?: WebAuthnApi } = Object(globalThis.navigator);
  if (credentials === undefined || !('PublicKeyCredential' in globalThis))
    throw signerError(
      'SIGNER_UNSUPPORTED',
      'passkeys need a browser with WebAuthn, and a page that is served over HTTPS or from localhost',
    );
  const lack =
    method === 'get'
      ? 'has no such passkey'
      : 'lacks ES256; in that case, use a phone or a security key';
  const canceled = `the user canceled, the prompt timed out, or the device ${lack}`;
  const credential = await credentials[method]({ publicKey }).catch((error: unknown) => {
    const name = exceptionName(error);
    if (name === 'NotAllowedError' || name === 'AbortError')
      throw signerError('SIGNER_CANCELED', canceled, error);
    if (name === 'OperationError')
      throw signerError('SIGNER_BUSY', 'a passkey prompt is already open; finish it first', error);
    if (name === null) throw error;
    const message =
      name === 'SecurityError'
        ? "the relying party must be the page's host name or a domain above it, and not an IP address"
        : `the browser or the authenticator cannot provide a passkey (${error})`;
    throw signerError('SIGNER_UNSUPPORTED', message, error);
  });
  if (credential === null) throw signerError('SIGNER_CANCELED', canceled);
  return credential;
}

/** Reads a DER sequence of r and s. Some authenticators pad them with zeros, which strict DER forbids. */
function signatureOf(der: Uint8Array): InstanceType<typeof p256.Signature> {
  const contentOf = (tag: number, element: Uint8Array): Uint8Array => {
    if (element[0] === tag && element[1] === element.length - 2) return element.subarray(2);
    throw new RangeError('the signature is not a sequence of two integers');
  };
  const integer = (element: Uint8Array): bigint => BigInt(`0x${hex(contentOf(0x02, element))}`);
  const pair = contentOf(0x30, der);
  const middle = 2 + (pair[1] ?? 0);
  return new p256.Signature(integer(pair.subarray(0, middle)), integer(pair.subarray(middle)));
}

/** Null if the key is unavailable. Password managers replace the response, and some do so incorrectly. */
function reportedKey(response: WebAuthnResponses['create']): string | null {
  try {
    const spki = response.getPublicKey?.();
    if (spki?.byteLength !== keyBytes.spki) return null;
    return p256.Point.fromBytes(new Uint8Array(spki).slice(-keyBytes.point)).toHex(false);
  } catch {
    return null;
  }
}

/** Without a credential's id, the user chooses among the passkeys of the relying party. */
async function assertion(
  challenge: Uint8Array,
  { relyingParty, credentialId }: PasskeyOptions & { readonly credentialId?: string },
) {
  const { rawId, response } = await askAuthenticator('get', {
    challenge,
    rpId: relyingParty,
    allowCredentials: credentialId ? [{ type: 'public-key', id: unhex(credentialId) }] : [],
    userVerification: 'preferred',
  });
  try {
    return {
      credentialId: hex(new Uint8Array(rawId)),
      signature: signatureOf(new Uint8Array(response.signature)),
      authenticatorData: new Uint8Array(response.authenticatorData),
      clientData: new Uint8Array(response.clientDataJSON),
    };
  } catch (error) {
    throw signerError('SIGNER_UNSUPPORTED', 'this passkey does not sign with ES256', error);
  }
}

/** An ECDSA signature is valid for two keys, and only the signer's key is among those of two signatures. */
async function recoverPasskey(options: Parameters<typeof assertion>[1]): Promise<PasskeySigner> {
  const first = await assertion(randomBytes(), options);
  const named = { relyingParty: options.relyingParty, credentialId: first.credentialId };
  const second = await assertion(randomBytes(), named);
  const keysOf = ({ signature, authenticatorData, clientData }: typeof first): string[] => {
    const digest = sha256(concatBytes(authenticatorData, sha256(clientData)));
    return [0, 1].map((bit) => signature.addRecoveryBit(bit).recoverPublicKey(digest).toHex(false));
  };
  const publicKey = keysOf(first).find((key) => keysOf(second).includes(key));
  if (publicKey === undefined)
    throw signerError('SIGNER_INVALID', 'the two signatures were made with different keys');
  return passkeyOf({ ...named, publicKey });
}

/**
 * Asks the user to create a passkey, which {@link findPasskey} can find on any device that has it.
 * @throws SignerError SIGNER_BUSY, SIGNER_CANCELED, SIGNER_UNSUPPORTED
 */
export async function createPasskey(
  options: PasskeyOptions & { readonly userName: string },
): Promise<PasskeySigner> {
  const { relyingParty, userName } = options ?? {};
  if (typeof userName !== 'string' || userName === '')
    throw signerError('SIGNER_INVALID', 'expected a userName, which the browser shows to the user');
  const { rawId, response } = await askAuthenticator('create', {
    challenge: randomBytes(),
    rp: { id: relyingParty, name: relyingParty ?? userName },
    // With the id of an earlier passkey, the authenticator would overwrite that passkey.
    user: { id: randomBytes(), name: userName, displayName: userName },
    pubKeyCredParams: [{ type: 'public-key', alg: es256 }],
    authenticatorSelection: {
      residentKey: 'required',
      requireResidentKey: true,
      userVerification: 'preferred',
    },
  });
  const named = { relyingParty, credentialId: hex(new Uint8Array(rawId)) };
  const publicKey = reportedKey(response);
  return publicKey === null ? recoverPasskey(named) : passkeyOf({ ...named, publicKey });
}

/**
 * Finds an existing passkey on a device where the page has stored nothing. The user confirms twice.
 * @throws SignerError SIGNER_BUSY, SIGNER_CANCELED, SIGNER_UNSUPPORTED
 */
export function findPasskey({ relyingParty }: PasskeyOptions = {}): Promise<PasskeySigner> {
  return recoverPasskey({ relyingParty });
}

/**
 * The signer of a passkey that the page has stored. The user is asked only when it signs.
 * @throws SignerError SIGNER_INVALID
 */
export function passkeyOf(saved: SavedPasskey): PasskeySigner {
  const credentialId = unhex(`${saved?.credentialId}`);
  const publicKey = unhex(`${saved?.publicKey}`);
  if (!credentialId?.length || publicKey?.length !== keyBytes.point)
    throw signerError('SIGNER_INVALID', 'expected the field `saved` of a passkey');
  return {
    kind: 'passkey',
    publicKey,
    id: signerId({ kind: 'passkey', publicKey }),
    saved,
    sign: async (text) => {
      const { signature, authenticatorData, clientData } = await assertion(sha256(text), saved);
      return {
        signature: signature.toBytes('compact'),
        authenticatorData,
        clientData: new TextDecoder().decode(clientData),
      };
    },
  };
}
