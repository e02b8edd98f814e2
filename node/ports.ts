/** The interfaces between the parts of a node: network, store, blobs, executor, clock. */
import type { Verdict } from '../protocol/errors.ts';
import type { FoldFuel } from '../protocol/execution/evaluate.ts';
import type { TurnInput } from '../protocol/machine/turn.ts';
import type { Topic } from '../protocol/replica/input.ts';

export type { FoldFuel, Topic };

/** Request/response protocols over streams. */
export type StreamProtocol = 'sync' | 'blob' | 'places' | 'address';

/** What a network calls. `judge` is pure and quick; the others must not throw. */
export type NetworkHandlers = {
  readonly judge: (topic: Topic, bytes: Uint8Array, from: string) => Verdict;
  /**
   * An accepted message, at least once, in any order.
   * @param sentMs - When it was published, by its publisher's clock and word; left out if unknown.
   */
  readonly heard: (topic: Topic, bytes: Uint8Array, from: string, sentMs?: number) => void;
  /**
   * Answers a request. A rejection closes the stream; the asker gets an error.
   * @param sent - Resolves when the response has been sent, or has been given up.
   */
  readonly answer: (
    protocol: StreamProtocol,
    body: Uint8Array,
    from: string,
    sent?: Promise<void>,
  ) => Promise<Uint8Array>;
  /** The key of the seat that a peer has proved to have, or null. It does not wait for the peer. */
  readonly seatOf?: (peer: string) => Promise<string | null>;
};

/** Gossip and request/response. Never throws because a peer is missing. */
export type Network = {
  /** Text of the own peer id. */
  readonly self: string;
  readonly start: (handlers: NetworkHandlers) => Promise<void>;
  readonly stop: () => Promise<void>;
  /** Announces once to whoever is reachable; nothing tells whether anybody heard. */
  readonly publish: (topic: Topic, bytes: Uint8Array) => void;
  /** Peers connected now. */
  readonly peers: () => readonly string[];
  /**
   * @param bytesMax - A longer answer is not read. The default is the limit of all responses.
   * @throws NetworkError with a code, at the latest when `signal` fires.
   */
  readonly request: (
    peer: string,
    protocol: StreamProtocol,
    body: Uint8Array,
    signal: AbortSignal,
    bytesMax?: number,
  ) => Promise<Uint8Array>;
};

/** One change of a batch; `value` null deletes. */
export type StoreChange = {
  readonly bucket: Bucket;
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
};

/** Buckets of the one ordered store. Numbers are never used again for another meaning. */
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
  /** Verdicts on programs, which 0.1 kept; nothing reads them any more. */
  law: 18,
  name: 19,
  ended: 20,
  /** What made the end of an epoch final, by its height, where that were blocks above it. */
  overrun: 21,
  /** Proofs of the seats that follow an epoch, by its number, where they are others. */
  handover: 22,
  /** Records of collections, in a database of their own. */
  collection: 23,
  /** Where the items of a job lie in object stores: a content id, by the job's id. */
  places: 24,
} as const;
export type Bucket = keyof typeof buckets;

/** Characters of the name that a submitter may give a job. */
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
  /** Frees the space of deleted entries with `from <= key < to` now, and not some day. */
  readonly compact?: (bucket: Bucket, from: Uint8Array, to: Uint8Array) => Promise<void>;
  readonly close: () => Promise<void>;
};

/** Content-addressed bytes beside the store, verified on read, bounded by a quota. */
export type BlobStore = {
  readonly has: (cid: Uint8Array) => Promise<boolean>;
  /** Stores bytes and returns their CID. */
  readonly put: (bytes: Uint8Array) => Promise<Uint8Array>;
  /** The whole blob, verified, or null when it is not here. @throws BLOB_CORRUPT */
  readonly read: (cid: Uint8Array) => Promise<Uint8Array | null>;
  /** A file that holds exactly the verified blob, for handing over to a child, or null. */
  readonly path: (cid: Uint8Array) => Promise<string | null>;
  /** Keeps a blob from being evicted until it is released as often. */
  readonly pin: (cid: Uint8Array) => void;
  readonly release: (cid: Uint8Array) => void;
  readonly bytes: () => number;
  readonly close: () => Promise<void>;
};

/** Bytes in a file: all, or a part of it. */
export type FileSource = {
  readonly kind: 'file';
  readonly path: string;
  readonly part?: { readonly start: number; readonly bytes: number };
  /** Their content id, where it is known. */
  readonly cid?: Uint8Array;
};

/** Where an item lies in an object store: it is `head`, followed by a range of an object. */
export type StoredPlace = {
  /** The name of the object, `s3://…` or `https://…`. It selects a store, and is never dialled. */
  readonly url: string;
  readonly start: number;
  readonly bytes: number;
  /** What the range unpacks to if it is one frame of zstd; null if it is not packed. */
  readonly plainBytes: number | null;
  /** The first line of a numbered item, which its file does not have; else empty. */
  readonly head: Uint8Array;
};

/** An item that whoever runs it fetches from a store, and checks against its content id. */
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

/** Why a machine could not run a program: never part of a result, only a reason to abstain. */
export type LocalFailureClass = 'timeout' | 'killed' | 'host-oom' | 'inadmissible' | 'unavailable';

/** One subtask as a child runs it: `map` in the order of the plan, folded by its bracket. */
export type SubtaskRun = {
  /** File with the program's bytes, which the sandbox admits before it runs them. */
  readonly programPath: string;
  readonly parameters: Uint8Array;
  /** Items in index order of the subtask (place 0 is its first item). */
  readonly items: readonly ItemSource[];
  /** Postfix fold plan over places: a number >= 0 maps that item and pushes it, -1 combines two. */
  readonly plan: readonly number[] | Int32Array;
  /**
   * The seed of 32 bytes from which a program with `anw_encode` encodes the items; each then counts
   * its whole limit. Without it they are mapped as they are.
   */
  readonly noise?: Uint8Array | undefined;
  /** Units of fuel that each item, and each combine, may use. */
  readonly fuel: {
    readonly item: bigint;
    readonly combine: bigint;
    /** The sandbox gives up, as `timeout`, once the combines have used too much beside the items. */
    readonly isRationed?: true;
  };
  /** Whose turn it takes where several want the machine: a job's id. The program, if not given. */
  readonly turn?: string;
  /** Its place among the subtasks of a lane. */
  readonly at?: number;
};

export type SubtaskOutcome =
  | {
      readonly kind: 'done';
      /**
       * Per place: 0 not run, because it lies above the lowest failing one; 1 ok; 2 trap;
       * 3 bad-value; 4 out-of-fuel; 5 too-deep.
       */
      readonly states: Uint8Array;
      /** SHA-256 of each item's value, 32 bytes a place; zero where there is none. */
      readonly hashes: Uint8Array;
      /** SHA-256 of the value after each -1 of the plan, 32 bytes each; null when anything failed. */
      readonly folds: Uint8Array | null;
      /** The folded value; null when an item or a combine failed. */
      readonly value: Uint8Array | null;
      readonly combineFailed: boolean;
      /** Fuel of all items up to the lowest failing one, which counts its whole limit. */
      readonly mapFuel: bigint;
      /** Most fuel of an item and of a combine, and that of all combines: 0 where none ran. */
      readonly spent: {
        readonly itemMax: bigint;
        readonly combineMax: bigint;
        readonly combineSum: bigint;
        /** Most bytes of memory that one instance had, for people only. */
        readonly memoryBytesMax: number;
        /**
         * Fuel of all calls, of failing ones what they used on this machine: for its own accounts
         * only, engines need not agree in it.
         */
        readonly used?: bigint;
      };
      /** Wall time of the slowest item, in milliseconds: for the person, never for the protocol. */
      readonly slowestItemMs: number;
      /**
       * What this machine's engine says of the lowest failing item, or of the failing combine, and
       * in which function: a line of at most 200 letters, for people only. Engines differ in it.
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
      /** Units that it used. */
      readonly fuel: bigint;
    }
  | {
      readonly kind: 'failed';
      readonly class: FailureClass;
      readonly reason: string;
      /** Its limit: what a failing call is charged. Of a fold, that of the combine that failed. */
      readonly fuel: bigint;
      /** What it used on this machine, as above; nobody knows where it is absent. */
      readonly used?: bigint;
    }
  | { readonly kind: 'local'; readonly class: LocalFailureClass; readonly reason: string };

/** What `anw_check` is asked: whether an item has a value. */
export type CheckQuestion = {
  readonly parameters: Uint8Array;
  readonly item: ItemSource;
  readonly value: Uint8Array;
  /** 32 bytes. */
  readonly seed: Uint8Array;
};

/** The turn of a machine. Its entries may be read without need, and more than once. */
export type TurnRun = Pick<SubtaskRun, 'programPath' | 'turn'> & {
  readonly input: TurnInput & { readonly hints?: readonly string[] };
  /** Keys of entries that go with the request, because it will likely read them. */
  readonly ahead: readonly string[];
};

/** Runs programs in sandboxed children. Never rejects for what a program does. */
export type Executor = {
  /** How many subtasks it can run at once; one if this is absent. */
  readonly width?: () => number;
  readonly runSubtask: (run: SubtaskRun, signal: AbortSignal) => Promise<SubtaskOutcome>;
  /**
   * Runs subtasks that differ in items and plan alone, one after another: small ones take less time
   * than their way to the sandbox and back. Returns at least one outcome; later subtasks may be left.
   */
  readonly runSubtasks?: (
    runs: readonly SubtaskRun[],
    signal: AbortSignal,
  ) => Promise<readonly SubtaskOutcome[]>;
  /**
   * Left fold of values with `anw_combine`; empty values are the identity. A fold that is taken up
   * again is given what is left of its fuel.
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
   * @param fuel - As for the next two: as much as a call may ever have, unless given.
   */
  readonly count: (
    programPath: string,
    parameters: Uint8Array,
    signal: AbortSignal,
    fuel?: bigint,
  ) => Promise<CallOutcome>;
  /** `anw_sample`: a value by chance, from a seed of 32 bytes. */
  readonly sample: (
    programPath: string,
    seed: Uint8Array,
    signal: AbortSignal,
    fuel?: bigint,
  ) => Promise<CallOutcome>;
  /** `anw_check`: `value` is one byte, 1 where it holds, 0 where it is refuted. */
  readonly check: (
    programPath: string,
    question: CheckQuestion,
    signal: AbortSignal,
    fuel?: bigint,
  ) => Promise<CallOutcome>;
  /**
   * Comes to `local` with `inadmissible` if this rewriter refuses the program. All other calls run
   * what any rewriter admits.
   */
  readonly admit?: (
    programPath: string,
    rewriter: number,
    signal: AbortSignal,
    turn?: string,
  ) => Promise<CallOutcome>;
  /** `anw_encode`, `anw_map` and `anw_decode` on one item, within one limit of fuel. */
  readonly mapEncoded?: (
    programPath: string,
    question: Omit<CheckQuestion, 'value'>,
    signal: AbortSignal,
    fuel: bigint,
  ) => Promise<CallOutcome>;
  /**
   * All steps of a machine's turn: `value` is its encoded result, `fuel` that of its batches. It never
   * comes to `failed`, and to `unavailable` if the sandbox can only run single steps.
   */
  readonly runTurn?: (run: TurnRun, signal: AbortSignal) => Promise<CallOutcome>;
  /** The same for the turns of a shared lane. */
  readonly runSharedLane?: (runs: readonly TurnRun[], signal: AbortSignal) => Promise<CallOutcome>;
  readonly close: () => Promise<void>;
};

/** Files that an executor can read: in a folder, or in the memory of a web page. */
export type Files = {
  /** Stores bytes under a new path. */
  readonly write: (bytes: Uint8Array | AsyncIterable<Uint8Array>) => Promise<string>;
  readonly read: (path: string) => Promise<Uint8Array>;
  readonly remove: (path: string) => Promise<void>;
};

/** Milliseconds since 1970, and waking up. */
export type Clock = {
  readonly now: () => number;
  /** Calls back once at or after `at`; a new call replaces the old one. */
  readonly wake: (at: number, callback: () => void) => void;
  readonly stop: () => void;
};
