/**
 * Decides whether a restored seat can sign again although the chain has halted, and behind which fence.
 *
 * Each seat *reports* how far it has voted. A *witness* reports that it has kept its votes, and all other
 * seats are *unknown*. If the unknown seats are not a quorum, every certificate contains the vote of a
 * witness, so the reports bound what the restored seat can have signed. The safety argument is in
 * spec/protocol/halt.md.
 */
import { mark } from '../assert.ts';
import { hex, sameBytes } from '../bytes.ts';
import { parentOf } from '../consensus/chain.ts';
import { quorum } from '../consensus/seats.ts';
import { ownVotes } from '../consensus/state.ts';
import { groupBy } from '../group-by.ts';
import type { ChainState } from '../ledger/chain.ts';
import { isClosed } from '../ledger/epochs/epoch-change.ts';
import type { Seat } from '../ledger/genesis.ts';
import { StateCursor } from '../ledger/state.ts';
import { type Fence, isFencedView } from './fence.ts';
import type { ReplicaState } from './state.ts';
import { chainAt } from './tree.ts';

export const reportedVotes = ['kept', 'resumed', 'restoring'] as const;

/** How far a key has voted. */
export type VoteReport = {
  readonly key: Uint8Array;
  readonly votes: (typeof reportedVotes)[number];
  readonly epoch: number;
  readonly view: number;
  /** The block of its Notar vote in that view. */
  readonly block: Uint8Array | null;
};

export type Resumption =
  | { readonly kind: 'fence'; readonly fence: Fence }
  /** The other seats are a quorum, so the ordinary restore will end. */
  | { readonly kind: 'unneeded' }
  | { readonly kind: 'key-in-use' | 'behind' | 'two-proposals' }
  /** `unknown` lists the numbers of seats that are a quorum. */
  | { readonly kind: 'too-few-witnesses'; readonly unknown: readonly number[] };

/** The report of a node. Its state must be durable. @see spec/protocol/halt.md Y55 */
export function voteReport(state: ReplicaState, key: Uint8Array, isRestoring: boolean): VoteReport {
  mark('Y55');
  const { engine, finalRef, rules } = state;
  // Only votes are certain to be durable, not the certificates that led to them.
  let { view } = engine;
  for (const [voted, { final }] of engine.own.entries())
    view = Math.max(view, final === null ? voted : voted + 1);
  const afterRestore = isFencedView(rules.fence, finalRef.view) ? 'resumed' : 'kept';
  return {
    key,
    votes: isRestoring ? 'restoring' : afterRestore,
    epoch: rules.ledger.epoch,
    view,
    block: ownVotes(engine, view).notar?.block ?? null,
  };
}

/** The numbers of the seats that have reported, and whose reports all meet a condition. */
export function seatsReporting(
  seats: readonly Seat[],
  reports: readonly VoteReport[],
  condition: (report: VoteReport) => boolean,
): readonly number[] {
  const byKey = groupBy(reports, ({ key }) => hex(key));
  return seats.flatMap(({ publicKey }, seat) =>
    byKey.get(hex(publicKey))?.every(condition) ? [seat] : [],
  );
}

function nextSeats({ map }: ChainState): readonly Seat[] {
  const cursor = new StateCursor(map);
  return cursor.seats(cursor.epoch()!.next)!;
}

/**
 * @param state - The state of the restored node, which follows the chain without its keys.
 * @param received - Verified reports, made after the key's previous process ended.
 * @see spec/protocol/halt.md Y58, Y59
 */
export function planResumption(
  state: ReplicaState,
  ownKey: Uint8Array,
  received: readonly VoteReport[],
): Resumption {
  mark('Y58');
  // Any peer can send our request back to us, and so obtain a report that we are restoring.
  const signsElsewhere = ({ key, votes }: VoteReport): boolean =>
    sameBytes(key, ownKey) && votes !== 'restoring';
  if (received.some(signsElsewhere)) return { kind: 'key-in-use' };
  const { epoch, seats } = state.rules.ledger;
  const parent = parentOf(state.engine);
  const tip = parent && chainAt(state, parent.id);
  if (tip === null) return { kind: 'behind' };
  // We may have seen the end of the epoch become final, and voted in the next one.
  const hasEnded = tip.header.epoch === epoch && isClosed(tip);
  const seatSets = hasEnded ? [seats, nextSeats(tip)] : [seats];
  const seated = new Set(seatSets.flat().map(({ publicKey }) => hex(publicKey)));
  const reports = received.filter(({ key }) => seated.has(hex(key)));
  if (reports.some((one) => one.epoch > epoch)) return { kind: 'behind' };
  const voters = seatsReporting(seats, reports, ({ votes }) => votes !== 'restoring');
  if (voters.length >= quorum(seats.length)) return { kind: 'unneeded' };

  const isWitness = (one: VoteReport): boolean => one.votes === 'kept' && one.epoch === epoch;
  for (const set of seatSets) {
    const witnesses = new Set(seatsReporting(set, reports, isWitness));
    const unknown = [...set.keys()].filter((seat) => !witnesses.has(seat));
    if (unknown.length >= quorum(set.length)) return { kind: 'too-few-witnesses', unknown };
  }
  const view = Math.max(...reports.filter(isWitness).map((one) => one.view));
  if (state.engine.view < view) return { kind: 'behind' };
  const hasVoted = (one: VoteReport): boolean =>
    one.epoch === epoch && one.view === view && one.block !== null;
  const blocks = reports.filter(hasVoted).map((one) => one.block!);
  if (blocks.some((one) => !sameBytes(one, blocks[0]!))) return { kind: 'two-proposals' };

  mark('Y59');
  const nonVoters = seatsReporting(seats, reports, (one) => isWitness(one) && !hasVoted(one));
  const mayBeNotarized = seats.length - nonVoters.length >= quorum(seats.length);
  const block = mayBeNotarized ? blocks[0]! : null;
  return { kind: 'fence', fence: { epoch, view, height: tip.header.height, block } };
}
