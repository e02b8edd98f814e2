/** Creates and reads the cuts of a collection, which replicate as permanent entries. */
import { mark } from '../../../protocol/assert.ts';
import { hex } from '../../../protocol/bytes.ts';
import { type CodecOf, tryDecode } from '../../../protocol/codec/codec.ts';
import { latest, unpackValue } from '../../../protocol/collections/algebras.ts';
import { CharterView } from '../../../protocol/collections/charter.ts';
import { toSealedEntries, writerRefusal } from '../../../protocol/collections/collection.ts';
import {
  baseCodec,
  type CollectionCut,
  cutCodec,
  uncut,
} from '../../../protocol/collections/cut.ts';
import {
  entryValueBytesMax,
  keyOfAuthor,
  type NamedEntry,
} from '../../../protocol/collections/entry.ts';
import { CollectionError } from '../../../protocol/collections/error.ts';
import {
  type HeldEntry,
  openSeal,
  type SealedEntries,
} from '../../../protocol/collections/seal.ts';
import { getBlob, putBlob } from './blobs.ts';
import type { Collection } from './collection.ts';
import { tooMuchToRead } from './memory.ts';
import { type Replicator, scanPlaces } from './replicator.ts';
import { perform } from './store.ts';

/** Orders the cuts of a collection that has no ordering key. See `machineOrder`. */
export type Sequencer = {
  /** Proposes a cut. Returns an entry value that proves which cut got the number. */
  readonly decide: (collection: Collection, number: number, id: string) => Promise<unknown>;
  /**
   * The id of the cut that such a value proves, null if it proves none, or an error if this reader
   * cannot decide.
   */
  readonly decided: (
    collection: Collection,
    number: number,
    value: unknown,
  ) => Promise<string | CollectionError | null>;
};

/** Several attempts are needed, because another peer's cut can take the number first. */
const attemptCountMax = 8;
export const cutKey = (number: number): string => `$cut/${number}`;
const checked = new WeakMap<Replicator, { base: string; cuts: CollectionCut[] }>();

const invalid = (number: number, reason: string): CollectionError =>
  new CollectionError('COLLECTION_CUT_INVALID', `cut ${number} ${reason}`);
const byMachine = ({ definition }: Collection): boolean =>
  definition.order?.startsWith('machine:') === true;

async function idOfCut(
  collection: Collection,
  number: number,
  sequencer?: Sequencer,
): Promise<string | undefined> {
  mark('P18');
  if (byMachine(collection) && sequencer === undefined)
    throw new CollectionError(
      'COLLECTION_NOT_ORDERER',
      'a machine orders these cuts, so you need the trust file of its network to read them',
    );
  const ids = new Set<string>();
  let doubt: CollectionError | undefined;
  for (const entry of await collection.replicator.read(cutKey(number))) {
    const value = unpackValue<unknown>(latest, entry.value);
    const id = byMachine(collection)
      ? await sequencer!.decided(collection, number, value)
      : keyOfAuthor(entry.author) === collection.definition.order && value;
    if (typeof id === 'string') ids.add(id);
    else if (id instanceof CollectionError) doubt = id;
  }
  // Ignoring an undecidable proof would retract what was settled under an earlier trust file.
  if (ids.size === 0 && doubt !== undefined) throw doubt;
  if (ids.size > 1) throw invalid(number, 'was made twice, with different entries');
  return [...ids][0];
}

/** The cuts that have arrived completely. @throws CollectionError COLLECTION_CUT_INVALID */
export async function readCuts(
  collection: Collection,
  sequencer?: Sequencer,
): Promise<readonly CollectionCut[]> {
  const { replicator } = collection;
  const baseNow = async (): Promise<string> =>
    (await replicator.transact(({ draft }) => draft.get('charter', '')))?.terms.base ?? '';
  const base = await baseNow();
  const last = checked.get(replicator);
  const known = last?.base === base ? last.cuts : [];
  const note = replicator.memory.reading();
  let batches: (readonly SealedEntries[])[] | undefined;
  const open = async (id: string): Promise<CollectionCut | null> => {
    batches ??= (await readBase(collection)).batches;
    const sealed = batches[cuts.length];
    if (sealed !== undefined) return openCut(collection, cuts, id, sealed);
    const cut = await sealsOfCut(collection, id);
    if (cut === undefined) return null;
    if (cut?.previous !== (cuts.at(-1)?.id ?? null))
      throw invalid(cuts.length + 1, 'does not follow the previous cut');
    return openCut(collection, cuts, id, cut.sealed);
  };
  const cuts: CollectionCut[] = [];
  for (let number = 1; ; number++) {
    const id = await idOfCut(collection, number, sequencer);
    if (id === undefined) break;
    const cut = known[number - 1]?.id === id ? known[number - 1]! : await open(id);
    if (cut === null) break;
    note(cut.entries);
    cuts.push(cut);
  }
  // If the base has changed, the blobs of some cuts may have been deleted while they were being read.
  if ((await baseNow()) !== base) return readCuts(collection, sequencer);
  checked.set(replicator, { base, cuts });
  return cuts;
}

/** What remains of the cuts whose history is forgotten, and the id of the charter that stores it. */
export function readBase({
  replicator,
}: Collection): Promise<{ id: string; batches: (readonly SealedEntries[])[] }> {
  return replicator.transact(function* (scope) {
    const view = yield* new CharterView(scope).load();
    const { base: id = '', cut = 0, basePages = 0 } = view.charter?.terms ?? {};
    if (cut === 0) return { id, batches: [] };
    if ((basePages - 1) * entryValueBytesMax > replicator.memory.encodedBytesMax)
      throw tooMuchToRead();
    const base = tryDecode(baseCodec, (yield* view.read(id, 'b')) ?? new Uint8Array());
    if (base?.cut !== cut || base.batches.length !== cut)
      throw invalid(cut, 'was forgotten, and its remaining record is malformed');
    return { id, batches: [...base.batches] };
  });
}

/** Returns undefined if the cut's blob has not arrived yet, and null if the blob is not a cut. */
export async function sealsOfCut(
  collection: Collection,
  id: string,
): Promise<CodecOf<typeof cutCodec> | null | undefined> {
  const { encodedBytesMax } = collection.replicator.memory;
  const bytes = await getBlob(collection, id, Math.min(cutCodec.bytesMax, encodedBytesMax)).catch(
    (error: CollectionError) => {
      const isCapped =
        error.code === 'COLLECTION_ENTRY_INVALID' && encodedBytesMax < cutCodec.bytesMax;
      throw isCapped ? tooMuchToRead() : error;
    },
  );
  return bytes === null ? undefined : tryDecode(cutCodec, bytes);
}

async function openCut(
  collection: Collection,
  before: readonly CollectionCut[],
  id: string,
  sealed: readonly SealedEntries[],
): Promise<CollectionCut | null> {
  const number = before.length + 1;
  const opened = sealed.map(openSeal);
  const entries = opened.flatMap((seal) => seal.entries);
  return collection.replicator.transact(function* (scope) {
    // The author's grant may not have arrived yet.
    for (const author of new Set(entries.map((entry) => entry.author)))
      if ((yield* writerRefusal(scope, author)) !== null) return null;
    if (!opened.every((seal) => seal.isSigned(scope.id, scope.verify)))
      throw invalid(number, 'has an entry that its author did not sign');
    return { number, id, entries: uncut(before, entries) };
  });
}

export const entriesIn = (cuts: readonly CollectionCut[]): NamedEntry[] =>
  cuts.flatMap(({ entries }) => entries);

/** The entries that this peer holds now and that are in none of the given cuts. */
export async function entriesSince(
  { replicator }: Collection,
  cuts: readonly CollectionCut[],
): Promise<NamedEntry[]> {
  return uncut(cuts, await gather(replicator, replicator.places()));
}

async function gather(
  { memory }: Replicator,
  places: AsyncIterable<readonly HeldEntry[]>,
): Promise<HeldEntry[]> {
  const entries: HeldEntry[] = [];
  const note = memory.reading();
  for await (const held of places) {
    note(held);
    entries.push(...held);
  }
  return entries;
}

/**
 * Creates a cut of all local entries that are not in a cut yet. Returns all cuts.
 * @throws CollectionError COLLECTION_NOT_ORDERER, COLLECTION_BLOB_MISSING, COLLECTION_CUT_INVALID
 */
export async function makeCut(
  collection: Collection,
  sequencer?: Sequencer,
): Promise<readonly CollectionCut[]> {
  const {
    replicator,
    definition: { name, order },
  } = collection;
  for (let attempt = 0; attempt < attemptCountMax; attempt++) {
    const cuts = await readCuts(collection, sequencer);
    const number = cuts.length + 1;
    if ((await idOfCut(collection, number, sequencer)) !== undefined) continue;
    const sealed = await replicator.transact(async ({ draft, signer }, records) => {
      const entries = uncut(cuts, await gather(replicator, scanPlaces(records.scan, '')));
      if (entries.length === 0 && cuts.length > 0) return null;
      if (!byMachine(collection) && order !== hex(signer.publicKey))
        throw new CollectionError(
          'COLLECTION_NOT_ORDERER',
          order === null
            ? `${name} has no cuts, because it was created without an order`
            : `only the key ${order} can make cuts of ${name}`,
        );
      return perform(records, toSealedEntries(draft, entries));
    });
    if (sealed === null) return cuts;
    const id = await putBlob(
      collection,
      cutCodec.encode({ previous: cuts.at(-1)?.id ?? null, sealed }),
    );
    const value = JSON.stringify(
      byMachine(collection) ? await sequencer!.decide(collection, number, id) : id,
    );
    // Another call or process with this key may have taken the number meanwhile.
    await replicator.write({
      key: cutKey(number),
      verb: 'add',
      value: (held) =>
        held.some(({ author }) => keyOfAuthor(author) === order) ? undefined : value,
    });
    const after = await readCuts(collection, sequencer);
    if (after[number - 1]?.id === id) return after;
  }
  throw new CollectionError(
    'COLLECTION_BLOB_MISSING',
    'the last cut has not fully arrived from the peer that made it',
  );
}
