/**
 * A peer: one store, the collections in it, and connections to other peers. It needs no validator.
 *
 * The rules are pure functions in protocol/replication/. Here they get a store, a clock and streams:
 *
 * - `collection.ts` is what applications call. Below it, `replicator.ts` runs one transaction at a
 *   time, and sends entries on only after they are stored.
 * - `store.ts` has the interface of stores and the one in memory; `browser-store.ts` and
 *   `folder-store.ts` are the others. `link.ts` puts messages on the streams of `transports.ts` and
 *   `server.ts`; `gossip.ts` connects to random servers.
 * - On top of collections: `blobs.ts` (long values), `cuts.ts` (one agreed order), `react.ts`
 *   (rules), `prove.ts` (jobs over cuts), `merge.ts` (documents), `folder/folder.ts` (files), `replicated-reduce.ts`.
 * - `owner.ts` and `forget.ts` write the owner's charter, which `sweep.ts` makes each store obey.
 *   `memory.ts` divides a cap on memory.
 *
 * `index.ts` is the entry for web pages and imports nothing of Node; `node.ts` adds what Node has.
 */

import { hex } from '../../protocol/brand.ts';
import { CodecError } from '../../protocol/codec/error.ts';
import { zeroDigest } from '../../protocol/crypto/hash.ts';
import {
  type Signer,
  seatSecrets,
  signer,
  verifySignature,
} from '../../protocol/crypto/signature.ts';
import type { CryptoSuite } from '../../protocol/crypto/suite.ts';
import type { Algebra } from '../../protocol/replication/algebras.ts';
import { collectionId, type Definition } from '../../protocol/replication/entry.ts';
import { CollectionError } from '../../protocol/replication/error.ts';
import type { PeerMessage } from '../../protocol/replication/message.ts';
import { recordKey } from '../../protocol/replication/records.ts';
import { abortable, semaphore, wait } from '../async.ts';
import { checkNodeVersion } from '../node-version.ts';
import { type Collection, collectionOn, isPublicKey } from './collection.ts';
import { type ByteDuplex, PeerLink } from './link.ts';
import { MemoryCap } from './memory.ts';
import { Replicator, type ReplicatorHost } from './replicator.ts';
import { memoryStore, type PeerStore, randomBytes } from './store.ts';
import { followCharter } from './sweep.ts';
import type { Dialer } from './transports.ts';

/** Seconds without a byte after which a connection is dead: four hellos. */
const silentTicksMax = 120;
const redialMs = { min: 250, max: 5_000 };

export type PeerOptions = {
  /** Default: memory. The peer closes it. */
  readonly store?: PeerStore;
  /** Quota of each collection. Default: 256 MiB in memory, 1 GiB in a browser, 16 GiB in a folder. */
  readonly bytesMax?: number | undefined;
  /** Bytes of memory, at least 32 MiB, within which the peer stays by refusing work. Default: no cap. */
  readonly memoryMax?: number | undefined;
  /** Gets what goes wrong where no caller waits. Default: `console.warn`. */
  readonly warn?: (problem: unknown) => void;
  readonly crypto?: {
    readonly signer: (seed: Uint8Array) => Signer;
    readonly verify: CryptoSuite['verify'];
  };
};

/** With name and algebra, these make the id of a collection. */
export type CollectionTerms = Partial<Pick<Definition, 'writers' | 'order' | 'salt'>>;

export type PeerConnection = {
  readonly close: () => void;
  /** Resolves when it has ended for good. */
  readonly closed: Promise<void>;
};

export type LocalPeer = {
  readonly publicKey: () => Promise<string>;
  /** Opens or creates a collection. It replicates with each peer that has opened the same. */
  readonly collection: <I = unknown, V = I>(
    name: string,
    algebra: Algebra<I, V>,
    terms?: CollectionTerms,
  ) => Collection<I, V>;
  /** Opens the collection that `find` gives. */
  readonly join: <I = unknown, V = I>(
    name: string,
    algebra: Algebra<I, V>,
    signal?: AbortSignal,
  ) => Promise<Collection<I, V>>;
  /** The definition with a name in this store, or else the first that a peer tells. Waits for a connection. */
  readonly find: (name: string, signal?: AbortSignal) => Promise<Definition>;
  /** The first definition with a name that a peer tells, whatever this store has. */
  readonly ask: (name: string, signal?: AbortSignal) => Promise<Definition>;
  /** Lets a name stand for this definition in the store. A collection that had it stays, unlisted. */
  readonly adopt: (definition: Definition) => Promise<void>;
  /** Those in the store. */
  readonly definitions: () => Promise<Definition[]>;
  /** Whoever is connected can read all open collections. */
  readonly connect: (to: ByteDuplex | Dialer) => PeerConnection;
  /** Waits for the writes that were begun. */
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

  /** A name keeps its first definition. */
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
        canTravel(definition) ? host : storedOnly(host),
      );
      replicators.set(id, replicator);
      if (canTravel(definition))
        Promise.all([named(name, definition), replicator.status()]).then(([first]) => {
          if (hex(collectionId(first!)) !== id)
            host.warn(`${name}: this store has another collection of that name, with other terms`);
        }, host.warn);
      if (canTravel(definition)) followCharter(replicator, host.warn);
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

  const hear = async (link: PeerLink, id: Uint8Array, message: PeerMessage): Promise<void> => {
    const replicator = replicators.get(hex(id));
    if (message.kind === 'find') {
      const open = [...replicators.values()].find(
        ({ definition }) => definition.name === message.name && canTravel(definition),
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

  const converse = async (duplex: ByteDuplex, signal: AbortSignal): Promise<void> => {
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
        await hear(link, frame.collection, frame.message);
        isReading = true;
      }
    } catch (error) {
      // Connections break all the time; invalid bytes and failures of the store are worth a word.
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
      if (duplex !== null) await converse(duplex, signal);
      if (performance.now() - start > redialMs.max) ms = redialMs.min;
      await wait(ms * (0.5 + Math.random() / 2), signal).catch(() => {});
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
        closed: typeof to === 'function' ? redial(to, signal) : converse(to, signal),
      };
    },
    close: () => {
      closing.abort(new CollectionError('COLLECTION_CLOSED', 'the peer is closed'));
      return (closed ??= turn.take().then(() => store.close?.()));
    },
  };
}

/** No peer accepts a text that begins with U+FEFF. */
const canTravel = ({ salt }: Definition): boolean => !salt.startsWith('\ufeff');

/** For a definition that cannot travel: its collection is opened if the store has it, and never created. */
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
