/** The statements that a seat signs about its lane. The network's rules decide which kinds are valid. */

import { openingShape } from '../algebra/legacy/transcript.ts';
import { mark } from '../assert.ts';
import { type Codec, codec } from '../codec/codec.ts';
import { writePlain } from '../codec/plain.ts';
import {
  bigUint,
  bytesUpTo,
  fixedBytes,
  list,
  nullable,
  oneOf,
  type Shape,
  type ShapeOf,
  struct,
  uint,
  union,
} from '../codec/schema.ts';
import type { SignatureDomain } from '../crypto/domain.ts';
import { type Digest, hash } from '../crypto/hash.ts';
import { signedMessage } from '../crypto/signature.ts';
import {
  cidBytes,
  digestBytes,
  fuelMax,
  gossipBytesMax,
  heightMax,
  inlineValueBytesMax,
  ledgerValueBytesMax,
  openedItemCount,
  seatCountMax,
  signatureBytes,
  subtaskCountMax,
  waveCountMax,
} from '../params.ts';
import type { RulesFeatures } from '../versions.ts';

/** Why a seat could not or would not run its lane. The reason is local and never part of a result. */
export const abstainClasses = [
  'timeout',
  'killed',
  'host-oom',
  'unavailable',
  'inadmissible',
  'lawless',
] as const;
export type AbstainClass = (typeof abstainClasses)[number];

/** The claim x of a seat about its lane, on which all seats of the lane must agree. */
export const laneClaimShape = struct({
  laneRoot: fixedBytes(digestBytes),
  /** CID of the lane's value; null if any leaf records a failure. */
  valueCid: nullable(fixedBytes(cidBytes)),
  /** Fuel of the lane's items, as defined in spec/protocol/job.md. */
  mapFuel: bigUint(fuelMax),
});
/** A seat's claim about the outcome of its lane. */
export type LaneClaim = ShapeOf<typeof laneClaimShape>;
export const laneClaimCodec: Codec<LaneClaim> = codec('lane claim', 128, laneClaimShape);

const common = {
  seat: uint(seatCountMax - 1),
  job: fixedBytes(digestBytes),
  lane: uint(subtaskCountMax - 1),
  wave: uint(waveCountMax),
  drawId: fixedBytes(digestBytes),
};

const commitShape = struct({ ...common, digest: fixedBytes(digestBytes) });
const abstainShape = struct({ ...common, class: oneOf(abstainClasses) });
const revealShape = struct({
  ...common,
  claim: laneClaimShape,
  saltKey: fixedBytes(digestBytes),
  workRoot: fixedBytes(digestBytes),
  /** The lane's value if it is small; larger ones are fetched by content id. */
  value: nullable(bytesUpTo(inlineValueBytesMax)),
});
const openShape = struct({ ...common, openings: list(openingShape, openedItemCount) });
const nameShape = struct({
  ...common,
  salt: fixedBytes(digestBytes),
  /** The claim's name, and the proof that this seat knows the claim with that name. */
  name: fixedBytes(digestBytes),
  proof: fixedBytes(digestBytes),
});
const publishShape = struct({
  ...common,
  claim: laneClaimShape,
  /** The lane's value if it is small; larger ones are fetched by content id. */
  value: nullable(bytesUpTo(ledgerValueBytesMax)),
});

/** A message of a certificate lane. `base` is the height of the block that ordered the task. */
const certifiedCommon = { ...common, wave: uint(0), base: uint(heightMax) };
const namedFields = { name: fixedBytes(digestBytes), proof: fixedBytes(digestBytes) };
const classField = { class: oneOf(abstainClasses) };
const signerFields = { seat: uint(seatCountMax - 1), signature: fixedBytes(signatureBytes) };
export const dissentCountMax = 8;

const answerShape = union({ claim: struct(namedFields), abstain: struct(classField) });
/** Each voter and dissenter has the signature of its vote. */
const certifiedShape = union({
  claim: struct({
    claim: laneClaimShape,
    value: nullable(bytesUpTo(ledgerValueBytesMax)),
    voters: list(struct(signerFields), seatCountMax, 1),
    dissents: list(struct({ ...signerFields, ...namedFields }), dissentCountMax),
  }),
  abstain: struct({ voters: list(struct({ ...signerFields, ...classField }), seatCountMax, 1) }),
});

export type VoteAnswer = ShapeOf<typeof answerShape>;
export type CertifiedResult = ShapeOf<typeof certifiedShape>;
export type LaneVote = Extract<Statement, { kind: 'vote' }>;
export type LaneCertificate = Extract<Statement, { kind: 'certify' }>;
export type LaneMessage = LaneVote | LaneCertificate;
export type Commit = ShapeOf<typeof commitShape>;
export type Abstain = ShapeOf<typeof abstainShape>;
export type Reveal = ShapeOf<typeof revealShape>;
export type Open = ShapeOf<typeof openShape>;
export type Name = ShapeOf<typeof nameShape>;
export type Publish = ShapeOf<typeof publishShape>;

const statementShape = union({
  commit: commitShape,
  abstain: abstainShape,
  reveal: revealShape,
  open: openShape,
  name: nameShape,
  publish: publishShape,
  vote: struct({ ...certifiedCommon, answer: answerShape }),
  certify: struct({ ...certifiedCommon, result: certifiedShape }),
});

/** A message that a seat signs about its work on a job, such as a commit or a name. */
export type Statement = ShapeOf<typeof statementShape>;
export type StatementKind = Statement['kind'];
export const statementKinds = [
  'commit',
  'abstain',
  'reveal',
  'open',
  'name',
  'publish',
  'vote',
  'certify',
] as const;

/** Whether the lanes of a network support a kind of statement. */
export function knowsStatement(features: RulesFeatures, kind: StatementKind): boolean {
  if (kind === 'vote' || kind === 'certify') return features.certificateLanes;
  const foreign = features.hiddenLanes ? ['reveal', 'open'] : ['name', 'publish'];
  return !foreign.includes(kind);
}

const domains: { readonly [K in StatementKind]: SignatureDomain } = {
  commit: 'commit',
  abstain: 'abstain',
  reveal: 'reveal',
  open: 'opening',
  name: 'name',
  publish: 'publish',
  vote: 'lane-vote',
  certify: 'lane-certificate',
};

/** A statement with its seat's signature. */
export type SignedStatement = { readonly statement: Statement; readonly signature: Uint8Array };

export type SignedOf<Some extends Statement> = {
  readonly statement: Some;
  readonly signature: Uint8Array;
};

export const signedStatementShape: Shape<SignedStatement> = struct({
  statement: statementShape,
  signature: fixedBytes(signatureBytes),
});

const statementCodec: Codec<Statement> = codec('statement', gossipBytesMax - 128, statementShape);

/** Whether a statement is short enough to be signed. A certificate of very many seats is not. */
export function fitsStatement(statement: Statement): boolean {
  return writePlain(statementShape.write(statement)).length <= statementCodec.bytesMax;
}

/** The canonical encoding of a signed statement. */
export const signedStatementCodec: Codec<SignedStatement> = codec(
  'signed statement',
  gossipBytesMax,
  signedStatementShape,
);

/**
 * The bytes that a seat signs.
 * @see spec/protocol/job.md J17
 */
export function statementMessage(statement: Statement, network: Digest): Uint8Array {
  mark('J17');
  return signedMessage(domains[statement.kind], network, statementCodec.encode(statement));
}

/**
 * The digest that identifies a message in a lane's log.
 * @see spec/protocol/job.md J19
 */
export function messageHash(signed: SignedStatement): Digest {
  mark('J19');
  return hash('message', signedStatementCodec.encode(signed));
}

/**
 * The commitment that a reveal must open.
 * @see spec/protocol/legacy.md J18
 */
export function commitDigest(opened: Omit<Reveal, 'value'>): Digest {
  mark('J18');
  return hash(
    'commit',
    opened.drawId,
    opened.job,
    opened.lane,
    opened.seat,
    opened.saltKey,
    laneClaimCodec.encode(opened.claim),
    opened.workRoot,
  );
}

/**
 * The name of a claim: a hash that reveals nothing about the claim unless the claim can be guessed.
 * @see spec/protocol/lanes.md H1
 */
export function claimName(job: Uint8Array, lane: number, claim: LaneClaim): Digest {
  mark('H1');
  return hash('claim-name', job, lane, laneClaimCodec.encode(claim));
}

/**
 * A proof that only a seat that knows the claim can compute. It is different for every seat.
 * @see spec/protocol/lanes.md H2
 */
export function claimProof(subject: ClaimSubject, claim: LaneClaim): Digest {
  mark('H2');
  const { drawId, job, lane, seat } = subject;
  return hash('claim-proof', drawId, job, lane, seat, laneClaimCodec.encode(claim));
}

/** The seat, lane and draw that a proof is about. */
export type ClaimSubject = Pick<Name, 'drawId' | 'job' | 'lane' | 'seat'>;

/**
 * The commitment that a `name` statement must open. The salt prevents others from testing guesses.
 * @see spec/protocol/lanes.md H3
 */
export function nameCommit(opened: Omit<Name, 'wave'>): Digest {
  mark('H3');
  const { drawId, job, lane, seat, salt, name, proof } = opened;
  return hash('hidden-commit', drawId, job, lane, seat, salt, name, proof);
}
