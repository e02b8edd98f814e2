/**
 * Motions that change the limits of a network: the space for tables, the supply of tokens, and the minimum fee.
 *
 * These motions are numbered from 1, and only the next number is open. Each owner has one vote on it, so at
 * most one change passes under a number, and a vote that is sent again later does nothing.
 *
 * Votes are free, because a network may need them when nobody has tokens. Their rate is limited instead.
 *
 * The rules are in spec/protocol/motions.md.
 */
import { type LimitChange, limitChangeShape } from '../../account/limit-change.ts';
import type { ActionOf } from '../../account/transaction.ts';
import { code, mark, unreachable } from '../../assert.ts';
import { minBigInt, total } from '../../big-integers.ts';
import { type Hex, hex, sameBytes, utf8 } from '../../bytes.ts';
import { codec } from '../../codec/codec.ts';
import { fixedBytes, list, type ShapeOf, struct, uint } from '../../codec/schema.ts';
import { quorum } from '../../consensus/seats.ts';
import type { OrderedAt } from '../../lane/order.ts';
import { publicKeyBytes, seatCountMax, timeMsMax } from '../../params.ts';
import type { LedgerRules } from '../chain.ts';
import { machinePrice } from '../contract-calls.ts';
import { logAdmin } from '../events.ts';
import { type Genesis, tokensMax } from '../genesis.ts';
import { limitsOf, type NetworkLimits, storedLimits } from '../limits.ts';
import type { StateCursor, StatePlace } from '../state.ts';
import { motionLifeMs, votingOwners } from './motion-store.ts';

/** An owner can vote this often in a row, which is enough to correct mistakes. It must then pause. */
export const voteBurst = { countMax: 8, pauseMs: 3_600_000 };

/**
 * The highest minimum fee, as a multiple of the genesis's price. Clients cannot trust a node's price, so by
 * default they pay at most 1,024 times that of the genesis. This bound leaves them room to outbid others.
 */
const feeFactorMax = 256n;

const limitVoteShape = struct({
  owner: fixedBytes(publicKeyBytes),
  change: limitChangeShape,
  castMs: uint(timeMsMax),
  /** The owner's votes since its last pause. */
  count: uint(voteBurst.countMax, 1),
});
type LimitVote = ShapeOf<typeof limitVoteShape>;

const votesCodec = codec('limit votes', 512 * 1024, list(limitVoteShape, seatCountMax, 1), 2 ** 16);
const changeCodec = codec('limit change', 64, limitChangeShape);

export function storedLimitVotes(cursor: StateCursor): StatePlace<readonly LimitVote[]> {
  return cursor.place(votesCodec, utf8('limit-votes'));
}

/** The seats of each owner that can vote, and how many a motion needs. */
export type Electorate = { readonly owners: ReadonlyMap<Hex, number>; readonly needed: number };

/** In a network without epochs, each seat owns itself. */
export function electorateOf(cursor: StateCursor, { seats }: Genesis): Electorate {
  if (cursor.epoch() !== null)
    return { owners: votingOwners(cursor), needed: quorum(cursor.members().length) };
  const owners = new Map(seats.map(({ publicKey }) => [hex(publicKey), 1]));
  return { owners, needed: quorum(seats.length) };
}

function openVotes(
  cursor: StateCursor,
  { owners }: Electorate,
  timeMs: number,
): readonly LimitVote[] {
  return (storedLimitVotes(cursor).get() ?? []).filter(
    ({ owner, castMs }) => owners.has(hex(owner)) && timeMs < castMs + motionLifeMs,
  );
}

export type LimitProposal = { readonly change: LimitChange; readonly seats: number };

/** The changes that have votes under the next number. */
export function limitProposals(
  cursor: StateCursor,
  electorate: Electorate,
  timeMs: number,
): readonly LimitProposal[] {
  const proposals = new Map<Hex, LimitProposal>();
  for (const { owner, change } of openVotes(cursor, electorate, timeMs)) {
    const name = hex(changeCodec.encode(change));
    const before = proposals.get(name)?.seats ?? 0;
    proposals.set(name, { change, seats: before + electorate.owners.get(hex(owner))! });
  }
  return [...proposals.values()];
}

function isSameLimitChange(a: LimitChange, b: LimitChange): boolean {
  return sameBytes(changeCodec.encode(a), changeCodec.encode(b));
}

/** Burned tokens are not counted, so everything ever created must fit into one balance. */
export function issuableTokens({ accounts }: Genesis, issued: bigint): bigint {
  return tokensMax - total(accounts.map(({ tokens }) => tokens)) - issued;
}

/** A motion cannot make jobs free, or put a price on a network that has no fees. */
export function feeBounds(genesis: Genesis): { readonly min: bigint; readonly max: bigint } {
  const { leastFee = 0n, contracts } = genesis;
  if (contracts === 'none') return { min: leastFee, max: leastFee };
  const max = minBigInt(feeFactorMax * machinePrice({ genesis }), tokensMax);
  return { min: minBigInt(leastFee, 1n), max };
}

/** @see spec/protocol/motions.md G81 */
export function isWithinBounds(
  change: LimitChange,
  limits: Pick<NetworkLimits, 'tableBytes' | 'issued' | 'leastFee'>,
  genesis: Genesis,
): boolean {
  switch (change.kind) {
    case 'space':
      return change.bytes > limits.tableBytes;
    case 'issue':
      return change.tokens <= issuableTokens(genesis, limits.issued);
    case 'fee': {
      const { min, max } = feeBounds(genesis);
      return change.tokens >= min && change.tokens <= max && change.tokens !== limits.leastFee;
    }
    default:
      return unreachable(change);
  }
}

/** @see spec/protocol/motions.md G79 to G84 */
export function voteOnLimits(
  cursor: StateCursor,
  owner: Uint8Array,
  { number, change }: ActionOf<'motion'>,
  rules: LedgerRules,
  { timeMs }: OrderedAt,
): string | null {
  const electorate = electorateOf(cursor, rules.genesis);
  if (!electorate.owners.has(hex(owner))) return code('G79', 'SEAT_UNKNOWN');
  const limits = limitsOf(cursor, rules);
  if (number !== limits.passed + 1) return code('G80', 'MOTION_NUMBER');
  if (!isWithinBounds(change, limits, rules.genesis)) return code('G81', 'MOTION_BOUNDS');

  const before = openVotes(cursor, electorate, timeMs);
  const own = before.find((vote) => sameBytes(vote.owner, owner));
  const hasPaused = own === undefined || timeMs >= own.castMs + voteBurst.pauseMs;
  const count = hasPaused ? 1 : own.count + 1;
  if (count > voteBurst.countMax) return code('G82', 'MOTION_TOO_OFTEN');

  mark('G83');
  const votes = [
    ...before.filter((vote) => vote !== own),
    { owner, change, castMs: timeMs, count },
  ];
  const seats = votes
    .filter((vote) => isSameLimitChange(vote.change, change))
    .reduce((sum, vote) => sum + electorate.owners.get(hex(vote.owner))!, 0);
  if (seats < electorate.needed) {
    storedLimitVotes(cursor).set(votes);
    return null;
  }

  mark('G84');
  storedLimitVotes(cursor).set(null);
  const changed = applyChange(cursor, limits, change);
  storedLimits(cursor).set({ ...changed, passed: number, last: change });
  logAdmin(cursor, rules.network, owner, 'motion', { number, ...limitChangeDetails(change) });
  return null;
}

function applyChange(
  cursor: StateCursor,
  limits: NetworkLimits,
  change: LimitChange,
): NetworkLimits {
  switch (change.kind) {
    case 'space':
      return { ...limits, tableBytes: change.bytes };
    case 'issue':
      cursor.setTokens(change.to, cursor.tokens(change.to) + change.tokens);
      return { ...limits, issued: limits.issued + change.tokens };
    case 'fee':
      return { ...limits, leastFee: change.tokens };
    default:
      return unreachable(change);
  }
}

/** A change as JSON values. */
export type LimitChangeDetails =
  | { readonly kind: 'space'; readonly bytes: number }
  | { readonly kind: 'issue'; readonly to: string; readonly tokens: string }
  | { readonly kind: 'fee'; readonly tokens: string };

export function limitChangeDetails(change: LimitChange): LimitChangeDetails {
  if (change.kind === 'space') return change;
  const tokens = `${change.tokens}`;
  return change.kind === 'fee'
    ? { kind: 'fee', tokens }
    : { kind: 'issue', to: hex(change.to), tokens };
}
