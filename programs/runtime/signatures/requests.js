// The module `anwansi:requests`: runs a request that an end user has signed, at most once.
// docs/reference/signed-requests.md has the format, and node/client/requests/request.ts writes it.
import {
  bytesToHex,
  hexToBytes,
  sha256,
  utf8ToBytes,
  verifyEd25519,
  verifyP256,
} from 'anwansi:crypto';

// As in node/client/requests/request.ts.
const markerPrefix = 'signed-request/';
const deadlineDigits = 16;
const lifetimeMsMax = 86_400_000;
const markerKeptMs = 3_600_000;

/** One request in 16 removes this many markers, so they are removed twice as fast as they are added. */
const removedCountMax = 32;
const runOnce = Symbol.for('anwansi:requests');

const keyBytesByKind = { __proto__: null, ed25519: 32, p256: 65, passkey: 65 };
const signatureBytes = 64;
/** As in protocol/table/row.ts. */
const depthMax = 32;
/** Authenticator data begins with the hash of the relying party, the flags and a counter. */
const authenticator = { flagsAt: 32, bytesMin: 37, userPresent: 1 };

/** The bytes of lowercase hexadecimal digits, or null. */
function bytesOf(text) {
  try {
    return text === text.toLowerCase() ? hexToBytes(text) : null;
  } catch {
    return null;
  }
}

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

const hashOfText = (text) => bytesToHex(sha256(utf8ToBytes(text)));

function base64Url(bytes) {
  const letters = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';
  let text = '';
  for (let bit = 0; bit < 8 * bytes.length; bit += 6) {
    const pair = (bytes[bit >> 3] << 8) | (bytes[(bit >> 3) + 1] ?? 0);
    text += letters[(pair >> (10 - (bit & 7))) & 63];
  }
  return text;
}

/** Checks an assertion as in section 7.2 of WebAuthn, and returns the bytes that the passkey has signed. */
function assertedBytes(
  { authenticatorData, clientData },
  challenge,
  { passkeys, refuse, runtime },
) {
  if (passkeys === undefined)
    refuse('this program does not accept passkeys, because runSigned has no option passkeys');
  const { relyingParty, origins } = passkeys;
  if (typeof relyingParty !== 'string' || !Array.isArray(origins))
    throw new TypeError('the option passkeys needs a relyingParty and a list of origins');
  const data = bytesOf(authenticatorData);
  const client = parsed(clientData, runtime);
  if (data === null || data.length < authenticator.bytesMin || client?.type !== 'webauthn.get')
    refuse('expected the authenticatorData and clientData of an assertion');
  if (client.challenge !== base64Url(challenge)) refuse(otherRequest);
  if (!authenticatorData.startsWith(hashOfText(relyingParty)))
    refuse(`the passkey does not belong to ${relyingParty}`);
  if (!origins.includes(client.origin))
    refuse(
      `the passkey was used on a page that is not in origins: ${JSON.stringify(client.origin)}`,
    );
  if (client.crossOrigin === true)
    refuse("the passkey was used on a page inside another site's frame");
  if ((data[authenticator.flagsAt] & authenticator.userPresent) === 0)
    refuse('the user was not present when the passkey signed');
  return hexToBytes(authenticatorData + hashOfText(clientData));
}

const otherRequest =
  'the signature is wrong: the request was altered, or signed for another table or before this one was created';

/** Refuses the message unless it is a request for this table with a valid signature. */
function authenticate(signed, { table, createdMs, key, refuse }, passkeys, runtime) {
  const { kind, publicKey, deadlineMs, nonce, body: bodyText } = signed ?? {};
  const keyBytes = bytesOf(publicKey);
  const signature = bytesOf(signed?.signature);
  const body = parsed(bodyText, runtime);
  const isWellFormed =
    typeof kind === 'string' &&
    keyBytes !== null &&
    keyBytes.length === keyBytesByKind[kind] &&
    signature?.length === signatureBytes &&
    Number.isSafeInteger(deadlineMs) &&
    deadlineMs >= 0 &&
    typeof nonce === 'string' &&
    /^[\w-]{1,64}$/.test(nonce) &&
    body !== undefined &&
    !bodyText.includes('\n');
  if (!isWellFormed) refuse('expected a signed request');
  // Only the last field can contain a line feed, so the text has one reading.
  const fields = [table, createdMs, kind, publicKey, deadlineMs, nonce, bodyText, key];
  const text = utf8ToBytes(`anwansi request 1\n${fields.join('\n')}`);
  const digest = sha256(text);
  const covered =
    kind === 'passkey' ? assertedBytes(signed, digest, { passkeys, refuse, runtime }) : text;
  const verify = kind === 'ed25519' ? verifyEd25519 : verifyP256;
  if (!verify(signature, covered, keyBytes)) refuse(otherRequest);
  const signer = hashOfText(`anwansi signer 1\n${kind}\n${publicKey}`);
  return { id: bytesToHex(digest), request: { body, signer, deadlineMs } };
}

/** Markers sort by their deadlines. */
const markerStart = (deadlineMs) => markerPrefix + `${deadlineMs}`.padStart(deadlineDigits, '0');

export function isSigned(message) {
  return message?.signed !== undefined;
}

export function runSigned(message, db, context, handle, { passkeys, ...unknown } = {}) {
  for (const name in unknown) throw new TypeError(`runSigned has no option "${name}"`);
  if (typeof handle !== 'function' || db?.[runOnce] === undefined)
    throw new TypeError('runSigned needs the three arguments of transact, and then a function');
  const { timeMs, refuse } = context;
  const runtime = db[runOnce]();
  const { id, request } = authenticate(message?.signed, context, passkeys, runtime);
  const marker = `${markerStart(request.deadlineMs)}-${id}`;
  const earlier = db.get(marker);
  if (earlier !== null) runtime.repeat(earlier);
  if (request.deadlineMs < timeMs - markerKeptMs)
    refuse('the request has expired, but it may have run: its outcome is kept for only an hour');
  if (request.deadlineMs < timeMs) refuse('the request has expired');
  if (request.deadlineMs > timeMs + lifetimeMsMax)
    refuse("the request's deadline is more than 24 hours ahead of the chain's time");
  // A range in every request would be much slower.
  if (id.startsWith('0')) {
    const firstKept = markerStart(Math.max(0, timeMs - markerKeptMs));
    for (const { key } of db.range(markerPrefix, { limit: removedCountMax }))
      if (key < firstKept) runtime.remove(key);
  }
  runtime.run(marker, request.signer, () => handle(request));
}
