/** Applies the owner's charter to a store, in short transactions that resume after a crash. */
import { hex } from '../../../protocol/bytes.ts';
import {
  type CharterTerms,
  CharterView,
  isCharterKey,
  ownerOf,
  pastNames,
} from '../../../protocol/collections/charter.ts';
import { sweepEntries } from '../../../protocol/collections/collection.ts';
import { keyOfAuthor, type NamedEntry } from '../../../protocol/collections/entry.ts';
import { CollectionError } from '../../../protocol/collections/error.ts';
import { nullIfError } from '../../../protocol/errors.ts';
import { piecesNamed } from './blobs.ts';
import type { Replicator } from './replicator.ts';
import { perform } from './store.ts';

const sweeps = new WeakMap<Replicator, Promise<void>>();

/** Sweeps now, and whenever part of a charter may have arrived. */
export function followCharter(replicator: Replicator, warn: (problem: unknown) => void): void {
  if (ownerOf(replicator.definition) === null) return;
  let isDue = false;
  const follow = (): void => {
    if (isDue) return;
    isDue = true;
    sweepAfterOthers(replicator, () => (isDue = false)).catch(warn);
  };
  replicator.changeListeners.add((added) => {
    if (added?.some(({ key }) => isCharterKey(key)) ?? true) follow();
  });
  follow();
}

/** Resolves when the newest complete charter has been applied to the store. */
export async function swept(replicator: Replicator): Promise<void> {
  if (ownerOf(replicator.definition) !== null) await sweepAfterOthers(replicator);
}

function sweepAfterOthers(replicator: Replicator, begin?: () => void): Promise<void> {
  const run = (): Promise<void> => {
    begin?.();
    return sweep(replicator);
  };
  const next = sweeps.get(replicator)?.then(run, run) ?? run();
  sweeps.set(replicator, next);
  return next;
}

async function sweep(replicator: Replicator): Promise<void> {
  const [last, charter] = await replicator.transact(function* (scope) {
    const view = yield* new CharterView(scope).load();
    const last = view.charter;
    yield* view.adopt();
    return [last, view.charter] as const;
  });
  if (charter === null || charter.swept === pastNames) return;
  if (last !== null && undoes(charter.terms, last.terms))
    replicator.warn(
      `${replicator.definition.name}: the owner wrote charters from two stores; a revocation ` +
        'or quota was lost as a result',
    );
  if (charter.swept === '') await keepNamedBlobs(replicator);
  for (let isDone = false; !isDone; )
    isDone = await replicator.transact(async (scope, records) => {
      const now = await perform(records, scope.draft.get('charter', ''));
      // Another process has finished the sweep, or is continuing with a newer charter.
      if (now?.id !== charter.id || now.swept === pastNames) return true;
      if (!(await perform(records, sweepEntries(scope)))) return false;
      await records.compact?.();
      return true;
    });
  replicator.tellChange();
}

function undoes(next: CharterTerms, last: CharterTerms): boolean {
  const revoked = new Set(next.revoked);
  return (
    last.revoked.some((key) => !revoked.has(key)) || (last.quota !== null && next.quota === null)
  );
}

/**
 * A value that the owner has not seen can reference pieces that are about to be deleted, so its writer
 * writes those pieces again.
 */
async function keepNamedBlobs(replicator: Replicator): Promise<void> {
  const staying = (entries: readonly NamedEntry[]): Promise<NamedEntry[]> =>
    replicator.transact(function* (scope) {
      const view = yield* new CharterView(scope).load();
      const found: NamedEntry[] = [];
      for (const entry of entries) if ((yield* view.refusal(entry)) === null) found.push(entry);
      return found;
    });
  const own = await replicator.transact(async ({ signer }) => hex(signer.publicKey));
  const visited = new Set<string>();
  for await (const held of replicator.places()) {
    const naming = held.filter(
      ({ author, value }) =>
        keyOfAuthor(author) === own && typeof value === 'string' && /[0-9a-f]{64}/.test(value),
    );
    for (const { value } of naming.length === 0 ? [] : await staying(naming))
      for await (const copies of piecesNamed((key) => replicator.read(key), value, visited)) {
        if ((await staying(copies)).length > 0) continue;
        const { key, value: piece } = copies[0]!;
        await replicator
          .write({ key, verb: 'add', value: () => piece })
          .catch(nullIfError(CollectionError, 'COLLECTION_NOT_WRITER', 'COLLECTION_FULL'));
      }
  }
}
