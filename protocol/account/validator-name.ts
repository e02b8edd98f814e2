/** Name statements: what a validator calls itself, signed by its key and kept outside the ledger. */
import { mark } from '../assert.ts';
import { type Codec, codec } from '../codec/codec.ts';
import { fixedBytes, list, type ShapeOf, struct, text, uint } from '../codec/schema.ts';
import { type Signer, signedMessage } from '../crypto/signature.ts';
import type { CryptoSuite } from '../crypto/suite.ts';
import { publicKeyBytes, seatCountMax, signatureBytes, timeMsMax } from '../params.ts';

/** Maximum lengths in UTF-16 units, and an upper bound on the bytes of a valid signed statement. */
export const validatorNameLengthMax = 48;
export const validatorUrlLengthMax = 128;
const statementBytesMax = 512;

const statementShape = struct({
  key: fixedBytes(publicKeyBytes),
  /** An empty name withdraws an earlier one. The URL may be empty too. */
  name: text(validatorNameLengthMax),
  url: text(validatorUrlLengthMax),
  /** Orders the statements of one key. */
  timeMs: uint(timeMsMax),
});
export type NameStatement = ShapeOf<typeof statementShape>;
const statementCodec = codec('name statement', statementBytesMax, statementShape);

const signedShape = struct({ statement: statementShape, signature: fixedBytes(signatureBytes) });
export type SignedName = ShapeOf<typeof signedShape>;

const listShape = struct({ names: list(signedShape, seatCountMax) });
export const nameListCodec: Codec<ShapeOf<typeof listShape>> = codec(
  'name list',
  seatCountMax * statementBytesMax,
  listShape,
);

/** Words of letters, digits and a little punctuation, separated by single spaces. */
export function isValidatorName(name: string): boolean {
  return (
    name.length <= validatorNameLengthMax &&
    /^[\p{L}\p{Nd}][\p{L}\p{Mn}\p{Mc}\p{Nd} .,&'()+/-]*$/u.test(name) &&
    !/ {2}| $|''|\p{M}{4}|\p{Default_Ignorable_Code_Point}/u.test(name)
  );
}

/** An HTTPS URL in ASCII without a user name, so that the host cannot be disguised. */
export function isValidatorUrl(url: string): boolean {
  return url.length <= validatorUrlLengthMax && /^https:\/\/[a-z\d.-]+(\/[\w.~%/-]*)?$/.test(url);
}

/** @see spec/protocol/network.md W96 */
function nameMessage(network: Uint8Array, statement: NameStatement): Uint8Array {
  mark('W96');
  return signedMessage('validator-name', network, statementCodec.encode(statement));
}

export function signName(
  keys: Signer,
  network: Uint8Array,
  { name, url, timeMs }: Omit<NameStatement, 'key'>,
): SignedName {
  const statement = { key: keys.publicKey, name, url, timeMs };
  return { statement, signature: keys.sign(nameMessage(network, statement)) };
}

export function isWellFormedName({ name, url }: NameStatement): boolean {
  return (name === '' || isValidatorName(name)) && (url === '' || isValidatorUrl(url));
}

/** @see spec/protocol/network.md W97 */
export function isValidName(
  { statement, signature }: SignedName,
  network: Uint8Array,
  verify: CryptoSuite['verify'],
): boolean {
  mark('W97');
  return (
    isWellFormedName(statement) && verify(statement.key, nameMessage(network, statement), signature)
  );
}
