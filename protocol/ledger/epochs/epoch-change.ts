/**
 * Epochs: periods of the chain with one set of seats, in networks whose genesis allows seats to change.
 *
 * - An epoch ends with the first block after `epochMs` of chain time, its *closing block*.
 * - A *member* is a seat together with its owner (an account) and its *bond*: tokens that are slashed
 *   if the seat signs two conflicting messages (`evidence.ts`).
 * - A *change* is an owner's request to join, to leave, or to replace a seat's keys. Changes wait
 *   until the next epoch begins, when the members of the epoch after that are chosen (`members.ts`).
 *   This way, keys are fixed before any randomness that they could be chosen to exploit, and a new
 *   validator has one epoch to catch up.
 * - A *motion* is a vote of the members, to require admission or to expel a seat (`motions.ts`).
 *
 * This file tracks which seats a block has, and what changes when an epoch begins. The stored formats
 * are in `../epoch-record.ts`, and the rules in spec/protocol/epochs.md.
 */
import { assert, mark } from '../../assert.ts';
import { type Hex, hex, sameBytes } from '../../bytes.ts';
import { leaderOf } from '../../consensus/seats.ts';
import type { Digest } from '../../crypto/hash.ts';
import { versionAt } from '../../versions.ts';
import { type ChainState, inVersion, type LedgerRules } from '../chain.ts';
import type { BlockContext } from '../context.ts';
import { type Epoch, heldEpochCount, type Member } from '../epoch-record.ts';
import { hasEpochs, type Seat, seatSetCodec, seatSetHash } from '../genesis.ts';
import type { JobPlan } from '../job-record.ts';
import { StateCursor } from '../state.ts';
import { changeMembers, type MemberChanges, missedViewsMax, unheard } from './members.ts';
import { expelledKeys } from './motion-store.ts';
import { pruneMotions } from './motions.ts';
import { switchedIn } from './switch.ts';

/** How many rounds of an epoch's last views are examined. This is more than needed to detect silence. */
const countedRounds = 8;

/**
 * The rules for a child of `parent` that claims to be in epoch `number`, or null if it cannot be. A
 * closing block has children in two epochs: the first block of the next epoch, and the blocks of its
 * own epoch that only help to finalize it.
 * @see spec/protocol/epochs.md G2, G3, G4
 */
export function rulesOnParent(
  parent: ChainState,
  number: number,
  given: LedgerRules,
): LedgerRules | null {
  const rules = inVersion(given, versionAt(parent.header, given.genesis));
  if (!hasEpochs(given)) return number === given.epoch ? rules : null;
  const cursor = new StateCursor(parent.map);
  const epoch = cursor.epoch()!;
  if (number === epoch.number) {
    mark('G2');
    return inEpoch(rules, cursor, number, epoch.seats, epoch.leaderSeed);
  }
  if (number !== epoch.number + 1 || epoch.closed !== parent.header.height) {
    mark('G4');
    return null;
  }
  mark('G3');
  return inEpoch(rules, cursor, number, epoch.next, parent.header.beacon);
}

function inEpoch(
  rules: LedgerRules,
  cursor: StateCursor,
  number: number,
  digest: Uint8Array,
  leaderSeed: Uint8Array,
): LedgerRules {
  if (number === rules.epoch && sameBytes(leaderSeed, rules.leaderSeed)) return rules;
  const seats = cursor.seats(digest);
  assert(seats !== null, 'the seats of an epoch are in its state');
  return {
    ...rules,
    epoch: number,
    seats,
    seatSet: digest as Digest,
    leaderSeed: leaderSeed as Digest,
  };
}

/**
 * Whether the epoch ended at or before this block. Later blocks only serve to finalize the closing
 * block.
 */
export function isClosed({ map }: Pick<ChainState, 'map'>): boolean {
  let closed = closedMaps.get(map);
  if (closed === undefined) {
    closed = (new StateCursor(map).epoch()?.closed ?? null) !== null;
    closedMaps.set(map, closed);
  }
  return closed;
}

// Cached, because a replica checks this at every step.
const closedMaps = new WeakMap<ChainState['map'], boolean>();

/** The seats from which a job was drawn. Later waves draw from the same seats, even in a later epoch. */
export function seatsOf(
  cursor: StateCursor,
  { seatSetHash: digest }: Pick<JobPlan, 'seatSetHash'>,
  rules: LedgerRules,
): readonly Seat[] {
  if (sameBytes(digest, rules.seatSet)) return rules.seats;
  const seats = cursor.seats(digest);
  assert(seats !== null, 'the seats of an open job are kept');
  return seats;
}

/**
 * Begins an epoch at its first block: chooses the members of the following epoch, returns bonds, and
 * removes seat sets that are no longer needed.
 * @see spec/protocol/epochs.md G5 to G9
 */
export function beginEpoch(cursor: StateCursor, block: BlockContext, rules: LedgerRules): void {
  const before = cursor.epoch();
  if (before === null || before.closed === null) return;
  mark('G5');
  const number = before.number + 1;
  assert(number === rules.epoch, 'a closed epoch is followed by the next');
  showSeats(cursor, before, rules.seats);
  const isExcused = rules.features.guardedSeats && excusesSilence(cursor, before, block);
  const isSilent = ({ missedViews }: Member): boolean =>
    !isExcused && missedViews >= missedViewsMax;
  const heard = withMissedViews(cursor, before, block, rules.network, isExcused);
  const { members, gone, renamed, left } = changeMembers(
    heard,
    cursor.changes(),
    isSilent,
    number + 1,
    expelledKeys(cursor),
  );
  const seats = members.map(({ seat }) => seat);
  // A seat set that recurs gets a new hash; otherwise a proof could skip the epochs in between.
  const stay = sameBytes(seatSetCodec.encode(seats), seatSetCodec.encode(rules.seats));
  const next = stay ? rules.seatSet : seatSetHash(number + 1, seats);
  cursor.setMembers(members);
  cursor.setChanges(left);
  cursor.setSeats(next, seats);
  cursor.setEpoch({
    number,
    height: block.height,
    view: block.view,
    closed: null,
    endMs: block.timeMs + rules.genesis.epochMs!,
    leaderSeed: rules.leaderSeed,
    seats: rules.seatSet,
    next,
  });
  holdBonds(cursor, number, gone, renamed);
  keepSets(cursor, number, next);
  if (rules.features.motions)
    pruneMotions(cursor, { timeMs: block.timeMs, features: rules.features });
}

/** Updates the `seat/` entries of the state to the seats of the new epoch. */
function showSeats(cursor: StateCursor, { seats: digest }: Epoch, seats: readonly Seat[]): void {
  const before = cursor.seats(digest)!;
  const count = Math.max(before.length, seats.length);
  for (let index = 0; index < count; index++)
    if (before[index] === undefined || seats[index] !== before[index])
      cursor.setSeat(index, seats[index] ?? null);
}

/** The number of epochs that operators have to upgrade their nodes after a change of the rules. */
const graceEpochCount = 2;

/**
 * Whether an epoch is unreliable evidence of which seats are silent. A third of the seats can make the
 * views of all other seats time out.
 * @see spec/protocol/epochs.md F7
 */
function excusesSilence(cursor: StateCursor, epoch: Epoch, { parent }: BlockContext): boolean {
  mark('F7');
  const switched = switchedIn(cursor).get();
  if (switched !== null && epoch.number < switched + graceEpochCount) return true;
  const views = parent.view - epoch.view + 1;
  return 3 * (views - (parent.height - epoch.height + 1)) > views;
}

/**
 * For each member that had no block in the last epoch, counts the views that it led.
 * @see spec/protocol/epochs.md G6
 */
function withMissedViews(
  cursor: StateCursor,
  { number: epoch, seats: digest, view, leaderSeed }: Epoch,
  { parent }: BlockContext,
  network: Digest,
  isExcused: boolean,
): readonly Member[] {
  mark('G6');
  const seats = cursor.seats(digest)!;
  const heard = new Set(cursor.heard());
  cursor.setHeard([]);
  const led = new Map<number, number>();
  const first = Math.max(view, parent.view + 1 - countedRounds * seats.length);
  for (let at = first; at <= parent.view && heard.size < seats.length; at++) {
    const question = { network, leaderSeed: leaderSeed as Digest, epoch, view: at };
    const leader = leaderOf({ ...question, seats: seats.length });
    led.set(leader, (led.get(leader) ?? 0) + 1);
  }
  const places = new Map(seats.map(({ publicKey }, place) => [hex(publicKey), place]));
  return cursor.members().map((member) => {
    const place = places.get(hex(member.seat.publicKey));
    if (place === undefined) return member;
    if (heard.has(place)) return { ...member, missedViews: 0, rekeyed: false };
    const missed = member.missedViews + (led.get(place) ?? 0);
    const most = isExcused ? Math.max(member.missedViews, unheard) : missed;
    return { ...member, missedViews: Math.min(missed, most) };
  });
}

/** @see spec/protocol/epochs.md G7, G8 */
function holdBonds(
  cursor: StateCursor,
  number: number,
  gone: MemberChanges['gone'],
  renamed: MemberChanges['renamed'],
): void {
  const held = cursor.bonds().filter(({ owner, tokens, until }) => {
    if (until >= number) return true;
    mark('G7');
    cursor.setTokens(owner, cursor.tokens(owner) + tokens);
    return false;
  });
  for (const { seat, owner, bond: tokens } of gone) {
    mark('G8');
    held.push({ key: seat.publicKey, owner, tokens, until: number + heldEpochCount, heir: null });
  }
  for (const { member, heir } of renamed) {
    const { seat, owner } = member;
    const until = number + heldEpochCount;
    held.push({ key: seat.publicKey, owner, tokens: 0n, until, heir });
  }
  cursor.setBonds(held);
}

/** @see spec/protocol/epochs.md G9 */
function keepSets(cursor: StateCursor, number: number, next: Digest): void {
  const open = new Set<Hex>();
  for (const id of cursor.open()) {
    const plan = cursor.job(id)?.plan ?? null;
    if (plan !== null) open.add(hex(plan.seatSetHash));
  }
  const sets = [
    ...cursor.sets().filter(({ seats }) => !sameBytes(seats, next)),
    { seats: next, epoch: number + 1 },
  ];
  cursor.setSets(
    sets.filter(({ seats, epoch }) => {
      if (epoch + heldEpochCount >= number || open.has(hex(seats))) return true;
      mark('G9');
      cursor.setSeats(seats, null);
      return false;
    }),
  );
}

/**
 * Records the block's proposer, and closes the epoch if its time is up. @see spec/protocol/epochs.md
 * G16
 */
export function endEpoch(cursor: StateCursor, { height, timeMs, proposer }: BlockContext): void {
  const epoch = cursor.epoch();
  if (epoch === null) return;
  const heard = cursor.heard();
  if (!heard.includes(proposer)) cursor.setHeard([...heard, proposer]);
  if (timeMs < epoch.endMs) return;
  mark('G16');
  cursor.setEpoch({ ...epoch, closed: height });
}
