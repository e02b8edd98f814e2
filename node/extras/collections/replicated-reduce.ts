/** A replicated reduce: every update from every peer is merged exactly once into an in-memory state. */
import { hex } from '../../../protocol/bytes.ts';
import { latest, unpackValue } from '../../../protocol/collections/algebras.ts';
import { isPermanent, type NamedEntry } from '../../../protocol/collections/entry.ts';
import type { Collection } from './collection.ts';
import { type LocalPeer, openPeer } from './peer.ts';
import { randomBytes } from './store.ts';

/** The replicated state that {@link repred} returns. */
export type Repred<I, S, C> = {
  readonly state: S;
  /** Resolves when the stored updates are merged. */
  readonly ready: Promise<void>;
  readonly update: (value: I) => Promise<void>;
  /** Calls back with what `merge` returns, unless that is undefined. */
  readonly onChange: (listener: (change: C) => void) => void;
  readonly peer: LocalPeer;
  readonly updates: Collection;
};

/**
 * Creates a replicated reduce: every update from every peer is merged into `state` exactly once.
 * @param merge - Mutates the state and returns the change. Each peer may call it in a different order.
 */
export function repred<I, U, S, C>(
  map: (value: I) => U,
  merge: (state: S, update: U) => C | undefined,
  state: S,
  {
    peer = openPeer(),
    name = 'repred',
  }: { readonly peer?: LocalPeer; readonly name?: string } = {},
): Repred<I, S, C> {
  const updates = peer.collection<U>(name, latest);
  const merged = new Set<string>();
  const listeners: ((change: C) => void)[] = [];
  const take = (entries: readonly NamedEntry[]): void => {
    for (const entry of entries) {
      const update = unpackValue<U>(latest, entry.value);
      if (update === undefined || isPermanent(entry.key) || merged.has(entry.name)) continue;
      merged.add(entry.name);
      try {
        const change = merge(state, update);
        if (change !== undefined) for (const listener of listeners) listener(change);
      } catch (error) {
        // One bad update must not block the other updates in its batch.
        console.warn(error);
      }
    }
  };
  const load = async (): Promise<void> => {
    for await (const held of updates.replicator.places()) take(held);
  };
  updates.replicator.changeListeners.add((added) => (added === null ? load() : take(added)));
  const ready = load();
  ready.catch(() => {});
  return {
    state,
    peer,
    updates,
    ready,
    update: (value) => updates.put(hex(randomBytes(12)), map(value)),
    onChange: (listener) => void listeners.push(listener),
  };
}
