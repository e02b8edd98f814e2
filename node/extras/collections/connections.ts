/** A peer's connections: routes their messages, detects dead ones, redials, and looks up names. */
import { hex } from '../../../protocol/bytes.ts';
import { CodecError } from '../../../protocol/codec/error.ts';
import type { Definition } from '../../../protocol/collections/entry.ts';
import { CollectionError } from '../../../protocol/collections/error.ts';
import type { PeerMessage } from '../../../protocol/collections/message.ts';
import { zeroDigest } from '../../../protocol/crypto/hash.ts';
import { abortable, jitter, wait } from '../../base/async.ts';
import { type ByteDuplex, PeerLink } from './link.ts';
import type { Replicator, ReplicatorHost } from './replicator.ts';
import type { Dialer } from './transports.ts';

/** Seconds without received bytes after which a connection is considered dead: four hello intervals. */
const silentTicksMax = 120;

/** Above this total of unsent bytes, each connection gets an equal share of it, even without a cap. */
const crowdedBytes = 256 * 1024 * 1024;

const redialMs = { min: 250, max: 5_000 };

/** A connection to another peer. */
export type PeerConnection = {
  readonly close: () => void;
  /** Resolves when the connection has ended permanently. */
  readonly closed: Promise<void>;
};

type NameSearch = {
  readonly name: string;
  readonly told: (link: PeerLink, found: Definition | null) => void;
};

type Connections = {
  /** Lets a new replicator exchange entries over all open connections. */
  readonly attach: (replicator: Replicator) => void;
  /** Asks all peers for a definition by name. Returns the first one received. */
  readonly ask: (name: string, signal: AbortSignal) => Promise<Definition>;
  readonly connect: (to: ByteDuplex | Dialer) => PeerConnection;
};

/** No peer accepts a string that begins with U+FEFF. */
export const canReplicate = ({ salt }: Definition): boolean => !salt.startsWith('\ufeff');

/** @param replicators - The open collections by id, which the caller adds to. */
export function openConnections(
  replicators: ReadonlyMap<string, Replicator>,
  host: ReplicatorHost,
): Connections {
  const links = new Set<PeerLink>();
  const searches = new Set<NameSearch>();
  let ticker: ReturnType<typeof setInterval> | undefined;

  const ask: Connections['ask'] = (name, signal) => {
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
    return abortable(promise, AbortSignal.any([host.closed, signal])).finally(() =>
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

  const unsentShare = (): number => {
    let total = 0;
    for (const link of links) total += link.queuedBytes;
    const bytesMax = total > crowdedBytes ? crowdedBytes : Infinity;
    return Math.min(bytesMax, host.memory.unsentBytesMax) / Math.max(1, links.size);
  };

  const runConnection = async (duplex: ByteDuplex, signal: AbortSignal): Promise<void> => {
    const link = new PeerLink(duplex, unsentShare);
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
    ask,
    attach: (replicator) => {
      for (const link of links) replicator.attach(link);
    },
    connect: (to) => {
      const own = new AbortController();
      const signal = AbortSignal.any([host.closed, own.signal]);
      return {
        close: () => own.abort(),
        closed: typeof to === 'function' ? redial(to, signal) : runConnection(to, signal),
      };
    },
  };
}
