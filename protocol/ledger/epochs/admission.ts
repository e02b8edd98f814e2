/** Admission of new seats, in networks where a quorum of the members must approve each newcomer. */
import type { ActionOf } from '../../account/transaction.ts';
import { code, mark } from '../../assert.ts';
import { type Hex, hex, sameBytes, utf8 } from '../../bytes.ts';
import { codec } from '../../codec/codec.ts';
import { fixedBytes, list, struct } from '../../codec/schema.ts';
import { quorum } from '../../consensus/seats.ts';
import { publicKeyBytes, seatCountMax } from '../../params.ts';
import type { LedgerRules } from '../chain.ts';
import type { Genesis } from '../genesis.ts';
import type { StateCursor } from '../state.ts';
import { motionStore, votingOwners } from './motion-store.ts';

/** Maximum pending admissions per owner. Admitting one more newcomer replaces the oldest. */
export const admittedCountMax = 8;

const keyShape = fixedBytes(publicKeyBytes);
const admissionsCodec = codec(
  'admissions',
  2 * 1024 * 1024,
  list(struct({ owner: keyShape, keys: list(keyShape, admittedCountMax, 1) }), seatCountMax),
);

/** For each owner, the keys of the seats that it has admitted. */
export function admissions(cursor: StateCursor) {
  return cursor.place(admissionsCodec, utf8('admissions'));
}

export function requiresAdmission(cursor: StateCursor, { admits }: Genesis): boolean {
  return admits === true || motionStore(cursor).restricted.get() === true;
}

/** @see spec/protocol/epochs.md F10 */
export function admitSeat(
  cursor: StateCursor,
  owner: Uint8Array,
  { key }: ActionOf<'admit'>,
  { genesis }: LedgerRules,
): string | null {
  if (!requiresAdmission(cursor, genesis)) return code('F10', 'SEATS_OPEN');
  const owners = votingOwners(cursor);
  if (!owners.has(hex(owner))) return code('F10', 'SEAT_UNKNOWN');
  const all = (admissions(cursor).get() ?? []).filter((one) => owners.has(hex(one.owner)));
  const own = all.find((one) => sameBytes(one.owner, owner));
  const keys = [...(own?.keys ?? []).filter((one) => !sameBytes(one, key)), key];
  mark('F10');
  admissions(cursor).set([
    ...all.filter((one) => one !== own),
    { owner, keys: keys.slice(-admittedCountMax) },
  ]);
  return null;
}

/** How many members have admitted each newcomer (by key), and how many are needed. */
export function admittedKeys(cursor: StateCursor): {
  readonly keys: ReadonlyMap<Hex, number>;
  readonly needed: number;
} {
  const members = cursor.members();
  const owned = votingOwners(cursor);
  const keys = new Map<Hex, number>();
  for (const list of admissions(cursor).get() ?? []) {
    const seats = owned.get(hex(list.owner));
    if (seats !== undefined)
      for (const key of list.keys) keys.set(hex(key), (keys.get(hex(key)) ?? 0) + seats);
  }
  return { keys, needed: quorum(members.length) };
}

/**
 * Consumes a newcomer's admission. Returns null, or a refusal code if it has not been admitted.
 * @see spec/protocol/epochs.md F11
 */
export function takeAdmission(cursor: StateCursor, key: Uint8Array): string | null {
  const { keys, needed } = admittedKeys(cursor);
  if ((keys.get(hex(key)) ?? 0) < needed) return code('F11', 'SEAT_NOT_ADMITTED');
  dropAdmissions(cursor, (one) => sameBytes(one, key));
  return null;
}

export function dropAdmissions(cursor: StateCursor, isDropped: (key: Uint8Array) => boolean): void {
  const left = (admissions(cursor).get() ?? [])
    .map(({ owner, keys }) => ({ owner, keys: keys.filter((one) => !isDropped(one)) }))
    .filter(({ keys }) => keys.length > 0);
  admissions(cursor).set(left.length === 0 ? null : left);
}
