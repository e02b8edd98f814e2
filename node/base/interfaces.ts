/**
 * The interfaces between the parts of a node: network, store, blobs, executor, clock.
 *
 * This folder is the lowest layer of `node/`, so any other folder may import it. Its other files are
 * small and mostly independent of each other.
 */
import type { Verdict } from '../../protocol/errors.ts';
import type { FoldFuel } from '../../protocol/execution/evaluate.ts';
import type { TurnInput } from '../../protocol/machine/turn.ts';
import type { Topic } from '../../protocol/replica/input.ts';
import type { PartResult, PartTask } from '../../protocol/table/parts/part.ts';
import type {
  RowChannel,
  RowFetch,
  RowWrite,
  SequenceResult,
  SequenceTask,
} from '../../protocol/table/transact/sequence.ts';

export type { FoldFuel, Topic };

/** Request/response protocols over streams. */
export type StreamProtocol =
  | 'sync'
  | 'blob'
  | 'places'
  | 'address'
  | 'names'
  | 'snapshot'
  | 'forget'
  | 'attest';

/** Callbacks from the network. `judge` is pure and fast; the others must not throw. */
export type NetworkHandlers = {
  readonly judge: (topic: Topic, bytes: Uint8Array, from: string) => Verdict;
  /**
   * Delivers an accepted message, at least once and in any order.
   * @param sentMs - The time of publication as claimed by the publisher's clock; omitted if unknown.
   */
  readonly heard: (topic: Topic, bytes: Uint8Array, from: string, sentMs?: number) => void;
  /**
   * Responds to a request. A rejection closes the stream, and the requester gets an error.
   * @param sent - Resolves when the response has been sent or abandoned.
   */
  readonly answer: (
    protocol: StreamProtocol,
    body: Uint8Array,
    from: string,
    sent?: Promise<void>,
  ) => Promise<Uint8Array>;
  /** Validates and handles a frame that a peer sent with {@link Network.send}. */
  readonly received?: (bytes: Uint8Array, from: string) => Verdict;
  /** The peers that have proved a seat, each with the seat's key. Does not wait for any peer. */
  readonly seatPeers?: () => Promise<ReadonlyMap<string, string>>;
  /** Called at once when a peer has connected or its last connection has closed, and possibly at other times. */
  readonly reviewPeers?: () => void;
};

/** The measurements of the connection to one peer. */
export type PeerLine = {
  /** The bytes of responses that have arrived, including incomplete ones. */
  readonly receivedBytes: () => number;
  /** Whether the round trip is too long for a local network. */
  readonly isDistant: () => boolean;
  /** Whether the peer has sent nothing for seconds, not even the echo of a ping. It is probably down. */
  readonly isSilent?: () => boolean;
  /** A lower estimate of the rate at which we can send, from recent responses. */
  readonly bytesPerMs: () => number;
  /** Measures that rate within a few seconds, by sending up to `bytesMax` bytes of padding. */
  readonly probe: (bytesMax: number) => Promise<number>;
};

/** Gossip and request/response. Never throws because a peer is missing. */
export type Network = {
  /** Whether the network is closed, and this node or connected peer is not a member. */
  readonly isGuest?: (peer: string) => boolean;
  /** Whether a peer is configured or has proved a seat. Any other peer is a stranger. */
  readonly isPreferred?: (peer: string) => boolean;
  /** This node's peer id as a string. */
  readonly self: string;
  readonly start: (handlers: NetworkHandlers) => Promise<void>;
  readonly stop: () => Promise<void>;
  /** Broadcasts once to all reachable peers, with no confirmation of delivery. */
  readonly publish: (topic: Topic, bytes: Uint8Array) => void;
  /**
   * Sends a frame to one connected peer, with no confirmation of delivery. Returns false if the peer
   * cannot receive it. On a network without this function, everything is gossiped.
   */
  readonly send?: (peer: string, bytes: Uint8Array) => boolean;
  /** The currently connected peers. */
  readonly peers: () => readonly string[];
  /** Null if the peer is not connected. A network within one process has no lines. */
  readonly line?: ((peer: string) => PeerLine | null) | undefined;
  /**
   * @param bytesMax - A longer response is not read. Defaults to the general response limit.
   * @throws NetworkError with a code, at the latest when `signal` is aborted.
   */
  readonly request: (
    peer: string,
    protocol: StreamProtocol,
    body: Uint8Array,
    signal: AbortSignal,
    bytesMax?: number,
  ) => Promise<Uint8Array>;
};

/** One change in a batch. A null `value` deletes the key. */
export type StoreChange = {
  readonly bucket: Bucket;
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
};

/** The buckets of the single ordered store. A number is never reused for another purpose. */
export const buckets = {
  meta: 0,
  vote: 1,
  block: 2,
  certificate: 3,
  height: 4,
  statement: 5,
  job: 6,
  blob: 7,
  proposal: 8,
  ballot: 9,
  tree: 10,
  state: 11,
  history: 12,
  submission: 13,
  ordered: 14,
  duty: 15,
  log: 16,
  batch: 17,
  /** Verdicts on programs, written by release 0.1. Nothing reads them anymore. */
  law: 18,
  name: 19,
  ended: 20,
  /** Proof that an epoch's end is final, by its height, in cases where later blocks made it final. */
  overrun: 21,
  /** Proofs of the seats that succeed an epoch, by epoch number, in cases where the seats changed. */
  handover: 22,
  /** Records of collections, in a separate database. */
  collection: 23,
  /** The location of a job's items in object stores: a content id, keyed by job id. */
  places: 24,
  /** The index of administrative changes to tables and machines. */
  admin: 25,
  /** The pieces of a snapshot that is not installed yet. */
  snapshot: 26,
  /** Which jobs use which blobs. */
  use: 27,
  /** The lists of signers for contracts, with their signatures, by epoch. */
  signers: 28,
  /** The height and the outcome of each transaction, by its id. */
  transaction: 29,
  /** The jobs that the ledger has ordered for tables. */
  tableJob: 30,
} as const;
export type Bucket = keyof typeof buckets;

/** Maximum length, in characters, of the name that a submitter may give a job. */
export const jobNameMax = 100;

/** An ordered key-value store with atomic batches. */
export type Store = {
  readonly get: (bucket: Bucket, key: Uint8Array) => Promise<Uint8Array | null>;
  /** Applies all changes or none; with `durable`, returns only when they survive a crash. */
  readonly batch: (changes: readonly StoreChange[], options: { durable: boolean }) => Promise<void>;
  /** Entries with `from <= key < to`, ascending by key bytes, at most `limit`. */
  readonly range: (
    bucket: Bucket,
    options: { from?: Uint8Array; to?: Uint8Array; limit?: number; reverse?: boolean },
  ) => Promise<readonly (readonly [Uint8Array, Uint8Array])[]>;
  /** Immediately frees the space of deleted entries with `from <= key < to`. */
  readonly compact?: (bucket: Bucket, from: Uint8Array, to: Uint8Array) => Promise<void>;
  readonly close: () => Promise<void>;
};

/** Content-addressed blobs, kept outside the store, verified on read and bounded by a quota. */
export type BlobStore = {
  readonly has: (cid: Uint8Array) => Promise<boolean>;
  /** Stores bytes and returns their CID. */
  readonly put: (bytes: Uint8Array) => Promise<Uint8Array>;
  /**
   * The whole blob, verified, or null if it is not stored here.
   * @throws BLOB_CORRUPT
   */
  readonly read: (cid: Uint8Array) => Promise<Uint8Array | null>;
  /** The path of a file that holds exactly the verified blob, for passing to a child; or null. */
  readonly path: (cid: Uint8Array) => Promise<string | null>;
  /** Protects a blob from eviction until every pin has been released. */
  readonly pin: (cid: Uint8Array) => void;
  readonly release: (cid: Uint8Array) => void;
  readonly bytes: () => number;
  readonly close: () => Promise<void>;
};

/** A whole file, or a byte range of it. */
export type FileSource = {
  readonly kind: 'file';
  readonly path: string;
  readonly part?: { readonly start: number; readonly bytes: number };
  /** The content id of these bytes, if known. */
  readonly cid?: Uint8Array;
};

/** The location of an item in an object store. The item is `head` followed by a range of an object. */
export type StoredPlace = {
  /** The object's name, `s3://…` or `https://…`. It only selects a store and is never dialed. */
  readonly url: string;
  readonly start: number;
  readonly bytes: number;
  /** The decompressed size if the range is one zstd frame; null if it is not compressed. */
  readonly plainBytes: number | null;
  /** The first line of a numbered item, which is not in its file; otherwise empty. */
  readonly head: Uint8Array;
};

/** An item that the process running it fetches from a store and checks against its content id. */
export type StoredSource = {
  readonly kind: 'stored';
  readonly cid: Uint8Array;
  readonly place: StoredPlace;
};

/** Where one item of a subtask comes from. */
export type ItemSource =
  | FileSource
  | StoredSource
  | { readonly kind: 'generated'; readonly index: number };

/** Why a program failed on an item: part of the result that seats agree on. */
export type FailureClass = 'trap' | 'bad-value' | 'out-of-fuel' | 'too-deep';

/** Why a computer could not run a program. Never part of a result, only a reason to abstain. */
export type LocalFailureClass = 'timeout' | 'killed' | 'host-oom' | 'inadmissible' | 'unavailable';

/** One subtask as a child runs it: items are mapped and combined in the order that the plan gives. */
export type SubtaskRun = {
  /** File with the program's bytes, which the sandbox admits before it runs them. */
  readonly programPath: string;
  readonly parameters: Uint8Array;
  /** The subtask's items in index order, starting at position 0. */
  readonly items: readonly ItemSource[];
  /** Postfix fold plan over item positions: n >= 0 maps item n and pushes it, and -1 combines two. */
  readonly plan: readonly number[] | Int32Array;
  /**
   * The 32-byte seed with which a program that has `anw_encode` encodes the items. Each item then
   * counts as its whole fuel limit. Without a seed, the items are mapped unencoded.
   */
  readonly noise?: Uint8Array | undefined;
  /** Units of fuel that each item, and each combine, may use. */
  readonly fuel: {
    readonly item: bigint;
    readonly combine: bigint;
    /** Makes the sandbox fail with `timeout` once combines use too much fuel relative to the items. */
    readonly isRationed?: true;
  };
  /** The key for fair scheduling on this computer: a job's id. Defaults to the program. */
  readonly turn?: string;
  /** Its index among the subtasks of a lane. */
  readonly at?: number;
};

export type SubtaskOutcome =
  | {
      readonly kind: 'done';
      /**
       * One state per item: 0 not run, because it comes after the first failing item; 1 ok; 2 trap; 3
       * bad-value; 4 out-of-fuel; 5 too-deep.
       */
      readonly states: Uint8Array;
      /** SHA-256 of each item's value, 32 bytes per item; zero if the item has no value. */
      readonly hashes: Uint8Array;
      /** SHA-256 of the value after each -1 of the plan, 32 bytes each; null when anything failed. */
      readonly folds: Uint8Array | null;
      /** The folded value; null when an item or a combine failed. */
      readonly value: Uint8Array | null;
      readonly combineFailed: boolean;
      /** Fuel of all items up to the first failing one, which counts as its whole limit. */
      readonly mapFuel: bigint;
      /** The peak fuel of an item and of a combine, and the total of all combines; 0 if none ran. */
      readonly spent: {
        readonly itemMax: bigint;
        readonly combineMax: bigint;
        readonly combineSum: bigint;
        /** The peak memory of one instance in bytes. Informational only. */
        readonly memoryBytesMax: number;
        /**
         * Fuel used by all calls. For failing calls this is the local count, on which engines may
         * disagree, so use it only for local accounting.
         */
        readonly used?: bigint;
      };
      /** Wall time of the slowest item in milliseconds. For the user, never for the protocol. */
      readonly slowestItemMs: number;
      /**
       * The local engine's message for the first failing item or the failing combine, and the function
       * in which it failed. One line of at most 1,100 characters, for display only. It varies between
       * engines.
       */
      readonly said?: string;
    }
  | { readonly kind: 'local'; readonly class: LocalFailureClass; readonly reason: string };

/** Outcome of a single call such as `anw_render`. */
export type CallOutcome =
  | {
      readonly kind: 'ok';
      readonly value: Uint8Array;
      readonly wallMs: number;
      /** The fuel that the call used. */
      readonly fuel: bigint;
    }
  | {
      readonly kind: 'failed';
      readonly class: FailureClass;
      readonly reason: string;
      /** The call's limit, which a failing call is charged. For a fold, the failing combine's limit. */
      readonly fuel: bigint;
      /** The fuel that the call used on this computer, for local accounting; absent if unknown. */
      readonly used?: bigint;
    }
  | { readonly kind: 'local'; readonly class: LocalFailureClass; readonly reason: string };

/** The rows of a table, as the host of an order has them. `load` resolves to false if it has failed. */
export type HostRows = Omit<RowChannel, 'wait'> & {
  /** Like `range`, but the host does other work meanwhile. */
  readonly rangeInSlices: (
    ...asked: Parameters<RowChannel['range']>
  ) => Promise<ReturnType<RowChannel['range']>>;
  /** Takes writes that the next range, or the result, would otherwise have to carry. */
  readonly write: (changes: readonly RowWrite[]) => void;
  readonly load: (wanted: RowFetch) => Promise<boolean>;
};

/** Where a validator's files have all rows of one version of a table. */
export type VersionFiles = {
  /** Equal numbers mean the same files, in which an offset always has the same bytes. */
  readonly filesId: number;
  /** In ascending order of the offsets at which they begin. */
  readonly segments: readonly { readonly start: number; readonly path: string }[];
  /** The stubs of the buckets, one after another. */
  readonly buckets: Uint8Array;
};

/** What a sandbox needs to read the rows of a group by itself. */
export type StoredGroup = VersionFiles & {
  readonly kernelPath: string;
  /** The same for all orders of one run of a group, and for no other. */
  readonly groupId: number;
  /** The changes of the group's earlier orders, which a sandbox asks for a few at a time. */
  readonly changeCount: number;
  readonly changesFrom: (index: number) => readonly RowWrite[];
};

/** The transactions of one order or part. With `explains`, an order's outcome has a note for each message that has run. */
export type TransactRun<Task = SequenceTask> = {
  readonly programPath: string;
  readonly task: Task;
  readonly rows: HostRows;
  readonly explains: boolean;
  /** Only for an executor that `readsTables`. It then uses no function of `rows` but `write`. */
  readonly stored?: StoredGroup;
  /** Nobody's write waits for this work, so other work may go first. */
  readonly isBackground?: boolean;
};

/** What this computer saw of one transaction. It is not part of any result. */
export type MessageNote = {
  /** Where the program refused the message or failed, if it says so, and what exactly was invalid. */
  readonly source: string;
  readonly log: readonly string[];
  /** The fuel of the call, without what its order pays for rows. */
  readonly fuel: bigint;
};

export type OrderOrPart = SequenceTask | PartTask;
export type TransactResult = SequenceResult | PartResult;

export type TransactOutcome<Result = SequenceResult> =
  | {
      readonly kind: 'transacted';
      readonly result: Result;
      readonly notes: readonly MessageNote[];
    }
  | Extract<CallOutcome, { readonly kind: 'local' }>;

/** The arguments of `anw_check`, which tests whether a value is correct for an item. */
export type CheckQuestion = {
  readonly parameters: Uint8Array;
  readonly item: ItemSource;
  readonly value: Uint8Array;
  /** 32 bytes. */
  readonly seed: Uint8Array;
};

/** The turn of a machine. Its entries may be read speculatively, and more than once. */
export type TurnRun = Pick<SubtaskRun, 'programPath' | 'turn'> & {
  readonly input: TurnInput & { readonly hints?: readonly string[] };
  /** Keys of entries to send with the request, because the turn will probably read them. */
  readonly ahead: readonly string[];
};

/** Runs programs in sandboxed children. Never rejects because of what a program does. */
export type Executor = {
  /** How many subtasks it can run at once; one if this is absent. */
  readonly width?: () => number;
  readonly runSubtask: (run: SubtaskRun, signal: AbortSignal) => Promise<SubtaskOutcome>;
  /**
   * Runs subtasks that differ only in items and plan, one after another. Batching helps because a
   * small subtask takes less time than the round trip to the sandbox. Returns at least one outcome;
   * later subtasks may be left unrun.
   */
  readonly runSubtasks?: (
    runs: readonly SubtaskRun[],
    signal: AbortSignal,
  ) => Promise<readonly SubtaskOutcome[]>;
  /**
   * Left fold of values with `anw_combine`; empty values are the identity. To resume a fold, pass the
   * fuel that it has left.
   * @param fuel - Units that each combine, and all combines together, may use.
   */
  readonly fold: (
    programPath: string,
    values: readonly Uint8Array[],
    fuel: FoldFuel,
    signal: AbortSignal,
    turn?: string,
  ) => Promise<CallOutcome>;
  /** `anw_render`, or the value itself for a program without it. */
  readonly render: (
    programPath: string,
    parameters: Uint8Array,
    value: Uint8Array,
    fuel: bigint,
    signal: AbortSignal,
  ) => Promise<CallOutcome>;
  /**
   * `anw_count`: the number of items of a job without input. `value` is 8 bytes, big-endian.
   * @param fuel - Defaults to the maximum for a call, here and in `sample` and `check`.
   */
  readonly count: (
    programPath: string,
    parameters: Uint8Array,
    signal: AbortSignal,
    fuel?: bigint,
  ) => Promise<CallOutcome>;
  /** `anw_sample`: a random value from a 32-byte seed. */
  readonly sample: (
    programPath: string,
    seed: Uint8Array,
    signal: AbortSignal,
    fuel?: bigint,
  ) => Promise<CallOutcome>;
  /** `anw_check`: `value` is one byte, 1 if the check passes and 0 if it fails. */
  readonly check: (
    programPath: string,
    question: CheckQuestion,
    signal: AbortSignal,
    fuel?: bigint,
  ) => Promise<CallOutcome>;
  /**
   * Returns `local` with class `inadmissible` if this rewriter rejects the program. All other calls
   * run a program that any rewriter admits.
   */
  readonly admit?: (
    programPath: string,
    rewriter: number,
    signal: AbortSignal,
    turn?: string,
  ) => Promise<CallOutcome>;
  /** `anw_encode`, `anw_map` and `anw_decode` on one item, under one shared fuel limit. */
  readonly mapEncoded?: (
    programPath: string,
    question: Omit<CheckQuestion, 'value'>,
    signal: AbortSignal,
    fuel: bigint,
  ) => Promise<CallOutcome>;
  /**
   * Runs all steps of a machine's turn. `value` is the encoded result, and `fuel` is the fuel of its
   * batches. Never returns `failed`. Returns `unavailable` if the sandbox can only run single steps.
   */
  readonly runTurn?: (run: TurnRun, signal: AbortSignal) => Promise<CallOutcome>;
  /** Like `runTurn`, for the turns of a shared lane. */
  readonly runSharedLane?: (runs: readonly TurnRun[], signal: AbortSignal) => Promise<CallOutcome>;
  /** Calls `anw_transact` for each message of an order. */
  readonly transact?: (run: TransactRun, signal: AbortSignal) => Promise<TransactOutcome>;
  /** Runs one part of a group, and records its calls. */
  readonly recordPart?: (
    run: TransactRun<PartTask>,
    signal: AbortSignal,
  ) => Promise<TransactOutcome<PartResult>>;
  /** Whether transactions run in sandboxes that can read the files of the node's tables. */
  readonly readsTables?: () => boolean;
  readonly close: () => Promise<void>;
};

/** Files that an executor can read: in a folder, or in the memory of a web page. */
export type Files = {
  /** Stores bytes under a new path. */
  readonly write: (bytes: Uint8Array | AsyncIterable<Uint8Array>) => Promise<string>;
  readonly read: (path: string) => Promise<Uint8Array>;
  readonly remove: (path: string) => Promise<void>;
};

/** What it takes to run a program on this computer. The executor can read the files. */
export type LocalSandbox = {
  readonly executor: Executor;
  readonly files: Files;
  readonly signal: AbortSignal;
};

/** The time in milliseconds since 1970, and a wake-up timer. */
export type Clock = {
  readonly now: () => number;
  /** Calls back once at or after `at`; a new call replaces the old one. */
  readonly wake: (at: number, callback: () => void) => void;
  readonly stop: () => void;
};

/** The Merkle tree of a list. */
export type ProofTree = {
  readonly root: Uint8Array;
  readonly proof: (index: number) => readonly Uint8Array[];
};

export type TreeBuilder = (leaves: readonly Uint8Array[]) => ProofTree;
