/**
 * A peer: one store, the collections in it, and connections to other peers. It needs no validator.
 *
 * The logic is in protocol/collections/, as pure functions. This folder adds a store, a clock and streams.
 * `replicator.ts` runs one transaction at a time, and forwards entries only after they are stored.
 *
 * `index.ts` is the entry point for web pages and imports nothing from Node. `node.ts` adds the features
 * that need Node.
 */

import { hex } from '../../../protocol/bytes.ts';
import type { Algebra } from '../../../protocol/collections/algebras.ts';
import { collectionId, type Definition } from '../../../protocol/collections/entry.ts';
import { CollectionError } from '../../../protocol/collections/error.ts';
import { recordKey } from '../../../protocol/collections/records.ts';
import { zeroDigest } from '../../../protocol/crypto/hash.ts';
import {
  type Signer,
  seatSecrets,
  signer,
  verifySignature,
} from '../../../protocol/crypto/signature.ts';
import type { CryptoSuite } from '../../../protocol/crypto/suite.ts';
import { semaphore } from '../../base/async.ts';
import { checkNodeVersion } from '../../base/node-version.ts';
import { type Collection, collectionOn, isPublicKey } from './collection.ts';
import { canReplicate, openConnections, type PeerConnection } from './connections.ts';
import type { ByteDuplex } from './link.ts';
import { MemoryCap } from './memory.ts';
import { Replicator, type ReplicatorHost } from './replicator.ts';
import { memoryStore, type PeerStore, randomBytes } from './store.ts';
import { followCharter } from './sweep.ts';
import type { Dialer } from './transports.ts';

/** The options of {@link openPeer}. */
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

/** A peer in this process, with its collections and connections. */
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

/** Opens a peer, which stores collections and replicates them with the peers that you connect. */
export function openPeer(options: PeerOptions = {}): LocalPeer {
  checkNodeVersion('anwansi/replicate');
  const { store = memoryStore() } = options;
  const closing = new AbortController();
  const turn = semaphore(1);
  const host = hostOn(store, turn, closing.signal, options);
  const replicators = new Map<string, Replicator>();
  const connections = openConnections(replicators, host);
  let closed: Promise<void> | undefined;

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
            host.warn(
              `${name}: this store already has a collection with that name and a different definition`,
            );
        }, host.warn);
      if (canReplicate(definition)) followCharter(replicator, host.warn);
      connections.attach(replicator);
    }
    return collectionOn(replicators.get(id)!, algebra);
  };

  const find: LocalPeer['find'] = async (name, signal) => {
    checkName(name);
    return (await named(name)) ?? ask(name, signal);
  };

  const ask: LocalPeer['ask'] = async (name, signal = closing.signal) => {
    checkName(name);
    return connections.ask(name, signal);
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
    connect: connections.connect,
    close: () => {
      closing.abort(new CollectionError('COLLECTION_CLOSED', 'the peer is closed'));
      return (closed ??= turn.take().then(() => store.close?.()));
    },
  };
}

/** Gives replicators their transactions on the store, one at a time. */
function hostOn(
  store: PeerStore,
  turn: ReturnType<typeof semaphore>,
  closed: AbortSignal,
  options: PeerOptions,
): ReplicatorHost {
  const { bytesMax = store.bytesMax, warn = console.warn } = options;
  const { signer: signerOf, verify } = options.crypto ?? {
    signer: (seed: Uint8Array) => signer(seatSecrets(seed).signing),
    verify: verifySignature,
  };
  const memory = new MemoryCap(options.memoryMax);
  let identity: { readonly signer: Signer; readonly location: string } | undefined;
  return {
    closed,
    memory,
    announce: () => store.announce?.(),
    warn: (problem) => problem === closed.reason || warn(problem),
    exclusive: async (id, work) => {
      closed.throwIfAborted();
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
}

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
          'a salt must not begin with U+FEFF, the byte order mark',
        );
      }),
  };
}

function checkName(name: string): void {
  if (typeof name !== 'string' || name.length > 64 || !/^[\p{L}\p{M}\p{N}_.-]+$/u.test(name))
    throw new CollectionError(
      'COLLECTION_DEFINITION',
      'the name of a collection or an algebra must have 1 to 64 letters, digits, _ . or -',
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
      'writers must be public keys of 64 lowercase hexadecimal digits',
    );
  if (order !== null && !/^(machine:[0-9a-f]{64}:)?[0-9a-f]{64}$/.test(order))
    throw new CollectionError(
      'COLLECTION_DEFINITION',
      'the order must be a public key or machine:NETWORK:ADDRESS',
    );
  if (typeof salt !== 'string' || salt.length > 64 || !salt.isWellFormed())
    throw new CollectionError(
      'COLLECTION_DEFINITION',
      'a salt must be a string of at most 64 characters',
    );
  return { name, algebra, writers: writers && [...new Set(writers)].sort(), order, salt };
}
