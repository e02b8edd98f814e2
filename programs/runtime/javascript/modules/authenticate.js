// Checks the form and the signature of a signed request. Bytes stay in hexadecimal or in plain buffers, because
// a byte array costs the engine more than a short hash.
import { utf8ToBytes } from './compiled-crypto.js';
import { isValidSignature } from './signatures.js';

// The function and the operations of compiled-crypto.js.
const compiled = globalThis[Symbol.for('anwansi:crypto')];
const sha256 = 2;
const toHex = 3;
const fromHex = 4;
const fromText = 5;

const keyDigitsByKind = { __proto__: null, ed25519: 64, p256: 130, passkey: 130 };
const signatureDigits = 128;
/** As in protocol/table/row.ts. */
const depthMax = 32;
/** Authenticator data begins with the hash of the relying party, the flags and a counter. */
const authenticator = { flagsAt: 64, digitsMin: 74, userPresent: 1 };
const nonceForm = /^[\w-]{1,64}$/;
const base64Codes = utf8ToBytes('ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_');
const challengeLength = 43;
const { fromCharCode } = String;

const otherRequest =
  'the signature is wrong: the request was altered, or signed for another table or before this one was created';

const hexOf = (buffer) => compiled(toHex, buffer, null, null);
const digestOf = (buffer) => compiled(sha256, buffer, null, null);
const isLowercaseHex = (text) => hexOf(compiled(fromHex, text, null, null)) === text;

/** The engine passes a string only up to its first NUL, which neither JSON nor hexadecimal can contain. */
const bufferWithoutNul = (text) => compiled(fromText, text.toWellFormed(), null, null);
const bufferOf = (text) =>
  text.includes('\0') ? utf8ToBytes(text).buffer : bufferWithoutNul(text);
const hashOf = (buffer) => hexOf(digestOf(buffer));

/** Parsing deeper JSON could trap, and the writer would pay the message's whole fuel limit. */
function isShallow(text) {
  const countOf = (bracket) => text.split(bracket, depthMax + 2).length - 1;
  if (countOf('[') + countOf('{') <= depthMax) return true;
  let depth = 0;
  let isInString = false;
  for (let at = 0; at < text.length && depth <= depthMax; at++) {
    const letter = text[at];
    if (letter === '"') isInString = !isInString;
    else if (isInString) at += letter === '\\' ? 1 : 0;
    else if (letter === '[' || letter === '{') depth++;
    else if (letter === ']' || letter === '}') depth--;
  }
  return depth <= depthMax;
}

/** The value of a JSON text, or undefined unless a message could have that value. */
function parsed(text, runtime) {
  if (typeof text !== 'string' || !isShallow(text)) return undefined;
  try {
    const value = JSON.parse(text);
    runtime.check(value);
    return value;
  } catch {
    return undefined;
  }
}

/** A digest in base64url, without padding. It makes only one string, because each costs an allocation. */
function challengeOf(digest) {
  const bytes = new Uint8Array(digest);
  const codes = [];
  for (let at = 0, to = 0; at < 32; at += 3) {
    const bits = (bytes[at] << 16) | (bytes[at + 1] << 8) | bytes[at + 2];
    codes[to++] = base64Codes[bits >> 18];
    codes[to++] = base64Codes[(bits >> 12) & 63];
    codes[to++] = base64Codes[(bits >> 6) & 63];
    codes[to++] = base64Codes[bits & 63];
  }
  codes.length = challengeLength;
  return fromCharCode.apply(null, codes);
}

/** Checks an assertion as in section 7.2 of WebAuthn, and returns the bytes that the passkey has signed. */
function assertedDigits({ authenticatorData, clientData }, digest, passkeys, refuse, runtime) {
  if (passkeys === undefined)
    refuse('this program does not accept passkeys, because runSigned has no option passkeys');
  const { relyingParty, origins } = passkeys;
  if (typeof relyingParty !== 'string' || !Array.isArray(origins))
    throw new TypeError('the option passkeys needs a relyingParty and a list of origins');
  const client = parsed(clientData, runtime);
  const isAssertion =
    typeof authenticatorData === 'string' &&
    authenticatorData.length >= authenticator.digitsMin &&
    isLowercaseHex(authenticatorData) &&
    client?.type === 'webauthn.get';
  if (!isAssertion) refuse('expected the authenticatorData and clientData of an assertion');
  if (client.challenge !== challengeOf(digest)) refuse(otherRequest);
  if (!authenticatorData.startsWith(hashOf(bufferOf(relyingParty))))
    refuse(`the passkey does not belong to ${relyingParty}`);
  if (!origins.includes(client.origin))
    refuse(
      `the passkey was used on a page that is not in origins: ${JSON.stringify(client.origin)}`,
    );
  if (client.crossOrigin === true)
    refuse("the passkey was used on a page inside another site's frame");
  const { flagsAt, userPresent } = authenticator;
  if ((parseInt(authenticatorData.slice(flagsAt, flagsAt + 2), 16) & userPresent) === 0)
    refuse('the user was not present when the passkey signed');
  return authenticatorData + hashOf(bufferWithoutNul(clientData));
}

/** Refuses the message unless it is a request for this table with a valid signature. */
export function authenticate(signed, { table, createdMs, key, refuse }, passkeys, runtime) {
  const { kind, publicKey, signature, deadlineMs, nonce, body: bodyText } = signed ?? {};
  const body = parsed(bodyText, runtime);
  const isWellFormed =
    typeof kind === 'string' &&
    typeof publicKey === 'string' &&
    publicKey.length === keyDigitsByKind[kind] &&
    typeof signature === 'string' &&
    signature.length === signatureDigits &&
    isLowercaseHex(publicKey) &&
    isLowercaseHex(signature) &&
    Number.isSafeInteger(deadlineMs) &&
    deadlineMs >= 0 &&
    typeof nonce === 'string' &&
    nonceForm.test(nonce) &&
    body !== undefined &&
    !bodyText.includes('\n');
  if (!isWellFormed) refuse('expected a signed request');
  // Only the last field can contain a line feed, so the text has one reading.
  const fields = [table, createdMs, kind, publicKey, deadlineMs, nonce, bodyText, key];
  const text = bufferOf(`anwansi request 1\n${fields.join('\n')}`);
  const digest = digestOf(text);
  const covered =
    kind === 'passkey' ? assertedDigits(signed, digest, passkeys, refuse, runtime) : hexOf(text);
  if (!isValidSignature(kind === 'ed25519' ? kind : 'p256', publicKey, signature, covered))
    refuse(otherRequest);
  const signer = hashOf(bufferWithoutNul(`anwansi signer 1\n${kind}\n${publicKey}`));
  return { id: hexOf(digest), request: { body, signer, deadlineMs } };
}
