/** Drives the real consensus engine of one of four seats, with numbers for blocks and no cryptography. */
import { type Hex, hex, unhex } from '../../protocol/bytes.ts';
import {
  type EngineRules,
  type EngineState,
  start,
  step,
  type Transition,
} from '../../protocol/consensus/engine.ts';
import type {
  BlockRef,
  Certificate,
  Subject,
  Vote,
  VoteKind,
} from '../../protocol/consensus/message.ts';
import type { EngineInput } from '../../protocol/consensus/state.ts';
import { type Digest, zeroDigest } from '../../protocol/crypto/hash.ts';

/** A subject as the model writes it. The block is 0 for Skip. */
export type Ballot = { readonly kind: VoteKind; readonly view: number; readonly block: number };

type WithoutTime<T> = T extends unknown ? Omit<T, 'now'> : never;
export type Input = WithoutTime<EngineInput>;

export const seats = [0, 1, 2, 3];
export const leaderOf = (view: number): number => view % seats.length;
const signature = new Uint8Array(64);
const timeoutMs = 1;

const rules = seats.map(
  (self): EngineRules => ({
    network: zeroDigest,
    epoch: 0,
    seats: seats.length,
    self,
    leaderOf,
    sign: () => signature,
    verify: () => true,
    viewTimeoutMs: timeoutMs,
    viewTimeoutMaxMs: timeoutMs,
    heartbeatMs: 0,
    standstillMs: 1_000_000,
  }),
);

export const idOf = (block: number): Hex =>
  block.toString(16).padStart(4, '0').padEnd(64, 'f') as Hex;
export const numberOf = (id: Hex): number => Number.parseInt(id.slice(0, 4), 16);
export const nameOf = ({ kind, view, block }: Ballot): string => `${kind}(${view}, ${block})`;

export function ballotOf({ kind, view, block }: Subject): Ballot {
  return { kind, view, block: numberOf(hex(block.subarray(0, 2))) };
}

function subjectOf({ kind, view, block }: Ballot): Subject {
  return {
    kind,
    epoch: 0,
    view,
    block: kind === 'skip' ? zeroDigest : (unhex(idOf(block)) as Digest),
  };
}

export const voteOf = (ballot: Ballot, seat: number): Vote => ({
  ...subjectOf(ballot),
  seat,
  signature,
});

/** The signers matter only for evidence (C9), so they are always the seats other than the receiver. */
export function certificateFor(receiver: number, ballot: Ballot): Certificate {
  const signers = seats.filter((seat) => seat !== receiver);
  return { ...subjectOf(ballot), seats: signers, signatures: signers.map(() => signature) };
}

export const genesis: BlockRef = {
  id: idOf(0),
  view: 0,
  height: 0,
  parent: idOf(0),
  parentView: 0,
  proposer: 0,
  time: 0,
};

export function childOf(parent: BlockRef, block: number, view: number): BlockRef {
  return {
    id: idOf(block),
    view,
    height: parent.height + 1,
    parent: parent.id,
    parentView: parent.view,
    proposer: leaderOf(view),
    time: 0,
  };
}

export function boot(
  seat: number,
  root = genesis,
  signed: readonly Ballot[] = [],
  certificates: readonly Ballot[] = [],
  blocks: readonly BlockRef[] = [],
): Transition {
  const final: Ballot = { kind: 'final', view: root.view, block: numberOf(root.id) };
  return start(rules[seat]!, {
    now: 0,
    root,
    finalCertificate: root === genesis ? null : certificateFor(seat, final),
    signed: signed.map((ballot) => voteOf(ballot, seat)),
    certificates: certificates.map((ballot) => certificateFor(seat, ballot)),
    blocks,
  });
}

/** A tick arrives when the view times out, and every other input before that. */
export function feed(seat: number, state: EngineState, input: Input): Transition {
  const now = state.enteredAt + (input.kind === 'tick' ? timeoutMs : 0);
  return step(state, { now, ...input }, rules[seat]!);
}

export function votesCast({ effects }: Transition): Ballot[] {
  return effects.flatMap((effect) => (effect.kind === 'vote' ? [ballotOf(effect.vote)] : []));
}

/**
 * The engine's state in the model's terms. It omits times and evidence.
 * @param omitsCertified - Also omits the votes that can no longer form a certificate.
 */
export function observe(state: EngineState, omitsCertified = false) {
  const log: Ballot[] = [];
  const certs: Ballot[] = [];
  const votes: (readonly [number, Ballot])[] = [];
  const blocks: number[] = [];
  const valid: number[] = [];
  for (const [view, record] of state.views.entries().toSorted(([a], [b]) => a - b)) {
    for (const kind of ['notar', 'skip', 'final'] as const) {
      const own = state.own.get(view)?.[kind];
      if (own) log.push(ballotOf(own));
      const certificate = record.tally.certificates[kind];
      if (certificate) certs.push(ballotOf(certificate));
      if (certificate && omitsCertified) continue;
      for (const [seat, counted] of record.tally.votes[kind])
        for (const vote of counted) votes.push([seat, ballotOf(vote)]);
    }
    for (const id of new Set(record.blocks)) {
      const known = state.blocks.get(id);
      if (known) blocks.push(numberOf(id));
      if (known?.validated) valid.push(numberOf(id));
    }
  }
  return { view: state.view, root: numberOf(state.root.id), log, certs, votes, blocks, valid };
}

export type Observed = ReturnType<typeof observe>;

/** Equal states have equal descriptions. Only the order of the blocks matters. */
export function describeState({ view, root, log, certs, votes, blocks, valid }: Observed): string {
  return [
    `view ${view}`,
    `root ${root}`,
    `log ${log.map(nameOf).sort()}`,
    `certs ${certs.map(nameOf).sort()}`,
    `votes ${votes.map(([seat, ballot]) => `${seat}:${nameOf(ballot)}`).sort()}`,
    `blocks ${blocks}`,
    `valid ${valid.toSorted()}`,
  ].join('; ');
}
