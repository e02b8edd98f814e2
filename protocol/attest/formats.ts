/** The encodings of statements, signer lists, requests and attestation files. */
import { codec } from '../codec/codec.ts';
import {
  bytesUpTo,
  fixedBytes,
  list,
  nullable,
  oneOf,
  type ShapeOf,
  struct,
  text,
  uint,
} from '../codec/schema.ts';
import { signedMessage } from '../crypto/signature.ts';
import { adversaryWords } from '../job/job.ts';
import {
  cidBytes,
  digestBytes,
  itemCountMax,
  publicKeyBytes,
  seatCountMax,
  signatureBytes,
} from '../params.ts';

export const evmAddressBytes = 20;
/** Room for a result of 16 MiB, the SQL engine and the proofs of many stages. */
export const subjectBytesMax = 48 * 1024 * 1024;
const columnCountMax = 256;
const tableCountMax = 1_024;
const headsMax = 2 * itemCountMax;

const digest = fixedBytes(digestBytes);
const number = uint(Number.MAX_SAFE_INTEGER);

const statementShape = struct({
  question: digest,
  params: digest,
  data: digest,
  rows: digest,
  count: number,
  time: number,
  source: digest,
});
export type ResultStatement = ShapeOf<typeof statementShape>;

/** `signature` consists of v, r and s. */
const evmSignatureShape = struct({
  address: fixedBytes(evmAddressBytes),
  signature: fixedBytes(65),
});
export type EvmSignature = ShapeOf<typeof evmSignatureShape>;

const signerListShape = struct({
  epoch: number,
  /** In seconds. */
  time: number,
  signers: list(fixedBytes(evmAddressBytes), seatCountMax, 1),
});
export type SignerList = ShapeOf<typeof signerListShape>;

/** The signatures are by the signers of this list and of the one that it replaces. */
export const signedListShape = struct({
  list: signerListShape,
  signatures: list(evmSignatureShape, 2 * seatCountMax),
});
export type SignedList = ShapeOf<typeof signedListShape>;
export const signedListCodec = codec('signer list', 1024 * 1024, signedListShape, 8 * seatCountMax);

const subjectShape = struct({
  /** The receipt of a query, or the proof of a row. */
  proof: bytesUpTo(subjectBytesMax),
  abi: list(text(16), columnCountMax, 1),
  /** For a row: the fields that follow its key. */
  fields: list(text(1_024), columnCountMax),
  /** The share of colluding validators that the computation must have tolerated. */
  adversary: oneOf(adversaryWords),
  /** For a staged query: the items of each table, without the fillers that depend on the network. */
  items: list(list(fixedBytes(cidBytes), itemCountMax), tableCountMax),
});

/** Everything from which a validator derives a statement. */
export type AttestSubject = ShapeOf<typeof subjectShape>;
export const subjectCodec = codec(
  'subject of an attestation',
  subjectBytesMax,
  subjectShape,
  headsMax,
);

export const ticketBytes = 32;
export const holderShape = text(128);

const requestFields = {
  account: fixedBytes(publicKeyBytes),
  /** The SHA-256 of the encoded subject. */
  subject: digest,
  /** The last job of the query; null for a row. */
  job: nullable(digest),
  /** The peer id of the node that has the subject, and the secret for which it sends it. */
  holder: holderShape,
  ticket: fixedBytes(ticketBytes),
};
const unsignedCodec = codec('attest request', 512, struct(requestFields));

export const attestRequestShape = struct({
  ...requestFields,
  signature: fixedBytes(signatureBytes),
});
export type AttestRequest = ShapeOf<typeof attestRequestShape>;

export function attestRequestMessage(
  network: Uint8Array,
  { account, subject, job, holder, ticket }: Omit<AttestRequest, 'signature'>,
): Uint8Array {
  return signedMessage(
    'attest',
    network,
    unsignedCodec.encode({ account, subject, job, holder, ticket }),
  );
}

export const seatSignaturesShape = struct({
  key: fixedBytes(publicKeyBytes),
  evm: evmSignatureShape,
  dsse: fixedBytes(signatureBytes),
});
export type SeatSignatures = ShapeOf<typeof seatSignaturesShape>;

export const attestationMagic = 'anwansi-attestation';
export const attestationVersions: readonly number[] = [1, 2];

/** A release that cannot decode the subject must find an unknown version, and not a damaged file. */
export function attestationVersionOf({ adversary }: Pick<AttestSubject, 'adversary'>): number {
  return adversary === 'quorum' ? 2 : 1;
}

const attestationShape = struct({
  magic: text(attestationMagic.length),
  version: uint(attestationVersions.length, 1),
  subject: subjectShape,
  statement: statementShape,
  /** The list of which the signatures are a quorum. */
  list: signerListShape,
  signatures: list(seatSignaturesShape, 4 * seatCountMax),
});
export type AttestationFile = ShapeOf<typeof attestationShape>;
export const attestationCodec = codec(
  'attestation',
  subjectBytesMax + 4 * 1024 * 1024,
  attestationShape,
  headsMax,
);
