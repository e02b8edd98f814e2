/** What a typed client needs from a table, whether that is on a network or in memory. */
import type { TrieQuery } from '../../../protocol/table/trie/view.ts';
import type { WatchedSpan } from '../../api-schema/watched-spans.ts';
import type { DefinitionOutline } from '../../definition/outline.ts';
import type { TableSandbox } from '../../program/local-table.ts';
import type { TableBatch, TableMessage } from '../../verifier/tables/batch.ts';
import type { AgeOfBlock } from '../http/latest.ts';
import type { OutcomeOptions, RequestOutcome } from '../requests/outcome.ts';
import type { RequestScope, SignedRequest } from '../requests/request.ts';
import type { TransitionOptions } from '../tables/batches/request.ts';
import type { AppliedBatch } from '../tables/batches/result.ts';
import type { WriteDeadline } from '../tables/order/deadline.ts';
import type { TrieOpener } from '../tables/read/version-reader.ts';
import type { WriteOutcome, WriterSendOptions } from '../tables/write-types.ts';

/** How recent the version of a read must be. */
export type RecencyOptions = {
  /** The greatest age of the proving block, by your clock. Default: that of the client. */
  readonly maxAgeMs?: number | undefined;
  readonly minVersion?: number | undefined;
  readonly signal?: AbortSignal | undefined;
};

/** The options of a read or a query. */
export type TableReadOptions = RecencyOptions & {
  /** An earlier version, or a time at which it was current. Default: the latest version. */
  readonly at?: number | Date | undefined;
};

/** A proved version, and a chain time at which it was the latest. */
export type ReadPoint = { readonly version: number; readonly timeMs: number };

/** What a read needs from a version. */
export type ReadableVersion = ReadPoint & {
  readonly scope: RequestScope;
  /** Everything that it shows is checked against the version's root. */
  readonly open: TrieOpener;
  /** The lines that a scan yields in place of the stored ones, to check an edit before it is made. */
  readonly editedPages?: () => AsyncIterable<{ readonly lines: readonly string[] }>;
  /** The JavaScript runtime of the program that is installed at this version. */
  readonly runtime: () => Promise<number>;
  /** The outline in that program's section, if it has one. Readers use `outline.ts`. */
  readonly carriedOutline: () => Promise<DefinitionOutline | null>;
  /** Lends a sandbox with the program that is installed at this version. */
  readonly withProgram: <T>(use: (sandbox: TableSandbox) => Promise<T>) => Promise<T>;
  /** The same for two versions that have the same program. */
  readonly programId: string | object;
  /** Tells a watcher that the answer depends only on these of the queries that were opened. */
  readonly narrowReads?: (used: readonly TrieQuery[]) => void;
};

/** The latest version. */
export type OpenedVersion = ReadableVersion & {
  readonly rowCount: number;
  readonly proveRange: (prefix: string) => Promise<Uint8Array>;
  /** How long ago this version was known to be the latest. */
  readonly age: AgeOfBlock;
  /** Resolves when a span or the program may differ from this version. That is a hint, and proves nothing. Rejects if there are no hints. */
  readonly awaitChange: (spans: readonly WatchedSpan[], signal: AbortSignal) => Promise<void>;
};

export type SentCall = Omit<WriteOutcome, 'line' | 'receipt'> & {
  readonly prove: () => Promise<Uint8Array>;
};

/** The id of a scan's request, and a version that is not earlier than the request. */
export type StartedScan = { readonly id: string; readonly version: number };

/** The options of a bulk operation, an import or the building of indexes, for each of their batches. */
export type BulkCallOptions = WriteDeadline &
  Pick<TransitionOptions, 'fuel' | 'budget' | 'onProgress'>;
/** Only a bulk operation needs tickets, because the others are safe to repeat. */
export type TicketedOptions = BulkCallOptions & Pick<TransitionOptions, 'tickets'>;
export type SentBatch = Pick<AppliedBatch, 'version' | 'refused' | 'refusals'> & {
  /** Null for a table in memory. */
  readonly applied: AppliedBatch | null;
};

export type TableAccess = {
  /** Both in hexadecimal. */
  readonly address: string;
  readonly writer: string;
  /** Never returns an earlier version than any call of this object has returned before. */
  readonly latest: (recency: RecencyOptions) => Promise<OpenedVersion>;
  /** Rejects unless the version had the program that is installed now. */
  readonly earlier: (at: number | Date, recency: RecencyOptions) => Promise<ReadableVersion>;
  /** The outline that the program carried when the table was opened. */
  readonly firstOutline?: DefinitionOutline | null;
  /** Set by a client that has its own definition. See `input-checks.ts`. */
  readonly checkInput?: (opened: ReadableVersion, line: TableMessage) => Promise<void>;
  /** Call this if the node proves nothing recent. */
  readonly preferNextNode: () => void;
  readonly send: (line: TableMessage, options: WriterSendOptions) => Promise<SentCall>;
  /** Waits for the outcome of a scan's finish, which may already have run. */
  readonly finish: (scan: StartedScan, options: WriteDeadline) => Promise<SentCall>;
  /** Sends lines, or a message for each row, to `step`. An edit is sent as it is, without any check. */
  readonly apply: (
    batch: TableBatch | null,
    options: TicketedOptions & Pick<TransitionOptions, 'each' | 'isEdit'>,
  ) => Promise<SentBatch>;
  readonly outcome: (request: SignedRequest, options: OutcomeOptions) => Promise<RequestOutcome>;
  readonly close: () => Promise<void>;
};
