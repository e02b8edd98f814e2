/** Proposes a block in the views that our seat leads. */

import { transactionHexId } from '../account/transaction.ts';
import { assert, mark } from '../assert.ts';
import { hex } from '../bytes.ts';
import { type BlockRef, certificateId } from '../consensus/message.ts';
import type { EngineEffect } from '../consensus/state.ts';
import type { Digest } from '../crypto/hash.ts';
import { messageHash } from '../job/statement.ts';
import { itemsOfKind } from '../ledger/block.ts';
import type { ChainState } from '../ledger/chain.ts';
import { isClosed } from '../ledger/epochs/epoch-change.ts';
import { proposalCodec, proposalMessage } from '../ledger/header.ts';
import { nextLookMs } from '../ledger/jobs/agenda.ts';
import { StateCursor } from '../ledger/state.ts';
import { firstWakeMs } from '../ledger/tables/schedule-store.ts';
import { allowsJump, jumpGapMs } from '../ledger/time-jump.ts';
import { type Draft, draftBlock } from '../ledger/transition.ts';
import { timeMsMax } from '../params.ts';
import { beaconInput, nextBeacon } from '../sampling/beacon.ts';
import { awaitsDraw, hasBacklog, offeredItems, openJobs } from './block-content.ts';
import { awaitedByBlock, makesProgress, paceMsMax } from './block-pace.ts';
import { removeStatement } from './mempool.ts';
import { offeredSwitch } from './readiness.ts';
import type { Leadership, ReplicaState, TreeEntry } from './state.ts';
import { withoutEarlyClaims } from './statement-routing.ts';
import { draftedWorkMax, noteTrial } from './transaction-pool.ts';
import { addOwnBlock, arrivedMs, chainAt } from './tree.ts';
import { offeredCertificates } from './voting/offer.ts';
import { pushedBlockCodec } from './wire.ts';

/** Maximum certificates that an announcement lists: the parent's, and the Skips closest to the block. */
const restCountMax = 1_024;

type Lead = Extract<EngineEffect, { kind: 'lead' }>;

/**
 * Records that we lead a view; the block is built when it is due. A later `lead` effect for the same
 * view names a better parent, which is used unless the block has already been built.
 * @see spec/protocol/replica.md R40
 */
export function takeLead(state: ReplicaState, { view, parent, notar, skips }: Lead): void {
  if (state.proposed.has(view)) {
    mark('R41');
    return;
  }
  mark('R40');
  // The list is only a hint for peers that lack them. A long outage must not make it too long to send.
  const nearest = skips.slice(-(restCountMax - 1));
  const rests = [...(notar === null ? [] : [notar]), ...nearest].map((certificate) =>
    certificateId(certificate),
  );
  state.leadership = { view, parent, rests };
}

/** Whether a block is needed: something waits to be ordered, or a job is open. */
export function isBusy({ pool, working, final }: ReplicaState): boolean {
  const waits = pool.jobs.size > 0 || pool.transactions.waiting.size > 0;
  return waits || working.size > 0 || openJobs(final).size > 0 || hasBacklog(final);
}

/** Steps to wait for the end of an epoch to become final by itself, without a block on top of it. */
const overrunStepCount = 4;
/** With short steps, the votes need longer than that. */
const overrunMsMin = (state: ReplicaState): number => Math.min(paceMsMax(state), 200);

/** When our proposal is due; null while we do not lead, or lack the parent. */
export function proposalDueAt(state: ReplicaState): number | null {
  const { leadership } = state;
  if (leadership === null || chainAt(state, leadership.parent.id) === null) return null;
  const { stepMinMs, heartbeatMs } = state.rules.ledger.genesis.parameters;
  const { parent } = leadership;
  const chain = chainAt(state, parent.id)!;
  const due = isClosed(chain)
    ? parent.time + Math.max(overrunStepCount * stepMinMs, overrunMsMin(state))
    : state.busy
      ? Math.max(busyDueAt(state, parent), pacedAt(state, parent, chain))
      : Math.min(
          parent.time + heartbeatMs,
          Math.max(wakeMs(state, chain), parent.time + stepMinMs),
        );
  return isLate(state, parent)
    ? Math.max(due, state.engine.enteredAt + catchUpStepMs(stepMinMs))
    : due;
}

/** Two such steps must cover the time to build and deliver a block, or chain time would fall behind. */
const catchUpStepMs = (stepMinMs: number): number => Math.max(stepMinMs, 50);

function pacedAt(state: ReplicaState, parent: BlockRef, chain: ChainState): number {
  const sinceMs = arrivedMs(state, parent.id);
  // If the parent appears to have arrived in the future, the clock was set back.
  const awaited = sinceMs > state.now ? 'nothing' : awaitedByBlock(state, chain);
  if (awaited === 'nothing') return 0;
  if (awaited === 'items') return sinceMs + state.paceMs;
  return sinceMs + Math.min(paceMsMax(state), deadlineMs(state, chain) - parent.time);
}

/** When chain time lags, it catches up by 1 / `catchUpParts` of each wait. */
const catchUpParts = 4;

/**
 * The clock time at which a block on a parent is due while jobs are open. If chain time lags, every
 * deadline has already passed by the clock, so the wait is measured from the arrival of the parent.
 * @see spec/protocol/replica.md R77
 */
export function busyDueAt(state: ReplicaState, parent: BlockRef): number {
  const due = neededMs(state, parent);
  const { stepMinMs } = state.rules.ledger.genesis.parameters;
  const waitMs = due - parent.time;
  if (waitMs <= stepMinMs || !isLate(state, parent)) return due;
  return arrivedMs(state, parent.id) + waitMs - Math.floor(waitMs / catchUpParts);
}

/**
 * The chain time at which open jobs need a block on a parent. Each block costs every seat time that it
 * could spend on its lanes, so a block that would make no progress waits for a deadline.
 */
function neededMs(state: ReplicaState, parent: BlockRef): number {
  const least = parent.time + state.rules.ledger.genesis.parameters.stepMinMs;
  const chain = chainAt(state, parent.id);
  // Under rules 1, lanes have no agenda, and seats of earlier releases would time out a leader that waits.
  if (!state.rules.ledger.features.shortWindows || chain === null || awaitsDraw(chain))
    return least;
  if (makesProgress(state, chain)) return least;
  mark('R77');
  return Math.max(least, deadlineMs(state, chain));
}

/** The chain time of the next deadline of an open lane or a schedule, or of the next heartbeat if that is earlier. */
function deadlineMs(state: ReplicaState, chain: ChainState): number {
  const { heartbeatMs } = state.rules.ledger.genesis.parameters;
  let look = nextLooks.get(chain);
  if (look === undefined) {
    const cursor = new StateCursor(chain.map);
    const fromMs = cursor.runningMs(chain.header.timeMs);
    look = nextLookMs(cursor, fromMs, fromMs + heartbeatMs) + cursor.skippedMs();
    nextLooks.set(chain, look);
  }
  return Math.min(look, wakeMs(state, chain));
}

/** The chain time at which the schedule of a table needs a block. */
function wakeMs({ rules }: ReplicaState, chain: ChainState): number {
  if (!rules.ledger.features.schedule) return timeMsMax;
  const ms = nextWakes.get(chain) ?? firstWakeMs(new StateCursor(chain.map)) ?? timeMsMax;
  nextWakes.set(chain, ms);
  return ms;
}

// Cached, because every step needs these values.
const nextLooks = new WeakMap<ChainState, number>();
const nextWakes = new WeakMap<ChainState, number>();

function hasOpenJobs(state: ReplicaState, { id }: BlockRef): boolean {
  const chain = chainAt(state, id);
  return chain !== null && openJobs(chain).size > 0;
}

/** A block's travel time counts for at most this part of a commit window, and of a view timeout. */
const travelParts = 3;

/**
 * The most time that a parent can have taken to reach us on a steady network. Its timestamp cannot show
 * that while chain time lags. The interval before its arrival includes that time, and is counted once more.
 */
function travelMs(state: ReplicaState, { id }: BlockRef): number {
  const { viewTimeoutMs, commitWindowMs } = state.rules.ledger.genesis.parameters;
  const intervalMs = state.tree.get(id)?.intervalMs ?? state.finalIntervalMs;
  const mostMs = Math.floor(Math.min(viewTimeoutMs, commitWindowMs) / travelParts);
  return Math.max(0, Math.min(intervalMs, mostMs));
}

/** Whether chain time has to catch up with the clock while jobs are open. */
function isLate(state: ReplicaState, parent: BlockRef): boolean {
  const { clockSlackMs } = state.rules.ledger.genesis.parameters;
  return arrivedMs(state, parent.id) - parent.time > clockSlackMs && hasOpenJobs(state, parent);
}

/**
 * The latest timestamp that we give a block that is not a jump. Its step counts toward the deadlines of
 * open jobs. If such blocks caught up quickly after an outage, the jobs' waves would be over before any seat could run its lane.
 * So while jobs are open, chain time advances about as fast as the clock, and up to twice as fast. An
 * outage counts only for as long as the views since the parent may take.
 */
function latestMs(state: ReplicaState, { view, parent }: Leadership): number {
  const { stepMinMs, stepMaxMs, viewTimeoutMs, commitWindowMs } =
    state.rules.ledger.genesis.parameters;
  if (!hasOpenJobs(state, parent)) return parent.time + stepMaxMs;
  mark('R72');
  // A leader may have waited for a deadline, and its block must reach that time.
  const leastMs = Math.max(2 * catchUpStepMs(stepMinMs), neededMs(state, parent) - parent.time);
  const viewsMs = (view - parent.view) * viewTimeoutMs;
  const waitedMs = state.now - arrivedMs(state, parent.id);
  // An outage must not use up more chain time than this.
  const lostMs = Math.min(viewTimeoutMs, Math.floor(commitWindowMs / 2));
  if (waitedMs > viewsMs + leastMs + stepMaxMs)
    return parent.time + Math.min(Math.max(lostMs, stepMinMs), stepMaxMs);
  const passedMs = Math.min(waitedMs + travelMs(state, parent), viewsMs);
  return parent.time + Math.min(Math.max(passedMs, leastMs), stepMaxMs);
}

/** Nobody votes for the jumps of a leader whose clock is fast, so it must not try one in every view. */
const jumpPauseMs = 30_000;

/** Whether our block on a parent is a jump to our clock. @see spec/protocol/time.md R94 */
function isJumpDue({ now, jumpProposedMs, rules }: ReplicaState, parent: ChainState): boolean {
  const { stepMaxMs } = rules.ledger.genesis.parameters;
  if (now - parent.header.timeMs <= stepMaxMs + jumpGapMs) return false;
  mark('R94');
  const hasPaused = jumpProposedMs === null || Math.abs(now - jumpProposedMs) >= jumpPauseMs;
  return hasPaused && allowsJump(parent, now, rules.ledger);
}

/**
 * Builds the block for the view that we lead, if it is due. The block is announced once consensus has
 * accepted it and our own vote for it is logged.
 * @see spec/protocol/replica.md R42, R43, R72
 */
export function proposeDue(state: ReplicaState): TreeEntry | null {
  const { leadership } = state;
  if (leadership !== null && leadership.view !== state.engine.view) {
    mark('R42');
    state.leadership = null;
    return null;
  }
  const due = proposalDueAt(state);
  if (due === null || due > state.now || leadership === null) return null;
  state.leadership = null;
  const { seat, keys, ledger } = state.rules;
  assert(seat !== null && keys !== null, 'only a seat leads');
  assert(!state.proposed.has(leadership.view), 'one proposal a view');
  const parent = chainAt(state, leadership.parent.id)!;
  mark('R43');
  const { epoch } = ledger;
  const { view, rests } = leadership;
  const parentBeacon = parent.header.beacon as Digest;
  const { proof, output } = keys.vrfProve(beaconInput(parentBeacon, epoch, view));
  const beacon = nextBeacon({ parentBeacon, epoch, view, output });
  const earliest = parent.header.timeMs + ledger.genesis.parameters.stepMinMs;
  const isJump = isJumpDue(state, parent);
  if (isJump) state.jumpProposedMs = state.now;
  const latest = isJump ? state.now : latestMs(state, leadership);
  const timeMs = Math.min(Math.max(state.now, earliest), latest);
  const runningMs = new StateCursor(parent.map).runningMs(isJump ? earliest : timeMs);
  const seal = { view, proposer: seat, timeMs, beacon, vrfProof: proof };
  const items = withoutEarlyClaims(state, parent, runningMs, offeredItems(state.pool, parent));
  const offered = [
    ...offeredSwitch(state, parent, leadership),
    ...offeredCertificates(state, parent),
    ...items,
  ];
  const draft = draftBlock(parent, seal, offered, ledger, draftedWorkMax);
  noteRefused(state, draft.left);
  dropInvalid(state, draft.left);
  const signature = keys.sign(proposalMessage(draft.header));
  const block = { header: draft.header, signature, items: draft.items };
  state.proposed.set(view, hex(draft.chain.hash));
  state.effects.push({ kind: 'log-proposal', block });
  return addOwnBlock(state, block, rests, draft, parent.header.view);
}

/**
 * Maximum bytes of a block that is pushed whole. Peers request larger bodies from any node that has
 * them.
 */
export const pushedBytesMax = 32_768;

/**
 * Announces a block by its header. A small body is pushed first, because requesting it would delay a
 * peer by two hops.
 * @see spec/protocol/replica.md R45
 */
export function announce(state: ReplicaState, entry: TreeEntry): void {
  const { header, signature, rests, items } = entry;
  const publish = (bytes: Uint8Array): void => {
    state.effects.push({ kind: 'publish', topic: 'proposals', bytes });
  };
  const bodyBytes = (items ?? []).reduce((sum, item) => sum + item.length + 5, 0);
  if (items !== null && items.length > 0 && bodyBytes + 1_024 <= pushedBytesMax) {
    mark('R45');
    publish(pushedBlockCodec.encode({ block: { header, signature, items } }));
  }
  publish(proposalCodec.encode({ header, signature, rests }));
}

// Codes of items that are invalid on every chain. Other items may fit a later block or another fork.
const alwaysInvalid = new Set([
  'STATEMENT_SIGNATURE',
  'LANE_REVEAL_MISMATCH',
  'LANE_VALUE_MISMATCH',
  'LANE_OPENING_WRONG',
  'ITEM_FAULT',
]);

/** A transaction that a draft has rejected is not offered again until it passes another trial. */
function noteRefused({ pool, final }: ReplicaState, left: Draft['left']): void {
  for (const { item, code } of left) {
    if (item.kind !== 'transaction' || code.startsWith('BLOCK_')) continue;
    const id = transactionHexId(item.signed.transaction);
    noteTrial(pool.transactions, id, { code, work: 0, height: final.header.height });
  }
}

function dropInvalid(state: ReplicaState, left: Draft['left']): void {
  const items = left.flatMap(({ item, code }) => (alwaysInvalid.has(code) ? [item] : []));
  for (const { item } of itemsOfKind(items, 'statement')) {
    mark('R44');
    removeStatement(state.pool, hex(messageHash(item.signed)));
  }
}
