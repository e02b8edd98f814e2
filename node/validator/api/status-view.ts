/** The health of a node as the API shows it: what is final, whether the node keeps up, and if not, why. */

import { assert } from '../../../protocol/assert.ts';
import { hex } from '../../../protocol/bytes.ts';
import { leaderOf, quorum } from '../../../protocol/consensus/seats.ts';
import { presentPrice } from '../../../protocol/ledger/accounts/transaction-price.ts';
import { leastFee } from '../../../protocol/ledger/contract-calls.ts';
import { limitsOf } from '../../../protocol/ledger/limits.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import type { ReplicaState } from '../../../protocol/replica/state.ts';
import { entryPrice } from '../../../protocol/replica/transaction-pool.ts';
import { type Freshness, freshnessOf } from '../../api-schema/freshness.ts';
import {
  type Finding,
  type Health,
  type JobView,
  type Status,
  stallMs,
  type TableSpace,
} from '../../api-schema/schemas.ts';
import { codeEntry } from '../../base/codes.ts';
import { awaitedQuorum, seatsText, spanText } from '../../base/text.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import { type ClockComparison, clockWord } from '../runtime/stats/clocks.ts';
import { rulesAheadText } from './readiness-view.ts';
import { tableSpaceOf } from './table-space-view.ts';

/**
 * How many views a certified block may be ahead of the final one while its body is being fetched.
 */
const certifiedAheadMax = 2;

/** Information that the node itself does not have. */
export type HostInformation = {
  /** Name and version of this software. */
  readonly software: string;
  /** Peers that are connected now. */
  readonly peers: number;
  /** Multiaddrs on which peers reach this node. */
  readonly addresses: readonly string[];
  /** The recent growth of all tables, in bytes per day. */
  readonly tableGrowth?: number | null;
  /** The estimated time for the pending work, in milliseconds. */
  readonly backlogMs?: number;
};

/** Maximum number of addresses in the status. */
const addressCountMax = 64;

/**
 * The status of a node.
 * @param now - This machine's clock, milliseconds since 1970.
 */
export function statusOf(
  node: AnwansiNode,
  { software, peers, addresses, tableGrowth = null, backlogMs = 0 }: HostInformation,
  now: number = Date.now(),
): Status {
  const { rules, seat, startedAt } = node;
  const state = node.state();
  const { header, hash, map } = state.final;
  const { height, timeMs } = header;
  const minimumPrice = presentPrice(new StateCursor(map), rules);
  const hearing = hearingOf(node, now);
  const clock = clockOf(node, now);
  const snapshot = node.history.catchUp?.progress();
  const { sync, reason } = syncView(node, now);
  const openJobs = new StateCursor(map).open().length;
  const catchUp = sync === 'stalled' ? null : catchUpOf(node, clock, openJobs);
  const tableSpace = tableSpaceOf(node, tableGrowth);
  return {
    protocol: 'anwansi/1',
    software,
    network: hex(rules.network),
    rules: rules.version,
    transactionPrice: `${minimumPrice}`,
    leastFee: `${leastFee(rules, openJobs, limitsOf(new StateCursor(map), rules).leastFee)}`,
    entryPrice: `${entryPrice(state.pool.transactions, minimumPrice)}`,
    seats: rules.seats.length,
    seat,
    final: { height, hash: hex(hash), time: new Date(timeMs).toISOString(), timeMs },
    view: state.engine.view,
    sync,
    reason,
    peers,
    addresses: addresses.slice(0, addressCountMax),
    heard: [...hearing.heard],
    quorum: hearing.needed,
    clock,
    ...(catchUp && { catchUp }),
    warnings: [
      keyWarning(node, now),
      rulesWarning(node),
      damageWarning(node),
      haltWarning(node),
      restoreWarning(node),
      spaceWarning(tableSpace),
    ].filter((one) => one !== null),
    tableSpace,
    openJobs,
    backlogMs,
    ...(node.history.start() > 1 && { historyStart: node.history.start() }),
    ...(snapshot && { snapshot }),
    startedAt: new Date(startedAt).toISOString(),
  };
}

function syncView(node: AnwansiNode, now: number): Pick<Status, 'sync' | 'reason'> {
  const [sync, code] = syncOf(node, now);
  return { sync, reason: code === null ? null : reasonOf(code) };
}

/** How current the last final state is. Call it together with the read, with no `await` in between. */
export function finalFreshness(
  node: AnwansiNode,
  timeMs: number = node.state().final.header.timeMs,
): Freshness {
  const now = Date.now();
  return freshnessOf(timeMs, syncView(node, now), now);
}

/** Null if chain time is current, or only seems to lag because this node's clock is fast. */
function catchUpOf(
  node: AnwansiNode,
  clock: ClockView,
  openJobs: number,
): Status['catchUp'] | null {
  const lag = node.chainLag();
  if (lag === null) return null;
  const { behindMs, remainingMs, isConstant } = lag;
  // Only open jobs slow down a chain that really is behind.
  const isClockFast =
    (isConstant && openJobs === 0) || (clock.aheadMs > 0 && behindMs - clock.aheadMs <= stallMs);
  return isClockFast ? null : { behindMs, remainingMs };
}

function syncOf(node: AnwansiNode, now: number): readonly [Status['sync'], code: string | null] {
  if (node.failure() !== null) return ['stalled', 'NODE_STOPPED'];
  if (node.history.catchUp?.progress()) return ['syncing', 'NODE_BEHIND'];
  const { heard, needed, stalled } = hearingOf(node, now);
  if (stalled) return ['stalled', 'NETWORK_NO_QUORUM'];
  const state = node.state();
  const { finalRef, engine, rules } = state;
  const lateMs = now - state.final.header.timeMs;
  const old = lateMs > stallMs;
  if (lacksBlocks(state, old)) return ['syncing', 'NODE_BEHIND'];
  if (heard.length < needed && now - node.startedAt <= stallMs) return ['syncing', 'NODE_STARTING'];
  // Chain time behind the clock does not by itself mean a stall: after an outage it catches up while
  // blocks become final. A whole round of leaders without a final block is a stall.
  const round = engine.view - finalRef.view > rules.ledger.seats.length;
  // With a clock behind the chain, the age of a block cannot be measured.
  if (!round || !(old || isBehindChain(node, now))) return ['synced', null];
  const areClocksApart = clocksHinder(clockOf(node, now), heard, needed);
  return ['stalled', areClocksApart ? 'NETWORK_CLOCKS_APART' : 'NODE_NO_PROGRESS'];
}

/** Whether certified blocks are missing here, not counting one that is being fetched. */
function lacksBlocks(
  { certified, stretch, wanted, finalRef }: ReplicaState,
  old: boolean,
): boolean {
  const target = Math.max(certified?.certificate.view ?? 0, stretch?.certificate.view ?? 0);
  if (target > finalRef.view + certifiedAheadMax) return true;
  if (!old) return false;
  return target > finalRef.view || [...wanted.values()].some((one) => one.certified);
}

/** The health of a node, with all findings and its status. */
export function healthOf(status: Status, findings: readonly Finding[]): Health {
  const all = [...findings, syncFinding(status)];
  const state =
    status.sync === 'stalled' || all.some((finding) => finding.state === 'failed')
      ? 'unready'
      : status.sync === 'syncing'
        ? 'syncing'
        : 'ready';
  return { state, findings: all };
}

const stoppedConsequence =
  'The node no longer stores or broadcasts anything, and its data is stale.';

const syncConsequences: Readonly<Record<Status['sync'], string>> = {
  synced: 'Jobs can be submitted, and the node’s data is current.',
  syncing: 'The node’s data is stale. It still accepts jobs and forwards them to other nodes.',
  stalled: 'The node accepts jobs, but none can start.',
};

function syncFinding({ sync, reason, final, heard, quorum }: Status): Finding {
  return {
    name: 'sync',
    state: sync === 'synced' ? 'ok' : sync === 'syncing' ? 'warning' : 'failed',
    cause: `${reason?.meaning ?? 'The node keeps up with the network.'} Height ${final.height} is final; ${heard.length} seats are online, and a quorum needs ${quorum}.`,
    consequence: reason?.code === 'NODE_STOPPED' ? stoppedConsequence : syncConsequences[sync],
    remedy: reason?.remedy ?? 'Nothing to do.',
  };
}

/** The corresponding HTTP status, for load balancers and containers. */
export function healthStatus({ state }: Health): 200 | 206 | 503 {
  return state === 'ready' ? 200 : state === 'syncing' ? 206 : 503;
}

/** What a node without a quorum waits for, as text; null with a quorum. */
export function stallText(node: AnwansiNode, now: number): string | null {
  const { stalled, heard, needed, missing } = hearingOf(node, now);
  return stalled ? awaitedQuorum(heard.length, needed, missing) : null;
}

/** How long a vote by the node's seat that the node did not cast is reported, in milliseconds. */
const unknownVoteMs = 600_000;

/** Evidence that another process uses this node's key; null if there is none. */
export function keyWarning(node: AnwansiNode, now: number): Reason | null {
  const vote = node.unknownVote();
  if (vote === null || now - vote.atMs > unknownVoteMs) return null;
  return reasonOf('KEY_SIGNS_ELSEWHERE');
}

/** A warning that too many seats are being restored for the others to have a quorum; otherwise null. */
export function haltWarning(node: AnwansiNode): Reason | null {
  const seats = node.halt.blockingSeats();
  if (seats === null) return null;
  const meaning = `The network has halted, and the halt will not end by itself: too many validators are being restored (${seatsText(seats)}).`;
  return { ...reasonOf('NETWORK_VOTES_LOST'), meaning };
}

/** A warning that this validator does not vote yet; null unless it is being restored. */
export function restoreWarning(node: AnwansiNode): Reason | null {
  if (!node.isRestoring) return null;
  const warning = reasonOf('NODE_RESTORING');
  if (node.halt.blockingSeats() === null) return warning;
  return { ...warning, remedy: 'Waiting does not help. See `anwansi explain NETWORK_VOTES_LOST`.' };
}

/** A warning that the network may soon switch to rules that this software lacks; otherwise null. */
export function rulesWarning(node: AnwansiNode): Reason | null {
  const text = rulesAheadText(node);
  return text === null ? null : { ...reasonOf('NETWORK_RULES_AHEAD'), meaning: `${text}.` };
}

function spaceWarning({ warning }: TableSpace): Reason | null {
  return warning === null ? null : { ...reasonOf('TABLES_NEARLY_FULL'), meaning: warning };
}

/** The damage that the node has found on its disk since it started; null if there is none. */
export function damageWarning(node: AnwansiNode): Reason | null {
  const { repaired, unrepaired, blobs, pages, folders } = node.damage();
  const records = repaired + unrepaired;
  if (records + blobs + pages + folders.length === 0) return null;
  const meaning = `Damaged data was found on this node’s disk. Chain records: ${records} (${repaired} repaired); blobs: ${blobs}; table pages: ${pages}${folders.map((folder) => `; discarded files in ${folder}`).join('')}.`;
  return { ...reasonOf('NODE_DATA_DAMAGED'), meaning };
}

// Descriptions of clock problems.

export type ClockView = NonNullable<Status['clock']>;

export const clockRemedy =
  'Compare this clock with one that you trust; if it is off, enable NTP (timedatectl set-ntp true).';
/** Maximum number of seats whose clocks are listed in a message. */
const clocksNamedMax = 8;

/**
 * Whether this clock is certainly wrong: it is behind the time of a final block, which a quorum
 * considered to be in the past. All other information about clocks is unsigned.
 */
export function isBehindChain(node: AnwansiNode, now: number): boolean {
  const { clockSlackMs } = node.rules.genesis.parameters;
  return node.state().final.header.timeMs - now > clockSlackMs;
}

/** @param now - This machine's clock, milliseconds since 1970. */
export function clockOf(node: AnwansiNode, now: number): ClockView {
  const { offMs, apart } = clockWord(node.clocksAhead());
  const isBehind = isBehindChain(node, now);
  const aheadMs = isBehind ? now - node.state().final.header.timeMs : offMs;
  return { aheadMs, apart: [...apart], text: clockText(aheadMs, isBehind, apart) };
}

/** Whether wrong clocks keep blocks from becoming final: this node's, or too many for a quorum. */
export function clocksHinder(
  { aheadMs, apart }: ClockView,
  heard: readonly number[],
  needed: number,
): boolean {
  if (aheadMs !== 0) return true;
  const agreeing = heard.filter((seat) => !apart.some((one) => one.seat === seat));
  return apart.length > 0 && agreeing.length < needed;
}

function clockText(
  aheadMs: number,
  isBehind: boolean,
  apart: ClockComparison['apart'],
): string | null {
  const off = (ms: number): string => `${spanText(Math.abs(ms))} ${ms < 0 ? 'behind' : 'ahead'}`;
  if (isBehind) return `the clock of this node is ${off(aheadMs)} the time of the last final block`;
  if (aheadMs !== 0)
    return `the clock of this node seems ${off(aheadMs)}${aheadMs < 0 ? '' : ' of'} those of most seats`;
  if (apart.length === 0) return null;
  const named = apart
    .slice(0, clocksNamedMax)
    .map(({ seat, aheadMs: ms }) => `that of seat ${seat} is ${off(ms)}`);
  return `clocks differ; against the clock of this node ${named.join(', ')}`;
}

// Whether there is a quorum, which seats are missing, and which seat leads next.

/** The seats with recent messages, including the node's own. */
export type HeardSeats = {
  readonly heard: readonly number[];
  readonly missing: readonly number[];
  /** The size of a quorum. */
  readonly needed: number;
  /**
   * Whether nothing can be ordered: in the last 20 s, no block became final here and fewer seats than a
   * quorum were heard from.
   */
  readonly stalled: boolean;
};

/** @param now - This machine's clock, milliseconds since 1970. */
export function hearingOf(node: AnwansiNode, now: number): HeardSeats {
  const seats = node.rules.seats.length;
  const all = Array.from({ length: seats }, (_, seat) => seat);
  const lately = node.seatsHeardSince(now - stallMs);
  const heard = all.filter((seat) => lately.has(seat));
  const needed = quorum(seats);
  const { timeMs } = node.state().final.header;
  // A node that has just started has no messages yet.
  const since = Math.max(timeMs, node.startedAt);
  return {
    heard,
    missing: all.filter((seat) => !lately.has(seat)),
    needed,
    stalled: heard.length < needed && now - since > stallMs,
  };
}

/** The current view and its leader. */
export function nextLeader(node: AnwansiNode): { readonly seat: number; readonly view: number } {
  const { network, leaderSeed, epoch, seats } = node.rules;
  const view = Math.max(node.state().engine.view, 1);
  return { seat: leaderOf({ network, leaderSeed, epoch, view, seats: seats.length }), view };
}

// The meaning and remedy of a code.

export type Reason = NonNullable<JobView['reason']>;

/** The catalog entry for a code. Every code that a node uses has one. */
export function reasonOf(code: string): Reason {
  const entry = codeEntry(code);
  assert(entry !== undefined, 'every code of ours is in the catalogue');
  const { meaning, remedy } = entry;
  return { code, meaning, remedy };
}
