/** An account's actions on seats: join, leave, replace keys, transfer ownership, and accuse. */

import type { ActionOf } from '../../account/transaction.ts';
import { code, mark } from '../../assert.ts';
import { hex, sameBytes } from '../../bytes.ts';
import type { LedgerRules } from '../chain.ts';
import { pricingOf } from '../contract-calls.ts';
import { heldEpochCount, joinCountMax, type Member, type SeatChange } from '../epoch-record.ts';
import type { Seat } from '../genesis.ts';
import type { StateCursor } from '../state.ts';
import { requiresAdmission, takeAdmission } from './admission.ts';
import { offenderOf } from './evidence.ts';
import { unheard } from './members.ts';
import { expelledKeys } from './motion-store.ts';

/**
 * Requests a seat and stakes a bond. If too many newcomers are waiting, the one with the lowest bond
 * is dropped and refunded.
 * @see spec/protocol/epochs.md G20 to G22, G24, G25
 */
export function joinSeats(
  cursor: StateCursor,
  owner: Uint8Array,
  { seat, bond }: ActionOf<'join'>,
  rules: LedgerRules,
): string | null {
  if (cursor.epoch() === null) return code('G20', 'SEATS_FIXED');
  if (!pricingOf(rules).mayJoin(bond, rules.genesis.leastBond ?? 0n))
    return code('G21', 'SEAT_BOND_TOO_LOW');
  const fault =
    keyFault(cursor, seat) ??
    (requiresAdmission(cursor, rules.genesis) ? takeAdmission(cursor, seat.publicKey) : null);
  if (fault !== null) return fault;
  const tokens = cursor.tokens(owner);
  if (tokens < bond) return code('G24', 'TRANSACTION_TOKENS');
  const changes = cursor.changes();
  const waiting = changes.flatMap((change) => (change.kind === 'join' ? [change] : []));
  let dropped: (typeof waiting)[number] | null = null;
  if (waiting.length >= joinCountMax) {
    // Among equal bonds, drop the most recent.
    dropped = waiting.reduce((least, one) => (one.member.bond <= least.member.bond ? one : least));
    if (dropped.member.bond >= bond) return code('G25', 'SEATS_FULL');
    const { owner: other, bond: back } = dropped.member;
    cursor.setTokens(owner, tokens - bond);
    cursor.setTokens(other, cursor.tokens(other) + back);
  } else cursor.setTokens(owner, tokens - bond);
  const join: SeatChange = {
    kind: 'join',
    member: { seat, owner, bond, missedViews: unheard, standsUntil: 0, rekeyed: false },
  };
  cursor.setChanges([...changes.filter((change) => change !== dropped), join]);
  return null;
}

/** Returns why these keys cannot be used for a new seat, or null. @see spec/protocol/epochs.md G22 */
function keyFault(cursor: StateCursor, { publicKey, vrfPublicKey }: Seat): string | null {
  const known = [
    ...cursor.members().map((member) => member.seat),
    ...cursor.changes().flatMap((change) => {
      if (change.kind === 'join') return [change.member.seat];
      return change.kind === 'rekey' ? [change.seat] : [];
    }),
  ];
  const isKnown =
    // Evidence against a key must lead to the seat that used it.
    cursor.bonds().some(({ key }) => sameBytes(key, publicKey)) ||
    known.some(
      (one) => sameBytes(one.publicKey, publicKey) || sameBytes(one.vrfPublicKey, vrfPublicKey),
    );
  return isKnown ? code('G22', 'SEAT_KEY_USED') : null;
}

/** Looks up a member that an account owns by its seat key, or returns the code of a refusal. */
function owned(cursor: StateCursor, owner: Uint8Array, key: Uint8Array): Member | string {
  if (cursor.epoch() === null) return code('G20', 'SEATS_FIXED');
  const member = cursor.members().find(({ seat }) => sameBytes(seat.publicKey, key));
  if (member === undefined) return code('G26', 'SEAT_UNKNOWN');
  if (expelledKeys(cursor).has(hex(key))) return code('G55', 'SEAT_EXPELLED');
  return sameBytes(member.owner, owner) ? member : code('G27', 'SEAT_OF_ANOTHER');
}

/** The pending changes, without the owner's requests for this seat. */
export function withoutRequests(cursor: StateCursor, key: Uint8Array): readonly SeatChange[] {
  return cursor
    .changes()
    .filter((one) => one.kind === 'join' || one.kind === 'convict' || !sameBytes(one.key, key));
}

/** @see spec/protocol/epochs.md G23, G28 */
export function leaveSeats(
  cursor: StateCursor,
  owner: Uint8Array,
  { key }: ActionOf<'leave'>,
): string | null {
  const changes = cursor.changes();
  const join = changes.find(
    (one) =>
      one.kind === 'join' &&
      sameBytes(one.member.seat.publicKey, key) &&
      sameBytes(one.member.owner, owner),
  );
  if (join?.kind === 'join') {
    mark('G23');
    cursor.setTokens(owner, cursor.tokens(owner) + join.member.bond);
    cursor.setChanges(changes.filter((one) => one !== join));
    return null;
  }
  const member = owned(cursor, owner, key);
  if (typeof member === 'string') return member;
  mark('G28');
  cursor.setChanges([...withoutRequests(cursor, key), { kind: 'leave', key }]);
  return null;
}

/** @see spec/protocol/epochs.md G29 */
export function rekeySeat(
  cursor: StateCursor,
  owner: Uint8Array,
  { key, seat }: ActionOf<'rekey'>,
): string | null {
  const member = owned(cursor, owner, key);
  if (typeof member === 'string') return member;
  const fault = keyFault(cursor, seat);
  if (fault !== null) return fault;
  mark('G29');
  cursor.setChanges([...withoutRequests(cursor, key), { kind: 'rekey', key, seat }]);
  return null;
}

/** @see spec/protocol/epochs.md G30 */
export function entrustSeat(
  cursor: StateCursor,
  owner: Uint8Array,
  { key, to }: ActionOf<'entrust'>,
): string | null {
  const member = owned(cursor, owner, key);
  if (typeof member === 'string') return member;
  mark('G30');
  // The previous owner's requests are canceled.
  cursor.setChanges(withoutRequests(cursor, key));
  cursor.setMembers(cursor.members().map((one) => (one === member ? { ...one, owner: to } : one)));
  return null;
}

/** The key that is liable for what `key` signed: the same seat's current key, or its key when it left. */
function currentKey(cursor: StateCursor, key: Uint8Array): Uint8Array {
  const bonds = cursor.bonds();
  let last = key;
  // Each step leads to a later key, so there are no more steps than entries.
  for (let step = 0; step < bonds.length; step++) {
    const heir = bonds.find((bond) => sameBytes(bond.key, last))?.heir ?? null;
    if (heir === null) break;
    last = heir;
  }
  return last;
}

/**
 * Slashes the bond of a seat that signed conflicting messages, and schedules the seat's removal.
 * @see spec/protocol/epochs.md G31 to G36
 */
export function accuseSeat(
  cursor: StateCursor,
  account: Uint8Array,
  evidence: ActionOf<'accuse'>,
  rules: LedgerRules,
): string | null {
  const epoch = cursor.epoch();
  if (epoch === null) return code('G20', 'SEATS_FIXED');
  const offender = offenderOf(cursor, evidence, rules);
  if (typeof offender === 'string') return offender;
  const { lastEpoch } = offender;
  const key = currentKey(cursor, offender.key);
  if (lastEpoch + heldEpochCount < epoch.number) return code('G33', 'EVIDENCE_TOO_OLD');
  const changes = cursor.changes();
  if (changes.some((change) => change.kind === 'convict' && sameBytes(change.key, key)))
    return code('G34', 'EVIDENCE_KNOWN');
  const members = cursor.members();
  const member = members.find(({ seat }) => sameBytes(seat.publicKey, key));
  const held = cursor.bonds().find((bond) => sameBytes(bond.key, key));
  let lost = held?.tokens ?? 0n;
  if (member === undefined && lost === 0n) return code('G34', 'EVIDENCE_KNOWN');
  if (held !== undefined)
    cursor.setBonds(cursor.bonds().map((bond) => (bond === held ? { ...bond, tokens: 0n } : bond)));
  if (member !== undefined) {
    mark('G35');
    lost += member.bond;
    cursor.setMembers(members.map((one) => (one === member ? { ...one, bond: 0n } : one)));
    cursor.setChanges([...changes, { kind: 'convict', key }]);
  }
  mark('G36');
  cursor.setTokens(account, cursor.tokens(account) + pricingOf(rules).reward(lost));
  return null;
}
