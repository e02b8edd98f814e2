/** A collection as an application sees it: keys with values of an algebra. */
import { hex, unhex } from '../../../protocol/bytes.ts';
import {
  type Algebra,
  type Guess,
  guessOf,
  packValue,
} from '../../../protocol/collections/algebras.ts';
import { type Definition, grantKey, isPermanent } from '../../../protocol/collections/entry.ts';
import { CollectionError } from '../../../protocol/collections/error.ts';
import { addDraft, keepDraft, putDraft } from '../../../protocol/collections/verbs.ts';
import { validPublicKey } from '../../../protocol/crypto/signature.ts';
import type { ChangeListener, CollectionStatus, Replicator } from './replicator.ts';
import { refuseVersions } from './versions.ts';

/**
 * A replicated map from keys to values.
 * A write resolves once it is in this peer's store. Methods reject with {@link CollectionError}.
 */
export type Collection<I = unknown, V = I> = {
  readonly id: string;
  readonly definition: Definition;
  readonly algebra: Algebra<I, V>;
  /** Replaces everything that this peer has seen under the key. */
  put(key: string, written: I): Promise<void>;
  /** Merges into this author's value under the key, and leaves other authors' values alone. */
  add(key: string, written: I): Promise<void>;
  remove(key: string): Promise<void>;
  get(key: string): Promise<Guess<V> | undefined>;
  /** The keys with a prefix that have a value, in order. */
  entries(prefix?: string): AsyncGenerator<readonly [key: string, guess: Guess<V>]>;
  /** The merged values of the keys with a prefix. */
  fold(prefix?: string): Promise<V | undefined>;
  /** Lets another key write and grant, until the owner revokes it. */
  grant(publicKey: string): Promise<void>;
  /**
   * Calls the listener with the changed keys, or null if any may have changed. Returns an unsubscribe
   * function.
   */
  watch(listener: (keys: readonly string[] | null) => unknown): () => void;
  status(): Promise<CollectionStatus>;
  watchStatus(listener: (status: CollectionStatus) => unknown): () => void;
  /** Resolves when `count` other peers report that they hold the same entries as this one. */
  stored(count?: number, signal?: AbortSignal): Promise<void>;
  /** For internal use by this package. It is not a stable interface. */
  readonly replicator: Replicator;
};

export const isPublicKey = (text: string): boolean => /^[0-9a-f]{64}$/.test(text);

export function checkPublicKey(text: string): void {
  if (!isPublicKey(text))
    throw new CollectionError(
      'COLLECTION_ENTRY_INVALID',
      'a public key must be 64 lowercase hexadecimal digits',
    );
}

/**
 * Checks a key before it gets a permission. Most ids and addresses that look like a key are not valid
 * keys.
 */
export function checkHeldKey(text: string, collectionIds: readonly string[]): void {
  checkPublicKey(text);
  const isId = collectionIds.includes(text);
  if (isId || !validPublicKey(unhex(text)!))
    throw new CollectionError(
      'COLLECTION_ENTRY_INVALID',
      `${text} is ${isId ? 'the id of a collection, not a' : 'not a valid'} public key; \`anwansi collection list\` shows the key of a peer`,
    );
}

export function collectionOn<I, V>(
  replicator: Replicator,
  algebra: Algebra<I, V>,
): Collection<I, V> {
  const entries: Collection<I, V>['entries'] = async function* (prefix) {
    for await (const held of replicator.places(prefix)) {
      const guess = guessOf(algebra, held);
      if (guess !== undefined) yield [held[0]!.key, guess];
    }
  };
  return {
    id: hex(replicator.id),
    definition: replicator.definition,
    algebra,
    replicator,
    entries,
    put: async (key, written) =>
      await replicator.write(putDraft(ownKey(key), packValue(algebra, algebra.map(written)))),
    add: async (key, written) => {
      const draft = addDraft(algebra, ownKey(key), written);
      await replicator.write({
        ...draft,
        value: (held, author) => {
          refuseVersions(key, held);
          return draft.value(held, author);
        },
      });
    },
    remove: async (key) => await replicator.write(putDraft(ownKey(key), null)),
    get: async (key) => guessOf(algebra, await replicator.read(ownKey(key))),
    fold: async (prefix) => {
      let all: V | undefined;
      for await (const [, { value }] of entries(prefix))
        all = all === undefined ? value : algebra.merge(all, value);
      return all;
    },
    grant: async (publicKey) => {
      checkHeldKey(publicKey, [hex(replicator.id)]);
      const charter = await replicator.transact(({ draft }) => draft.get('charter', ''));
      if (charter?.terms.revoked.includes(publicKey))
        throw new CollectionError(
          'COLLECTION_NOT_WRITER',
          'revoking a key is permanent: grant a new one',
        );
      await replicator.write(keepDraft(grantKey(publicKey), 'true'));
    },
    watch: (listener) =>
      listen<ChangeListener>(replicator.changeListeners, (added) =>
        listener(
          added && [...new Set(added.map(({ key }) => key))].filter((key) => !isPermanent(key)),
        ),
      ),
    status: () => replicator.status(),
    watchStatus: (listener) => listen(replicator.statusListeners, listener),
    stored: (count = 1, signal) => replicator.stored(count, signal),
  };
}

function listen<T>(listeners: Set<T>, listener: T): () => void {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

export function ownKey(key: string): string {
  if (typeof key === 'string' && key.isWellFormed() && !isPermanent(key)) return key;
  throw new CollectionError(
    'COLLECTION_ENTRY_INVALID',
    'a key must be a well-formed string that does not begin with $',
  );
}
