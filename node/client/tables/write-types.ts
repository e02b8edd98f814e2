/** The public types that all kinds of write share: a writer, its outcomes and errors, tickets and progress. */

import type { SignedOutcome } from '../../../protocol/receipt/table/signed-outcome.ts';
import type { FailureCause } from '../../../protocol/table/transact/message.ts';
import type { TableView } from '../../api-schema/table-views.ts';
import type { TableMessage } from '../../verifier/tables/batch.ts';
import type { WriteDeadline } from './order/deadline.ts';

/** The options of one message of a writer. */
export type WriterSendOptions = WriteDeadline & {
  /**
   * What this transaction has in common with others, such as a warehouse. Transactions with equal hints run in
   * the same part of their group. A hint never changes a result.
   */
  readonly hint?: string | number | null | undefined;
};

/** Sends the messages of any number of concurrent callers to one table. */
export type TableWriter = {
  /**
   * Rejects with a {@link WriteError}. Messages of concurrent calls are applied in any order.
   * @param options - Default: those of the writer.
   */
  readonly send: (
    message: Pick<TableMessage, 'key' | 'message'>,
    options?: WriterSendOptions,
  ) => Promise<WriteOutcome>;
  /** Resolves when few messages are queued. Await it before each `send` that you do not await. */
  readonly ready: () => Promise<void>;
  /** Refuses further messages, and resolves when all earlier ones have their outcome. */
  readonly close: () => Promise<void>;
};

/** The verified outcome of one message. */
export type WriteOutcome = {
  /** The version of the table that its order is part of. */
  readonly version: number;
  /** The message's line in its order, from 1. */
  readonly line: number;
  /** What a transaction has returned. Null for a step, and for a message without effect. */
  readonly reply: unknown;
  /** Why the message had no effect. Null only if it was applied. */
  readonly refusal: string | null;
  /** Whether the program refused the message, or how a transaction failed. Null if it was applied. */
  readonly cause: FailureCause | null;
  /** Set for a signed request, which can be refused although `refusal` is null. */
  readonly request?: SignedOutcome;
  /** Where a transaction failed, if a run on this computer has shown it. Null after `refuse`. */
  readonly source: string | null;
  /** A file for `anwansi verify`. It covers the whole order, but has only a hash of the messages. */
  readonly receipt: Uint8Array;
};

/** What a write to a table rejects with. The reason of an abort lacks the field if it is not an object. */
export type WriteError = Error & {
  readonly code?: string;
  /** False only if nothing was sent, or if it is proved that the write had no effect. */
  readonly mayBeApplied: boolean;
  /** Set if a writer has refused this attempt, which had no effect. An earlier one with its id still can. */
  readonly overloaded?: true;
};

/** Everything needed to find out what happened to a batch. It is plain JSON. */
export type BatchTicket = {
  /** The network that the batch was signed for; missing in tickets of release 0.3. */
  readonly network?: string | undefined;
  readonly table: string;
  readonly tag: string;
  /** The lowest number that the batch's record can have. */
  readonly since: number;
  /** Chain time after which the batch's transaction can no longer be ordered. */
  readonly latestMs: number;
  /** Set only for an order: the chain time before which its transaction could not be ordered. */
  readonly earliestMs?: number | undefined;
  /** A hash of the batch, its table and its writer. Like the next two, it is missing before release 0.6. */
  readonly batch?: string | undefined;
  readonly terms?: Partial<TicketTerms> | undefined;
  /** Set with an id: when its first call began, by that computer's clock. */
  readonly firstSentMs?: number | undefined;
  /** Set if the order is a piece: the number of messages before it, which were applied, and in it. */
  readonly piece?: { readonly from: number; readonly count: number } | undefined;
};

/** The options that make a request differ from another with an equal batch. Null means not given. */
export type TicketTerms = Readonly<
  Record<
    'id' | 'expected' | 'program' | 'entry' | 'fuel' | 'rounds' | 'budget' | 'inPieces',
    string | null
  >
>;

export type TransitionProgress =
  | { readonly stage: 'sent' }
  | { readonly stage: 'queued'; readonly ahead: number }
  | NonNullable<TableView['run']>;

/** How far a batch in pieces has come. Both fields are line numbers. */
export type PiecesDone = {
  /** The last line that is proved to be applied, or null if there is none. */
  readonly appliedThrough: number | null;
  /** The last line of the piece whose outcome is open, or null if there is none. */
  readonly openThrough: number | null;
};

/** A progress update while a batch is applied to a table. */
export type ApplyProgress =
  | TransitionProgress
  | ({ readonly stage: 'piece' } & PiecesDone)
  | { readonly stage: 'resuming'; readonly tag: string }
  | {
      readonly stage: 'sending';
      readonly tag: string;
      readonly fuel: bigint;
      readonly budget: bigint;
    };
