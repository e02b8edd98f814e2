/** A WebAuthn authenticator in software, behind the browser's `navigator.credentials`. */
import { createHash, generateKeyPairSync, type KeyObject, randomBytes, sign } from 'node:crypto';
import { vi } from 'vitest';

type Creation = {
  readonly rp: { readonly id?: string };
  readonly pubKeyCredParams: readonly { readonly alg: number }[];
  readonly authenticatorSelection?: { readonly residentKey?: string };
};
type Assertion = {
  readonly challenge: Uint8Array;
  readonly rpId?: string;
  readonly allowCredentials?: readonly { readonly id: Uint8Array }[];
};
type StoredPasskey = Readonly<Record<'publicKey' | 'privateKey', KeyObject>> & {
  readonly id: Buffer;
  readonly relyingParty: string;
  readonly isDiscoverable: boolean;
};

export type Authenticator = {
  readonly passkeys: StoredPasskey[];
  /** The number of times that the user was asked. */
  prompts: number;
  /** The name of the DOMException with which the next prompt ends. */
  failure: string | null;
  /** Some password managers return no public key when they create a passkey. */
  getPublicKey?: () => ArrayBuffer | null;
  /** Changes the DER encoding of each signature. */
  encode?: (der: Buffer) => Buffer;
};

const sha256 = (data: string | Buffer): Buffer => createHash('sha256').update(data).digest();
const bufferOf = (bytes: Buffer): ArrayBuffer => Uint8Array.from(bytes).buffer;

/** Replaces the globals of a page at `origin`. `vi.unstubAllGlobals` restores them. */
export function installAuthenticator(origin = 'https://wallet.example.com'): Authenticator {
  const device: Authenticator = { passkeys: [], prompts: 0, failure: null };
  const { hostname } = new URL(origin);
  const prompt = (relyingParty = hostname): string => {
    if (!`.${hostname}`.endsWith(`.${relyingParty}`)) throw new DOMException('', 'SecurityError');
    const { failure } = device;
    device.prompts += 1;
    device.failure = null;
    if (failure !== null) throw new DOMException('', failure);
    return relyingParty;
  };
  const create = async ({ publicKey: asked }: { readonly publicKey: Creation }) => {
    const relyingParty = prompt(asked.rp.id);
    if (!asked.pubKeyCredParams.some(({ alg }) => alg === -7))
      throw new DOMException('', 'NotSupportedError');
    const keys = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const id = randomBytes(20);
    const isDiscoverable = asked.authenticatorSelection?.residentKey === 'required';
    device.passkeys.push({ ...keys, id, relyingParty, isDiscoverable });
    const spki = bufferOf(keys.publicKey.export({ type: 'spki', format: 'der' }));
    const getPublicKey = device.getPublicKey ?? (() => spki);
    return { rawId: bufferOf(id), response: { getPublicKey } };
  };
  const get = async ({ publicKey: asked }: { readonly publicKey: Assertion }) => {
    const relyingParty = prompt(asked.rpId);
    const { allowCredentials: allowed = [] } = asked;
    const passkey = device.passkeys.findLast(
      (one) =>
        one.relyingParty === relyingParty &&
        (allowed.length === 0 ? one.isDiscoverable : allowed.some(({ id }) => one.id.equals(id))),
    );
    if (passkey === undefined) throw new DOMException('', 'NotAllowedError');
    const challenge = Buffer.from(asked.challenge).toString('base64url');
    const client = JSON.stringify({ type: 'webauthn.get', challenge, origin, crossOrigin: false });
    // The user is present and verified, and the counter is 0.
    const data = Buffer.concat([sha256(relyingParty), Buffer.of(0x05, 0, 0, 0, 0)]);
    const signature = sign('sha256', Buffer.concat([data, sha256(client)]), passkey.privateKey);
    const response = {
      authenticatorData: bufferOf(data),
      clientDataJSON: bufferOf(Buffer.from(client)),
      signature: bufferOf(device.encode?.(signature) ?? signature),
    };
    return { rawId: bufferOf(passkey.id), response };
  };
  vi.stubGlobal('navigator', { credentials: { create, get } });
  vi.stubGlobal('PublicKeyCredential', class {});
  return device;
}
