/** Chooses the members of an epoch from the previous members and the pending changes. */
import type { Seat } from '../../account/seat.ts';
import { mark } from '../../assert.ts';
import { type Hex, hex, sameBytes } from '../../bytes.ts';
import { quorum } from '../../consensus/seats.ts';
import { seatCountMax, seatCountMin } from '../../params.ts';
import { type Member, type SeatChange, standInEpochCount } from '../epoch-record.ts';

export type MemberChanges = {
  readonly members: readonly Member[];
  /** Members that have been removed. */
  readonly gone: readonly Member[];
  /** Members whose keys were replaced: the member as it was, and its new key. */
  readonly renamed: readonly { readonly member: Member; readonly heir: Uint8Array }[];
  /** Changes that wait for a later epoch. */
  readonly left: readonly SeatChange[];
};

/**
 * The `missedViews` of a seat whose keys have had no block yet. It counts as neither silent nor heard.
 */
export const unheard = 1;
/** Views that a seat may lead without a block before it counts as silent. */
export const missedViewsMax = 3;

/** How many seats may join, and how many may leave, in one epoch. */
export function changeCountMax(seats: number): number {
  return Math.max(1, Math.floor(seats / 10));
}

/**
 * Newcomers with the highest bonds join first, and replace members that were silent. Then slashed
 * members are removed, ahead of members that asked to leave.
 * @param isSilent - Whether a member has had no block for a long time, despite having had the chance.
 * @param epoch - The epoch for which the members are chosen.
 * @param expelled - The keys of members that count as silent, even if they still produce blocks.
 * @see spec/protocol/epochs.md G11 to G15, G19, G55
 */
export function changeMembers(
  previous: readonly Member[],
  changes: readonly SeatChange[],
  isSilent: (member: Member) => boolean,
  epoch: number,
  expelled: ReadonlySet<Hex> = new Set(),
): MemberChanges {
  const isExpelled = ({ seat }: Member): boolean => expelled.has(hex(seat.publicKey));
  const before = previous.map((one) =>
    isExpelled(one) ? { ...one, missedViews: missedViewsMax } : one,
  );
  const most = changeCountMax(before.length);
  const keys = newKeys(changes);
  const members = before.map((member) => rekeyed(member, keys));
  const renamed = before.flatMap((member, at) => {
    const heir = members[at]!.seat.publicKey;
    return members[at] === member ? [] : [{ member, heir }];
  });
  const gone: Member[] = [];
  // Whether the members that have been heard form a quorum on their own. A newcomer that has paid its
  // bond may never start its node.
  const keepsQuorum = (count: number, leaver?: Member): boolean => {
    const heard = members.filter((one) => one !== leaver && one.missedViews === 0);
    return heard.length >= quorum(count);
  };
  const left: SeatChange[] = [];
  // Array.sort is stable, so equal bonds stay in order of arrival.
  const joins = changes
    .flatMap((change) => (change.kind === 'join' ? [change] : []))
    .sort((a, b) => (a.member.bond < b.member.bond ? 1 : a.member.bond > b.member.bond ? -1 : 0));
  const silent = members.flatMap((member, at) =>
    isSilent(member) || isExpelled(member) ? [at] : [],
  );
  for (const [rank, join] of joins.entries()) {
    const place = silent[0];
    const grows = members.length < seatCountMax && keepsQuorum(members.length + 1);
    if (rank >= most || (place === undefined && !grows)) {
      mark('G13');
      left.push(join);
    } else if (place !== undefined) {
      mark('G12');
      silent.shift();
      gone.push(members[place]!);
      members[place] = join.member;
    } else {
      mark('G11');
      members.push({ ...join.member, standsUntil: epoch + standInEpochCount });
    }
  }
  for (const index of silent.slice(0, most).reverse()) {
    const standIn = members.findIndex(({ standsUntil }) => standsUntil >= epoch);
    if (standIn < 0 || members.length <= seatCountMin) break;
    mark('G19');
    members[standIn] = { ...members[standIn]!, standsUntil: 0 };
    gone.push(...members.splice(index, 1));
  }
  const departures = [...changes].sort(
    (a, b) => Number(b.kind === 'convict') - Number(a.kind === 'convict'),
  );
  let count = 0;
  for (const change of departures) {
    if (change.kind !== 'leave' && change.kind !== 'convict') continue;
    const place = members.findIndex(({ seat }) => sameBytes(seat.publicKey, change.key));
    if (place < 0) continue; // The seat has already been replaced.
    const shrinks =
      members.length > seatCountMin && keepsQuorum(members.length - 1, members[place]);
    if (count >= most || !shrinks) {
      mark('G15');
      left.push(change);
      continue;
    }
    mark('G14');
    count += 1;
    gone.push(...members.splice(place, 1));
  }
  return { members, gone, renamed, left };
}

/**
 * The new keys that owners requested, indexed by old key. A slashed seat leaves with its current keys.
 */
function newKeys(changes: readonly SeatChange[]): ReadonlyMap<Hex, Seat> {
  const keys = new Map<Hex, Seat>();
  for (const change of changes) if (change.kind === 'rekey') keys.set(hex(change.key), change.seat);
  for (const change of changes) if (change.kind === 'convict') keys.delete(hex(change.key));
  return keys;
}

/** @see spec/protocol/epochs.md G10 */
function rekeyed(member: Member, keys: ReadonlyMap<Hex, Seat>): Member {
  const seat = keys.get(hex(member.seat.publicKey));
  if (seat === undefined) return member;
  mark('G10');
  // Repeated rekeying must not keep a seat neither heard nor silent, which would block all newcomers.
  const missedViews = member.rekeyed ? missedViewsMax : Math.min(member.missedViews, unheard);
  return { ...member, seat, missedViews, rekeyed: true };
}
