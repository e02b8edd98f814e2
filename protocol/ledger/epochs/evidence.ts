/** Verifies evidence: two conflicting messages signed by the same seat. */
import type { ActionOf } from '../../account/transaction.ts';
import { mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { tryDecode } from '../../codec/codec.ts';
import { checkEquivocation } from '../../consensus/evidence.ts';
import { voteCodec, voteMessage } from '../../consensus/message.ts';
import { type Statement, signedStatementCodec, statementMessage } from '../../job/statement.ts';
import { publicKeyBytes } from '../../params.ts';
import type { LedgerRules } from '../chain.ts';
import { headerHash, proposalMessage, sealedHeaderCodec } from '../header.ts';
import { featuresOfJob, type JobRecord } from '../job-record.ts';
import type { StateCursor } from '../state.ts';

/** The key that signed both messages, and the last epoch in which it could have signed them. */
export type Offender = { readonly key: Uint8Array; readonly lastEpoch: number };

type Accusation = Pick<ActionOf<'accuse'>, 'about' | 'first' | 'second'>;

/**
 * Returns the offender that two messages incriminate, or the code of a refusal.
 * @see spec/protocol/epochs.md G31, G32
 */
export function offenderOf(
  cursor: StateCursor,
  { about, first, second }: Accusation,
  rules: LedgerRules,
): Offender | string {
  const offender = readers[about](cursor, first, second, rules);
  mark(offender === null ? 'G31' : 'G32');
  return offender ?? 'EVIDENCE_INVALID';
}

type ReadEvidence = (
  cursor: StateCursor,
  first: Uint8Array,
  second: Uint8Array,
  rules: LedgerRules,
) => Offender | null;

const readers: { readonly [K in Accusation['about']]: ReadEvidence } = {
  votes: (cursor, a, b, { network, suite }) => {
    const first = tryDecode(voteCodec, a);
    const second = tryDecode(voteCodec, b);
    if (first === null || second === null) return null;
    const { epoch, seat } = first;
    const seats = seatsOfEpoch(cursor, epoch);
    const key = seats?.[seat]?.publicKey;
    if (seats === null || key === undefined) return null;
    const verify = (index: number, message: Uint8Array, signature: Uint8Array): boolean =>
      suite.verify(seats[index]!.publicKey, message, signature);
    const check = { network, epoch, seats: seats.length, verify };
    return checkEquivocation({ first, second }, check) === null ? { key, lastEpoch: epoch } : null;
  },
  proposals: (cursor, a, b, { network, suite }) => {
    const first = tryDecode(sealedHeaderCodec, a);
    const second = tryDecode(sealedHeaderCodec, b);
    if (first === null || second === null) return null;
    const { epoch, view, proposer } = first.header;
    const key = seatsOfEpoch(cursor, epoch)?.[proposer]?.publicKey;
    const both = [first, second];
    const excludes =
      both.every(({ header }) => sameBytes(header.network, network)) &&
      [epoch, view, proposer].join() ===
        [second.header.epoch, second.header.view, second.header.proposer].join() &&
      !sameBytes(headerHash(first.header), headerHash(second.header));
    if (key === undefined || !excludes) return null;
    const isSigned = both.every(({ header, signature }) =>
      suite.verify(key, proposalMessage(header), signature),
    );
    return isSigned ? { key, lastEpoch: epoch } : null;
  },
  commits: (cursor, a, b, { network, suite }) => {
    const both = [tryDecode(signedStatementCodec, a), tryDecode(signedStatementCodec, b)];
    const [first, second] = both.map((signed) => signed?.statement);
    if (first === undefined || second === undefined) return null;
    const record = cursor.job(first.job);
    if (record === null || !contradicts(first, second, record)) return null;
    const { plan } = record;
    const kept = cursor
      .sets()
      .find(({ seats }) => plan !== null && sameBytes(seats, plan.seatSetHash));
    if (kept === undefined) return null;
    const key = cursor.seats(kept.seats)![first.seat]?.publicKey;
    if (key === undefined) return null;
    const isSigned = both.every((signed) =>
      suite.verify(key, statementMessage(signed!.statement, network), signed!.signature),
    );
    // A job keeps its seats, so they can commit in any epoch in which their set is still stored.
    return isSigned ? { key, lastEpoch: cursor.epoch()!.number } : null;
  },
  // An honest seat votes in an epoch only after the end of the previous epoch is final.
  early: (cursor, a, key, { network, suite }) => {
    mark('F9');
    const vote = tryDecode(voteCodec, a);
    const { number } = cursor.epoch()!;
    if (vote === null || vote.epoch <= number || key.length !== publicKeyBytes) return null;
    const isSigned = suite.verify(key, voteMessage(network, vote, vote.seat), vote.signature);
    return isSigned ? { key, lastEpoch: number } : null;
  },
};

/** Whether two statements conflict, so that a seat may sign only one. @see spec/protocol/epochs.md F8 */
export function contradicts(a: Statement, b: Statement, record: JobRecord | null): boolean {
  const isOneSlot =
    a.seat === b.seat &&
    a.lane === b.lane &&
    sameBytes(a.drawId, b.drawId) &&
    sameBytes(a.job, b.job);
  if (!isOneSlot) return false;
  if (a.kind === 'commit' && b.kind === 'commit') return !sameBytes(a.digest, b.digest);
  if ([a.kind, b.kind].sort().join() !== 'abstain,commit') return false;
  mark('F8');
  return record !== null && featuresOfJob(record).guardedSeats;
}

/** The seats of the current epoch or a recent one; null for any other epoch. */
function seatsOfEpoch(cursor: StateCursor, number: number) {
  const epoch = cursor.epoch()!;
  if (number === epoch.number) return cursor.seats(epoch.seats);
  // Find the first set whose last epoch is not before the requested one.
  const kept = cursor.sets().find((set) => set.epoch >= number);
  return number > epoch.number || kept === undefined ? null : cursor.seats(kept.seats);
}
