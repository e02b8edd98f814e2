/**
 * A peer: one store, the collections in it, and connections to other peers. It needs no validator.
 *
 * The logic is in protocol/collections/, as pure functions. This folder adds a store, a clock and
 * streams:
 *
 * - `collection.ts` is the API for applications. Below it, `replicator.ts` runs one transaction at a
 *   time, and forwards entries only after they are stored.
 * - `store.ts` has the store interface and the in-memory store; `browser-store.ts` and `folder-store.ts`
 *   are the other stores. `link.ts` sends messages over the streams from `transports.ts` and
 *   `server.ts`; `gossip.ts` connects to random servers.
 * - Built on collections: `blobs.ts` (large values), `cuts.ts` (an agreed order), `react.ts` (rules),
 *   `prove.ts` (jobs over cuts), `merge.ts` (documents), `folder/folder.ts` (files), and
 *   `replicated-reduce.ts`.
 * - `owner.ts` and `forget.ts` write the owner's charter, and `sweep.ts` applies it to each store.
 *   `memory.ts` divides up the memory cap.
 *
 * `index.ts` is the entry point for web pages and imports nothing from Node. `node.ts` adds the features
 * that need Node.
 */

import { hex } from '../../protocol/bytes.ts';
import { CodecError } from '../../protocol/codec/error.ts';
import type { Algebra } from '../../protocol/collections/algebras.ts';
import { collectionId, type Definition } from '../../protocol/collections/entry.ts';
import { CollectionError } from '../../protocol/collections/error.ts';
import type { PeerMessage } from '../../protocol/collections/message.ts';
import { recordKey } from '../../protocol/collections/records.ts';
import { zeroDigest } from '../../protocol/crypto/hash.ts';
import {
  type Signer,
  seatSecrets,
  signer,
  verifySignature,
} from '../../protocol/crypto/signature.ts';
import type { CryptoSuite } from '../../protocol/crypto/suite.ts';
import { abortable, jitter, semaphore, wait } from '../async.ts';
import { checkNodeVersion } from '../node-version.ts';
import { type Collection, collectionOn, isPublicKey } from './collection.ts';
import { type ByteDuplex, PeerLink } from './link.ts';
import { MemoryCap } from './memory.ts';
import { Replicator, type ReplicatorHost } from './replicator.ts';
import { memoryStore, type PeerStore, randomBytes } from './store.ts';
import { followCharter } from './sweep.ts';
import type { Dialer } from './transports.ts';

/** Seconds without received bytes after which a connection is considered dead: four hello intervals. */
const silentTicksMax = 120;
const redialMs = { min: 250, max: 5_000 };

export type PeerOptions = {
  /** Default: an in-memory store. Closing the peer closes the store. */
  readonly store?: PeerStore;
  /** Quota of each collection. Default: 256 MiB in memory, 1 GiB in a browser, 16 GiB in a folder. */
  readonly bytesMax?: number | undefined;
  /** Memory cap in bytes, at least 32 MiB. The peer refuses work to stay below it. Default: no cap. */
  readonly memoryMax?: number | undefined;
  /** Receives background errors, which have no caller to report to. Default: `console.warn`. */
  readonly warn?: (problem: unknown) => void;
  readonly crypto?: {
    readonly signer: (seed: Uint8Array) => Signer;
    readonly verify: CryptoSuite['verify'];
  };
};

/** Together with the name and the algebra, these terms determine the collection's id. */
export type CollectionTerms = Partial<Pick<Definition, 'writers' | 'order' | 'salt'>>;

export type PeerConnection = {
  readonly close: () => void;
  /** Resolves when the connection has ended permanently. */
  readonly closed: Promise<void>;
};

export type LocalPeer = {
  readonly publicKey: () => Promise<string>;
  /** Opens or creates a collection. It replicates with every peer that has the same collection open. */
  readonly collection: <I = unknown, V = I>(
    name: string,
    algebra: Algebra<I, V>,
    terms?: CollectionTerms,
  ) => Collection<I, V>;
  /** Opens the collection that `find` returns. */
  readonly join: <I = unknown, V = I>(
    name: string,
    algebra: Algebra<I, V>,
    signal?: AbortSignal,
  ) => Promise<Collection<I, V>>;
  /**
   * Finds a definition by name in this store, or else asks the peers. Waits for a connection if needed.
   */
  readonly find: (name: string, signal?: AbortSignal) => Promise<Definition>;
  /** Asks the peers for a definition by name, ignoring this store. Returns the first one received. */
  readonly ask: (name: string, signal?: AbortSignal) => Promise<Definition>;
  /**
   * Binds the name to this definition in the store. A collection that had the name remains, but
   * unlisted.
   */
  readonly adopt: (definition: Definition) => Promise<void>;
  /** The definitions in the store. */
  readonly definitions: () => Promise<Definition[]>;
  /** Connects to a peer. Any connected peer can read all open collections. */
  readonly connect: (to: ByteDuplex | Dialer) => PeerConnection;
  /** Closes the peer after the writes in progress have finished. */
  readonly close: () => Promise<void>;
};

type NameSearch = {
  readonly name: string;
  readonly told: (link: PeerLink, found: Definition | null) => void;
};

export function openPeer(options: PeerOptions = {}): LocalPeer {
  checkNodeVersion('anwansi/replicate');
  const { store = memoryStore(), bytesMax = store.bytesMax, warn = console.warn } = options;
  const { signer: signerOf, verify } = options.crypto ?? {
    signer: (seed: Uint8Array) => signer(seatSecrets(seed).signing),
    verify: verifySignature,
  };
  const memory = new MemoryCap(options.memoryMax);
  const closing = new AbortController();
  const turn = semaphore(1);
  const replicators = new Map<string, Replicator>();
  const links = new Set<PeerLink>();
  const searches = new Set<NameSearch>();
  let identity: { readonly signer: Signer; readonly location: string } | undefined;
  let ticker: ReturnType<typeof setInterval> | undefined;
  let closed: Promise<void> | undefined;

  const host: ReplicatorHost = {
    closed: closing.signal,
    memory,
    announce: () => store.announce?.(),
    warn: (problem) => problem === closing.signal.reason || warn(problem),
    exclusive: async (id, work) => {
      closing.signal.throwIfAborted();
      const give = await turn.take();
      try {
        identity ??= await store
          .identity()
          .then(({ seed, location }) => ({ signer: signerOf(seed), location }));
        const scope = { ...identity!, verify, bytesMax, nonce: () => randomBytes(8) };
        return await store.exclusive((records) =>
          work(records(id), { ...scope, heap: memory.heapOf(store), nowMs: Date.now() }),
        );
      } finally {
        give();
      }
    },
  };
  store.listen?.(() => {
    for (const replicator of replicators.values()) replicator.status().catch(host.warn);
  });

  /** Looks up a name, and stores `unlessKnown` if the name is new. A name keeps its first definition. */
  const named = (name: string, unlessKnown: Definition | null = null): Promise<Definition | null> =>
    host.exclusive(zeroDigest, async (records) => {
      const key = recordKey('definition', name);
      const [known] = (await records.get([key])) as (Definition | null)[];
      if (!known && unlessKnown !== null) await records.commit(new Map([[key, unlessKnown]]));
      return known ?? unlessKnown;
    });

  const collection: LocalPeer['collection'] = (name, algebra, terms = {}) => {
    const definition = defined(name, algebra.name, terms);
    const id = hex(collectionId(definition));
    if (!replicators.has(id)) {
      const replicator = new Replicator(
        definition,
        canReplicate(definition) ? host : storedOnly(host),
      );
      replicators.set(id, replicator);
      if (canReplicate(definition))
        Promise.all([named(name, definition), replicator.status()]).then(([first]) => {
          if (hex(collectionId(first!)) !== id)
            host.warn(`${name}: this store has another collection of that name, with other terms`);
        }, host.warn);
      if (canReplicate(definition)) followCharter(replicator, host.warn);
      for (const link of links) replicator.attach(link);
    }
    return collectionOn(replicators.get(id)!, algebra);
  };

  const find: LocalPeer['find'] = async (name, signal) => {
    checkName(name);
    return (await named(name)) ?? ask(name, signal);
  };

  const ask: LocalPeer['ask'] = async (name, signal = closing.signal) => {
    checkName(name);
    const { promise, resolve, reject } = Promise.withResolvers<Definition>();
    const denied = new Set<PeerLink>();
    const told: NameSearch['told'] = (link, found) => {
      if (found?.name === name) resolve(found);
      denied.add(link);
      if ([...links].every((one) => denied.has(one)))
        reject(
          new CollectionError('COLLECTION_UNKNOWN', `no connected peer has a collection ${name}`),
        );
    };
    const search = { name, told };
    searches.add(search);
    for (const link of links) link.send(zeroDigest, { kind: 'find', name });
    return abortable(promise, AbortSignal.any([closing.signal, signal])).finally(() =>
      searches.delete(search),
    );
  };

  const handleMessage = async (
    link: PeerLink,
    id: Uint8Array,
    message: PeerMessage,
  ): Promise<void> => {
    const replicator = replicators.get(hex(id));
    if (message.kind === 'find') {
      const open = [...replicators.values()].find(
        ({ definition }) => definition.name === message.name && canReplicate(definition),
      );
      link.send(id, { kind: 'found', name: message.name, definition: open?.definition ?? null });
    } else if (message.kind === 'found') {
      for (const { name, told } of searches)
        if (name === message.name) told(link, message.definition);
    } else if (replicator !== undefined) await replicator.hear(link, message);
    else if (message.kind === 'hello')
      link.send(id, {
        kind: 'no',
        code: 'COLLECTION_UNKNOWN',
        reason: 'the peer has no collection with this name, algebra, writers and order',
      });
  };

  const tick = (): void => {
    for (const link of links)
      if (++link.silentTicks > silentTicksMax && replicators.size > 0) link.close();
    for (const replicator of replicators.values()) replicator.tick();
  };

  const runConnection = async (duplex: ByteDuplex, signal: AbortSignal): Promise<void> => {
    const link = new PeerLink(duplex, () => memory.unsentBytesMax / Math.max(1, links.size));
    const close = (): void => link.close();
    if (signal.aborted) return close();
    signal.addEventListener('abort', close);
    if (links.add(link).size === 1) ticker = setInterval(tick, 1_000);
    for (const replicator of replicators.values()) replicator.attach(link);
    for (const { name } of searches) link.send(zeroDigest, { kind: 'find', name });
    let isReading = true;
    try {
      for await (const frame of link.frames()) {
        isReading = false;
        await handleMessage(link, frame.collection, frame.message);
        isReading = true;
      }
    } catch (error) {
      // Broken connections are routine, so warn only about invalid bytes and store failures.
      if (!isReading || error instanceof CodecError) host.warn(error);
    }
    signal.removeEventListener('abort', close);
    close();
    links.delete(link);
    if (links.size === 0) clearInterval(ticker);
    for (const replicator of replicators.values()) replicator.detach(link);
  };

  const redial = async (dial: Dialer, signal: AbortSignal): Promise<void> => {
    for (let ms = redialMs.min; !signal.aborted; ms = Math.min(2 * ms, redialMs.max)) {
      const start = performance.now();
      const duplex = await dial(signal).catch(() => null);
      if (duplex !== null) await runConnection(duplex, signal);
      if (performance.now() - start > redialMs.max) ms = redialMs.min;
      await wait(jitter(ms), signal).catch(() => {});
    }
  };

  return {
    collection,
    find,
    ask,
    adopt: (definition) =>
      host.exclusive(zeroDigest, async ({ commit }) =>
        commit(new Map([[recordKey('definition', definition.name), definition]])),
      ),
    publicKey: () =>
      host.exclusive(zeroDigest, async (_records, scope) => hex(scope.signer.publicKey)),
    join: async (name, algebra, signal) => {
      const definition = await find(name, signal);
      if (definition.algebra === algebra.name) return collection(name, algebra, definition);
      throw new CollectionError(
        'COLLECTION_DEFINITION',
        `${name} has the algebra ${JSON.stringify(definition.algebra)}, not ${algebra.name}`,
      );
    },
    definitions: () =>
      host.exclusive(zeroDigest, async ({ scan }) => {
        const all: Definition[] = [];
        for (let count = -1; count < all.length; ) {
          count = all.length;
          const after = count === 0 ? null : recordKey('definition', all.at(-1)!.name);
          all.push(...((await scan(recordKey('definition', ''), after)) as Definition[]));
        }
        return all;
      }),
    connect: (to) => {
      const own = new AbortController();
      const signal = AbortSignal.any([closing.signal, own.signal]);
      return {
        close: () => own.abort(),
        closed: typeof to === 'function' ? redial(to, signal) : runConnection(to, signal),
      };
    },
    close: () => {
      closing.abort(new CollectionError('COLLECTION_CLOSED', 'the peer is closed'));
      return (closed ??= turn.take().then(() => store.close?.()));
    },
  };
}

/** No peer accepts a string that begins with U+FEFF. */
const canReplicate = ({ salt }: Definition): boolean => !salt.startsWith('\ufeff');

/** For a definition that cannot be sent to peers: opens a stored collection, but never creates one. */
function storedOnly(host: ReplicatorHost): ReplicatorHost {
  return {
    ...host,
    exclusive: (id, work) =>
      host.exclusive(id, async (records, scope) => {
        const [head] = await records.get([recordKey('head', '')]);
        if (head !== null) return work(records, scope);
        throw new CollectionError(
          'COLLECTION_DEFINITION',
          'a salt does not begin with U+FEFF, the byte order mark',
        );
      }),
  };
}

function checkName(name: string): void {
  if (typeof name !== 'string' || name.length > 64 || !/^[\p{L}\p{M}\p{N}_.-]+$/u.test(name))
    throw new CollectionError(
      'COLLECTION_DEFINITION',
      'the name of a collection or an algebra has 1 to 64 letters, digits, _ . or -',
    );
}

function defined(
  name: string,
  algebra: string,
  { writers = null, order = null, salt = '' }: CollectionTerms,
): Definition {
  checkName(name);
  checkName(algebra);
  if (
    writers !== null &&
    !(Array.isArray(writers) && writers.length > 0 && writers.every(isPublicKey))
  )
    throw new CollectionError(
      'COLLECTION_DEFINITION',
      'writers are public keys, each of 64 hexadecimal digits in lower case',
    );
  if (order !== null && !/^(machine:[0-9a-f]{64}:)?[0-9a-f]{64}$/.test(order))
    throw new CollectionError(
      'COLLECTION_DEFINITION',
      'the order is a public key, or machine:NETWORK:ADDRESS',
    );
  if (typeof salt !== 'string' || salt.length > 64 || !salt.isWellFormed())
    throw new CollectionError('COLLECTION_DEFINITION', 'a salt is text of at most 64 characters');
  return { name, algebra, writers: writers && [...new Set(writers)].sort(), order, salt };
}
