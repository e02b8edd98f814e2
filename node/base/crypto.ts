/** Signatures from libsodium and hashes from Node, with the same results as the portable code. */
import { createHmac, hash } from 'node:crypto';
import type { HashFunction } from '../../protocol/crypto/hash.ts';
import { fromSeed, portableSuite, seatSecrets, signer } from '../../protocol/crypto/signature.ts';
import type { CryptoSuite, SeatKeys } from '../../protocol/crypto/suite.ts';
import { vrfProver } from '../../protocol/crypto/vrf.ts';
import { recent } from '../../protocol/lru.ts';
import { type CurveLibrary, openSodium } from './sodium.ts';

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

const portableLibrary: CurveLibrary = { ...portableSuite, signer, prover: vrfProver };
let opened: CurveLibrary | undefined;

/** Opened on first use, because many commands never sign or verify. */
const library = (): CurveLibrary => (opened ??= openSodium() ?? portableLibrary);

/** False on a system that cannot load libsodium, where signatures use the portable code. */
export const hasSodium = (): boolean => library() !== portableLibrary;

/** The crypto suite that nodes and commands use. */
export const nativeSuite: CryptoSuite = {
  validKey: (publicKey) => library().validKey(publicKey),
  verify: (publicKey, message, signature) => library().verify(publicKey, message, signature),
  vrfVerify: (publicKey, input, proof) => library().vrfVerify(publicKey, input, proof),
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
  const { publicKey, sign } = library().signer(secrets.signing);
  const { publicKey: vrfPublicKey, prove: vrfProve } = library().prover(secrets.vrf);
  // The result is copied, because a Buffer may keep a shared pool alive.
  const keyedHash = (bytes: Uint8Array): Uint8Array =>
    new Uint8Array(createHmac('sha256', secrets.salt).update(bytes).digest());
  return fromSeed(seed, { publicKey, vrfPublicKey, sign, vrfProve, keyedHash });
}
