/** Applies one ordered statement to a hidden lane, or returns why it is refused. */

import { AssertionError, code, mark } from '../assert.ts';
import { sameBytes } from '../bytes.ts';
import {
  type Commit,
  claimName,
  type Name,
  nameCommit,
  type Publish,
  type Statement,
} from '../job/statement.ts';
import { blobCid } from '../merkle/blob.ts';
import { inlineValueBytesMax } from '../params.ts';
import { laneFuelMax } from './common.ts';
import type { LaneRules, LaneState, Slot } from './lane.ts';
import { closeCommits, isComplete } from './phases.ts';
import { fitting, isEnough } from './votes.ts';

/** The lane with the statement applied, or the code of the refusal. */
export type Ordered<Lane = LaneState> =
  | { readonly ok: true; readonly lane: Lane }
  | { readonly ok: false; readonly code: string };

/** The block that orders a statement. */
export type OrderedAt = { readonly height: number; readonly timeMs: number };

/**
 * Orders one statement. Its job, lane and signature have been checked by the caller.
 * @see spec/protocol/lanes.md H5 to H11
 */
export function orderStatement(
  lane: LaneState,
  rules: LaneRules,
  statement: Statement,
  message: Uint8Array,
  at: OrderedAt,
): Ordered {
  if (lane.outcome !== 'open') return refused('H5', 'LANE_CLOSED');
  const { seat, wave: number, kind } = statement;
  const place = lane.slots.findIndex((slot) => slot.wave === number && slot.seat === seat);
  if (place < 0 || !sameBytes(lane.waves[number]!.drawId, statement.drawId))
    return refused('H5', 'LANE_NOT_DRAWN');
  const changed = applied(lane, rules, place, statement, at);
  if (typeof changed === 'string') return { ok: false, code: changed };
  const entry = { kind, seat, wave: number, height: at.height, message };
  return { ok: true, lane: { ...changed, log: [...changed.log, entry] } };
}

function applied(
  lane: LaneState,
  rules: LaneRules,
  place: number,
  statement: Statement,
  at: OrderedAt,
): LaneState | string {
  const slot = lane.slots[place]!;
  switch (statement.kind) {
    case 'commit':
      return commit(lane, place, slot, statement);
    case 'abstain':
      if (slot.commit !== null) return code('H7', 'LANE_COMMITTED');
      if (slot.abstained !== null) return code('H7', 'LANE_KNOWN');
      return withSlot(lane, place, { ...slot, abstained: statement.class });
    case 'name':
      return giveName(lane, rules, place, slot, statement, at);
    case 'publish':
      return publish(lane, rules, slot, statement);
    default:
      throw new AssertionError('the ledger refuses statements of other rules');
  }
}

function commit(
  lane: LaneState,
  place: number,
  slot: Slot,
  { digest }: Commit,
): LaneState | string {
  if (slot.abstained !== null) return code('H6', 'LANE_ABSTAINED');
  if (lane.waves[slot.wave]!.commitClose !== null) return code('H6', 'LANE_COMMIT_LATE');
  if (slot.commit === null) return withSlot(lane, place, { ...slot, commit: digest });
  if (sameBytes(slot.commit, digest) || slot.equivocated) return code('H6', 'LANE_KNOWN');
  return withSlot(lane, place, { ...slot, equivocated: true });
}

/** The first name of a round closes its commits, which is allowed only if no seat would be left out. */
function giveName(
  lane: LaneState,
  rules: LaneRules,
  place: number,
  slot: Slot,
  statement: Name,
  at: OrderedAt,
): LaneState | string {
  if (slot.name !== null) return code('H8', 'LANE_KNOWN');
  if (slot.equivocated) return code('H8', 'LANE_EQUIVOCATED');
  if (slot.commit === null || !sameBytes(slot.commit, nameCommit(statement)))
    return code('H8', 'LANE_REVEAL_MISMATCH');
  let open = lane;
  if (lane.waves[slot.wave]!.commitClose === null) {
    if (!isComplete(lane, rules)) return code('H9', 'LANE_REVEAL_EARLY');
    open = closeCommits(lane, rules, at);
  }
  const known = open.names.findIndex((name) => sameBytes(name, statement.name));
  const name = known < 0 ? open.names.length : known;
  const names = known < 0 ? [...open.names, statement.name] : open.names;
  return withSlot({ ...open, names }, place, { ...slot, name, proof: statement.proof });
}

/** Whether a claim has no more fuel than its lane allows, and comes with the value that the ledger needs. */
export function fitsLane(
  rules: LaneRules,
  { claim, value }: Pick<Publish, 'claim' | 'value'>,
): boolean {
  const { needsValue = false } = rules;
  const hasValue =
    value === null
      ? !needsValue || claim.valueCid === null
      : (needsValue || value.length <= inlineValueBytesMax) &&
        claim.valueCid !== null &&
        sameBytes(blobCid(value), claim.valueCid);
  return hasValue && claim.mapFuel <= laneFuelMax(rules);
}

/** A claim may be published only once it can be accepted; otherwise other seats could copy it. */
function publish(
  lane: LaneState,
  rules: LaneRules,
  slot: Slot,
  { claim, value }: Publish,
): LaneState | string {
  if (!fitsLane(rules, { claim, value })) return code('H10', 'LANE_VALUE_MISMATCH');
  const digest = claimName(rules.job, rules.lane, claim);
  const name = lane.names.findIndex((one) => sameBytes(one, digest));
  if (lane.published.some((one) => one.name === name)) return code('H10', 'LANE_KNOWN');
  const votes = fitting(lane, rules, name, claim);
  if (name < 0 || !votes(slot) || !isEnough(lane, rules, votes))
    return code('H11', 'LANE_CLAIM_EARLY');
  return { ...lane, published: [...lane.published, { name, claim }] };
}

function withSlot(lane: LaneState, place: number, slot: Slot): LaneState {
  return { ...lane, slots: lane.slots.with(place, slot) };
}

export function refused(line: string, name: string): Ordered<never> {
  mark(line);
  return { ok: false, code: name };
}
