/** Counts the votes of a view and reports each quorum once. */
import { sameBytes } from '../bytes.ts';
import { exclude } from './evidence.ts';
import {
  type Certificate,
  type Subject,
  sameSubject,
  type Vote,
  type VoteKind,
} from './message.ts';
import { quorum } from './seats.ts';

/**
 * Maximum number of votes of one kind that are kept for a seat in a view; two are enough to prove a
 * fault.
 */
export const votesKeptMax = 2;

type Ballots = ReadonlyMap<number, readonly Vote[]>;

/**
 * What is known about one view: votes by kind and seat, and at most one certificate of each kind.
 */
export type Tally = {
  readonly votes: Readonly<Record<VoteKind, Ballots>>;
  readonly certificates: Readonly<Record<VoteKind, Certificate | null>>;
  /** Seats whose conflicting votes were reported. */
  readonly accused: ReadonlySet<number>;
};

const none: Ballots = new Map();

export const emptyTally: Tally = {
  votes: { notar: none, skip: none, final: none },
  certificates: { notar: null, skip: null, final: null },
  accused: new Set(),
};

/** Whether this exact vote and signature have been counted, which means that they were verified. */
export function counted({ votes }: Tally, vote: Vote): boolean {
  const kept = votes[vote.kind].get(vote.seat) ?? [];
  return kept.some(
    (known) => sameSubject(known, vote) && sameBytes(known.signature, vote.signature),
  );
}

/** Whether a vote is new, and its seat has not cast too many in this view. */
export function isAdmissible({ votes }: Tally, vote: Vote): boolean {
  const kept = votes[vote.kind].get(vote.seat) ?? [];
  return kept.length < votesKeptMax && !kept.some((known) => sameSubject(known, vote));
}

/**
 * An earlier vote of the same seat that conflicts with this one, if the seat was not reported yet.
 */
export function contradiction({ votes, accused }: Tally, vote: Vote): Vote | null {
  if (accused.has(vote.seat)) return null;
  for (const ballots of Object.values(votes))
    for (const known of ballots.get(vote.seat) ?? []) if (exclude(known, vote)) return known;
  return null;
}

/** Adds a verified vote that passed {@link isAdmissible}. */
export function count(tally: Tally, vote: Vote): Tally {
  return countAll(tally, vote.kind, [vote]);
}

/** Like {@link count} for votes of one kind from distinct seats, but copies the tally only once. */
export function countAll(tally: Tally, kind: VoteKind, votes: readonly Vote[]): Tally {
  const ballots = new Map(tally.votes[kind]);
  for (const vote of votes) ballots.set(vote.seat, [...(ballots.get(vote.seat) ?? []), vote]);
  return { ...tally, votes: { ...tally.votes, [kind]: ballots } };
}

/** Records that the conflicting votes of a seat were reported. */
export function accuse(tally: Tally, seat: number): Tally {
  return { ...tally, accused: new Set(tally.accused).add(seat) };
}

/**
 * The certificate for a subject, made of the counted votes with the lowest seats. Null below the
 * quorum, and once the view has a certificate of that kind.
 */
export function certify(
  { votes, certificates }: Tally,
  subject: Subject,
  seatCount: number,
): Certificate | null {
  if (certificates[subject.kind] !== null) return null;
  if (votes[subject.kind].size < quorum(seatCount)) return null;
  const agreeing: Vote[] = [];
  for (const kept of votes[subject.kind].values()) {
    const vote = kept.find((known) => sameSubject(known, subject));
    if (vote !== undefined) agreeing.push(vote);
  }
  const size = quorum(seatCount);
  if (agreeing.length < size) return null;
  const { kind, epoch, view, block } = subject;
  const chosen = agreeing.sort((a, b) => a.seat - b.seat).slice(0, size);
  const seats = chosen.map(({ seat }) => seat);
  return { kind, epoch, view, block, seats, signatures: chosen.map(({ signature }) => signature) };
}

/** Keeps a certificate. The first of its kind stays. */
export function keep(tally: Tally, certificate: Certificate): Tally {
  const { kind } = certificate;
  if (tally.certificates[kind] !== null) return tally;
  return { ...tally, certificates: { ...tally.certificates, [kind]: certificate } };
}

/** Drops everything except the certificates; used for the last final view. */
export function settled({ certificates }: Tally): Tally {
  return { ...emptyTally, certificates };
}
