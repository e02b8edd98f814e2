/** The interface of a running node: its queries and its events. */

import type { SignedTransaction, Transaction } from '../../../protocol/account/transaction.ts';
import type { SignedList } from '../../../protocol/attest/formats.ts';
import type { Hex } from '../../../protocol/bytes.ts';
import type { Certificate } from '../../../protocol/consensus/message.ts';
import type { Verdict } from '../../../protocol/errors.ts';
import type { SignedJob } from '../../../protocol/job/job.ts';
import type { ChainState, LedgerRules } from '../../../protocol/ledger/chain.ts';
import type { LedgerEvent } from '../../../protocol/ledger/events.ts';
import type { JobRecord } from '../../../protocol/ledger/job-record.ts';
import type { EndedJob } from '../../../protocol/ledger/jobs/end.ts';
import type { SignedNonce } from '../../../protocol/receipt/state/expiry-proof.ts';
import type { ReplicaState } from '../../../protocol/replica/state.ts';
import type { SealedBlock } from '../../../protocol/replica/wire.ts';
import type { DissentView } from '../../api-schema/dissent-view.ts';
import type { DutySummaryView, DutyView } from '../../api-schema/duty-view.ts';
import type { ForgetView } from '../../api-schema/forget-view.ts';
import type { AttestBody, SeatAnswers } from '../../api-schema/routes/attestations.ts';
import type { StatementAnswers } from '../../api-schema/routes/statements.ts';
import type { BlobUser } from '../storage/blobs/blob-uses.ts';
import type { Blobs } from '../storage/blobs/blobs.ts';
import type { AdminLog } from '../storage/chain/admin-log.ts';
import type { JobPage, Submission } from '../storage/chain/jobs.ts';
import type { TableJob, TransitionSpan } from '../storage/chain/table-jobs.ts';
import type { IdKind, IndexedTransaction } from '../storage/chain/transaction-index.ts';
import type { NodeTables } from '../tables/node-tables.ts';
import type { DamageCounts } from './damage.ts';
import type { ExpiryAnswer } from './expiry.ts';
import type { HaltWatch } from './halt-watch.ts';
import type { NodeHistory } from './history.ts';
import type { JobLabel } from './job-label.ts';
import type { StoreFailure, StoreTrouble } from './lanes/item-locations.ts';
import type { MachineLists } from './machines/catalog.ts';
import type { NodeOutputs } from './outputs.ts';
import type { ChainLag } from './stats/chain-lag.ts';
import type { TurnsView } from './stats/lane-turns.ts';
import type { TransitionCosts } from './stats/transition-costs.ts';
import type { UplinkMeter } from './uplink.ts';

/** The events delivered to watchers. Each is a fact about this node, not a guarantee. */
export type NodeEvent =
  | {
      readonly kind: 'final';
      readonly chain: ChainState;
      /** Jobs that ended since the previous final block. */
      readonly ended: readonly EndedJob[];
      /** The events of each block since then. */
      readonly events?: readonly (readonly LedgerEvent[])[] | undefined;
    }
  | { readonly kind: 'progress'; readonly job: Hex; readonly seat: number; readonly items: number }
  /** This seat refused the program with this content id, because its result depends on value order. */
  | { readonly kind: 'law'; readonly program: string }
  /**
   * An error occurred. If `fatal`, the node has left the network and does nothing until it is restarted.
   * Otherwise one piece of work is lost, such as a lane, and the node continues.
   */
  | { readonly kind: 'failed'; readonly reason: unknown; readonly fatal: boolean };

/** A vote by our seat that this node did not cast, and the local time at which it was received. */
export type UnknownVote = { readonly view: number; readonly atMs: number };

/** The reason that a node stopped unexpectedly. */
export type NodeFailure = { readonly reason: unknown };

/** A final block, and the certificate that finalized it directly, if any. */
export type FinalBlock = {
  readonly block: SealedBlock;
  readonly certificate: Certificate | null;
};

/** One page of duties, newest first. */
export type DutyPage = { readonly data: readonly DutyView[]; readonly next: string | null };

export type TransactionTerms = Pick<Transaction, 'account' | 'nonce' | 'price' | 'latestMs'>;

/** The status of a transaction as of the last final block. */
export type TransactionStatus = {
  readonly terms: TransactionTerms;
  readonly state: 'pending' | 'ordered' | 'gone';
  /** Height of the block that ordered the transaction, or null. */
  readonly height: number | null;
  /** For `gone`, the reason that the transaction can never be ordered. Null otherwise. */
  readonly reason: string | null;
  /** Set once a block has ordered it. From rules 4 on, this includes a failed transaction (`gone`). */
  readonly paid?: bigint;
};

/** The part of a node that signs results for contracts (`node/validator/attest/`). */
export type Attester = {
  readonly peerId: string;
  /** Asks all validators to sign. Their answers are not checked. */
  readonly collect: (body: AttestBody, signal: AbortSignal) => Promise<SeatAnswers>;
  /** Asks the current seats to sign an encoded request for statements of rows. */
  readonly collectStatement: (
    request: Uint8Array,
    signal: AbortSignal,
  ) => Promise<StatementAnswers>;
  /** Oldest first. */
  readonly lists: () => readonly SignedList[];
  /** Answers a peer. `seat` is the key of its seat, if it has one. */
  readonly answer: (body: Uint8Array, seat: string | null) => Promise<Uint8Array>;
  readonly stop: () => Promise<void>;
};

export type AnwansiNode = {
  /** Absent in an embedded network. */
  readonly attester?: Attester | undefined;
  readonly rules: LedgerRules;
  readonly blobs: Blobs;
  readonly machines: MachineLists;
  readonly tables: NodeTables;
  readonly adminChanges: AdminLog['read'];
  readonly transitionCost: TransitionCosts['of'];
  /** Null unless this node has seen the ledger order the job for a table. */
  readonly tableJob: (id: Uint8Array) => Promise<TableJob | null>;
  readonly tableJobs: (table: Uint8Array, span: TransitionSpan) => Promise<readonly Uint8Array[]>;
  /** The proof of who computed a settled or failed job. */
  readonly laneProof: (id: Uint8Array) => Promise<Uint8Array>;
  readonly outputs: NodeOutputs;
  /** The seat of this node; null for an observer. */
  readonly seat: number | null;
  /** The start time, in milliseconds since 1970. */
  readonly startedAt: number;
  /** The error that stopped the node; null while it is running. */
  readonly failure: () => NodeFailure | null;
  readonly state: () => ReplicaState;
  readonly history: Pick<NodeHistory, 'start' | 'answerSnapshot' | 'catchUp'>;
  /** Whether this is a validator that signs nothing until its restore has finished. */
  readonly isRestoring: boolean;
  readonly halt: HaltWatch;
  readonly damage: () => DamageCounts;
  /**
   * Validates a job. An accepted job is stored durably before this resolves, and is announced until it
   * is ordered or can no longer be ordered. Submitting the same job again succeeds and has no effect.
   * @param name - The submitter's name for the job, stored only on this node.
   * @param places - The locations of its items in object stores, sent to seats on request.
   */
  readonly submit: (
    signed: SignedJob,
    name?: string | null,
    places?: Uint8Array | null,
  ) => Promise<Verdict>;
  /** Why this node would refuse to read these objects for an account (in hex); null if it would not. */
  readonly storeRefusal: (urls: readonly string[], submitter: string) => string | null;
  /** Why this node and its peers could not read the objects of a job. */
  readonly storeFailures: (job: Uint8Array) => Promise<readonly StoreFailure[]>;
  /** The last time that our seat failed to read an object; null if it never has. */
  readonly storeTrouble: () => StoreTrouble | null;
  /** Records who uses uploaded blobs, which decides when they may be deleted. */
  readonly noteUse: (user: BlobUser, cids: readonly Uint8Array[]) => Promise<void>;
  /** Deletes the data of jobs here and on all peers. @throws ForgetError, CodecError */
  readonly forget: (request: Uint8Array) => Promise<ForgetView>;
  readonly isForgotten: (job: Uint8Array) => Promise<boolean>;
  /** Stops announcing a job. A node that has already received the job may still order it. */
  readonly cancel: (job: Uint8Array) => Promise<'cancelled' | 'ordered' | 'unknown'>;
  /**
   * Validates a transaction. An accepted transaction is announced until it is ordered, can no longer be
   * ordered, or the node stops. Submitting it again has no effect.
   */
  readonly submitTransaction: (signed: SignedTransaction) => Verdict;
  /** Fetches a transaction's inputs from peers after `TABLE_BATCH_MISSING`. Returns true on success. */
  readonly fetchInputs: (signed: SignedTransaction) => Promise<boolean>;
  /** The status of a transaction; null if this node has not seen it since it started. */
  readonly transaction: (id: Uint8Array) => TransactionStatus | null;
  /** The submission of a job, regardless of its outcome; null for jobs submitted elsewhere. */
  readonly submission: (job: Uint8Array) => Promise<Submission | null>;
  /** The details that identify a job in a list; null if this node has never seen it. */
  readonly label: (job: Uint8Array) => Promise<JobLabel | null>;
  /** A job that was ordered, or was submitted here; null if this node has never seen it. */
  readonly signedJob: (job: Uint8Array) => Promise<SignedJob | null>;
  /** The record of a job that has ended and left the state; null for others. */
  readonly endedRecord: (job: Uint8Array) => Promise<JobRecord | null>;
  /** Jobs that are final or were submitted here. @throws RangeError for an invalid cursor */
  readonly jobs: (cursor: string | null, limit: number) => Promise<JobPage>;
  /** The final block at a height; null above the last one. Height 0 has no block. */
  readonly block: (height: number) => Promise<FinalBlock | null>;
  /** The height of a final block by its hash; null for others. */
  readonly heightOf: (hash: Uint8Array) => Promise<number | null>;
  /** A transaction in a block that this node has applied; null for others. */
  readonly indexedTransaction: (id: Uint8Array) => Promise<IndexedTransaction | null>;
  /** The ids that begin with these hexadecimal digits. */
  readonly completeId: (kind: IdKind, digits: string, limit: number) => Promise<readonly string[]>;
  readonly fetch: (
    cid: Uint8Array,
    bytesMax: number,
    signal: AbortSignal,
    stalledMsMax?: number,
  ) => Promise<void>;
  readonly uplink: UplinkMeter;
  readonly receipt: (job: Uint8Array) => Promise<Uint8Array>;
  /** An encoded proof of the value of a key in the last final state, or of its absence. */
  readonly stateProof: (key: Uint8Array) => Promise<Uint8Array>;
  /** An encoded proof of whether a nonce was used before its deadline. */
  readonly expiryProof: (signed: SignedNonce) => Promise<ExpiryAnswer>;
  /** Our seat's draws, newest first. @throws RangeError for an invalid cursor */
  readonly duties: (cursor: string | null, limit: number) => Promise<DutyPage>;
  /** Summarizes our seat's draws for the latest jobs, and how likely it was not to be drawn. */
  readonly dutySummary: () => Promise<DutySummaryView>;
  /** How often seats and programs have dissented. Pass a content id to list only that program. */
  readonly dissent: (program?: string) => DissentView;
  /** How each seat has done in certificate lanes. */
  readonly turns: () => TurnsView;
  /** Seats whose votes were received since a given local time, including our own seat. */
  readonly seatsHeardSince: (ms: number) => ReadonlySet<number>;
  /** For each recently heard seat, the milliseconds that its clock is ahead of ours. */
  readonly clocksAhead: () => ReadonlyMap<number, number>;
  /** How far chain time is behind our clock; null if it is current. */
  readonly chainLag: () => ChainLag | null;
  /** The latest vote by our seat that someone else must have cast; null if there is none. */
  readonly unknownVote: () => UnknownVote | null;
  /** Starts signaling that our seat is ready for a rules version; null stops signaling. */
  readonly readyFor: (version: number | null) => void;
  readonly watch: (listener: (event: NodeEvent) => void) => () => void;
  /** Stops announcing and participating, finishes pending writes, and closes all resources. */
  readonly stop: () => Promise<void>;
};
