/** The inputs, effects and state of the consensus engine. */
import { type Hex, hex } from '../bytes.ts';
import type { Digest } from '../crypto/hash.ts';
import type { FirstSafeViews } from './fence.ts';
import type { BlockRef, Certificate, CheckRules, Vote, VoteKind } from './message.ts';
import type { Versions } from './persistent-map.ts';
import { emptyTally, type Tally } from './tally.ts';

/**
 * Maximum number of unrequested blocks that are kept per view; more than one proves that the view's
 * leader is faulty.
 */
export const blocksKeptMax = 2;

/** How many views ahead of the current one votes and blocks are kept, for a given number of seats. */
export function windowViews(seats: number): number {
  return 4 * seats + 64;
}

/** The constants of an epoch, and functions of the host. All times are in milliseconds. */
export type EngineRules = CheckRules & {
  /** Our seat; null for an observer, which counts votes but never votes. */
  readonly self: number | null;
  readonly leaderOf: (view: number) => number;
  /** Signs as `self`; equal messages give equal signatures. */
  readonly sign: (message: Uint8Array) => Uint8Array;
  readonly viewTimeoutMs: number;
  readonly viewTimeoutMaxMs: number;
  /** Time between blocks while there is no work. */
  readonly heartbeatMs: number;
  /** Time without a new final block after which everything is sent again; above `heartbeatMs`. */
  readonly standstillMs: number;
  /** Set if our seat has lost votes, and signs before the chain has moved past them. */
  readonly firstSafeViews?: FirstSafeViews | undefined;
};

/** `now` is the host's clock in milliseconds since 1970, the clock of block times. */
export type EngineInput = { readonly now: number } & (
  | { readonly kind: 'announced'; readonly block: BlockRef }
  | { readonly kind: 'validated'; readonly id: Hex }
  | { readonly kind: 'vote'; readonly vote: Vote }
  | { readonly kind: 'certificate'; readonly certificate: Certificate }
  | { readonly kind: 'busy'; readonly busy: boolean }
  /** The leader of the current view is probably down. With `isDown`, we would have seen any vote of it. */
  | { readonly kind: 'absent'; readonly isDown?: boolean }
  /** There is work, but no block is needed before `until`. */
  | { readonly kind: 'deferred'; readonly until: number }
  | { readonly kind: 'proposed'; readonly block: BlockRef }
  | { readonly kind: 'tick' }
);

/** Performed in order: nothing is sent before the votes ahead of it are durable (rule VR5). */
export type EngineEffect =
  | { readonly kind: 'vote'; readonly vote: Vote }
  | { readonly kind: 'relay'; readonly certificate: Certificate }
  | {
      readonly kind: 'repeat';
      readonly votes: readonly Vote[];
      readonly certificates: readonly Certificate[];
    }
  | {
      readonly kind: 'lead';
      readonly view: number;
      readonly parent: BlockRef;
      /** The parent's Notar certificate, or else its Final certificate; null for the first root. */
      readonly notar: Certificate | null;
      readonly skips: readonly Certificate[];
    }
  | { readonly kind: 'notarized'; readonly block: Digest; readonly view: number }
  | {
      readonly kind: 'finalized';
      readonly block: Digest;
      readonly view: number;
      readonly certificate: Certificate;
    }
  | { readonly kind: 'wanted'; readonly block: Digest; readonly view: number }
  | { readonly kind: 'equivocation'; readonly first: Vote; readonly second: Vote }
  | { readonly kind: 'wake'; readonly at: number };

/** A line of spec/protocol/consensus.md. */
export type Line = `C${number}`;

/** `line` names the first rule that applied; `state` is the old one if nothing changed. */
export type Transition = {
  readonly line: Line;
  readonly state: EngineState;
  readonly effects: readonly EngineEffect[];
};

export type ViewRecord = {
  readonly tally: Tally;
  /** Blocks announced for the view, in the order of their arrival. */
  readonly blocks: readonly Hex[];
};

export type KnownBlock = { readonly ref: BlockRef; readonly validated: boolean };

/** Our own votes in a view, by kind. */
export type OwnVotes = Readonly<Record<VoteKind, Vote | null>>;

/** The state of the engine. It has nothing older than the last final block. */
export type EngineState = {
  readonly view: number;
  readonly enteredAt: number;
  /** The certificate that let us enter the view. */
  readonly entry: Certificate | null;
  /** The time since which work has been waiting. */
  readonly busySince: number | null;
  /** The last view whose leader was reported absent. */
  readonly absentView: number | null;
  /** Whether that leader was reported to be down, so that it gets no time at all. */
  readonly isAbsentDown: boolean;
  /** The time until which the leader may legitimately wait, as last reported by the host. */
  readonly deferredUntil: number;
  /** The last final block; its header may still be unseen. */
  readonly root: { readonly id: Hex; readonly view: number };
  readonly finalCertificate: Certificate | null;
  /** When everything is sent again, unless a block becomes final first. */
  readonly repeatAt: number;
  readonly views: Versions<number, ViewRecord>;
  readonly blocks: Versions<Hex, KnownBlock>;
  readonly own: Versions<number, OwnVotes>;
  /**
   * From this view up to the one before the current, every view is certified Skip and none has a block
   * to build on: a search for a parent starts below this view. This is a cache, so that a long outage is
   * not walked through at every input.
   */
  readonly skippedFrom: number;
  /** The view that we last reported as ours to lead, and its parent. */
  readonly led: { readonly view: number; readonly parent: Hex } | null;
  readonly wakeAt: number | null;
};

const emptyRecord: ViewRecord = { tally: emptyTally, blocks: [] };
const noVotes: OwnVotes = { notar: null, skip: null, final: null };

export function recordOf({ views }: EngineState, view: number): ViewRecord {
  return views.get(view) ?? emptyRecord;
}

/** The certificate of a kind that is held for a view. */
export function certificateOf(
  state: EngineState,
  kind: VoteKind,
  view: number,
): Certificate | null {
  return recordOf(state, view).tally.certificates[kind];
}

export function ownVotes({ own }: EngineState, view: number): OwnVotes {
  return own.get(view) ?? noVotes;
}

/** `state` with one view's record replaced; the old state keeps its own. */
export function withRecord(
  state: EngineState,
  view: number,
  change: Partial<ViewRecord>,
): EngineState {
  const views = state.views.with(view, { ...recordOf(state, view), ...change });
  return { ...state, views };
}

/** `state` with one more vote of our own in its log. */
export function withOwnVote(state: EngineState, vote: Vote): EngineState {
  const votes = { ...ownVotes(state, vote.view), [vote.kind]: vote };
  return { ...state, own: state.own.with(vote.view, votes) };
}

/** `state` with one block added or replaced. */
export function withBlock(state: EngineState, block: KnownBlock): EngineState {
  return { ...state, blocks: state.blocks.with(block.ref.id, block) };
}

/** Whether one of our certificates names this block, so that we need it. */
export function named(state: EngineState, id: Hex, view: number): boolean {
  if (view === state.root.view) return id === state.root.id;
  const notar = certificateOf(state, 'notar', view);
  return notar !== null && hex(notar.block) === id;
}
