/** The inputs of a replica. */
import type { SignedTransaction } from '../account/transaction.ts';
import type { SignedJob } from '../job/job.ts';
import type { AbstainClass, LaneClaim } from '../job/statement.ts';
import type { SyncResponse } from './wire.ts';

/** Gossip topics. */
export type Topic = 'jobs' | 'proposals' | 'votes' | 'statements' | 'rules' | 'presence';

/** The outcome of executing a lane, with the items in the seat's own order. */
export type LaneOutcome =
  | {
      readonly kind: 'done';
      readonly claim: LaneClaim;
      /** The lane's value, if it is small enough to be sent with its claim. */
      readonly inlineValue: Uint8Array | null;
    }
  | { readonly kind: 'local'; readonly class: AbstainClass };

/**
 * An event that a host passes to a replica.
 * `now` is the host's clock in milliseconds since 1970. It never decides what replicas agree on.
 */
export type Input =
  | { readonly kind: 'tick'; readonly now: number }
  /** The CPU time that the host has recently spent on the steps of one block. */
  | { readonly kind: 'loaded'; readonly now: number; readonly blockMs: number }
  /** A gossiped or directed message that {@link judgeGossip} did not reject. */
  | {
      readonly kind: 'heard';
      readonly now: number;
      readonly topic: Topic;
      readonly bytes: Uint8Array;
      readonly from: string;
    }
  /** The response to a request, or null if no peer responded. */
  | {
      readonly kind: 'answered';
      readonly now: number;
      readonly id: number;
      readonly response: SyncResponse | null;
    }
  | { readonly kind: 'submitted'; readonly now: number; readonly signed: SignedJob }
  | {
      readonly kind: 'submitted-transaction';
      readonly now: number;
      readonly signed: SignedTransaction;
    }
  /** Our operator signals readiness for a rules version, or withdraws it. A restart clears this. */
  | { readonly kind: 'ready'; readonly now: number; readonly version: number | null }
  /** Our last connection to the holder of a key has broken, or we have one again. */
  | {
      readonly kind: 'connection';
      readonly now: number;
      readonly key: Uint8Array;
      readonly isOpen: boolean;
    }
  /** The submitter withdraws a job that is not ordered yet. */
  | { readonly kind: 'withdrawn'; readonly now: number; readonly job: Uint8Array }
  | {
      readonly kind: 'executed';
      readonly now: number;
      readonly key: string;
      readonly outcome: LaneOutcome;
    };
