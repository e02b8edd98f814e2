/** Signatures and hashes from the host's native library, with the same results as the portable code. */
import {
  createHmac,
  createPrivateKey,
  createPublicKey,
  hash,
  type KeyObject,
  sign as signNatively,
  verify as verifyNatively,
} from 'node:crypto';
import { concatBytes, hex, sameBytes, unhex } from '../../protocol/bytes.ts';
import type { HashFunction } from '../../protocol/crypto/hash.ts';
import {
  fromSeed,
  seatSecrets,
  validPublicKey,
  verifySignature,
} from '../../protocol/crypto/signature.ts';
import type { CryptoSuite, SeatKeys } from '../../protocol/crypto/suite.ts';
import { vrfProver, vrfVerify } from '../../protocol/crypto/vrf.ts';
import { type Recent, recent } from '../../protocol/lru.ts';
import { publicKeyBytes, seatCountMax, signatureBytes } from '../../protocol/params.ts';

/** Size of the key cache: one entry per seat of the largest epoch, and as many again for submitters. */
const keyObjectCountMax = 2 * seatCountMax;
/** DER prefixes of a raw Ed25519 key (RFC 8410): public and secret. */
const publicPrefix = unhex('302a300506032b6570032100')!;
const secretPrefix = unhex('302e020100300506032b657004220420')!;
/** The neutral element: the only point of small order that can be R in a valid signature. */
export const identity: Uint8Array = Uint8Array.of(1, ...new Uint8Array(31));

const keyObjects: Recent<KeyObject> = recent(keyObjectCountMax);

/** SHA-256 from the native library. */
export const nativeSha256: HashFunction = /* @__PURE__ */ Object.assign(sha256Bytes, {
  asText: sha256AsText,
});

/** For short data, a string is three times as fast as a Buffer. */
function sha256AsText(bytes: Uint8Array): string {
  return hash('sha256', bytes, 'binary');
}

function sha256Bytes(bytes: Uint8Array): Uint8Array {
  const text = sha256AsText(bytes);
  const digest = new Uint8Array(32);
  for (let at = 0; at < digest.length; at++) digest[at] = text.charCodeAt(at);
  return digest;
}

/** Ed25519 and the VRF as implemented by one library. Secret keys have 32 bytes, as in RFC 8032. */
export type CurveLibrary = CryptoSuite & {
  readonly signer: (secretKey: Uint8Array) => SeatKeys['sign'];
  readonly prover: (secretKey: Uint8Array) => SeatKeys['vrfProve'];
};

/**
 * Uses only what is built into Node.js. The portable code validates keys and implements the VRF.
 *
 * Hosts differ on an R of small order: Node 24.21 rejects it, while older versions compare it like any
 * other (nodejs/node#64026). For a key of prime order only one such R can be valid, so the portable
 * code handles that one, and every host gives the same result.
 */
export const hostLibrary: CurveLibrary = {
  validKey: validPublicKey,
  verify: (publicKey, message, signature) => {
    if (publicKey.length !== publicKeyBytes || signature.length !== signatureBytes) return false;
    if (sameBytes(signature.subarray(0, identity.length), identity))
      return verifySignature(publicKey, message, signature);
    const name = hex(publicKey);
    const known = keyObjects.get(name);
    if (known !== undefined) return verifyNatively(null, message, known, signature);
    const der = Buffer.from(concatBytes(publicPrefix, publicKey));
    const key = createPublicKey({ key: der, format: 'der', type: 'spki' });
    // Validate the key last, because that costs as much as verifying many signatures.
    if (!verifyNatively(null, message, key, signature) || !validPublicKey(publicKey)) return false;
    keyObjects.set(name, key);
    return true;
  },
  vrfVerify,
  signer: (secretKey) => {
    const key = secretKeyObject(secretKey);
    return (message) => plain(signNatively(null, message, key));
  },
  prover: (secretKey) => vrfProver(secretKey).prove,
};

let library = hostLibrary;

/** Makes {@link nativeSuite} and all {@link nativeKeys} in this process use a faster library. */
export function installCurveLibrary(faster: CurveLibrary): void {
  library = faster;
}

/** The crypto suite that nodes and commands use. */
export const nativeSuite: CryptoSuite = {
  validKey: (publicKey) => library.validKey(publicKey),
  verify: (publicKey, message, signature) => library.verify(publicKey, message, signature),
  vrfVerify: (publicKey, input, proof) => library.vrfVerify(publicKey, input, proof),
};

/** Cache size: the signatures of a few blocks. */
const answerCountMax = 16_384;

/**
 * A suite with a cache. The same signature is verified when a message arrives, when it is counted,
 * and again in a certificate or a block; one verification is enough.
 */
export function rememberingSuite(suite: CryptoSuite): CryptoSuite {
  const signatures = recent<boolean>(answerCountMax);
  const outputs = recent<{ readonly output: Uint8Array | null }>(answerCountMax);
  return {
    validKey: suite.validKey,
    verify: (publicKey, message, signature) => {
      const question = name(publicKey, message, signature);
      let answer = signatures.get(question);
      if (answer === undefined) {
        answer = suite.verify(publicKey, message, signature);
        signatures.set(question, answer);
      }
      return answer;
    },
    vrfVerify: (publicKey, input, proof) => {
      const question = name(publicKey, input, proof);
      let answer = outputs.get(question);
      if (answer === undefined) {
        answer = { output: suite.vrfVerify(publicKey, input, proof) };
        outputs.set(question, answer);
      }
      return answer.output;
    },
  };
}

/** Room for the inputs of a vote or a statement. */
const scratch = Buffer.alloc(1_024);

/** The cache key: all input bytes with their lengths, so that it is unambiguous. */
function name(...parts: readonly Uint8Array[]): string {
  const bytes = parts.reduce((sum, part) => sum + 4 + part.length, 0);
  const joined = bytes <= scratch.length ? scratch : Buffer.alloc(bytes);
  let at = 0;
  for (const part of parts) {
    joined.set(part, joined.writeUInt32BE(part.length, at));
    at += 4 + part.length;
  }
  return joined.toString('latin1', 0, bytes);
}

/** The keys of a seat, from its 32-byte seed: identical to those of `portableKeys`. */
export function nativeKeys(seed: Uint8Array): SeatKeys {
  const secrets = seatSecrets(seed);
  const signer = ofCurrentLibrary(() => library.signer(secrets.signing));
  const prover = ofCurrentLibrary(() => library.prover(secrets.vrf));
  return fromSeed({
    publicKey: publicKeyOf(secrets.signing),
    vrfPublicKey: publicKeyOf(secrets.vrf),
    sign: (message) => signer()(message),
    vrfProve: (input) => prover()(input),
    keyedHash: (bytes) => plain(createHmac('sha256', secrets.salt).update(bytes).digest()),
  });
}

/** Makes a value once for each library, because a node uses its keys before it installs the faster one. */
function ofCurrentLibrary<T>(make: () => T): () => T {
  let made: { readonly library: CurveLibrary; readonly value: T } | undefined;
  return () => {
    if (made?.library !== library) made = { library, value: make() };
    return made.value;
  };
}

function secretKeyObject(secretKey: Uint8Array): KeyObject {
  const der = Buffer.from(concatBytes(secretPrefix, secretKey));
  return createPrivateKey({ key: der, format: 'der', type: 'pkcs8' });
}

function publicKeyOf(secretKey: Uint8Array): Uint8Array {
  const spki = createPublicKey(secretKeyObject(secretKey)).export({ format: 'der', type: 'spki' });
  return plain(spki.subarray(-publicKeyBytes));
}

/** A copy as a plain Uint8Array: a Buffer may keep a shared pool alive. */
function plain(buffer: Uint8Array): Uint8Array {
  return new Uint8Array(buffer);
}
