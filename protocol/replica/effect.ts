/** The effects that a replica asks its host to perform. */

import type { Hex } from '../brand.ts';
import type { Certificate, Vote } from '../consensus/message.ts';
import type { SignedJob } from '../job/job.ts';
import type { SignedStatement } from '../job/statement.ts';
import type { ChainState } from '../ledger/chain.ts';
import type { EndedJob } from '../ledger/jobs/end.ts';
import type { Charge } from '../ledger/state.ts';
import type { StateMap } from '../merkle/map.ts';
import type { Topic } from './input.ts';
import type { SealedBlock, SyncRequest } from './wire.ts';

/** One lane that this seat was drawn for, with all that running it takes. */
export type Duty = {
  /** Names the duty: draw id, job, lane. */
  readonly key: string;
  readonly signed: SignedJob;
  readonly job: Uint8Array;
  readonly lane: number;
  readonly lanes: number;
  readonly wave: number;
  readonly seat: number;
  readonly drawId: Uint8Array;
  /** The beacon that drew the wave: noise follows from it. */
  readonly beacon: Uint8Array;
  readonly saltKey: Uint8Array;
  /** Milliseconds after which a blob that nobody gave counts as unavailable. */
  readonly patienceMs: number;
  /** The job could have paid for its combines, and does not: the seat gives them only so much. */
  readonly isRationed?: true;
  /** Of a job that the ledger reads, or a table's step: a state that has its task, and the network's price. */
  readonly task?: { readonly map: StateMap; readonly price: bigint };
};

/**
 * Effects are performed in order. What `log-…` and `store-…` name is durable before any later
 * effect is performed, so that a vote is on disk before it is on the wire (I5); a host may make all
 * of a step durable at once, in one atomic batch, before it performs the rest.
 */
export type Effect =
  | { readonly kind: 'log-vote'; readonly vote: Vote }
  | { readonly kind: 'log-statement'; readonly signed: SignedStatement }
  | { readonly kind: 'log-proposal'; readonly block: SealedBlock }
  /** A certificate that later votes may rest on. */
  | { readonly kind: 'log-certificate'; readonly certificate: Certificate }
  /** A block of somebody else that we are about to vote for: it must be here to be served. */
  | { readonly kind: 'store-block'; readonly block: SealedBlock }
  | { readonly kind: 'store-job'; readonly signed: SignedJob }
  | {
      readonly kind: 'finalize';
      /** Newly final blocks in rising height. */
      readonly blocks: readonly SealedBlock[];
      /** Of the last of them; where that ends an epoch, of the last block of the overrun. */
      readonly certificate: Certificate;
      /** Blocks above the end of an epoch that made it final, and are not part of the chain. */
      readonly overrun: readonly SealedBlock[];
      readonly chain: ChainState;
      /** Jobs that these blocks ended. */
      readonly ended: readonly EndedJob[];
      /** Transactions that they ordered and that failed or paid more than their `price`, by id. */
      readonly charges?: ReadonlyMap<Hex, Charge>;
    }
  | { readonly kind: 'publish'; readonly topic: Topic; readonly bytes: Uint8Array }
  | {
      readonly kind: 'request';
      readonly id: number;
      /** A peer that should know, or null for any. */
      readonly prefer: string | null;
      readonly request: SyncRequest;
    }
  | { readonly kind: 'execute'; readonly duty: Duty }
  | { readonly kind: 'forget'; readonly key: string }
  | { readonly kind: 'notice'; readonly notice: Notice }
  | { readonly kind: 'wake'; readonly at: number };

/** Facts for people and tests. Nothing depends on them, but that a host stops at `rules-unknown`. */
export type Notice =
  | { readonly kind: 'block-refused'; readonly height: number; readonly code: string }
  | { readonly kind: 'equivocation'; readonly seat: number; readonly view: number }
  | { readonly kind: 'job-refused' | 'transaction-refused'; readonly code: string }
  | { readonly kind: 'rules-unknown'; readonly version: number }
  /** Said by a node, not by its replica: somebody who watched it threw. */
  | { readonly kind: 'watcher-failed'; readonly reason: string };
