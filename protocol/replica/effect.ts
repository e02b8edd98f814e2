/** The effects that a replica asks its host to perform. */

import type { Hex } from '../bytes.ts';
import type { Certificate, Vote } from '../consensus/message.ts';
import type { SignedJob } from '../job/job.ts';
import type { SignedStatement } from '../job/statement.ts';
import type { ChainState } from '../ledger/chain.ts';
import type { LedgerEvent } from '../ledger/events.ts';
import type { EndedJob } from '../ledger/jobs/end.ts';
import type { Charge } from '../ledger/state.ts';
import type { StateMap } from '../merkle/map.ts';
import type { Topic } from './input.ts';
import type { SealedBlock, SyncRequest } from './wire.ts';

/** One lane that this seat was drawn for, with everything needed to execute it. */
export type Duty = {
  /** Identifies the duty by draw id, job and lane. */
  readonly key: string;
  readonly signed: SignedJob;
  readonly job: Uint8Array;
  readonly lane: number;
  readonly lanes: number;
  readonly wave: number;
  readonly seat: number;
  /** The keys of the other seats of the wave, which need the same items. */
  readonly partners?: readonly Uint8Array[];
  readonly drawId: Uint8Array;
  /** The beacon that drew the wave. The noise is derived from it. */
  readonly beacon: Uint8Array;
  readonly saltKey: Uint8Array;
  /** Milliseconds after which a blob that no peer has supplied counts as unavailable. */
  readonly fetchTimeoutMs: number;
  /** The job could have paid for its combines but does not, so the seat limits their fuel. */
  readonly isRationed?: true;
  /**
   * For a job that the ledger reads, or a table's step: a state that contains its task, and the
   * network's price.
   */
  readonly task?: { readonly map: StateMap; readonly price: bigint };
  /** The lane belongs to a scan, and must not hold up groups. */
  readonly isScan?: true;
  /** For lane 0 of a group: the lanes of parts that are likely to get a certificate. */
  readonly awaitedLanes?: readonly number[];
};

/**
 * An action that a replica asks its host to perform.
 * Effects are performed in order. The data of a `log-…` or `store-…` effect is durable before any later
 * effect is performed, so that a vote is on disk before it is on the wire (VR5). A host may persist all
 * the data of a step in one atomic batch and then perform the remaining effects.
 */
export type Effect =
  | { readonly kind: 'log-vote'; readonly vote: Vote }
  | { readonly kind: 'log-statement'; readonly signed: SignedStatement }
  | { readonly kind: 'log-proposal'; readonly block: SealedBlock }
  /** A certificate that later votes may depend on. */
  | { readonly kind: 'log-certificate'; readonly certificate: Certificate }
  /** Another seat's block that we are about to vote for. We must store it to be able to serve it. */
  | { readonly kind: 'store-block'; readonly block: SealedBlock }
  | { readonly kind: 'store-job'; readonly signed: SignedJob }
  | {
      readonly kind: 'finalize';
      /** Newly final blocks in ascending order of height. */
      readonly blocks: readonly SealedBlock[];
      /** Certifies the last of `blocks` or, if that block ends an epoch, the last block of `overrun`. */
      readonly certificate: Certificate;
      /**
       * Blocks past the end of an epoch that made its last block final. They are not part of the chain.
       */
      readonly overrun: readonly SealedBlock[];
      readonly chain: ChainState;
      /** The chain after each of `blocks`. */
      readonly chains?: readonly ChainState[];
      /** Jobs that these blocks ended. */
      readonly ended: readonly EndedJob[];
      /** Transactions in these blocks that failed or paid more than their `price`, by id. */
      readonly charges?: ReadonlyMap<Hex, Charge>;
      /** The events of each of `blocks`. */
      readonly events?: readonly (readonly LedgerEvent[])[];
    }
  | { readonly kind: 'publish'; readonly topic: Topic; readonly bytes: Uint8Array }
  /** A message for some seats of the current epoch. A host without routes to them publishes it. */
  | {
      readonly kind: 'send';
      readonly topic: 'votes' | 'statements';
      readonly to: readonly number[];
      readonly bytes: Uint8Array;
    }
  | {
      readonly kind: 'request';
      readonly id: number;
      /** A peer that should have the data, or null for any peer. */
      readonly prefer: string | null;
      readonly request: SyncRequest;
    }
  | { readonly kind: 'execute'; readonly duty: Duty }
  /** These seats have voted for the latest result of a table, so they have its rows before it is final. */
  | {
      readonly kind: 'certified';
      readonly table: Uint8Array;
      readonly keys: readonly Hex[];
      readonly value: Uint8Array | null;
    }
  /** A lane of parts has a valid certificate. `key` is that of its duties, and `value` is null for an abstention. */
  | {
      readonly kind: 'parts-certified';
      readonly key: string;
      readonly keys: readonly Hex[];
      readonly value: Uint8Array | null;
    }
  | { readonly kind: 'forget'; readonly key: string }
  | { readonly kind: 'notice'; readonly notice: Notice }
  | { readonly kind: 'wake'; readonly at: number };

/**
 * Information for operators and tests. Nothing depends on it, except that a host stops at
 * `rules-unknown`.
 */
export type Notice =
  | { readonly kind: 'block-refused'; readonly height: number; readonly code: string }
  | { readonly kind: 'equivocation'; readonly seat: number; readonly view: number }
  | { readonly kind: 'job-refused' | 'transaction-refused'; readonly code: string }
  /** Our seat has computed another result than the one that a valid certificate has. */
  | { readonly kind: 'result-differs'; readonly job: Hex; readonly lane: number }
  | { readonly kind: 'rules-unknown'; readonly version: number }
  /** Emitted by the node, not by its replica: a watcher threw an exception. */
  | { readonly kind: 'watcher-failed'; readonly reason: string };
