/** Chooses what the owner forgets: removals, replaced entries in cuts, and unreferenced blobs. */
import { mark } from '../../../protocol/assert.ts';
import { latest, unpackValue } from '../../../protocol/collections/algebras.ts';
import { type CharterTerms, keyPrint } from '../../../protocol/collections/charter.ts';
import { type CollectionScope, toSealedEntries } from '../../../protocol/collections/collection.ts';
import { baseCodec, cutCodec, placesAfter, uncut } from '../../../protocol/collections/cut.ts';
import {
  isPermanent,
  keyOfAuthor,
  type NamedEntry,
  stampsPerMs,
} from '../../../protocol/collections/entry.ts';
import { CollectionError } from '../../../protocol/collections/error.ts';
import { entriesOf } from '../../../protocol/collections/regions.ts';
import { isStatedFact } from '../../../protocol/collections/rules.ts';
import {
  type HeldEntry,
  openSeal,
  type SealedEntries,
} from '../../../protocol/collections/seal.ts';
import { blobId, piecesNamed } from './blobs.ts';
import type { Collection } from './collection.ts';
import { cutKey, readBase, readCuts, sealsOfCut } from './cuts.ts';
import { perform, type Records } from './store.ts';

/** An entry without the bytes of its value, which for blobs can be gigabytes. */
export type ListedEntry = HeldEntry & { readonly weight: number };

/** How the next charter differs from the last. */
export type Amendment = {
  readonly terms: Partial<CharterTerms>;
  /** Names of the held entries to delete. */
  readonly dropped?: ReadonlySet<string>;
  /** The complete new set of prints, with their stamps. */
  readonly prints?: ReadonlyMap<string, number>;
  readonly base?: Uint8Array;
  /** Permanent entries that are written with the charter. */
  readonly written?: readonly (readonly [key: string, value: string])[];
};

export type AmendmentContext = {
  readonly scope: CollectionScope;
  readonly records: Records;
  readonly terms: CharterTerms;
  readonly prints: ReadonlyMap<string, number>;
  readonly held: readonly ListedEntry[];
};

/** The options of {@link forget}. */
export type ForgetOptions = {
  /** The cut up to which history is forgotten. Default: a new cut of all local entries. */
  readonly cut?: number | undefined;
  /** Also forget blobs whose id does not occur in any JSON value. */
  readonly blobs?: boolean | undefined;
  /** Also forget replaced and removed facts. This can change what rules have settled. */
  readonly facts?: boolean | undefined;
  /** Also drop the list of previously forgotten keys. This can lose writes that have not arrived yet. */
  readonly keys?: boolean | undefined;
  /**
   * Forget in this store even if another store did so before. Synchronize first, and retire the other
   * store.
   */
  readonly takeOver?: boolean | undefined;
};

/** A removal with a stamp further ahead than this would cover its author's future writes. */
const aheadMsMax = 60_000;

const refused = (reason: string): CollectionError =>
  new CollectionError('COLLECTION_NOT_FORGOTTEN', reason);

/** Raises the stamp of each author or print to the stamps of the entries and of their `seen` lists. */
function raise(
  stamps: Map<string, number>,
  entries: readonly NamedEntry[],
  idOf: typeof keyPrint = (_key, author) => author,
): Map<string, number> {
  for (const entry of entries)
    for (const { author, stamp } of [entry, ...entry.seen]) {
      const id = idOf(entry.key, author);
      stamps.set(id, Math.max(stamps.get(id) ?? 0, stamp));
    }
  return stamps;
}

/**
 * Replaces each entry in the seals with its digest, unless it is in `names`. Found names are removed.
 */
function thinned(sealed: readonly SealedEntries[], names: Set<string>): SealedEntries[] {
  return sealed.flatMap((seal) => {
    const { digests, entries } = openSeal(seal);
    const kept = entries.filter(({ name }) => names.delete(name));
    const items: SealedEntries['items'][number][] = [...digests];
    for (const entry of kept) items[entry.at] = entry;
    return kept.length === 0 ? [] : [{ ...seal, items }];
  });
}

/**
 * Finds the pieces of blobs that live entries refer to (by id), and the pieces that belong to spent cuts
 * and results (by the name of their entry).
 */
async function classifyPieces(
  read: (key: string) => Promise<readonly NamedEntry[]>,
  live: readonly Pick<NamedEntry, 'value'>[],
  spent: readonly NamedEntry[],
): Promise<{ readonly needed: ReadonlySet<string>; readonly unneeded: ReadonlySet<string> }> {
  const needed = new Set<string>();
  for (const { value } of live) for await (const _ of piecesNamed(read, value, needed));
  // A writer can claim any blob as a cut or a receipt, so delete only that writer's own pieces.
  const unneeded = new Set<string>();
  for (const [writer, entries] of Map.groupBy(spent, ({ author }) => keyOfAuthor(author))) {
    const readOwn = async (key: string): Promise<NamedEntry[]> =>
      (await read(key)).filter(({ author }) => keyOfAuthor(author) === writer);
    const visited = new Set<string>();
    for (const { value } of entries)
      for await (const copies of piecesNamed(readOwn, value, visited))
        for (const copy of copies) unneeded.add(copy.name);
  }
  return { needed, unneeded };
}

/** The horizons of the next charter, raised to cover the entries that are forgotten now. */
function horizonsAfter(
  terms: CharterTerms,
  gone: readonly NamedEntry[],
  options: ForgetOptions,
): CharterTerms['horizons'] {
  const all = new Map(
    terms.horizons.map((one) => [one.author, one[options.keys ? 'recent' : 'all']]),
  );
  const recent = new Map(terms.horizons.map((one) => [one.author, one.recent]));
  return [...raise(recent, gone)].map(([author, stamp]) => ({
    author,
    all: all.get(author) ?? 0,
    recent: stamp,
  }));
}

/** Reads the cuts, and returns a function that completes the plan inside the charter's transaction. */
export async function planForgetting(
  collection: Collection,
  options: ForgetOptions,
): Promise<(context: AmendmentContext) => Promise<Amendment>> {
  const { name, algebra } = collection.definition;
  if (algebra === 'files')
    throw refused(
      `${name} is a synchronized folder: forgetting its deletions would bring deleted files back`,
    );
  const cuts = await readCuts(collection);
  const { id: baseId, batches } = await readBase(collection);
  const { cut: wanted = cuts.length } = options;
  if (
    options.cut !== undefined &&
    (!Number.isInteger(wanted) || wanted < 1 || wanted > cuts.length)
  )
    throw refused(`${name} has no cut ${wanted}: it has ${cuts.length}`);
  if (wanted < batches.length)
    throw refused(`history is already forgotten up to cut ${batches.length}`);
  for (const { id } of cuts.slice(batches.length, wanted))
    batches.push((await sealsOfCut(collection, id))?.sealed ?? []);

  return async ({ scope, records, terms, prints, held }) => {
    mark('P45');
    const read = async (key: string): Promise<readonly NamedEntry[]> =>
      (await perform(records, scope.draft.get('place', key))) ?? [];
    const next = cutKey(cuts.length + 1);
    const hasNext = (await read(next)).some(({ author }) =>
      author.startsWith(scope.definition.order!),
    );
    if (terms.base !== baseId || hasNext)
      throw new CollectionError(
        'COLLECTION_BUSY',
        'a cut has just been made, or has not fully arrived',
      );
    const history = cuts.slice(0, wanted).flatMap(({ entries }) => entries);
    const later = cuts.slice(wanted).flatMap(({ entries }) => entries);
    const written: [string, string][] = [];
    // The new cut is never stored in full, so that a full collection can still forget.
    const fresh = options.cut === undefined ? uncut(cuts, held) : [];
    if (fresh.length > 0 || batches.length === 0) {
      const entries = await perform(records, entriesOf(scope.draft, fresh));
      const sealed = await perform(records, toSealedEntries(scope.draft, entries));
      const id = await blobId(cutCodec.encode({ previous: cuts.at(-1)?.id ?? null, sealed }));
      written.push([next, JSON.stringify(id)]);
      batches.push(sealed);
      for (const entry of entries) history.push(entry);
    }

    const isRevoked = ({ author }: NamedEntry): boolean =>
      terms.revoked.includes(keyOfAuthor(author));
    const isPast = ({ stamp }: NamedEntry): boolean =>
      stamp <= (scope.nowMs + aheadMsMax) * stampsPerMs;
    const inHistory = new Set(history.map((one) => one.name));
    const laterKeys = new Set(later.map(({ key }) => key));
    const removals = [...Map.groupBy(held, ({ key }) => key).values()]
      .filter((all) =>
        all.every((one) => one.value === null && inHistory.has(one.name) && isPast(one)),
      )
      .flat()
      .filter(({ key }) => !laterKeys.has(key));
    const places = placesAfter(history);
    // Preserve the values at the cut, whatever a dishonest writer has claimed to replace.
    for (const { key } of removals)
      if (places.get(key)?.every(({ value }) => value === null)) places.delete(key);
    const kept = [...places.values()].flat();
    const keptNames = new Set(kept.map((one) => one.name));
    const fact = history.find(
      (one) => !keptNames.has(one.name) && isStatedFact(unpackValue<unknown>(latest, one.value)),
    );
    if (fact !== undefined && !options.facts)
      throw refused(
        `a cut contains the fact ${fact.key}, which was replaced or removed; forgetting it could ` +
          'change what the rules derive',
      );

    const isSpent = ({ key }: NamedEntry): boolean => {
      const [, kind, number] = /^\$(cut|result)\/(\d+)$/.exec(key) ?? [];
      return Number(number) < batches.length + (kind === 'cut' ? 1 : 0);
    };
    const spent = held.filter(isSpent);
    const live = [...held.filter((one) => !isSpent(one)), ...kept, ...later];
    const { needed, unneeded } = await classifyPieces(read, live, spent);
    const reached = raise(new Map(), history);
    const pieces = held.filter((one) => {
      const { key, author, stamp } = one;
      const piece = key.slice('$blob/'.length);
      if (!key.startsWith('$blob/') || needed.has(piece)) return false;
      return (
        unneeded.has(one.name) ||
        (options.blobs && (isRevoked(one) || stamp <= (reached.get(author) ?? -1)))
      );
    });
    const results = spent.filter(({ key }) => key.startsWith('$result/'));
    const dropped = [...removals, ...pieces, ...results].filter(
      (one) => isPast(one) || isRevoked(one),
    );
    // An entry under a permanent key replaces nothing, so ignore its `seen`.
    const gone = dropped
      .filter(isPast)
      .map((one) => (isPermanent(one.key) ? { ...one, seen: [] } : one));
    return {
      terms: { cut: batches.length, horizons: horizonsAfter(terms, gone, options) },
      prints: raise(new Map(options.keys ? [] : prints), gone, keyPrint),
      dropped: new Set(dropped.map((one) => one.name)),
      base: baseCodec.encode({
        cut: batches.length,
        batches: batches.map((sealed) => thinned(sealed, keptNames)),
      }),
      written,
    };
  };
}
