/** The state of a replica. */
import type { Hex } from '../brand.ts';
import type { BlockRef, Certificate } from '../consensus/message.ts';
import type { EngineEffect, EngineRules, EngineState } from '../consensus/state.ts';
import type { SeatKeys } from '../crypto/suite.ts';
import type { SignedJob } from '../job/job.ts';
import type { SignedStatement } from '../job/statement.ts';
import type { ChainState, LedgerRules } from '../ledger/chain.ts';
import type { Ready } from '../ledger/epochs/ready.ts';
import type { Seat } from '../ledger/genesis.ts';
import type { Header } from '../ledger/header.ts';
import type { EndedJob } from '../ledger/jobs/end.ts';
import type { Duty, Effect } from './effect.ts';
import type { LaneOutcome } from './input.ts';
import type { Pool } from './mempool.ts';
import type { SyncRequest } from './wire.ts';

/** The settings of a replica. Those of the epoch are replaced when the next one begins. */
export type ReplicaRules = {
  readonly ledger: LedgerRules;
  /** The own seat in this epoch, and its keys; null for an observer. */
  readonly seat: number | null;
  readonly keys: SeatKeys | null;
  /** Milliseconds after which what is not yet ordered is announced again. */
  readonly repeatMs: number;
  /** Milliseconds after which a missing block or certificate is asked for again. */
  readonly retryMs: number;
  /** Milliseconds without a new final block after which all votes are said again. */
  readonly standstillMs: number;
  readonly engine: EngineRules;
};

/** A header with its leader's signature, and its body once that is here. */
type Announced = {
  readonly header: Header;
  readonly signature: Uint8Array;
  /** Digests of the certificates that the leader says it rests on. */
  readonly rests: readonly Uint8Array[];
  /** The peer that sent it, or null. */
  readonly from: string | null;
  /** A certificate asked for it, or our own disk: it is no junk. */
  readonly sure: boolean;
  /** It lies below a block that a Final certificate names: f + 1 honest seats have checked it. */
  readonly vouched: boolean;
  items: readonly Uint8Array[] | null;
};

/** A block above the last final one, as far as it is known. */
export type TreeEntry = Announced & {
  readonly ref: BlockRef;
  /** By our clock, when it came into the tree. */
  readonly arrivedMs: number;
  /** The chain with this block applied; null until its parent's is there too. */
  chain: ChainState | null;
  /** Jobs that this block ended; none until it is applied. */
  ended: readonly EndedJob[];
  fault: string | null;
  validated: boolean;
  /** A certificate vouches for it: its missing ancestors' bodies have been asked for. */
  sought: boolean;
};

/** A header whose parent is not known yet. */
export type Orphan = Announced & {
  readonly id: Hex;
  readonly parent: Hex;
  /**
   * An ancestor of which the blocks between are orphans too, and the height of the lowest of them
   * and this one. It moves down as far as it is looked for, so that long ways are gone once.
   */
  below: Hex;
  lowest: number;
};

/** A request that is open, or that waits to be sent. */
export type Wanted = {
  readonly request: SyncRequest;
  /** The view from which on nobody needs the answer, unless it is certified. */
  readonly view: number;
  /** A quorum vouches for what is asked: it exists, and is asked for until it is here. */
  certified: boolean;
  /** The proposal that rests on the certificates that are asked for. */
  readonly about: Hex | null;
  /** A peer that should know; only the first question prefers it. */
  prefer: string | null;
  /** Id of the question that is out; null while it waits. */
  out: number | null;
  /** When it is to be asked; while it is out, when it counts as lost. */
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
  outcome: LaneOutcome | null;
};

/** Which seats of an epoch that has no final block yet are ready for other rules. */
export type Readiness = {
  readonly epoch: number;
  readonly seats: readonly Seat[];
  readonly heard: Map<number, Ready>;
  /** When we say it next. */
  sayAt: number;
};

/** A block that a Final certificate names, and that certificate. */
export type CertifiedBlock = { readonly id: Hex; readonly certificate: Certificate };

/**
 * Everything a replica remembers. It belongs to {@link step}, which consumes it: after a step only
 * the state that the step returned may be used.
 */
export type ReplicaState = {
  rules: ReplicaRules;
  /** Sets of seats beside those of this epoch, of which some have lanes that are open. */
  otherSeats: readonly (readonly Seat[])[];
  /** Null where there are no epochs. */
  readiness: Readiness | null;
  /** The version of the rules that our operator is ready for. */
  readyFor: number | null;
  /** A final block has this version, which we do not know: nothing after it can be followed. */
  unknownRules: number | null;
  /** What made the end of the last epoch final: for those who have not heard of it. */
  closing: Certificate | null;
  /** What consensus asked for when it began in this epoch, until it is done. */
  readonly begun: EngineEffect[];
  now: number;
  engine: EngineState;
  /** The chain at the last final block, that block as consensus sees it, when it came here. */
  final: ChainState;
  finalRef: BlockRef;
  finalArrivedMs: number;
  finalCertificate: Certificate | null;
  readonly tree: Map<Hex, TreeEntry>;
  /** Of the tree: blocks that may yet become valid, parents first. */
  readonly unsettled: Map<Hex, TreeEntry>;
  /** Of the tree: blocks at which jobs are open. */
  readonly working: Set<Hex>;
  readonly orphans: Map<Hex, Orphan>;
  /** Orphans by the parent that they wait for. */
  readonly waiting: Map<Hex, Orphan[]>;
  /** Blocks in tree and orphans that nothing vouches for, by view. */
  unsure: Map<number, Hex[]>;
  /** Own and adopted certificates from the last final block on, by digest, for peers that ask. */
  readonly certificates: Map<Hex, { readonly view: number; readonly certificate: Certificate }>;
  readonly wanted: Map<string, Wanted>;
  /** When each of them is to be looked at: an entry counts if its time is that of the question. */
  readonly agenda: Agenda;
  /** Of them, those that nothing certifies: nobody needs their answer for long. */
  readonly fleeting: Set<string>;
  /** View of the final block at which the certified ones were last looked through. */
  wantedFromView: number;
  readonly asked: Map<number, string>;
  /** The view up to which bodies have been asked for. */
  reachedView: number;
  /** The highest Final-certified block, and one below it, whose chains are not at hand yet. */
  certified: CertifiedBlock | null;
  stretch: CertifiedBlock | null;
  /** Blocks here of which consensus is to be told once more. */
  recalled: Hex[];
  leadership: Leadership | null;
  /** Views in which we have proposed, with the block: never two in one view. */
  readonly proposed: Map<number, Hex>;
  readonly pool: Pool;
  /** Jobs that are open in a chain we hold, by id. */
  readonly jobs: Map<Hex, SignedJob>;
  readonly duties: Map<string, DutyState>;
  /** Own statements, by what they are about: each is signed once and said until it is ordered. */
  readonly said: Map<string, SignedStatement>;
  /** When everything of ours that is not ordered, and what we said in this view, is said again. */
  repeatAt: number;
  viewSaidAt: number;
  /** Of each such job, transaction and statement: not before when, and after which pause. */
  repeats: WeakMap<object, { readonly dueAt: number; readonly pauseMs: number }>;
  /** The least time from the arrival of a block to our own on it; it grows with the load. */
  paceMs: number;
  busy: boolean;
  /** Our view and clock at the first vote that we heard in this epoch, and at each seat's last one. */
  voted: { since: Moment | null; readonly seats: Map<number, Moment> };
  nextId: number;
  /** The peer that sent the current input, or null. */
  source: string | null;
  /** Effects of the current step. */
  effects: Effect[];
};

// Keep what is due when: the earliest first, among equals in the order in which they came.

type Entry = { readonly at: number; readonly order: number; readonly key: string };

/** A binary heap. The same key may stand in it more than once: whoever takes it knows which counts. */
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

/** What is due first; undefined when nothing is. */
export function firstOf({ heap }: Agenda): Entry | undefined {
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
