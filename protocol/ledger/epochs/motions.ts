/** Motions, which pass with the votes of a quorum of the members: to require admission, or to expel a seat. */
import type { Seat } from '../../account/seat.ts';
import type { ActionOf } from '../../account/transaction.ts';
import { code, mark } from '../../assert.ts';
import { type Hex, hex, sameBytes } from '../../bytes.ts';
import { quorum } from '../../consensus/seats.ts';
import type { OrderedAt } from '../../lane/order.ts';
import type { RulesFeatures } from '../../versions.ts';
import type { LedgerRules } from '../chain.ts';
import type { Member } from '../epoch-record.ts';
import type { StateCursor } from '../state.ts';
import { admissions, dropAdmissions, requiresAdmission } from './admission.ts';
import {
  expelledKeys,
  motionCountMax,
  motionLifeMs,
  motionStore,
  type OwnerVotes,
  votingOwners,
} from './motion-store.ts';
import { withoutRequests } from './seat-actions.ts';

/** Maps the current, former and requested keys of each seat to its key as a member, or to its last key. */
function seatIdentities(cursor: StateCursor): ReadonlyMap<Hex, Uint8Array> {
  const keys = new Map(cursor.members().map(({ seat }) => [hex(seat.publicKey), seat.publicKey]));
  // An heir is a member, or comes later among the bonds.
  for (const { key, heir } of cursor.bonds().toReversed())
    keys.set(hex(key), (heir && keys.get(hex(heir))) ?? key);
  for (const change of cursor.changes())
    if (change.kind === 'rekey') keys.set(hex(change.seat.publicKey), change.key);
  return keys;
}

function waitingMembers(cursor: StateCursor): readonly Member[] {
  return cursor.changes().flatMap((change) => (change.kind === 'join' ? [change.member] : []));
}

/**
 * Maps each key that `expel` can name to the key for which its votes count.
 * @see spec/protocol/epochs.md G77
 */
export function motionTargets(
  cursor: StateCursor,
  { expelledNewcomers }: RulesFeatures,
): ReadonlyMap<Hex, Uint8Array> {
  const keys = new Map(seatIdentities(cursor));
  if (!expelledNewcomers) return keys;
  mark('G77');
  const admitted = (admissions(cursor).get() ?? []).flatMap((list) => list.keys);
  for (const key of [...admitted, ...waitingMembers(cursor).map(({ seat }) => seat.publicKey)])
    if (!keys.has(hex(key))) keys.set(hex(key), key);
  return keys;
}

/** The chain time and the rules under which votes are counted. */
export type VoteTerms = { readonly timeMs: number; readonly features: RulesFeatures };

/** The votes that still count, each for the current key of its seat. */
function openVotes(cursor: StateCursor, { timeMs, features }: VoteTerms): readonly OwnerVotes[] {
  const stored = motionStore(cursor).motions.get();
  if (stored === null) return [];
  const owners = votingOwners(cursor);
  const identities = motionTargets(cursor, features);
  const expelled = expelledKeys(cursor);
  return stored.flatMap(({ owner, votes: all }) => {
    const votes = all.flatMap(({ key: named, untilMs }) => {
      const key = named && identities.get(hex(named));
      if (key === undefined || untilMs <= timeMs) return [];
      return key !== null && expelled.has(hex(key)) ? [] : [{ key, untilMs }];
    });
    return owners.has(hex(owner)) && votes.length > 0 ? [{ owner, votes }] : [];
  });
}

function pruneVotes(cursor: StateCursor, terms: VoteTerms): void {
  const votes = openVotes(cursor, terms);
  motionStore(cursor).motions.set(votes.length > 0 ? votes : null);
}

/** How many members support each motion. The motion to require admission has the key null. */
export function motionCounts(
  cursor: StateCursor,
  terms: VoteTerms,
): ReadonlyMap<Hex | null, number> {
  const owners = votingOwners(cursor);
  const counts = new Map<Hex | null, number>();
  for (const { owner, votes } of openVotes(cursor, terms))
    for (const name of votes.map(({ key }) => key && hex(key)))
      counts.set(name, (counts.get(name) ?? 0) + owners.get(hex(owner))!);
  return counts;
}

function voterFault(cursor: StateCursor, owner: Uint8Array): string | null {
  if (cursor.epoch() === null) return code('G20', 'SEATS_FIXED');
  return votingOwners(cursor).has(hex(owner)) ? null : code('G50', 'SEAT_UNKNOWN');
}

/** Returns whether the motion passes. @see spec/protocol/epochs.md G50 */
function castVote(
  cursor: StateCursor,
  owner: Uint8Array,
  key: Uint8Array | null,
  terms: VoteTerms,
): boolean {
  mark('G50');
  const name = key && hex(key);
  const all = openVotes(cursor, terms);
  const own = all.find((one) => sameBytes(one.owner, owner));
  const others = own?.votes.filter((vote) => (vote.key && hex(vote.key)) !== name) ?? [];
  const votes = [...others, { key, untilMs: terms.timeMs + motionLifeMs }].slice(-motionCountMax);
  motionStore(cursor).motions.set([...all.filter((one) => one !== own), { owner, votes }]);
  return motionCounts(cursor, terms).get(name)! >= quorum(cursor.members().length);
}

/** @see spec/protocol/epochs.md G51 */
export function restrictSeats(
  cursor: StateCursor,
  owner: Uint8Array,
  _: ActionOf<'restrict'>,
  { genesis, features }: LedgerRules,
  { timeMs }: OrderedAt,
): string | null {
  const fault = voterFault(cursor, owner);
  if (fault !== null) return fault;
  if (requiresAdmission(cursor, genesis) || !castVote(cursor, owner, null, { timeMs, features }))
    return null;
  mark('G51');
  const { motions, restricted } = motionStore(cursor);
  motions.set(null);
  restricted.set(true);
  // Otherwise anybody could fill the queue during the vote, and join without admission.
  dropJoins(cursor, () => true);
  return null;
}

/** Drops requests to join, and refunds their bonds. */
function dropJoins(cursor: StateCursor, isDropped: (key: Uint8Array) => boolean): void {
  const dropped = waitingMembers(cursor).filter(({ seat }) => isDropped(seat.publicKey));
  for (const { owner, bond } of dropped) cursor.setTokens(owner, cursor.tokens(owner) + bond);
  cursor.setChanges(
    cursor.changes().filter((one) => one.kind !== 'join' || !isDropped(one.member.seat.publicKey)),
  );
}

/** @see spec/protocol/epochs.md G52 to G54, G78 */
export function expelSeat(
  cursor: StateCursor,
  owner: Uint8Array,
  action: ActionOf<'expel'>,
  { genesis, features }: LedgerRules,
  { timeMs }: OrderedAt,
): string | null {
  const fault = voterFault(cursor, owner);
  if (fault !== null) return fault;
  // Without admission, the expelled operator could take the seat back with new keys.
  if (!requiresAdmission(cursor, genesis)) return code('G52', 'SEATS_OPEN');
  const key = motionTargets(cursor, features).get(hex(action.key));
  if (key === undefined) return code('G52', 'SEAT_UNKNOWN');
  const terms = { timeMs, features };
  if (expelledKeys(cursor).has(hex(key)) || !castVote(cursor, owner, key, terms)) return null;

  const identities = seatIdentities(cursor);
  const isTarget = (one: Uint8Array): boolean => sameBytes(identities.get(hex(one)) ?? one, key);
  const isNewcomer = !identities.has(hex(key));
  if (isNewcomer) {
    mark('G78');
    dropAdmissions(cursor, isTarget);
    dropJoins(cursor, isTarget);
    // Otherwise these votes would count again if the key is admitted again.
    pruneVotes(cursor, terms);
    return null;
  }
  const replaced = cursor.bonds().filter((bond) => bond.heir !== null && isTarget(bond.key));
  const { expelled } = motionStore(cursor);
  expelled.set([...(expelled.get() ?? []), ...replaced.map((bond) => bond.key), key]);
  if (!hasActiveQuorums(cursor)) return code('G53', 'SEAT_NEEDED');
  mark('G54');
  dropAdmissions(cursor, isTarget);
  if (cursor.members().some(({ seat }) => sameBytes(seat.publicKey, key)))
    cursor.setChanges([{ kind: 'leave', key }, ...withoutRequests(cursor, key)]);
  return null;
}

/**
 * The seats of this epoch and the next are fixed, but a closed network disconnects an expelled seat at
 * once. Without a quorum of other seats, it would halt and could never replace that seat.
 */
function hasActiveQuorums(cursor: StateCursor): boolean {
  const members = cursor.members();
  const seats = cursor.seats(cursor.epoch()!.seats)!;
  const heard = [
    ...members.filter(({ missedViews }) => missedViews === 0).map(({ seat }) => seat),
    ...cursor.heard().map((index) => seats[index]!),
  ];
  const active = new Set(heard.map(({ publicKey }) => hex(publicKey)));
  for (const key of expelledKeys(cursor)) active.delete(key);
  const hasQuorum = (all: readonly Seat[]): boolean =>
    all.filter(({ publicKey }) => active.has(hex(publicKey))).length >= quorum(all.length);
  return hasQuorum(seats) && hasQuorum(members.map(({ seat }) => seat));
}

/** Runs when an epoch begins, so that votes follow a seat through all its keys. @see spec/protocol/epochs.md G56 */
export function pruneMotions(cursor: StateCursor, terms: VoteTerms): void {
  mark('G56');
  pruneVotes(cursor, terms);
  const { expelled } = motionStore(cursor);
  const identities = seatIdentities(cursor);
  expelled.set(expelled.get()?.filter((key) => identities.has(hex(key))) ?? null);
}
