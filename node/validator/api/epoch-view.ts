/** The epoch as the API shows it: its seats, and when seats join and leave. */

import { type Hex, hex, sameBytes } from '../../../protocol/bytes.ts';
import { quorum } from '../../../protocol/consensus/seats.ts';
import {
  type Epoch,
  heldEpochCount,
  type Member,
  type SeatChange,
} from '../../../protocol/ledger/epoch-record.ts';
import { admittedKeys, requiresAdmission } from '../../../protocol/ledger/epochs/admission.ts';
import { changeMembers } from '../../../protocol/ledger/epochs/members.ts';
import { expelledKeys } from '../../../protocol/ledger/epochs/motion-store.ts';
import {
  motionCounts,
  motionTargets,
  type VoteTerms,
} from '../../../protocol/ledger/epochs/motions.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { faultyMax } from '../../../protocol/params.ts';
import { featuresOf, versionAt } from '../../../protocol/versions.ts';
import type { BondView, EpochSeat, EpochView } from '../../api-schema/schemas.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import { readinessOf } from './readiness-view.ts';

/** Maximum number of epochs to project ahead. Each lets at least one waiting seat join. */
const foreseenCountMax = 72;

/** A seat in some epoch. `owner` is null if the seat has other keys from the next epoch on. */
type SeatHolding = Pick<Member, 'seat' | 'bond'> & { readonly owner: Uint8Array | null };

/** The epoch of a node's last final state. The projections for later epochs can still change. */
export function epochOf(node: AnwansiNode): EpochView {
  const { rules, state } = node;
  const { header, map } = state().final;
  const { epochMs = 0, leastBond = 0n } = rules.genesis;
  const cursor = new StateCursor(map);
  const epoch = cursor.epoch();
  const own = state().rules.keys?.publicKey ?? null;
  const common = {
    lengthMs: epochMs,
    leastBond: String(leastBond),
    own: own === null ? null : hex(own),
    rules: readinessOf(node),
    at: header.height,
  };
  if (epoch === null) {
    const holders = rules.seats.map((seat) => ({ seat, owner: seat.publicKey, bond: 0n }));
    const seats = seatViews([holders], [], () => null);
    return { number: 0, ends: null, stake: stakeOf(holders), seats, ...common };
  }
  const { number, endMs } = epoch;
  const holders = holdersOf(cursor, epoch.seats);
  const { later, left } = foresee(
    holders,
    cursor.members(),
    cursor.changes(),
    expelledKeys(cursor),
  );
  const turn = (ahead: number) => turnOf(number + ahead, epoch, epochMs);
  const seats = seatViews([holders, ...later], left, turn);
  const ends = new Date(endMs).toISOString();
  const features = featuresOf(versionAt(header, rules.genesis));
  const stake = stakeOf(holders);
  return {
    number,
    ends,
    stake,
    seats,
    ...(requiresAdmission(cursor, rules.genesis) && { admissions: admissionsOf(cursor) }),
    ...(features.motions && { motions: motionsOf(cursor, { timeMs: header.timeMs, features }) }),
    ...common,
  };
}

function admissionsOf(cursor: StateCursor): NonNullable<EpochView['admissions']> {
  const { keys, needed } = admittedKeys(cursor);
  return { needed, keys: [...keys].map(([key, seats]) => ({ key, seats })) };
}

function motionsOf(cursor: StateCursor, terms: VoteTerms): NonNullable<EpochView['motions']> {
  const counts = motionCounts(cursor, terms);
  const identities = motionTargets(cursor, terms.features);
  const keysOf = Map.groupBy(identities.keys(), (key) => hex(identities.get(key)!));
  return {
    needed: quorum(cursor.members().length),
    requireAdmission: counts.get(null) ?? 0,
    expel: [...counts].flatMap(([key, seats]) =>
      key === null ? [] : [{ keys: keysOf.get(key)!, seats }],
    ),
    expelled: [...expelledKeys(cursor)],
  };
}

/** The estimated start of a later epoch. */
function turnOf(later: number, { number, endMs }: Epoch, epochMs: number): EpochSeat['joins'] {
  return { epoch: later, time: new Date(endMs + (later - number - 1) * epochMs).toISOString() };
}

/** The seats of the current epoch, with their current bonds. */
function holdersOf(cursor: StateCursor, digest: Uint8Array): readonly SeatHolding[] {
  const known = new Map<Hex, Omit<SeatHolding, 'seat'>>();
  for (const { key, owner, tokens: bond } of cursor.bonds()) known.set(hex(key), { owner, bond });
  for (const { seat, owner, bond } of cursor.members())
    known.set(hex(seat.publicKey), { owner, bond });
  return cursor
    .seats(digest)!
    .map((seat) => ({ seat, ...(known.get(hex(seat.publicKey)) ?? { owner: null, bond: 0n }) }));
}

/** Projects the members of the next epochs, assuming no new requests and that every seat stays active. */
function foresee(
  now: readonly SeatHolding[],
  members: readonly Member[],
  changes: readonly SeatChange[],
  expelled: ReadonlySet<Hex>,
): { readonly later: readonly (readonly Member[])[]; readonly left: readonly SeatChange[] } {
  const later = [members];
  let heard = now;
  let waiting = changes;
  while (waiting.length > 0 && later.length < foreseenCountMax) {
    const keys = new Set(heard.map(({ seat }) => hex(seat.publicKey)));
    const before = later
      .at(-1)!
      .map((one) =>
        keys.has(hex(one.seat.publicKey)) ? { ...one, missedViews: 0, rekeyed: false } : one,
      );
    const changed = changeMembers(before, waiting, () => false, 0, expelled);
    const isStill = before.every(({ missedViews }) => missedViews === 0);
    if (changed.left.length === waiting.length && isStill) break;
    heard = before;
    later.push(changed.members);
    waiting = changed.left;
  }
  return { later, left: waiting };
}

/** The cost of buying one more seat than consensus tolerates, starting with the cheapest. */
function stakeOf(holders: readonly SeatHolding[]): EpochView['stake'] {
  const seats = faultyMax(holders.length) + 1;
  const bonds = holders.map(({ bond }) => bond).sort((a, b) => (a < b ? -1 : a > b ? 1 : 0));
  return { seats, tokens: String(bonds.slice(0, seats).reduce((sum, bond) => sum + bond, 0n)) };
}

/**
 * Lists each seat once: the current seats in order, then the future ones.
 * @param epochs - The seats of this epoch and of the next ones.
 * @param left - Changes that are waiting for something other than time.
 */
function seatViews(
  epochs: readonly (readonly SeatHolding[])[],
  left: readonly SeatChange[],
  turn: (ahead: number) => EpochSeat['joins'],
): EpochSeat[] {
  const views = new Map<Hex, EpochSeat>();
  const view = ({ seat, owner, bond }: SeatHolding): EpochSeat => ({
    seat: null,
    key: hex(seat.publicKey),
    owner: owner === null ? null : hex(owner),
    bond: String(bond),
    joins: null,
    leaves: null,
  });
  for (const [ahead, holders] of epochs.entries()) {
    const here = new Set<Hex>();
    for (const [seat, holder] of holders.entries()) {
      const key = hex(holder.seat.publicKey);
      here.add(key);
      const known = views.get(key);
      if (known !== undefined) {
        // The seat leaves and rejoins later.
        if (known.leaves !== null && known.joins === null)
          views.set(key, { ...known, joins: turn(ahead) });
        continue;
      }
      const at = ahead === 0 ? { seat } : { joins: turn(ahead) };
      views.set(key, { ...view(holder), ...at });
    }
    for (const [key, one] of views)
      if (one.leaves === null && !here.has(key)) views.set(key, { ...one, leaves: turn(ahead) });
  }
  const someTime = { epoch: null, time: null };
  for (const change of left) {
    if (change.kind === 'join') {
      const one = view(change.member);
      views.set(one.key as Hex, { ...one, joins: someTime });
    } else {
      const one = views.get(hex(change.key));
      if (one?.leaves === null) views.set(hex(change.key), { ...one, leaves: someTime });
    }
  }
  return [...views.values()];
}

/** The seats that an account owns, in this epoch or a later one. */
export function seatsOwnedBy({ seats }: EpochView, account: Uint8Array): readonly EpochSeat[] {
  return seats.filter(({ owner }) => owner === hex(account));
}

/** All bonds of an account, and when they are returned. */
export function bondsOf(cursor: StateCursor, view: EpochView, account: Uint8Array): BondView[] {
  const epoch = cursor.epoch();
  if (epoch === null) return [];
  const changes = cursor.changes();
  const joining = changes.flatMap((change) => (change.kind === 'join' ? [change.member] : []));
  const isOwn = ({ owner }: Pick<Member, 'owner'>): boolean => sameBytes(owner, account);
  const staked = [...cursor.members(), ...joining].filter(isOwn).map(({ seat, bond }): BondView => {
    const key = hex(seat.publicKey);
    const tokens = String(bond);
    const { joins = null, leaves = null } = view.seats.find((one) => one.key === key) ?? {};
    // A seat that changes its keys keeps its bond, although the old key leaves.
    const isRekeyed = changes.some((one) => one.kind === 'rekey' && hex(one.key) === key);
    if (leaves === null || isRekeyed)
      return { key, tokens, state: joins === null ? 'staked' : 'joining', returns: null };
    const returns =
      leaves.epoch === null ? leaves : turnOf(leaves.epoch + heldEpochCount, epoch, view.lengthMs);
    return { key, tokens, state: 'leaving', returns };
  });
  const held = cursor
    .bonds()
    .filter(isOwn)
    .map(
      ({ key, tokens, until }): BondView => ({
        key: hex(key),
        tokens: String(tokens),
        state: view.seats.some((one) => one.key === hex(key)) ? 'leaving' : 'held',
        returns: turnOf(until + 1, epoch, view.lengthMs),
      }),
    );
  return [...staked, ...held].filter(({ tokens }) => tokens !== '0');
}
