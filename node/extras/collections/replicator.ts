/** One collection on one peer: runs its transactions, and keeps the connected peers up to date. */
import { hex } from '../../../protocol/bytes.ts';
import {
  type CollectionHead,
  type CollectionScope,
  type EntryDraft,
  headOf,
  writeEntries,
} from '../../../protocol/collections/collection.ts';
import { collectionId, type Definition, isPermanent } from '../../../protocol/collections/entry.ts';
import { CollectionError, type EntryRefusal } from '../../../protocol/collections/error.ts';
import type { PeerMessage } from '../../../protocol/collections/message.ts';
import {
  announcements,
  answerPeer,
  helloOf,
  PullQueue,
} from '../../../protocol/collections/reconcile.ts';
import { RecordDraft, type RecordWork, recordKey } from '../../../protocol/collections/records.ts';
import type { HeldEntry } from '../../../protocol/collections/seal.ts';
import { abortable } from '../../base/async.ts';
import { frameOf, type PeerLink } from './link.ts';
import type { MemoryCap } from './memory.ts';
import { perform, type Records } from './store.ts';

/** Maximum writes per transaction, which take some tens of milliseconds. */
const writtenCountMax = 1_024;
/** The delay between a change and the next hello, so that a burst of changes causes only one. */
const helloDelayMs = 250;
/** Seconds between hellos while nothing changes, and until a request counts as lost. */
const idleTicks = 30;

export type HostScope = Omit<CollectionScope, 'id' | 'definition' | 'draft'>;

export type ReplicatorHost = {
  readonly exclusive: <T>(
    id: Uint8Array,
    work: (records: Records, scope: HostScope) => Promise<T>,
  ) => Promise<T>;
  readonly announce: () => void;
  /** Reports background errors, which have no caller to report to. */
  readonly warn: (problem: unknown) => void;
  readonly closed: AbortSignal;
  readonly memory: MemoryCap;
};

export type NeighbourStatus = {
  /**
   * The author and the root are as the peer reports them, unverified. Both are null until its first
   * hello.
   */
  readonly author: string | null;
  readonly root: string | null;
  readonly lastExchangeMs: number | null;
  /** The last refusal by either side since the roots were equal. */
  readonly refusal: EntryRefusal | null;
};

/** The size and replication status of a collection on this peer. */
export type CollectionStatus = {
  readonly root: string;
  /** Includes removals and the pieces of blobs. */
  readonly entries: number;
  readonly bytes: number;
  /** The number of other stores that have reported this root. If 0, this may be the only copy. */
  readonly copies: number;
  readonly peers: readonly NeighbourStatus[];
};

/** `added` is null if another tab or process has written, in which case any key may have changed. */
export type ChangeListener = (added: readonly HeldEntry[] | null) => void;

type Neighbour = { status: NeighbourStatus; readonly pull: PullQueue; hasReplied: boolean };
type QueuedWrite = {
  readonly draft: EntryDraft;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
};

export class Replicator {
  readonly id: Uint8Array;
  readonly definition: Definition;
  readonly memory: MemoryCap;
  readonly changeListeners = new Set<ChangeListener>();
  readonly statusListeners = new Set<(status: CollectionStatus) => void>();
  readonly warn: ReplicatorHost['warn'];
  readonly #host: ReplicatorHost;
  readonly #neighbours = new Map<PeerLink, Neighbour>();
  /** The writes of the last queued transaction, until that transaction starts. */
  #batch: QueuedWrite[] | null = null;
  #held = { root: '', entries: 0, bytes: 0 };
  /**
   * This peer's author at the last hello. A peer with the same author shares the store, so it is not a
   * copy.
   */
  #author = '';
  #helloTimer: ReturnType<typeof setTimeout> | undefined;
  #ticks = 0;

  constructor(definition: Definition, host: ReplicatorHost) {
    this.id = collectionId(definition);
    this.definition = definition;
    this.warn = host.warn;
    this.#host = host;
    this.memory = host.memory;
  }

  /** Runs work after all earlier transactions, and commits its changes. */
  transact<T>(
    work: (scope: CollectionScope, records: Records) => RecordWork<T> | Promise<T>,
  ): Promise<T> {
    const { id, definition } = this;
    return this.#host.exclusive(id, async (records, given) => {
      const scope = { ...given, id, definition, draft: new RecordDraft() };
      if (this.#note(await perform(records, headOf(scope)))) this.#tell(this.changeListeners, null);
      const running = work(scope, records);
      const result = await (running instanceof Promise ? running : perform(records, running));
      if (scope.draft.changes.size > 0) {
        await records.commit(scope.draft.changes);
        this.#note(await perform(records, headOf(scope)));
        this.#host.announce();
      }
      return result;
    });
  }

  /** Resolves when the entry is stored. Writes that wait together share a transaction. */
  write(draft: EntryDraft): Promise<void> {
    return new Promise((resolve, reject) => {
      this.memory.beginWrite(draft);
      if (
        this.#batch === null ||
        this.#batch.length >= writtenCountMax ||
        this.#host.closed.aborted
      ) {
        this.#batch = [];
        void this.#writeAll(this.#batch);
      }
      this.#batch.push({ draft, resolve, reject });
    });
  }

  async #writeAll(batch: readonly QueuedWrite[]): Promise<void> {
    const begin = (): void => {
      if (this.#batch === batch) this.#batch = null;
    };
    try {
      const { added, refusals, news } = await this.transact(function* (scope) {
        begin();
        const written = yield* writeEntries(scope, batch.map(guarded));
        return { ...written, news: yield* announcements(scope.draft, written.added) };
      });
      this.#spread(added, news, null);
      refusals.forEach((refusal, at) => {
        if (refusal === null) batch[at]!.resolve();
        else batch[at]!.reject(new CollectionError(refusal.code, refusal.reason));
      });
    } catch (error) {
      begin();
      for (const { reject } of batch) reject(error);
    }
    for (const { draft } of batch) this.memory.endWrite(draft);
  }

  async read(key: string): Promise<readonly HeldEntry[]> {
    this.#batch = null; // Later writes must not overtake it.
    return (await this.transact(({ draft }) => draft.get('place', key))) ?? [];
  }

  /** The entries of each non-permanent key with a prefix. Writes can occur during the iteration. */
  places(prefix = ''): AsyncGenerator<readonly HeldEntry[]> {
    return scanPlaces(
      (...range) => this.transact(async (_scope, records) => records.scan(...range)),
      prefix,
    );
  }

  /** Also detects writes by other users of the store. */
  async status(): Promise<CollectionStatus> {
    await this.transact(headOf);
    return this.#status();
  }

  /** Resolves when `count` peers have reported a root that this peer has had since the call. */
  async stored(count: number, signal?: AbortSignal): Promise<void> {
    const roots = new Set<string | null>();
    const holders = new Set<string | null>();
    const { promise, resolve } = Promise.withResolvers<void>();
    const look = ({ root, peers }: CollectionStatus): void => {
      roots.add(root);
      for (const peer of peers) if (roots.has(peer.root)) holders.add(peer.author);
      holders.delete(this.#author);
      if (holders.size >= count) resolve();
    };
    look(await this.status());
    this.statusListeners.add(look);
    this.#greet();
    await abortable(
      promise,
      AbortSignal.any([this.#host.closed, ...(signal ? [signal] : [])]),
    ).finally(() => this.statusListeners.delete(look));
  }

  attach(link: PeerLink): void {
    const status = { author: null, root: null, lastExchangeMs: null, refusal: null };
    this.#neighbours.set(link, { status, pull: new PullQueue(), hasReplied: true });
    this.#greet([link]);
  }

  detach(link: PeerLink): void {
    this.#neighbours.delete(link);
    this.#tell(this.statusListeners, this.#status());
  }

  async hear(link: PeerLink, message: PeerMessage): Promise<void> {
    const neighbour = this.#neighbours.get(link)!;
    neighbour.pull.canCompare = link.canCompare;
    const answer = await this.transact((scope) => answerPeer(scope, neighbour.pull, message));
    for (const back of answer.back) link.send(this.id, back);
    this.#spread(answer.added ?? [], answer.onward ?? [], link);
    if (answer.hasExpelled) this.tellChange();
    if (answer.wasCloned)
      this.#host.warn(
        `${this.definition.name}: this store was restored or copied, and writes as a new author from now on`,
      );
    neighbour.hasReplied ||= ['parts', 'names', 'entries', 'differences'].includes(message.kind);
    const status = { ...neighbour.status, lastExchangeMs: Date.now() };
    if (message.kind === 'hello') {
      [status.author, status.root] = [message.author, hex(message.root)];
      if (status.root === this.#held.root || status.refusal?.code === 'COLLECTION_UNKNOWN')
        status.refusal = null;
    }
    status.refusal =
      message.kind === 'no'
        ? { code: message.code, reason: message.reason }
        : (answer.refusal ?? status.refusal);
    neighbour.status = status;
    this.#tell(this.statusListeners, this.#status());
  }

  /** Notifies the listeners that any key may have changed. */
  tellChange(): void {
    this.#tell(this.changeListeners, null);
  }

  /** Called once per second. */
  tick(): void {
    if (++this.#ticks % idleTicks !== 0) return;
    for (const [link, neighbour] of this.#neighbours) {
      if (!neighbour.hasReplied)
        for (const request of neighbour.pull.timedOut()) link.send(this.id, request);
      neighbour.hasReplied = false;
    }
    this.#greet();
  }

  #status(): CollectionStatus {
    const peers = [...this.#neighbours.values()].map(({ status }) => status);
    const holders = peers
      .filter(({ root, author }) => root === this.#held.root && author !== this.#author)
      .map(({ author }) => author);
    return { ...this.#held, copies: new Set(holders).size, peers };
  }

  /** Records the head, and returns whether the root has changed. */
  #note({ root, bytes }: CollectionHead): boolean {
    const before = this.#held.root;
    this.#held = { root: hex(root.digest), entries: root.count, bytes };
    if (before === this.#held.root || before === '') return false;
    if (this.#neighbours.size > 0)
      this.#helloTimer ??= setTimeout(() => {
        this.#helloTimer = undefined;
        this.#greet();
      }, helloDelayMs);
    this.#tell(this.statusListeners, this.#status());
    return true;
  }

  #greet(links: readonly PeerLink[] = [...this.#neighbours.keys()]): void {
    for (const link of links)
      this.transact((scope) =>
        helloOf(scope, this.#neighbours.get(link)?.status.root !== this.#held.root),
      ).then((hello) => {
        this.#author = hello.author;
        link.send(this.id, hello);
      }, this.#host.warn);
  }

  #spread(added: readonly HeldEntry[], news: readonly PeerMessage[], from: PeerLink | null): void {
    for (const message of news) {
      let frame: Uint8Array | undefined;
      for (const [link, { status }] of this.#neighbours)
        if (link !== from && status.root !== null)
          link.send(this.id, message, (frame ??= frameOf(this.id, message)));
    }
    if (added.length > 0) this.#tell(this.changeListeners, added);
  }

  #tell<T>(listeners: ReadonlySet<(value: T) => unknown>, value: T): void {
    for (const listener of [...listeners]) (async () => listener(value))().catch(this.#host.warn);
  }
}

/** Wraps a draft so that an exception fails only that write, not the whole batch. */
function guarded({ draft: { key, verb, value }, reject }: QueuedWrite): EntryDraft {
  return {
    key,
    verb,
    value: (held, author) => {
      try {
        return value(held, author);
      } catch (error) {
        reject(error);
        return undefined;
      }
    },
  };
}

export async function* scanPlaces(
  scan: Records['scan'],
  prefix: string,
): AsyncGenerator<readonly HeldEntry[]> {
  if (isPermanent(prefix)) return;
  for (let after: string | null = null; ; ) {
    const places = (await scan(recordKey('place', prefix), after)) as HeldEntry[][];
    const last = places.at(-1)?.[0]?.key;
    if (last === undefined) return;
    yield* places.filter(([first]) => !isPermanent(first!.key));
    // Skips the pieces of blobs, which can be gigabytes, and the earlier versions of files.
    after = recordKey(
      'place',
      last.replace(/^(\$blob|\$file)\/.*/s, (_key, kind) => `${kind}0`),
    );
  }
}
