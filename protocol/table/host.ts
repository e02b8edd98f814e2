/** The requests that table computations make to their host: blobs, program calls and pauses. */
import { CodecError } from '../codec/error.ts';
import type { StepReply } from '../execution/step.ts';
import type { Paced } from '../pace.ts';
import type { GroupProfile } from './encoding/profile.ts';
import { type TableFailure, TableFault, tableFailure } from './failure.ts';
import type { PartTask } from './parts/part.ts';
import { InvalidRow } from './row.ts';
import type { StoredRange } from './transact/message.ts';
import type {
  RowChannel,
  RowFetch,
  RowWrite,
  SequenceResult,
  SequenceTask,
} from './transact/sequence.ts';
import type { TrieNode } from './trie/node.ts';
import type { RowChange, TrieQuery, TrieView } from './trie/view.ts';

/** Holders store pages and change lists long-term; `other` blobs are needed only while the transition runs. */
export type TableBlobKind = 'page' | 'list' | 'other';

/** The reply is a view of this root that has no gaps for the queries. Otherwise the host abstains. */
export type TrieRequest = {
  readonly kind: 'trie';
  readonly root: Uint8Array;
  readonly queries: readonly TrieQuery[];
  /** Queries that are worth answering at the same time, if that is possible. */
  readonly hints?: readonly TrieQuery[];
  /** An earlier reply. The host extends it, and replies with it again. */
  readonly view?: TrieView;
};

/** The stubs of some buckets by their indexes. Null stands for a bucket without rows. */
export type UpdatedBuckets = ReadonlyMap<number, TrieNode | null>;

/**
 * Offers changes to the host of a view that has shortcuts. The reply has the buckets that the host has
 * changed and stored, if any. The view can open them.
 */
export type UpdateRequest = {
  readonly kind: 'update';
  readonly view: TrieView;
  /** By bucket, in path order, each path once. */
  readonly changes: ReadonlyMap<number, readonly RowChange[]>;
};

/** The host runs `runSequence` next to the program, connects it to `rows`, and replies with its result. */
export type TransactRequest = {
  readonly kind: 'transact';
  /** The index of the order in its group. */
  readonly place: number;
  readonly task: SequenceTask;
  readonly rows: TransactRows;
};

/** The host runs `runPart` next to the program, and connects it to `rows`. */
export type PartRun = { readonly task: PartTask; readonly rows: TransactRows };
/** The host answers the requests of `open` as usual. */
export type GroupPart = { readonly calls: number; readonly open: () => TableWork<PartRun> };

/** Unless the parts are required, the host may run any of them or none, and need not reply. */
export type PartsRequest = {
  readonly kind: 'parts';
  readonly table: Uint8Array;
  /** The version on which the parts run. */
  readonly view: TrieView;
  readonly isRequired: boolean;
  readonly parts: readonly GroupPart[];
};

export type PartsReply = {
  /** For each part, one line for each of its calls, or null. */
  readonly records: readonly (readonly string[] | null)[];
  /** Called when the group's orders have run. */
  readonly noteProfile?: (profile: GroupProfile) => void;
};

export type WrittenRow = { readonly key: string; readonly value: string };

/** `load` fetches what earlier questions have lacked. The host answers its requests as usual. */
export type TransactRows = Pick<RowChannel, 'rows' | 'range'> & {
  /** Like `range`, for a sandbox that can wait for the answer. */
  readonly pacedRange: (...asked: Parameters<RowChannel['range']>) => Paced<StoredRange | null>;
  /** Takes writes that the next range, or the result, would otherwise have to carry. */
  readonly write: (changes: readonly RowWrite[]) => void;
  readonly load: (wanted: RowFetch) => TableWork<void>;
  /** For a sandbox that reads by itself: the group's starting version, and what earlier orders have changed. */
  readonly group: { readonly view: TrieView; readonly changed: readonly WrittenRow[] };
};

export type TableRequest =
  /** The reply is the blobs' bytes. The host abstains if a blob is missing or exceeds `bytesMax`. */
  | {
      readonly kind: 'read';
      readonly of: TableBlobKind;
      readonly cids: readonly Uint8Array[];
      /** For pages only: the prefixes, which determine who holds each page. */
      readonly prefixes?: readonly string[];
      readonly bytesMax: number;
    }
  /** The reply is the blobs' content ids. */
  | {
      readonly kind: 'write';
      readonly of: Exclude<TableBlobKind, 'list'>;
      readonly blobs: readonly Uint8Array[];
      /** For pages only: the prefixes, by which a host can find their earlier versions. */
      readonly prefixes?: readonly string[];
    }
  /** The reply has one element: the content id of the list. */
  | { readonly kind: 'write-list'; readonly entries: readonly Uint8Array[] }
  | TrieRequest
  | UpdateRequest
  /** Offers the trie that a group has made to a host that keeps its tries in memory. No reply is needed. */
  | {
      readonly kind: 'made';
      readonly root: Uint8Array;
      readonly base: TrieView;
      readonly top: TrieNode | null;
    }
  /** A call of `anw_render` with this input as its value, and without parameters. */
  | { readonly kind: 'call'; readonly input: Uint8Array; readonly fuel: bigint }
  | TransactRequest
  | PartsRequest
  /** Lets the host do something else after a few milliseconds of work. No reply is needed. */
  | { readonly kind: 'pause' };

export type TableReply =
  | readonly Uint8Array[]
  | StepReply
  | TrieView
  | UpdatedBuckets
  | SequenceResult
  | PartsReply
  | undefined;
export type TableWork<T> = Generator<TableRequest, T, TableReply>;

export function* blobsOf(
  request: Extract<TableRequest, { kind: 'read' | 'write' | 'write-list' }>,
): TableWork<readonly Uint8Array[]> {
  const count =
    request.kind === 'read'
      ? request.cids.length
      : request.kind === 'write'
        ? request.blobs.length
        : 1;
  return count === 0 ? [] : ((yield request) as readonly Uint8Array[]);
}

/** Stores a blob unless it is empty. */
export function* writeUnlessEmpty(bytes: Uint8Array): TableWork<Uint8Array | null> {
  return bytes.length === 0
    ? null
    : (yield* blobsOf({ kind: 'write', of: 'other', blobs: [bytes] }))[0]!;
}

/**
 * Returns the result of some work, or why its transition fails. A blob can be unreadable only if it was
 * written by a lane that an adversary captured.
 */
export function* unlessFailed<T>(
  work: TableWork<T>,
): TableWork<T | { readonly failure: TableFailure }> {
  try {
    return yield* work;
  } catch (error) {
    if (error instanceof TableFault) return { failure: error.failure };
    if (error instanceof InvalidRow || error instanceof CodecError)
      return { failure: tableFailure('TABLE_DAMAGED') };
    throw error;
  }
}
