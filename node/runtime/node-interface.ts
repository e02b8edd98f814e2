/** The interface of a running node: its queries and its events. */

import type { SignedTransaction } from '../../protocol/account/transaction.ts';
import type { Hex } from '../../protocol/brand.ts';
import type { Certificate } from '../../protocol/consensus/message.ts';
import type { Verdict } from '../../protocol/errors.ts';
import type { SignedJob } from '../../protocol/job/job.ts';
import type { ChainState, LedgerRules } from '../../protocol/ledger/chain.ts';
import type { EndedJob } from '../../protocol/ledger/jobs/end.ts';
import type { JobRecord } from '../../protocol/ledger/jobs/record.ts';
import type { ReplicaState } from '../../protocol/replica/state.ts';
import type { SealedBlock } from '../../protocol/replica/wire.ts';
import type { DissentView } from '../api-schema/dissent-view.ts';
import type { DutySummaryView, DutyView } from '../api-schema/duty-view.ts';
import type { Blobs } from '../storage/blobs.ts';
import type { JobPage, Submission } from '../storage/jobs.ts';
import type { JobLabel } from './job-label.ts';
import type { StoreFailure, StoreTrouble } from './job-places.ts';
import type { MachineLists } from './machine-index.ts';
import type { NodeOutputs } from './outputs.ts';
import type { NodeTables } from './tables.ts';

/** What watchers hear of. Each is a fact about this node, not a promise. */
export type NodeEvent =
  | {
      readonly kind: 'final';
      readonly chain: ChainState;
      /** Jobs that ended since the final block before. */
      readonly ended: readonly EndedJob[];
    }
  | { readonly kind: 'progress'; readonly job: Hex; readonly seat: number; readonly items: number }
  /** This seat refused a program, by its content id: its result depends on the order of values. */
  | { readonly kind: 'law'; readonly program: string }
  /**
   * Something went wrong. `fatal`: the node has left its network and does nothing more, and only a
   * start of its own helps; else one thing is lost, such as a lane of its seat, and it goes on.
   */
  | { readonly kind: 'failed'; readonly reason: unknown; readonly fatal: boolean };

/** A vote of the own seat that this node has not made, and when it was heard by this clock. */
export type UnknownVote = { readonly view: number; readonly atMs: number };

/** The end of a node that nobody asked for. */
export type NodeFailure = { readonly reason: unknown };

/** A final block, and the certificate that finalized it directly, if one did. */
export type FinalBlock = {
  readonly block: SealedBlock;
  readonly certificate: Certificate | null;
};

/** Duties of one page, newest first. */
export type DutyPage = { readonly data: readonly DutyView[]; readonly next: string | null };

/** What became of a transaction, by the last final block. */
export type TransactionStatus = {
  readonly signed: SignedTransaction;
  readonly state: 'pending' | 'ordered' | 'gone';
  /** Of the block that ordered it; null otherwise. */
  readonly height: number | null;
  /** Why it is gone: it can never be ordered any more. Null otherwise. */
  readonly reason: string | null;
  /** Once a block has ordered it. From rules 4 on that can be one in which it failed, and is gone. */
  readonly paid?: bigint;
};

export type AnwansiNode = {
  readonly rules: LedgerRules;
  readonly blobs: Blobs;
  readonly machines: MachineLists;
  readonly tables: NodeTables;
  readonly outputs: NodeOutputs;
  /** The seat of this node; null for an observer. */
  readonly seat: number | null;
  /** Milliseconds since 1970 at which it started. */
  readonly startedAt: number;
  /** What the node could not go on from; null as long as it runs. */
  readonly failure: () => NodeFailure | null;
  readonly state: () => ReplicaState;
  /**
   * Judges a job; an accepted one is durably kept before this resolves, and announced until it is
   * ordered or can no longer be. The same job again is accepted again and changes nothing.
   * @param name - What the submitter calls it: kept by this node alone.
   * @param places - Where its items lie in object stores: told to the seats that ask.
   */
  readonly submit: (
    signed: SignedJob,
    name?: string | null,
    places?: Uint8Array | null,
  ) => Promise<Verdict>;
  /** Why this node would not read these objects for an account, given in digits; null if it would. */
  readonly storeRefusal: (urls: readonly string[], submitter: string) => string | null;
  /** Why this node and its peers could not read the objects of a job. */
  readonly storeFailures: (job: Uint8Array) => Promise<readonly StoreFailure[]>;
  /** The last time that the own seat could not read an object; null if it always could. */
  readonly storeTrouble: () => StoreTrouble | null;
  /** Announces a job no more. It may still be ordered by whoever has heard of it. */
  readonly cancel: (job: Uint8Array) => Promise<'cancelled' | 'ordered' | 'unknown'>;
  /**
   * Judges a transaction; an accepted one is announced until it is ordered or can no longer be, or the
   * node stops. The same one again changes nothing.
   */
  readonly submitTransaction: (signed: SignedTransaction) => Verdict;
  /** After `TABLE_BATCH_MISSING`: fetches the transaction's inputs from peers. Whether they are here now. */
  readonly fetchInputs: (signed: SignedTransaction) => Promise<boolean>;
  /** What became of a transaction; null if this node has not heard of it since it started. */
  readonly transaction: (id: Uint8Array) => TransactionStatus | null;
  /** What was submitted here, whatever became of it; null for jobs that came from elsewhere. */
  readonly submission: (job: Uint8Array) => Promise<Submission | null>;
  /** What tells a job from others; null if this node never knew it. */
  readonly label: (job: Uint8Array) => Promise<JobLabel | null>;
  /** A job that was ordered or submitted here; null if this node never knew it. */
  readonly signedJob: (job: Uint8Array) => Promise<SignedJob | null>;
  /** The record of a job that has ended and left the state; null for others. */
  readonly endedRecord: (job: Uint8Array) => Promise<JobRecord | null>;
  /** Jobs that are final or were submitted here. @throws RangeError for an invalid cursor */
  readonly jobs: (cursor: string | null, limit: number) => Promise<JobPage>;
  /** The final block at a height; null above the last one. Height 0 has no block. */
  readonly block: (height: number) => Promise<FinalBlock | null>;
  /** The height of a final block by its hash; null for others. */
  readonly heightOf: (hash: Uint8Array) => Promise<number | null>;
  readonly fetch: (cid: Uint8Array, bytesMax: number, signal: AbortSignal) => Promise<void>;
  readonly receipt: (job: Uint8Array) => Promise<Uint8Array>;
  /** Proof bytes of what the last final state holds under a key, or that it holds nothing. */
  readonly stateProof: (key: Uint8Array) => Promise<Uint8Array>;
  /** Draws of the own seat, newest first. @throws RangeError for an invalid cursor */
  readonly duties: (cursor: string | null, limit: number) => Promise<DutyPage>;
  /** What the draws of the latest jobs brought the own seat, and how likely it was to be passed. */
  readonly dutySummary: () => Promise<DutySummaryView>;
  /** How often seats and programs have dissented; of the programs only one, if its content id is given. */
  readonly dissent: (program?: string) => DissentView;
  /** Seats whose votes came in since a time of this machine's clock, the own seat included. */
  readonly seatsHeardSince: (ms: number) => ReadonlySet<number>;
  /** Milliseconds by which the clocks of seats that were heard lately are ahead of this one. */
  readonly clocksAhead: () => ReadonlyMap<number, number>;
  /** The latest vote of the own seat that somebody else must have made; null if there is none. */
  readonly unknownVote: () => UnknownVote | null;
  /** Says from now on that the own seat is ready for a version of the rules; null ends that. */
  readonly readyFor: (version: number | null) => void;
  readonly watch: (listener: (event: NodeEvent) => void) => () => void;
  /** Stops announcing and taking part, writes what is left, closes what was opened. */
  readonly stop: () => Promise<void>;
};
