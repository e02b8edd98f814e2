/** Helpers for a local peer: opening collections by definition, syncing with one peer, and serving a store. */
import { join } from 'node:path';
import { latest, suppliedAlgebras } from '../../../protocol/collections/algebras.ts';
import type { Definition } from '../../../protocol/collections/entry.ts';
import { CollectionError } from '../../../protocol/collections/error.ts';
import { poll } from '../../base/async.ts';
import type { OperatorPaths } from '../../base/paths.ts';
import { readTokenFile } from '../../validator/api/token-file.ts';
import type { ServerStart } from '../../validator/operator/start.ts';
import type { Collection } from './collection.ts';
import { files } from './folder/folder.ts';
import { folderStore } from './folder-store.ts';
import { gossip } from './gossip.ts';
import { openNodePeer } from './node-peer.ts';
import type { LocalPeer, PeerOptions } from './peer.ts';
import { type PeerServer, type PeerServerOptions, servePeer } from './server.ts';
import type { PeerStore } from './store.ts';
import { swept } from './sweep.ts';
import { type Dialer, type WebSocketOptions, webSocket } from './transports.ts';

/** The store for a data directory's collections. The author key is kept with the other keys. */
export function storeOfDataDirectory({
  data,
  keys,
}: Pick<OperatorPaths, 'data' | 'keys'>): PeerStore {
  return folderStore(join(data, 'collections'), join(keys, 'author.key'));
}

export const namedAlgebras = [...suppliedAlgebras, files];

/** A collection with an application-defined algebra can be replicated here, but not read or written. */
export function openDefined(peer: LocalPeer, definition: Definition): Collection {
  const refuse = (): never => {
    throw new CollectionError(
      'COLLECTION_DEFINITION',
      `the algebra ${definition.algebra} of ${definition.name} is custom, so only the ` +
        'application that defines it can read or write the collection',
    );
  };
  const algebra = namedAlgebras.find(({ name }) => name === definition.algebra) ?? {
    ...latest,
    name: definition.algebra,
    map: refuse,
    merge: refuse,
  };
  return peer.collection(definition.name, algebra, definition);
}

/**
 * A refusal can be temporary, such as while a grant is in transit. Silence can mean a large collection
 * on a slow link.
 */
const timeoutMs = { refused: 2_000, silent: 45_000 };

/**
 * Waits until the single connected peer has the same entries. @throws CollectionError with its refusal
 */
export async function caughtUp(collection: Collection, signal: AbortSignal): Promise<void> {
  const done = new AbortController();
  const either = AbortSignal.any([signal, done.signal]);
  let roots = '';
  let sinceMs = 0;
  const check = async (): Promise<true | undefined> => {
    await swept(collection.replicator);
    const { root, peers } = await collection.status();
    const [{ root: other = null, refusal = null } = {}] = peers;
    // A server that shares this store does not count as a copy, so `stored` would wait forever.
    if (other === root) return true;
    if (roots !== `${root} ${other}`) [roots, sinceMs] = [`${root} ${other}`, performance.now()];
    const ms = performance.now() - sinceMs;
    const { name } = collection.definition;
    if (refusal !== null && ms > timeoutMs.refused)
      throw new CollectionError(refusal.code, `${name}: ${refusal.reason}`);
    if (ms > timeoutMs.silent)
      throw new CollectionError('COLLECTION_UNREACHABLE', `${name}: the peer is not responding`);
    return undefined;
  };
  const watching = poll(check, { intervalMs: 100, signal: either });
  await Promise.race([collection.stored(1, either), watching]).finally(() => done.abort());
  await swept(collection.replicator);
}

/** A dialer that warns once per outage. A WebSocket does not report why a connection was refused. */
export function lastingDialer(
  url: string,
  warn: (problem: string) => void,
  options: WebSocketOptions,
): Dialer {
  const dial = webSocket(url, options);
  let hasWarned = false;
  return async (signal) => {
    try {
      const duplex = await dial(signal);
      hasWarned = false;
      return duplex;
    } catch (error) {
      if (!hasWarned && !signal.aborted)
        warn(`${(error as Error).message}: the peer is down or rejects the token; trying again`);
      hasWarned = true;
      throw error;
    }
  };
}

/**
 * Serves all collections in a store, including any that other processes add. Stays connected to `peers`.
 */
export async function serveStore(
  store: PeerStore,
  options: PeerServerOptions &
    WebSocketOptions &
    Pick<PeerOptions, 'memoryMax'> &
    Required<Pick<PeerOptions, 'warn'>> & {
      readonly peers: readonly string[];
      readonly gossip?: readonly string[];
    },
): Promise<PeerServer> {
  const peer = openNodePeer({ store, warn: options.warn, memoryMax: options.memoryMax });
  const dialerOf = (url: string): Dialer => lastingDialer(url, options.warn, options);
  const openAll = async (): Promise<void> => {
    for (const definition of await peer.definitions()) openDefined(peer, definition);
  };
  try {
    store.listen?.(() => {
      openAll().catch((error) => error.code === 'COLLECTION_CLOSED' || options.warn(error));
    });
    await openAll();
    for (const url of options.peers) peer.connect(dialerOf(url));
    const others = [...new Set(options.gossip)].map(dialerOf);
    const server = await servePeer(peer, options);
    const rounds = gossip(peer, others);
    const close = (): Promise<void> => {
      rounds.close();
      return server.close().finally(peer.close);
    };
    return { url: server.url, close };
  } catch (error) {
    await peer.close();
    throw error;
  }
}

/** Serves the collections in a node's data directory, alongside its API. */
export const collectionsServer: ServerStart = async ({ config: { collections }, paths, log }) => {
  const { token_file: file } = collections;
  const { url, close } = await serveStore(storeOfDataDirectory(paths), {
    ...collections,
    allowHttpToken: collections.allow_http_token,
    memoryMax: collections.memory_max_bytes,
    token: file === undefined ? undefined : await readTokenFile(file),
    warn: (reason) => log.warn({ module: 'collections', reason }, 'replication error'),
  });
  return { name: 'collections', address: url, stop: close };
};
