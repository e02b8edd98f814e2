/** Entry point of `anwansi/replicate/history`: the log of a key, and diffs and patches of values. */
import { guessOf, packValue, unpackValue } from '../../../protocol/collections/algebras.ts';
import { byName, type NamedEntry } from '../../../protocol/collections/entry.ts';
import { applyPatch } from '../../../protocol/collections/patch.ts';
import { putDraft } from '../../../protocol/collections/verbs.ts';
import { type Collection, ownKey } from './collection.ts';
import { readCuts, type Sequencer } from './cuts.ts';

export {
  type CausalOrder,
  checkUpdates,
  compareEntries,
  type UpdateLaw,
} from '../../../protocol/collections/causality.ts';

import { refuseVersions } from './versions.ts';

export { applyPatch, diffValues, type PatchStep } from '../../../protocol/collections/patch.ts';

/** An entry in the history of a key, as returned by {@link keyLog}. */
export type LoggedEntry<V = unknown> = NamedEntry & {
  /** Undefined for a removal, and for anything that is not a valid value of the algebra. */
  readonly written: V | undefined;
  /** The number of the cut that contains the entry, if any. */
  readonly cut: number | null;
  /** Whether the entry is one of the siblings that make up the key's current value. */
  readonly counts: boolean;
};

/** A key's entries that are live or in a cut, oldest first. All others have been deleted. */
export async function keyLog<I, V>(
  collection: Collection<I, V>,
  key: string,
  sequencer?: Sequencer,
): Promise<LoggedEntry<V>[]> {
  const cuts = await readCuts(collection, sequencer);
  const held = await collection.replicator.read(ownKey(key));
  const log = new Map<string, LoggedEntry<V>>();
  const note = ({ name, author, stamp, seen, value }: NamedEntry, cut: number | null): void => {
    const written = unpackValue(collection.algebra, value);
    const counts = held.some((one) => one.name === name);
    log.set(name, { name, author, stamp, key, seen, value, written, cut, counts });
  };
  for (const entry of held) note(entry, null);
  for (const { number, entries } of cuts)
    for (const entry of entries) if (entry.key === key) note(entry, number);
  return [...log.values()].sort(byName);
}

/**
 * Patches the value of a key in one transaction. A missing value is treated as null, and a null result
 * removes the key.
 * @throws CollectionError COLLECTION_PATCH, COLLECTION_OTHER_KIND; any error of `put`
 */
export async function patchValue(
  { algebra, replicator }: Collection,
  key: string,
  patch: unknown,
): Promise<void> {
  await replicator.write({
    key: ownKey(key),
    verb: 'put',
    value: (held, author) => {
      refuseVersions(key, held);
      const patched = applyPatch(guessOf(algebra, held)?.value ?? null, patch);
      return putDraft(key, patched === null ? null : packValue(algebra, patched)).value(
        held,
        author,
      );
    },
  });
}
