/** Decides when our seat runs a certificate lane: only if the seats before it would not be enough. */
import { mark, present } from '../../assert.ts';
import { type Hex, hex, sameBytes } from '../../bytes.ts';
import type { LaneCertificate } from '../../job/statement.ts';
import { enoughPrefix } from '../../lane/certified/lane.ts';
import { isDisconnected } from '../connections.ts';
import { dutyKey } from '../duty.ts';
import type { Duty } from '../effect.ts';
import type { ReplicaState } from '../state.ts';
import { type OwnRole, stragglerName, type Voting } from './state.ts';

/** After the first vote, the other seats get at least this many milliseconds. */
export const waitMsMin = 40;
/** A seat is doubted at this many strikes. Being passed over is one, and a dissent is all of them. */
const strikeCountMax = 2;
/** Every seat starts once this part of a lane's life has passed. */
const lifeParts = 3;

/** Learns from a certificate in a valid block which seats to doubt. @see spec/protocol/voting.md VT3 */
export function noteStrikes(
  { votings: { strikes } }: ReplicaState,
  { rules: { order }, seats }: Voting,
  { result }: LaneCertificate,
): void {
  if (result.kind !== 'claim') return;
  mark('VT3');
  const keyOf = (seat: number): Hex => hex(seats[seat]!.publicKey);
  const voters = new Set(result.voters.map(({ seat }) => seat));
  for (const seat of order.slice(0, order.indexOf(result.voters.at(-1)!.seat) + 1))
    strikes.set(keyOf(seat), voters.has(seat) ? 0 : (strikes.get(keyOf(seat)) ?? 0) + 1);
  for (const { seat } of result.dissents) strikes.set(keyOf(seat), strikeCountMax);
}

/** Selects the seats that may still vote for the leading claim. */
function hopefulSeats(
  state: ReplicaState,
  { votes, seats }: Voting,
  own: OwnRole,
): (seat: number) => boolean {
  const isDoubted = (seat: number): boolean => {
    const key = hex(seats[seat]!.publicKey);
    return (state.votings.strikes.get(key) ?? 0) >= strikeCountMax || isDisconnected(state, key);
  };
  const support = new Map<Hex, number>();
  for (const [seat, { answer }] of votes)
    if (answer.kind === 'claim' && !isDoubted(seat))
      support.set(hex(answer.name), (support.get(hex(answer.name)) ?? 0) + 1);
  const leading = [...support].sort((a, b) => b[1] - a[1])[0]?.[0];
  return (seat) => {
    // We count ourselves, so a seat that others doubt still starts, and can clear their doubt.
    if (seat === own.duty.seat) return true;
    if (isDoubted(seat)) return false;
    const answer = votes.get(seat)?.answer;
    return answer === undefined || (answer.kind === 'claim' && hex(answer.name) === leading);
  };
}

/** The hopeful seats that should be running. If no prefix of the order is enough, all of them should. */
function wantedSeats(
  { rules }: Voting,
  isHopeful: (seat: number) => boolean,
  extra: number,
): readonly number[] {
  return rules.order
    .slice(0, enoughPrefix(rules, isHopeful, extra) ?? rules.seats)
    .filter(isHopeful);
}

/** Asks for more seats if those that should be running are late. @see spec/protocol/voting.md VT4 */
function extend(
  { now, votings }: ReplicaState,
  voting: Voting,
  own: OwnRole,
  wanted: readonly number[],
): void {
  const { at } = own;
  const awaited = wanted.filter((seat) => voting.votes.get(seat)?.answer.kind !== 'claim');
  if (own.waitMs === null && awaited.length < wanted.length) {
    const recent = votings.finalityMs.toSorted((a, b) => a - b);
    own.waitMs = Math.max(waitMsMin, now - at.drawn, recent[recent.length >> 1] ?? 0);
    at.extend = now + own.waitMs;
  }
  // Their certificate needs one more hop.
  if (own.waitMs !== null && awaited.length === 0 && !own.hasAllVotes) {
    own.hasAllVotes = true;
    at.extend = now + own.waitMs;
  }
  const everyoneAt = at.drawn + Math.floor(own.lifeMs / lifeParts);
  at.extend = Math.min(at.extend, everyoneAt);
  if (now < at.extend) return;
  mark('VT4');
  // Without any vote, the task may just be long, so nothing shows how many seats have failed.
  const added =
    own.waitMs === null ? own.extra + 1 : Math.max(own.extra + 1, awaited.length - own.extra);
  own.extra =
    now >= everyoneAt ? voting.rules.seats : Math.min(own.extra + added, voting.rules.seats);
  if (own.waitMs !== null) own.waitMs *= 2;
  at.extend = Math.min(now + (own.waitMs ?? now - at.drawn), everyoneAt);
}

/** Whether more seats can still be asked for. */
export function canExtend({ rules, certificate }: Voting, { extra }: OwnRole): boolean {
  return certificate === null && extra < rules.seats;
}

/** Whether other work of our seat goes first. @see spec/protocol/voting.md VT5, VT6 */
function isOccupied({ votings }: ReplicaState, voting: Voting, own: OwnRole): boolean {
  const { rules } = voting;
  if (own.extra === 0 && votings.stragglers.has(stragglerName(voting))) return true;
  if (own.place < rules.perLane || rules.lanes === 1) return false;
  mark('VT5');
  return [...votings.lanes.values()].some(
    (other) => other.own?.execution === 'running' && sameBytes(other.rules.job, rules.job),
  );
}

/** Another lane of the same job. */
function laneOf(
  { votings }: ReplicaState,
  { draw, rules }: Voting,
  lane: number,
): Voting | undefined {
  return votings.lanes.get(dutyKey(draw.drawId, rules.job, lane));
}

/** The seats that should be running a lane, if we have a seat in it. */
function runningSeats(state: ReplicaState, voting: Voting): readonly number[] {
  const own = present(voting.own, 'our part in a lane of a job that we have a seat in');
  return wantedSeats(voting, hopefulSeats(state, voting, own), own.extra);
}

/**
 * Whether a lane of parts would save its group time. It cannot if it needs a seat that merges.
 * @see spec/protocol/parts.md PT13
 */
function canHelp(state: ReplicaState, part: Voting): boolean {
  mark('PT13');
  const group = laneOf(state, part, 0);
  if (group === undefined || group.certificate !== null) return false;
  const merging = runningSeats(state, group);
  return runningSeats(state, part).every((seat) => !merging.includes(seat));
}

/** Tells the execution of a group which lanes of parts to wait for. */
function dutyOf(state: ReplicaState, voting: Voting, { duty }: OwnRole): Duty {
  if (duty.lane > 0) return duty;
  const awaitedLanes = Array.from({ length: duty.lanes }, (_, lane) => lane).filter((lane) => {
    const part = laneOf(state, voting, lane);
    return part?.rules.isOptional === true && (part.certificate !== null || canHelp(state, part));
  });
  return awaitedLanes.length > 0 ? { ...duty, awaitedLanes } : duty;
}

/** Starts our execution of a lane without a certificate, if it is needed. @see spec/protocol/voting.md VT2 */
export function considerStart(state: ReplicaState, voting: Voting, own: OwnRole): void {
  const isHopeful = hopefulSeats(state, voting, own);
  if (canExtend(voting, own)) extend(state, voting, own, wantedSeats(voting, isHopeful, own.extra));
  const isRestart = own.at.restart !== null && state.now >= own.at.restart;
  if (!isRestart) {
    if (own.execution !== 'unstarted') return;
    mark('VT2');
    const isWanted = wantedSeats(voting, isHopeful, own.extra).includes(own.duty.seat);
    if (!isWanted || isOccupied(state, voting, own)) return;
  }
  own.at.restart = null;
  if (voting.rules.isOptional && !canHelp(state, voting)) return;
  own.execution = 'running';
  state.effects.push({ kind: 'execute', duty: dutyOf(state, voting, own) });
}
