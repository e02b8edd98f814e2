/** Votes, certificates and block references, with their codecs. */
import { mark } from '../assert.ts';
import { concatBytes, type Hex, sameBytes } from '../bytes.ts';
import { codec } from '../codec/codec.ts';
import { fixedBytes, list, oneOf, type Shape, struct, uint } from '../codec/schema.ts';
import type { SignatureDomain } from '../crypto/domain.ts';
import { type Digest, hash, uint64, zeroDigest } from '../crypto/hash.ts';
import { signedMessage } from '../crypto/signature.ts';
import {
  digestBytes,
  epochMax,
  seatCountMax,
  seatCountMin,
  signatureBytes,
  viewMax,
} from '../params.ts';
import { quorum } from './seats.ts';

/** All that consensus knows about a block. The genesis block has view 0 and height 0. */
export type BlockRef = {
  readonly id: Hex;
  readonly view: number;
  readonly height: number;
  readonly parent: Hex;
  readonly parentView: number;
  /** The seat that signed it. */
  readonly proposer: number;
  /** Chain time, milliseconds since 1970. */
  readonly time: number;
};

const voteKinds = ['notar', 'skip', 'final'] as const;

/** Notar: the block is valid. Skip: the view may end without a block. Final: the block is final. */
export type VoteKind = (typeof voteKinds)[number];

/** The subject of a vote or a certificate. `block` is all zeros for Skip, and only then. */
export type Subject = {
  readonly kind: VoteKind;
  readonly epoch: number;
  readonly view: number;
  readonly block: Digest;
};

/** The signed vote of one seat. */
export type Vote = Subject & { readonly seat: number; readonly signature: Uint8Array };

/**
 * The signatures of a quorum: exactly `quorum(seats)` distinct seats, ascending, each with its
 * signature.
 */
export type Certificate = Subject & {
  readonly seats: readonly number[];
  readonly signatures: readonly Uint8Array[];
};

const subjectFields = {
  kind: oneOf(voteKinds),
  epoch: uint(epochMax),
  view: uint(viewMax),
  block: fixedBytes(digestBytes) as Shape<Digest>,
};
const seatShape = uint(seatCountMax - 1);
const signatureShape = fixedBytes(signatureBytes);
const quorumMin = quorum(seatCountMin);
const quorumMax = quorum(seatCountMax);

/** Maximum bytes of one encoded vote, and of a certificate without its seats and signatures. */
const voteBytesMax = 160;
/** Bytes of one seat and its signature in a certificate: 3 and 66. */
const signedSeatBytes = 69;

export const voteCodec = codec<Vote>(
  'vote',
  voteBytesMax,
  struct<Vote>({ ...subjectFields, seat: seatShape, signature: signatureShape }),
);

export const certificateCodec = codec<Certificate>(
  'certificate',
  voteBytesMax + quorumMax * signedSeatBytes,
  struct<Certificate>({
    ...subjectFields,
    seats: list(seatShape, quorumMax, quorumMin),
    signatures: list(signatureShape, quorumMax, quorumMin),
  }),
);

const domains: Readonly<Record<VoteKind, SignatureDomain>> = {
  notar: 'vote-notar',
  skip: 'vote-skip',
  final: 'vote-final',
};

/**
 * The body of a vote, as 56 bytes: epoch, view and seat (8 bytes each, big-endian) and the block. The
 * seat is included because one key may hold several seats; the kind is in the signature's domain.
 */
export function voteBody({ epoch, view, block }: Omit<Subject, 'kind'>, seat: number): Uint8Array {
  return concatBytes(uint64(epoch), uint64(view), uint64(seat), block);
}

/** The bytes that `seat` signs to vote for `subject` on a network. */
export function voteMessage(network: Digest, subject: Subject, seat: number): Uint8Array {
  return signedMessage(domains[subject.kind], network, voteBody(subject, seat));
}

// The hash of a certificate is needed several times (storage, proposals), so it is cached.
const ids = new WeakMap<Certificate, Digest>();

/**
 * The hash of a certificate, over all its bytes. Two certificates of one subject have different
 * hashes.
 */
export function certificateId(certificate: Certificate): Digest {
  let id = ids.get(certificate);
  if (id === undefined) {
    id = hash('message', certificateCodec.encode(certificate));
    ids.set(certificate, id);
  }
  return id;
}

/** Whether two votes or certificates have the same subject. */
export function sameSubject(a: Subject, b: Subject): boolean {
  return (
    a.kind === b.kind && a.epoch === b.epoch && a.view === b.view && sameBytes(a.block, b.block)
  );
}

/** Whether a subject's view is in the valid range, and it names a block unless it is a Skip. */
export function wellFormed({ kind, view, block }: Subject): boolean {
  const range = Number.isSafeInteger(view) && view > 0 && view <= viewMax;
  return range && (kind === 'skip') === sameBytes(block, zeroDigest);
}

/** What is needed to verify signatures of an epoch. */
export type CheckRules = {
  readonly network: Digest;
  readonly epoch: number;
  /** Seats of the epoch. */
  readonly seats: number;
  /** Whether `signature` is the seat's signature of `message`. */
  readonly verify: (seat: number, message: Uint8Array, signature: Uint8Array) => boolean;
};

export type CertificateError =
  | 'CERTIFICATE_EPOCH'
  | 'CERTIFICATE_SUBJECT'
  | 'CERTIFICATE_COUNT'
  | 'CERTIFICATE_ORDER'
  | 'CERTIFICATE_SEAT'
  | 'CERTIFICATE_SIGNATURE';

/**
 * What is wrong with a certificate; null if a quorum signed it.
 *
 * @param verified - Whether the signature of a vote was already verified, which saves doing it
 * again.
 * @see spec/protocol/consensus.md C2, C3
 */
export function checkCertificate(
  certificate: Certificate,
  rules: CheckRules,
  verified: (vote: Vote) => boolean = () => false,
): CertificateError | null {
  const error = certificateError(certificate, rules, verified);
  if (error === null) mark('C3');
  else mark('C2');
  return error;
}

function certificateError(
  certificate: Certificate,
  { network, epoch, seats: seatCount, verify }: CheckRules,
  verified: (vote: Vote) => boolean,
): CertificateError | null {
  const { seats, signatures } = certificate;
  if (certificate.epoch !== epoch) return 'CERTIFICATE_EPOCH';
  if (!wellFormed(certificate)) return 'CERTIFICATE_SUBJECT';
  const count = quorum(seatCount);
  if (seats.length !== count || signatures.length !== count) return 'CERTIFICATE_COUNT';
  for (let i = 1; i < count; i++) if (seats[i]! <= seats[i - 1]!) return 'CERTIFICATE_ORDER';
  if (!seats.every((seat) => Number.isSafeInteger(seat) && seat >= 0 && seat < seatCount))
    return 'CERTIFICATE_SEAT';
  for (const vote of votesOf(certificate)) {
    if (verified(vote)) continue;
    if (!verify(vote.seat, voteMessage(network, vote, vote.seat), vote.signature))
      return 'CERTIFICATE_SIGNATURE';
  }
  return null;
}

/** The votes that a certificate is made of, in its order. */
export function votesOf({ kind, epoch, view, block, seats, signatures }: Certificate): Vote[] {
  return seats.map((seat, i) => ({ kind, epoch, view, block, seat, signature: signatures[i]! }));
}
