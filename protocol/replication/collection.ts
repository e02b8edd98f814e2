/**
 * Collections: signed entries that peers write without coordination, and that converge.
 *
 * An *entry* (`entry.ts`) is what an author says under a key. It replaces that author's earlier
 * entries there, and those that it has seen. Concurrent entries stay as *siblings*, which an
 * *algebra* (`algebras.ts`) folds into one value. What is replaced is deleted at once.
 *
 * - This file writes entries and takes in those of others. Both are generators over stored records
 *   (`records.ts`), so a collection does not have to fit into memory.
 * - Entries that are written together share a signature, their *seal* (`seal.ts`).
 * - The *root* (`regions.ts`) is one digest of all that a peer holds. Peers whose roots differ
 *   compare regions of names and fetch what they lack (`reconcile.ts`, `message.ts`).
 * - A *cut* (`cut.ts`) fixes which entries count so far. *Rules* (`rules.ts`) turn entries into
 *   facts; `confluence.ts` finds the rules whose outcome depends on order, and so needs cuts.
 *
 * The specification is spec/protocol/replication.md.
 */
import { mark } from '../assert.ts';
import { concatBytes, hex } from '../brand.ts';
import { hash } from '../crypto/hash.ts';
import { type Signer, signedMessage } from '../crypto/signature.ts';
import type { CryptoSuite } from '../crypto/suite.ts';
import {
  type Definition,
  type EntryBody,
  type EntryValue,
  entryDigest,
  entryFault,
  grantKey,
  keyOfAuthor,
  type NamedEntry,
  siblingCountMax,
  stampsPerMs,
  weightOf,
  withEntry,
} from './entry.ts';
import type { EntryRefusal } from './error.ts';
import type { RecordDraft, RecordOf, RecordWork } from './records.ts';
import { emptyRegion, type NameChange, partOf, updateRegion } from './regions.ts';
import {
  type HeldEntry,
  heldEntry,
  openSeal,
  type SealedEntries,
  sealDigest,
  sealedCountMax,
} from './seal.ts';

/** All siblings are one record. */
const placeBytesMax = 8 * 1024 * 1024;
/** A peer's clock follows stamps up to a day ahead; a wrong clock does not spread further. */
const followedMsMax = 86_400_000;

/** What the host gives to one transaction on one collection. */
export type CollectionScope = {
  readonly id: Uint8Array;
  readonly definition: Definition;
  readonly draft: RecordDraft;
  readonly signer: Signer;
  readonly verify: CryptoSuite['verify'];
  /** Differs between a store and its copies, as far as the host can tell. */
  readonly location: string;
  /** Eight random bytes. */
  readonly nonce: () => Uint8Array;
  readonly nowMs: number;
  readonly bytesMax: number;
};

export type CollectionHead = RecordOf<'head'>;

export function* headOf({ draft, nonce }: CollectionScope): RecordWork<CollectionHead> {
  const stored = yield* draft.get('head', '');
  if (stored !== null) return stored;
  const head = { root: partOf('', emptyRegion), bytes: 0, clock: 0, incarnation: nonce() };
  draft.set('head', '', head);
  return head;
}

export function authorOf({ signer, location }: CollectionScope, head: CollectionHead): Uint8Array {
  return concatBytes(
    signer.publicKey,
    hash('incarnation', head.incarnation, location).subarray(0, 8),
  );
}

export function* writerRefusal(
  { definition: { writers }, draft }: CollectionScope,
  author: string,
): RecordWork<EntryRefusal | null> {
  mark('P7');
  const key = keyOfAuthor(author);
  if (writers === null || writers.includes(key)) return null;
  if ((yield* draft.get('place', grantKey(key))) !== null) return null;
  return { code: 'COLLECTION_NOT_WRITER', reason: `the key ${key} may not write` };
}

/** The entries that come and go in a transaction. */
class Intake {
  readonly added = new Set<HeldEntry>();
  readonly seals = new Map<string, RecordOf<'seal'>>();
  readonly head: { -readonly [K in keyof CollectionHead]: CollectionHead[K] };
  readonly #dropped: HeldEntry[] = [];
  readonly #places = new Map<string, readonly HeldEntry[]>();
  readonly #scope: CollectionScope;

  constructor(scope: CollectionScope, head: CollectionHead) {
    this.#scope = scope;
    this.head = { ...head };
  }

  *load(keys: readonly string[]): RecordWork<void> {
    const places = yield* this.#scope.draft.all('place', keys);
    for (const [at, place] of places.entries())
      if (place !== null) this.#places.set(keys[at]!, place);
  }

  at(key: string): readonly HeldEntry[] {
    return this.#places.get(key) ?? [];
  }

  take(entry: HeldEntry): EntryRefusal | null {
    const { draft, nowMs, bytesMax } = this.#scope;
    const fault = entryFault(entry, nowMs);
    if (fault !== null) return { code: 'COLLECTION_ENTRY_INVALID', reason: fault };
    const before = this.at(entry.key);
    const after = withEntry(before, entry);
    if (after === null) return null;
    const growth = weightOf(after) - weightOf(before);
    // A removal can weigh more than a short value, and with a made-up `seen` hundreds of times more.
    const isRemoval =
      entry.value === null && before.some((one) => one.value !== null && !after.includes(one));
    if (growth > 0 && this.head.bytes + growth > (isRemoval ? 2 : 1) * bytesMax)
      return full(`the peer keeps at most ${bytesMax} bytes of a collection`);
    if (after.length > siblingCountMax || weightOf(after) > placeBytesMax)
      return full(`a key has at most ${siblingCountMax} entries and ${placeBytesMax} bytes`);
    for (const one of before)
      if (!after.includes(one) && !this.added.delete(one)) this.#dropped.push(one);
    this.added.add(entry);
    this.#places.set(entry.key, after);
    draft.set('place', entry.key, after);
    this.head.bytes += growth;
    if (entry.stamp <= (nowMs + followedMsMax) * stampsPerMs)
      this.head.clock = Math.max(this.head.clock, entry.stamp);
    return null;
  }

  /** Brings seals, regions and head up to date. Returns the new entries. */
  *finish(): RecordWork<readonly HeldEntry[]> {
    const { draft } = this.#scope;
    const added = [...this.added];
    if (added.length === 0) return added;
    const counts = new Map<string, number>();
    for (const { seal } of added) counts.set(seal, (counts.get(seal) ?? 0) + 1);
    for (const { seal } of this.#dropped) counts.set(seal, (counts.get(seal) ?? 0) - 1);
    const ids = [...counts.keys()];
    const stored = yield* draft.all('seal', ids);
    ids.forEach((id, at) => {
      const seal = stored[at] ?? this.seals.get(id)!;
      const held = seal.held + counts.get(id)!;
      draft.set('seal', id, held === 0 ? null : { ...seal, held });
    });
    // An entry can go and come back, if a liar replaces what replaced it.
    const gone = new Set(this.#dropped.map(({ name }) => name));
    const changes: NameChange[] = added
      .filter(({ name }) => gone.size === 0 || !gone.delete(name))
      .map(({ name, key }) => ({ name, key }));
    for (const name of gone) changes.push({ name, key: null });
    this.head.root = yield* updateRegion(draft, '', changes);
    draft.set('head', '', this.head);
    return added;
  }
}

function full(reason: string): EntryRefusal {
  mark('P14');
  return { code: 'COLLECTION_FULL', reason };
}

export type EntryDraft = {
  readonly key: string;
  /** `put` replaces all that is here under the key, `add` only the author's own entry. */
  readonly verb: 'put' | 'add';
  /** From the entries under the key; undefined writes nothing. */
  readonly value: (held: readonly NamedEntry[], author: string) => EntryValue | undefined;
};

export type WrittenEntries = {
  readonly added: readonly HeldEntry[];
  /** One for each wish. */
  readonly refusals: readonly (EntryRefusal | null)[];
};

export function* writeEntries(
  scope: CollectionScope,
  wishes: readonly EntryDraft[],
): RecordWork<WrittenEntries> {
  mark('P8');
  const intake = new Intake(scope, yield* headOf(scope));
  const author = authorOf(scope, intake.head);
  const own = hex(author);
  const forbidden = yield* writerRefusal(scope, own);
  if (forbidden !== null) return { added: [], refusals: wishes.map(() => forbidden) };
  yield* intake.load(wishes.map(({ key }) => key));
  // A clock that was far ahead has been corrected.
  if (intake.head.clock > (scope.nowMs + followedMsMax) * stampsPerMs) intake.head.clock = 0;
  const digestOf = new Map<HeldEntry, Uint8Array>();
  const refusals = wishes.map(({ key, verb, value: make }) => {
    const held = intake.at(key);
    const value = make(held, own);
    if (value === undefined) return null;
    const stamp = Math.max(
      scope.nowMs * stampsPerMs,
      intake.head.clock + 1,
      (held.at(-1)?.stamp ?? 0) + 1,
    );
    const replaced = verb === 'put' ? held : held.filter((one) => one.author === own);
    const body = { stamp, key, seen: seenOf(replaced, own), value };
    const digest = entryDigest(author, body);
    const entry = heldEntry(own, body, digest);
    digestOf.set(entry, digest);
    return intake.take(entry);
  });
  const added = [...intake.added];
  for (let first = 0; first < added.length; first += sealedCountMax) {
    const entries = added.slice(first, first + sealedCountMax);
    const digests = entries.map((entry) => digestOf.get(entry)!);
    const digest = sealDigest(author, digests);
    const signature = scope.signer.sign(signedMessage('entries', scope.id, digest));
    const seal = hex(digest);
    intake.seals.set(seal, { author, signature, digests, held: 0 });
    for (const [at, entry] of entries.entries()) Object.assign(entry, { seal, at });
  }
  return { added: yield* intake.finish(), refusals };
}

/** The entries themselves come first, so that a liar's long list cannot push them out. */
function seenOf(replaced: readonly NamedEntry[], own: string): EntryBody['seen'] {
  if (replaced.length === 0) return [];
  const stamps = new Map<string, number>();
  for (const { author, stamp } of [...replaced, ...replaced.flatMap(({ seen }) => seen)])
    if (author !== own) stamps.set(author, Math.max(stamps.get(author) ?? 0, stamp));
  return [...stamps].slice(0, siblingCountMax).map(([author, stamp]) => ({ author, stamp }));
}

export type TakenEntries = {
  readonly added: readonly HeldEntry[];
  /** The first, if any. */
  readonly refusal: EntryRefusal | null;
  /** Another store wrote as this author; this one is a new author from now on. */
  readonly wasCloned: boolean;
};

/** Takes in entries of a peer: in any order, any number of times. */
export function* takeEntries(
  scope: CollectionScope,
  sealed: readonly SealedEntries[],
): RecordWork<TakenEntries> {
  const intake = new Intake(scope, yield* headOf(scope));
  const opened = sealed.map(openSeal);
  yield* intake.load(opened.flatMap(({ entries }) => entries.map(({ key }) => key)));
  let refusal: EntryRefusal | null = null;
  for (const [at, { id, digests, entries, isSigned }] of opened.entries()) {
    if (entries.every((entry) => withEntry(intake.at(entry.key), entry) === null)) continue;
    const forbidden = yield* writerRefusal(scope, entries[0]!.author);
    refusal ??= forbidden;
    if (forbidden !== null) continue;
    if (!isSigned(scope.id, scope.verify)) {
      refusal = { code: 'COLLECTION_ENTRY_INVALID', reason: 'a signature is wrong' };
      break;
    }
    const { author, signature } = sealed[at]!;
    intake.seals.set(id, { author, signature, digests, held: 0 });
    for (const entry of entries) {
      const refused = intake.take(entry);
      refusal ??= refused;
    }
  }
  const own = hex(authorOf(scope, intake.head));
  const wasCloned = [...intake.added].some(({ author }) => author === own);
  if (wasCloned) {
    mark('P9');
    intake.head.incarnation = scope.nonce();
  }
  return { added: yield* intake.finish(), refusal, wasCloned };
}

/** Held entries as they travel. */
export function* sealedOf(
  draft: RecordDraft,
  entries: readonly HeldEntry[],
): RecordWork<SealedEntries[]> {
  const bySeal = Map.groupBy(entries, ({ seal }) => seal);
  const seals = yield* draft.all('seal', [...bySeal.keys()]);
  return [...bySeal.values()].map((group, at) => {
    const { author, signature, digests } = seals[at]!;
    const items: (EntryBody | Uint8Array)[] = [...digests];
    for (const entry of group) items[entry.at] = entry;
    return { author, signature, items };
  });
}
