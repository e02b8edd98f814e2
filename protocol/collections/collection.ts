/**
 * Collections: signed entries that peers write without coordination, and that converge.
 *
 * An *entry* (`entry.ts`) is a value that an author writes under a key. It replaces that author's
 * earlier entries under the key, and the entries that it has seen. Concurrent entries remain as
 * *siblings*, which an *algebra* (`algebras.ts`) folds into one value. Replaced entries are deleted
 * immediately.
 *
 * - This file writes local entries and accepts entries from other peers. Both operations are generators
 *   over stored records (`records.ts`), so a collection does not have to fit in memory.
 * - Entries that are written together share a signature, their *seal* (`seal.ts`).
 * - The *root* (`regions.ts`) is a digest of everything that a peer holds. Peers whose roots differ
 *   compare regions of names and fetch the missing entries (`reconcile.ts`, `message.ts`).
 * - A *cut* (`cut.ts`) fixes the set of entries so far. *Rules* (`rules.ts`) turn entries into facts;
 *   `confluence.ts` finds the rules whose outcome depends on order, and which therefore need cuts.
 * - The owner's *charter* (`charter.ts`) forgets history, revokes keys and sets a quota (`quota.ts`).
 *
 * The specification is spec/protocol/replication.md.
 */
import { mark } from '../assert.ts';
import { concatBytes, hex } from '../bytes.ts';
import { hash } from '../crypto/hash.ts';
import { type Signer, signedMessage } from '../crypto/signature.ts';
import type { CryptoSuite } from '../crypto/suite.ts';
import { CharterView, horizonOf, isCharterKey, pastNames } from './charter.ts';
import {
  type Definition,
  type EntryBody,
  type EntryValue,
  entryDigest,
  entryFault,
  entryWeight,
  grantKey,
  heapBytesOf,
  isGrant,
  keyOfAuthor,
  type NamedEntry,
  siblingCountMax,
  stampsPerMs,
  weightOf,
  withEntry,
} from './entry.ts';
import type { EntryRefusal } from './error.ts';
import { namesAfter, WriterUsage } from './quota.ts';
import type { RecordDraft, RecordOf, RecordWork } from './records.ts';
import { emptyRegion, entriesOf, type NameChange, partOf, updateRegion } from './regions.ts';
import {
  type HeldEntry,
  heldEntry,
  openSeal,
  type SealedEntries,
  sealDigest,
  sealedCountMax,
} from './seal.ts';

/** Maximum size of all siblings under a key, which are stored as one record. */
const placeBytesMax = 8 * 1024 * 1024;
/** A peer's clock follows stamps up to a day ahead, so a clock that is further off does not spread. */
const followedMsMax = 86_400_000;
/** Entries per sweep step, which is at most 8 MiB of values. */
const sweptCountMax = 256;

/** What the host provides to one transaction on one collection. */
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
  /**
   * Current and maximum memory use of all collections' entries. Absent if uncapped or stored on disk.
   */
  readonly heap?: { readonly bytes: number; readonly bytesMax: number } | undefined;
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
  scope: CollectionScope,
  author: string,
): RecordWork<EntryRefusal | null> {
  mark('P7');
  const { writers } = scope.definition;
  const key = keyOfAuthor(author);
  if (writers === null || writers.includes(key)) return null;
  const { charter, owner } = yield* new CharterView(scope).load();
  const granted = charter?.terms.granted ?? null;
  if (granted?.includes(key)) return null;
  const grants = (yield* scope.draft.get('place', grantKey(key))) ?? [];
  if (grants.some((one) => granted === null || keyOfAuthor(one.author) === owner)) return null;
  return { code: 'COLLECTION_NOT_WRITER', reason: `the key ${key} may not write` };
}

/** Tracks the entries that a transaction adds and removes. */
class Intake {
  readonly added = new Set<HeldEntry>();
  readonly seals = new Map<string, RecordOf<'seal'>>();
  readonly head: { -readonly [K in keyof CollectionHead]: CollectionHead[K] };
  readonly view: CharterView;
  readonly usage: WriterUsage;
  /** Whether an entry was removed without being replaced. */
  hasExpelled = false;
  #heapBytes: number;
  readonly #dropped: HeldEntry[] = [];
  readonly #places = new Map<string, readonly HeldEntry[]>();
  readonly #scope: CollectionScope;

  constructor(scope: CollectionScope, head: CollectionHead) {
    this.#scope = scope;
    this.head = { ...head };
    this.view = new CharterView(scope);
    this.usage = new WriterUsage(scope.draft);
    this.#heapBytes = scope.heap?.bytes ?? 0;
  }

  *load(keys: readonly string[]): RecordWork<void> {
    const places = yield* this.#scope.draft.all('place', keys);
    for (const [at, place] of places.entries())
      if (place !== null && !this.#places.has(keys[at]!)) this.#places.set(keys[at]!, place);
  }

  at(key: string): readonly HeldEntry[] {
    return this.#places.get(key) ?? [];
  }

  /**
   * Whether an entry counts toward its writer's quota. Grants do not, because other entries depend on
   * them.
   */
  isCounted({ name, key, author }: HeldEntry): boolean {
    const { charter, owner } = this.view;
    return name <= (charter?.indexed ?? '') && !isGrant(key) && keyOfAuthor(author) !== owner;
  }

  /** Accepts an entry if the charter allows it. */
  *admit(entry: HeldEntry, isOwn: boolean): RecordWork<EntryRefusal | null> {
    const refusal = yield* this.view.refusal(entry);
    const quota = this.view.charter?.terms.quota ?? null;
    if (refusal !== null || quota === null || !this.isCounted(entry))
      return refusal ?? this.#take(entry);
    mark('P42');
    const writer = keyOfAuthor(entry.author);
    const before = this.at(entry.key);
    const after = withEntry(before, entry);
    if (after === null) return null;
    const freed = before.filter((one) => one.author.startsWith(writer) && !after.includes(one));
    const growth = entryWeight(entry) - weightOf(freed);
    const limit = isOwn && entry.value !== null ? quota : 2 * quota;
    const excess = (yield* this.usage.of(writer)) + growth - limit;
    if (excess <= 0 || growth <= 0) return this.#take(entry);
    const oldest = isOwn ? null : yield* this.usage.oldest(writer, excess, entry.name, freed);
    if (oldest === null) return full(`the key ${writer} has used its quota of ${quota} bytes`);
    const refused = this.#take(entry);
    if (refused === null) yield* this.expel(oldest);
    return refused;
  }

  *expel(entries: readonly HeldEntry[]): RecordWork<void> {
    yield* this.load(entries.map(({ key }) => key));
    for (const { key, name } of entries) {
      this.hasExpelled = true;
      this.#place(
        key,
        this.at(key).filter((one) => one.name !== name),
      );
    }
  }

  #place(key: string, after: readonly HeldEntry[]): void {
    const before = this.at(key);
    for (const one of before) {
      if (after.includes(one)) continue;
      if (!this.added.delete(one)) this.#dropped.push(one);
      if (this.isCounted(one)) this.usage.note(one, -1);
    }
    this.#places.set(key, after);
    this.#scope.draft.set('place', key, after.length === 0 ? null : after);
    this.head.bytes += weightOf(after) - weightOf(before);
  }

  #take(entry: HeldEntry): EntryRefusal | null {
    const { nowMs, bytesMax, heap } = this.#scope;
    const fault = entryFault(entry, nowMs);
    if (fault !== null) return { code: 'COLLECTION_ENTRY_INVALID', reason: fault };
    const before = this.at(entry.key);
    const isCharter = isCharterKey(entry.key) && this.view.owner !== null;
    const isOwnersRecord =
      (entry.key.startsWith('$cut/') || isGrant(entry.key)) &&
      keyOfAuthor(entry.author) === this.view.owner;
    // A store that was filled without charter support can hold other writers' entries under charter
    // keys.
    const rivals = isCharter
      ? before.filter((one) => one.author.startsWith(this.view.owner!))
      : before;
    const after = withEntry(rivals, entry);
    if (after === null) return null;
    const growth = weightOf(after) - weightOf(before);
    // A removal can be larger than a short value, and hundreds of times larger with a fabricated `seen`.
    const isRemoval =
      entry.value === null && before.some((one) => one.value !== null && !after.includes(one));
    // Allow extra room for a charter, its cut and its grants: they are how a full collection frees
    // space.
    if (
      growth > 0 &&
      this.head.bytes + growth > (isCharter || isOwnersRecord ? 5 : isRemoval ? 2 : 1) * bytesMax
    )
      return full(`the peer keeps at most ${bytesMax} bytes of a collection`);
    if (after.length > siblingCountMax || weightOf(after) > placeBytesMax)
      return full(`a key can have at most ${siblingCountMax} entries and ${placeBytesMax} bytes`);
    const heapGrowth = heapBytesOf(after.length - before.length, growth);
    const heapBytesMax =
      (isCharter || isOwnersRecord || isRemoval ? 2 : 1) * (heap?.bytesMax ?? Infinity);
    if (heapGrowth > 0 && this.#heapBytes + heapGrowth > heapBytesMax)
      return full('the peer has reached its memory limit');
    this.#heapBytes += heapGrowth;
    this.#place(entry.key, after);
    this.added.add(entry);
    if (this.isCounted(entry)) this.usage.note(entry, 1);
    if (entry.stamp <= (nowMs + followedMsMax) * stampsPerMs)
      this.head.clock = Math.max(this.head.clock, entry.stamp);
    return null;
  }

  /** Updates the seals, the regions and the head. Returns the new entries. */
  *finish(): RecordWork<readonly HeldEntry[]> {
    const { draft } = this.#scope;
    const added = [...this.added];
    yield* this.usage.flush();
    if (added.length + this.#dropped.length === 0) return added;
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
    // An entry can be dropped and added again, if a dishonest writer replaces the entry that replaced
    // it.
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
  /** `put` replaces all entries that this peer has under the key, `add` only the author's own entry. */
  readonly verb: 'put' | 'add';
  /** The length of its value, if known. */
  readonly bytes?: number | undefined;
  /** Computes the value from the entries under the key. If it returns undefined, nothing is written. */
  readonly value: (held: readonly NamedEntry[], author: string) => EntryValue | undefined;
};

export type WrittenEntries = {
  readonly added: readonly HeldEntry[];
  /** One element for each draft; null if the draft was not refused. */
  readonly refusals: readonly (EntryRefusal | null)[];
};

export function* writeEntries(
  scope: CollectionScope,
  drafts: readonly EntryDraft[],
): RecordWork<WrittenEntries> {
  mark('P8');
  const intake = new Intake(scope, yield* headOf(scope));
  const author = authorOf(scope, intake.head);
  const own = hex(author);
  const forbidden = yield* writerRefusal(scope, own);
  if (forbidden !== null) return { added: [], refusals: drafts.map(() => forbidden) };
  const { charter } = yield* intake.view.load();
  yield* intake.load(drafts.map(({ key }) => key));
  // Reset the stored clock if it was far ahead and the system clock has since been corrected.
  if (intake.head.clock > (scope.nowMs + followedMsMax) * stampsPerMs) intake.head.clock = 0;
  const digestOf = new Map<HeldEntry, Uint8Array>();
  const refusals: (EntryRefusal | null)[] = drafts.map(() => null);
  for (const [at, { key, verb, value: make }] of drafts.entries()) {
    const held = intake.at(key);
    const value = make(held, own);
    if (value === undefined) continue;
    const stamp = Math.max(
      scope.nowMs * stampsPerMs,
      intake.head.clock + 1,
      (held.at(-1)?.stamp ?? 0) + 1,
      (charter === null ? 0 : (horizonOf(charter.terms, own)?.recent ?? 0)) + 1,
    );
    const replaced = verb === 'put' ? held : held.filter((one) => one.author === own);
    const body = { stamp, key, seen: seenOf(replaced, own), value };
    const digest = entryDigest(author, body);
    const entry = heldEntry(own, body, digest);
    digestOf.set(entry, digest);
    refusals[at] = yield* intake.admit(entry, true);
  }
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

/** The replaced entries come first, so that a dishonest writer's long `seen` cannot push them out. */
function seenOf(replaced: readonly NamedEntry[], own: string): EntryBody['seen'] {
  if (replaced.length === 0) return [];
  const stamps = new Map<string, number>();
  for (const { author, stamp } of [...replaced, ...replaced.flatMap(({ seen }) => seen)])
    if (author !== own) stamps.set(author, Math.max(stamps.get(author) ?? 0, stamp));
  return [...stamps].slice(0, siblingCountMax).map(([author, stamp]) => ({ author, stamp }));
}

export type TakenEntries = {
  readonly added: readonly HeldEntry[];
  /** The first refusal, if any. */
  readonly refusal: EntryRefusal | null;
  /** Whether another store wrote as this author. If so, this store is a new author from now on. */
  readonly wasCloned: boolean;
  /** Whether entries under other keys were removed to keep a writer within its quota. */
  readonly hasExpelled: boolean;
};

/** Accepts entries from a peer. They may arrive in any order and any number of times. */
export function* takeEntries(
  scope: CollectionScope,
  sealed: readonly SealedEntries[],
): RecordWork<TakenEntries> {
  const intake = new Intake(scope, yield* headOf(scope));
  yield* intake.view.load();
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
      const refused = yield* intake.admit(entry, false);
      refusal ??= refused;
    }
  }
  const own = hex(authorOf(scope, intake.head));
  const wasCloned = [...intake.added].some(({ author }) => author === own);
  if (wasCloned) {
    mark('P9');
    intake.head.incarnation = scope.nonce();
  }
  return { added: yield* intake.finish(), refusal, wasCloned, hasExpelled: intake.hasExpelled };
}

/**
 * Runs one step of a sweep, which deletes entries that the active charter does not allow and counts each
 * writer's usage. Returns true if no entries were left to examine.
 */
export function* sweepEntries(scope: CollectionScope): RecordWork<boolean> {
  mark('P43');
  const { draft } = scope;
  const intake = new Intake(scope, yield* headOf(scope));
  const { view, usage } = intake;
  const charter = (yield* view.load()).charter!;
  const { quota } = charter.terms;
  const names = yield* namesAfter(draft, charter.swept, sweptCountMax);
  const unwanted: HeldEntry[] = [];
  const staying: HeldEntry[] = [];
  const forbidden = new Map<string, EntryRefusal | null>();
  for (const entry of yield* entriesOf(draft, names)) {
    const { author } = entry;
    if (!forbidden.has(author)) forbidden.set(author, yield* writerRefusal(scope, author));
    ((forbidden.get(author) ?? (yield* view.refusal(entry))) ? unwanted : staying).push(entry);
  }
  yield* intake.expel(unwanted);
  const swept = names.at(-1)?.name ?? pastNames;
  const indexed = quota !== null && swept > charter.indexed ? swept : charter.indexed;
  view.charter = { ...charter, swept, indexed };
  draft.set('charter', '', view.charter);
  for (const entry of staying)
    if (entry.name > charter.indexed && intake.isCounted(entry)) usage.note(entry, 1);
  if (quota !== null)
    for (const writer of new Set(staying.map(({ author }) => keyOfAuthor(author)))) {
      const excess = (yield* usage.of(writer)) - 2 * quota;
      if (excess > 0) yield* intake.expel((yield* usage.oldest(writer, excess, pastNames)) ?? []);
    }
  yield* intake.finish();
  return names.length === 0;
}

/** Converts stored entries to their wire format. */
export function* toSealedEntries(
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
