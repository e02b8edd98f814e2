/** The state of a replica. */

import type { Hex } from '../bytes.ts';
import type { BlockRef, Certificate, Vote } from '../consensus/message.ts';
import type { EngineEffect, EngineRules, EngineState } from '../consensus/state.ts';
import type { SeatKeys } from '../crypto/suite.ts';
import type { SignedJob } from '../job/job.ts';
import type { SignedStatement } from '../job/statement.ts';
import type { ChainState, LedgerRules } from '../ledger/chain.ts';
import type { LedgerEvent } from '../ledger/events.ts';
import type { Seat } from '../ledger/genesis.ts';
import type { Header } from '../ledger/header.ts';
import type { EndedJob } from '../ledger/jobs/end.ts';
import type { Ready } from '../ledger/switch-certificate.ts';
import type { Duty, Effect } from './effect.ts';
import type { Fence } from './fence.ts';
import type { LaneOutcome } from './input.ts';
import type { Pool } from './mempool.ts';
import type { Votings } from './voting/state.ts';
import type { SyncRequest } from './wire.ts';

/** The settings of a replica. The per-epoch settings are replaced when the next epoch begins. */
export type ReplicaRules = {
  readonly ledger: LedgerRules;
  /** Our seat in this epoch, and its keys; null for an observer. */
  readonly seat: number | null;
  readonly keys: SeatKeys | null;
  /** What our seat must never sign because it has resumed after a halt; null if it has not. */
  readonly fence: Fence | null;
  /** Milliseconds after which items that are not yet ordered are announced again. */
  readonly repeatMs: number;
  /** Milliseconds after which a missing block or certificate is requested again. */
  readonly retryMs: number;
  /** Milliseconds without a new final block after which all votes are sent again. */
  readonly standstillMs: number;
  readonly engine: EngineRules;
};

/** A header with its leader's signature, and its body once that has arrived. */
type Announced = {
  readonly header: Header;
  readonly signature: Uint8Array;
  /** Digests of the certificates that the leader cites to justify the block. */
  readonly rests: readonly Uint8Array[];
  /** The peer that sent it, or null. */
  readonly from: string | null;
  /**
   * It or a descendant is certified or came from our own disk, so it is not spam. Whatever it needs to be
   * applied is requested until it arrives.
   */
  sure: boolean;
  /** It is an ancestor of a block with a Final certificate, so f + 1 honest seats have checked it. */
  readonly vouched: boolean;
  items: readonly Uint8Array[] | null;
};

/** A block above the last final one, as far as it is known. */
export type TreeEntry = Announced & {
  readonly ref: BlockRef;
  /** When it entered the tree, by our clock. */
  readonly arrivedMs: number;
  /** The milliseconds by which it arrived after its parent. */
  readonly intervalMs: number;
  /** The chain with this block applied; null until its parent has been applied too. */
  chain: ChainState | null;
  /** Jobs that this block ended; none until it is applied. */
  ended: readonly EndedJob[];
  events: readonly LedgerEvent[];
  fault: string | null;
  validated: boolean;
};

/** A header whose parent is not known yet. */
export type Orphan = Announced & {
  readonly id: Hex;
  readonly parent: Hex;
  /**
   * An ancestor that is reached through orphans only, and the lowest height among those orphans and this
   * one. Each lookup moves this pointer further down, so that a long path is walked only once.
   */
  below: Hex;
  lowest: number;
};

/** A request that is in flight or waiting to be sent. */
export type Wanted = {
  readonly request: SyncRequest;
  /** The response is no longer needed after this view, unless the request is certified. */
  view: number;
  /** A quorum vouches for the data, so it exists and is requested until it arrives. */
  certified: boolean;
  /** The proposal that depends on the requested certificates. */
  readonly about: Hex | null;
  /** A peer that should have the data; only the first attempt prefers it. */
  prefer: string | null;
  /** Id of the attempt in flight; null while the request is waiting. */
  out: number | null;
  /** When to send the request or, while it is in flight, when it counts as lost. */
  at: number;
};

/** A view that we lead and have not proposed in yet. */
export type Leadership = {
  readonly view: number;
  readonly parent: BlockRef;
  readonly rests: readonly Uint8Array[];
};

/** A lane that our seat was drawn for, and its progress. */
export type DutyState = {
  readonly duty: Duty;
  /** Height of the block that drew it. */
  readonly drawnHeight: number;
  readonly execution: LaneExecution;
};

/** One run of a lane on the host. */
export type LaneExecution = {
  /** The duty that first needed it. The host knows the execution by that duty's key. */
  readonly duty: Duty;
  isStarted: boolean;
  outcome: LaneOutcome | null;
  /** The number of duties that use its outcome. */
  dutyCount: number;
};

/** Which seats are ready for other rules, in the first term in which the network could switch. */
export type Readiness = {
  /** The number of the term. */
  readonly epoch: number;
  readonly seats: readonly Seat[];
  readonly heard: Map<number, Ready>;
  /** When we next signal our readiness. */
  sayAt: number;
};

/** Which seats support collectors, and the schedule of our own announcements. */
type PresenceState = {
  /** The view and arrival time of each seat's last announcement. Empty in a small network. */
  readonly seats: Map<number, Moment>;
  readonly startedMs: number;
  sent: Moment;
  pauseMs: number;
};

/** When a statement was sent, the last chain that lacked it, and its deadline on that chain. */
export type SentStatement = {
  /** Our view when it was last sent, and our clock when it was first sent. */
  view: number;
  readonly ms: number;
  readonly epoch: number;
  tip: ChainState | null;
  deadlineAt: number | null;
};

/** A block that a Final certificate names, and that certificate. */
export type CertifiedBlock = { readonly id: Hex; readonly certificate: Certificate };

/**
 * The whole state of a replica. {@link step} consumes it: after a step, only the state that the step
 * returned may be used.
 */
export type ReplicaState = {
  rules: ReplicaRules;
  /** Seat sets other than this epoch's, some of which have open lanes. */
  otherSeats: readonly (readonly Seat[])[];
  /** Null in a network without epochs. */
  readiness: Readiness;
  /** How often we have proposed a switch within an epoch, and how many of our next blocks keep the old rules. */
  switchOffers: { readonly count: number; readonly pausedCount: number };
  /** The version of the rules that our operator is ready for. */
  readyFor: number | null;
  /** An unknown rules version found in a final block. We cannot follow the chain past that block. */
  unknownRules: number | null;
  /** The certificate that finalized the end of the last epoch, kept for peers that missed it. */
  closing: Certificate | null;
  /** The effects that the engine returned when it started in this epoch, until they are performed. */
  readonly begun: EngineEffect[];
  now: number;
  engine: EngineState;
  /** The chain at the last final block, that block as consensus sees it, and when it arrived. */
  final: ChainState;
  finalRef: BlockRef;
  finalArrivedMs: number;
  finalIntervalMs: number;
  /** The number of items in that block; 0 after a restart. */
  finalItemCount: number;
  finalCertificate: Certificate | null;
  readonly tree: Map<Hex, TreeEntry>;
  /** The blocks in the tree that may still become valid, parents first. */
  readonly unsettled: Map<Hex, TreeEntry>;
  /** The blocks in the tree at which jobs are open. */
  readonly working: Set<Hex>;
  readonly orphans: Map<Hex, Orphan>;
  /** Orphans by the parent that they wait for. */
  readonly waiting: Map<Hex, Orphan[]>;
  /** Blocks in tree and orphans that nothing vouches for, by view. */
  unsure: Map<number, Hex[]>;
  /** Certificates that we built or adopted since the last final block, by digest, to serve to peers. */
  readonly certificates: Map<Hex, { readonly view: number; readonly certificate: Certificate }>;
  readonly wanted: Map<string, Wanted>;
  /** When each request is next due. An entry is current only if its time equals the request's `at`. */
  readonly agenda: Agenda;
  /** The keys of uncertified requests, whose responses are only needed for a short time. */
  readonly fleeting: Set<string>;
  /** The view of the final block when the certified requests were last pruned. */
  wantedFromView: number;
  readonly asked: Map<number, string>;
  /** The view up to which bodies have been requested. */
  reachedView: number;
  /** The highest Final-certified block, and a lower one, whose chains we do not have yet. */
  certified: CertifiedBlock | null;
  stretch: CertifiedBlock | null;
  /** Blocks that we hold and that must be reported to the engine again. */
  recalled: Hex[];
  leadership: Leadership | null;
  /** When we last proposed a jump of chain time, by our clock. */
  jumpProposedMs: number | null;
  /** Views in which we have proposed, with the block: never two in one view. */
  readonly proposed: Map<number, Hex>;
  readonly pool: Pool;
  /** Jobs that are open in a chain we hold, by id. */
  readonly jobs: Map<Hex, SignedJob>;
  readonly duties: Map<string, DutyState>;
  readonly votings: Votings;
  /** By key: the seats whose connection has broken, and our epoch and view at that time. */
  readonly disconnected: Map<Hex, { readonly epoch: number; readonly view: number }>;
  /** Our statements, by subject. Each is signed once and rebroadcast until it is ordered. */
  readonly said: Map<string, SignedStatement>;
  /** When our unordered items are next rebroadcast, and when we last sent our messages for this view. */
  repeatAt: number;
  viewSaidAt: number;
  /** The backoff of each such job, transaction and statement: its earliest resend time and its pause. */
  repeats: WeakMap<object, { readonly dueAt: number; readonly pauseMs: number }>;
  /** Minimum time from the arrival of a block to our own proposal on it; it grows with the load. */
  paceMs: number;
  busy: boolean;
  /** Our view and clock at the first vote that we received in this epoch, and at each seat's last one. */
  voted: { since: Moment | null; readonly seats: Map<number, Moment> };
  readonly presence: PresenceState;
  /** Our votes that went only to collectors and have no certificate yet, with the time of sending. */
  readonly sentVotes: Map<Vote, number>;
  /** Certificates that we relay only if the votes of the `missing` seats do not arrive. */
  readonly heldCertificates: Map<
    Certificate,
    { readonly missing: Set<number>; readonly sinceMs: number }
  >;
  /** Our statements that went only to some seats and are not ordered yet. */
  readonly sentStatements: Map<SignedStatement, SentStatement>;
  nextId: number;
  /** The peer that sent the current input, or null. */
  source: string | null;
  /** Effects of the current step. */
  effects: Effect[];
};

// The agenda is a priority queue: the earliest time comes first, and ties go in insertion order.

type Entry = { readonly at: number; readonly order: number; readonly key: string };

/** A binary heap. A key may appear more than once; the caller decides which entry is current. */
export type Agenda = { readonly heap: Entry[]; order: number };

export function emptyAgenda(): Agenda {
  return { heap: [], order: 0 };
}

export function resetAgenda(agenda: Agenda): void {
  agenda.heap.length = 0;
}

function isBefore(a: Entry, b: Entry): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order);
}

export function addTo(agenda: Agenda, key: string, at: number): void {
  const { heap } = agenda;
  const entry = { at, order: agenda.order++, key };
  let hole = heap.length;
  heap.push(entry);
  while (hole > 0) {
    const up = (hole - 1) >> 1;
    if (!isBefore(entry, heap[up]!)) break;
    heap[hole] = heap[up]!;
    hole = up;
  }
  heap[hole] = entry;
}

/** The entry that is due first; undefined if the agenda is empty. */
export function firstDue({ heap }: Agenda): Entry | undefined {
  return heap[0];
}

export function dropFirst({ heap }: Agenda): void {
  const last = heap.pop();
  if (last === undefined || heap.length === 0) return;
  let hole = 0;
  for (let down = 1; down < heap.length; down = 2 * hole + 1) {
    if (down + 1 < heap.length && isBefore(heap[down + 1]!, heap[down]!)) down += 1;
    if (!isBefore(heap[down]!, last)) break;
    heap[hole] = heap[down]!;
    hole = down;
  }
  heap[hole] = last;
}

type Moment = { readonly view: number; readonly ms: number };
