/** Entry point of `anwansi/replicate/owner`: forgetting history, revoking keys, and setting quotas. */
import { mark } from '../../../protocol/assert.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import {
  type CharterTerms,
  CharterView,
  charterCodec,
  charterHeadKey,
  charterPageKey,
  coverOf,
  isCharterKey,
  keyPrint,
  ownerOf,
  pageOfPrint,
  pastNames,
} from '../../../protocol/collections/charter.ts';
import {
  authorOf,
  type CollectionScope,
  headOf,
  writeEntries,
} from '../../../protocol/collections/collection.ts';
import {
  entryValueBytesMax,
  entryWeight,
  grantKey,
  isGrant,
  keyOfAuthor,
  type NamedEntry,
} from '../../../protocol/collections/entry.ts';
import { CollectionError } from '../../../protocol/collections/error.ts';
import { namesAfter } from '../../../protocol/collections/quota.ts';
import { charterListMax, type RecordWork } from '../../../protocol/collections/records.ts';
import { entriesOf } from '../../../protocol/collections/regions.ts';
import { keepDraft } from '../../../protocol/collections/verbs.ts';
import { uint64 } from '../../../protocol/crypto/hash.ts';
import { type Collection, checkPublicKey } from './collection.ts';
import { readCuts } from './cuts.ts';
import {
  type Amendment,
  type AmendmentContext,
  type ForgetOptions,
  type ListedEntry,
  planForgetting,
} from './forget.ts';
import { chooseGrants, granteeOf, grantees } from './grants.ts';
import type { MemoryCap } from './memory.ts';
import { perform, randomBytes } from './store.ts';
import { swept } from './sweep.ts';

export type { ForgetOptions };

/** The owner's settings and each key's usage, as far as this peer knows. */
export type CharterSummary = {
  readonly owner: string | null;
  /** History is forgotten up to this cut; 0 if none is. */
  readonly forgotten: number;
  readonly quota: number | null;
  readonly revoked: readonly string[];
  /** Bytes used by each key, including keys that only have a grant. */
  readonly writers: Readonly<Record<string, number>>;
};

const noTerms: CharterTerms = {
  quota: null,
  revoked: [],
  granted: null,
  horizons: [],
  firsts: [],
  cut: 0,
  base: '',
  basePages: 0,
  keyPages: 0,
};
const pageNameCount = Math.floor(entryValueBytesMax / 40);
/** Enough for a few small values. */
const quotaBytesMin = 1_024;

const notOwner = (reason: string): CollectionError =>
  new CollectionError('COLLECTION_NOT_OWNER', reason);

function* listEntries({ draft }: CollectionScope, memory: MemoryCap): RecordWork<ListedEntry[]> {
  const held: ListedEntry[] = [];
  const note = memory.reading();
  for (let after = ''; ; ) {
    const names = yield* namesAfter(draft, after, 256);
    if (names.length === 0) return held;
    after = names.at(-1)!.name;
    for (const entry of yield* entriesOf(draft, names)) {
      const value = entry.value instanceof Uint8Array ? new Uint8Array() : entry.value;
      held.push({ ...entry, value, weight: entryWeight(entry) });
      note(held.slice(-1));
    }
  }
}

function usageOf(held: readonly ListedEntry[]): Map<string, number> {
  const usage = new Map<string, number>();
  for (const { author, key, weight } of held)
    if (!isGrant(key))
      usage.set(keyOfAuthor(author), (usage.get(keyOfAuthor(author)) ?? 0) + weight);
  return usage;
}

/** Returns the owner's settings and each key's usage. This reads every entry of the collection. */
export async function readCharter({ replicator }: Collection): Promise<CharterSummary> {
  await swept(replicator);
  return replicator.transact(function* (scope) {
    const { owner, charter } = yield* new CharterView(scope).load();
    const { cut, quota, revoked } = charter?.terms ?? noTerms;
    const held = yield* listEntries(scope, replicator.memory);
    const keys = [...(scope.definition.writers ?? []), ...grantees(held)];
    const writers = Object.fromEntries([...keys.map((key) => [key, 0]), ...usageOf(held)]);
    return { owner, forgotten: cut, quota, revoked, writers };
  });
}

function pagesOf(id: string, kind: 't' | 'b', bytes: Uint8Array): [string, Uint8Array][] {
  return Array.from({ length: Math.floor(bytes.length / entryValueBytesMax) + 1 }, (_, page) => [
    charterPageKey(id, kind, page),
    bytes.slice(page * entryValueBytesMax, (page + 1) * entryValueBytesMax),
  ]);
}

function printPages(prints: ReadonlyMap<string, number>): string[][] {
  const countMax = entryValueBytesMax / 16;
  for (let count = Math.ceil((2 * prints.size) / countMax); ; count++) {
    const pages = Array.from({ length: count }, (): string[] => []);
    for (const [print, stamp] of prints)
      pages[pageOfPrint(print, count)]!.push(print + hex(uint64(stamp)));
    if (pages.every(({ length }) => length <= countMax)) return pages;
  }
}

/**
 * The id of the next charter. Each half is a counter plus random bytes, and the first half changes only
 * when the base does. So if two charters were written concurrently, one that forgets wins, because
 * forgetting cannot be undone. Also, the winner's base is either the same as the loser's or has a
 * greater id, so no peer refuses its pages.
 */
function idAfter(last: string, hasBase: boolean): string {
  const next = (half: string): string =>
    hex(uint64(Number.parseInt(half.slice(0, 8), 16) + 1)).slice(8) + hex(randomBytes(4));
  return (hasBase ? next(last) : last.slice(0, 16)) + next(last.slice(16));
}

function checkOwner({ definition, signer }: CollectionScope): string {
  const owner = ownerOf(definition);
  if (owner === hex(signer.publicKey)) return owner;
  throw notOwner(
    owner === null
      ? `${definition.name} has no owner: its order is not the key of one of its writers`
      : `only the key ${owner} owns ${definition.name}`,
  );
}

/** The keys that have entries in cuts, if the next charter may have to void grants; otherwise empty. */
async function writersInCuts(collection: Collection): Promise<ReadonlySet<string>> {
  const { definition, replicator, status } = collection;
  const charter = await replicator.transact(({ draft }) => draft.get('charter', ''));
  const mayVoid =
    definition.writers !== null && ownerOf(definition) !== null && !charter?.terms.granted;
  if (!mayVoid || (await status()).entries <= charterListMax) return new Set();
  const cuts = await readCuts(collection).catch((error: CollectionError) => {
    if (error.code === 'COLLECTION_CUT_INVALID') return [];
    throw error;
  });
  return new Set(cuts.flatMap(({ entries }) => entries.map(({ author }) => keyOfAuthor(author))));
}

/**
 * If two stores both forget, the cuts break permanently, so only one store may. It must have written the
 * charter and, if nothing has been forgotten yet, the owner's oldest entry.
 */
function* checkForgettingStore({ scope, terms, held }: AmendmentContext): RecordWork<void> {
  mark('P47');
  const own = hex(authorOf(scope, yield* headOf(scope)));
  const ofOwner = held.filter(({ author }) => keyOfAuthor(author) === keyOfAuthor(own));
  const isDecisive = ({ key }: ListedEntry, at: number): boolean =>
    isCharterKey(key) || (terms.cut === 0 && at === 0);
  if (ofOwner.filter(isDecisive).every(({ author }) => author === own)) return;
  throw new CollectionError(
    'COLLECTION_OTHER_STORE',
    `another store with the owner's key has managed ${scope.definition.name}, or this store is a copy or a restored backup`,
  );
}

/**
 * Writes the next charter in one transaction, based on the entries held then, and applies it.
 * @param inCuts - The keys whose grants must stay valid, or the cuts would become unreadable.
 */
async function amend(
  { replicator }: Collection,
  change: (context: AmendmentContext) => Amendment | Promise<Amendment>,
  inCuts: ReadonlySet<string> = new Set(),
): Promise<void> {
  await swept(replicator);
  await replicator.transact(async (scope, records) => {
    mark('P44');
    const owner = checkOwner(scope);
    const view = await perform(records, new CharterView(scope).load());
    const last = view.charter?.id;
    await perform(records, view.adopt());
    if (view.charter !== null && (view.charter.id !== last || view.charter.swept !== pastNames))
      throw new CollectionError('COLLECTION_BUSY', 'another charter has just been written');
    const write = async (all: readonly (readonly [string, string | Uint8Array])[]) => {
      const drafts = all.map(([key, value]) => keepDraft(key, value));
      const { added, refusals } = await perform(records, writeEntries(scope, drafts));
      const refusal = refusals.find((one) => one !== null);
      if (refusal) throw new CollectionError(refusal.code, refusal.reason);
      return added;
    };
    const before = view.charter?.terms ?? noTerms;
    const held = await perform(records, listEntries(scope, replicator.memory));
    const known = new Map<string, number>();
    for (let page = 0; page < before.keyPages; page++)
      for (const [print, stamp] of await perform(records, view.items('k', page)))
        known.set(print, stamp);
    const amendment = await change({ scope, records, terms: before, prints: known, held });
    const { prints = known } = amendment;
    const keyPages = printPages(prints);
    const id = idAfter(last ?? '0'.repeat(32), amendment.base !== undefined);
    const base = amendment.base && pagesOf(id, 'b', amendment.base);
    const terms = { ...before, ...amendment.terms, keyPages: keyPages.length };
    if (base !== undefined) Object.assign(terms, { base: id, basePages: base.length });
    // Restrict granting to the owner, or a writer could grant itself new keys, each with its own quota.
    const dropped = new Set(amendment.dropped);
    if (terms.granted === null && (terms.quota !== null || terms.revoked.length > 0)) {
      const { listed, voided } = chooseGrants(held, {
        owner,
        writers: scope.definition.writers ?? [owner],
        revoked: terms.revoked,
        countMax: charterListMax,
      });
      terms.granted = listed;
      for (const entry of held) if (voided.has(granteeOf(entry) ?? '')) dropped.add(entry.name);
      const renewed = [...inCuts]
        .filter((key) => voided.has(key))
        .map((key) => ({ key: grantKey(key), verb: 'add' as const, value: () => 'true' }));
      // A refusal is ignored: a writer who has filled one of these keys must not block the charter.
      await perform(records, writeEntries(scope, renewed));
    }
    if (terms.revoked.length > charterListMax || terms.horizons.length > charterListMax)
      throw new CollectionError(
        'COLLECTION_FULL',
        `a charter can list at most ${charterListMax} keys or stores`,
      );
    const isPrinted = ({ key, author, stamp }: NamedEntry): boolean =>
      stamp <= (prints.get(keyPrint(key, author)) ?? -1);
    const names = [...held, ...(await write(amendment.written ?? []))]
      .filter(({ key }) => !isCharterKey(key))
      .filter((one) => coverOf(terms, owner, one, isPrinted(one)) !== null)
      .map(({ name }) => name)
      .filter((name) => !dropped.has(name))
      .sort();
    const lists = Array.from({ length: Math.ceil(names.length / pageNameCount) }, (_, page) =>
      names.slice(page * pageNameCount, (page + 1) * pageNameCount),
    );
    terms.firsts = lists.map(([first]) => first!);
    const listPage = (kind: 'k' | 'n') => (list: readonly string[], page: number) =>
      [charterPageKey(id, kind, page), unhex(list.join(''))!] as const;
    await write([
      ...(base ?? []),
      ...keyPages.map(listPage('k')),
      ...lists.map(listPage('n')),
      ...pagesOf(id, 't', charterCodec.encode(terms)),
      [charterHeadKey, JSON.stringify(id)],
    ]);
    // Adopt it immediately, or a revoked key's next message could replace entries that the charter
    // lists.
    await perform(records, view.adopt());
  });
  await swept(replicator);
}

/**
 * Makes all peers delete the removals up to a cut, and the replaced entries that those cuts retain.
 * @returns The number of that cut.
 * @throws CollectionError COLLECTION_NOT_OWNER, COLLECTION_OTHER_STORE, COLLECTION_CUT_INVALID,
 * COLLECTION_BUSY
 */
export async function forget(collection: Collection, options: ForgetOptions = {}): Promise<number> {
  await collection.replicator.transact(async (scope) => checkOwner(scope));
  await swept(collection.replicator);
  const plan = await planForgetting(collection, options);
  let number = 0;
  await amend(collection, async (context) => {
    if (!options.takeOver) await perform(context.records, checkForgettingStore(context));
    const amendment = await plan(context);
    number = amendment.terms.cut!;
    return amendment;
  });
  return number;
}

/**
 * Revokes a key permanently. Of its entries, only the ones that this peer holds now stay valid.
 * @throws CollectionError COLLECTION_NOT_OWNER, COLLECTION_ENTRY_INVALID
 */
export async function revoke(collection: Collection, publicKey: string): Promise<void> {
  checkPublicKey(publicKey);
  if (publicKey === ownerOf(collection.definition))
    throw new CollectionError('COLLECTION_ENTRY_INVALID', "the owner's key cannot be revoked");
  const change = ({ terms }: AmendmentContext): Amendment => ({
    terms: { revoked: [...new Set([...terms.revoked, publicKey])] },
  });
  await amend(collection, change, await writersInCuts(collection));
}

/**
 * Sets the number of bytes that each key except the owner's may use.
 * @throws CollectionError COLLECTION_NOT_OWNER, COLLECTION_ENTRY_INVALID, COLLECTION_FULL
 */
export async function setQuota(collection: Collection, bytes: number): Promise<void> {
  if (!Number.isInteger(bytes) || bytes < quotaBytesMin || bytes > 2 ** 50)
    throw new CollectionError(
      'COLLECTION_ENTRY_INVALID',
      `a quota must be a whole number of bytes from ${quotaBytesMin} to 2^50`,
    );
  const change = ({ held, terms }: AmendmentContext): Amendment => {
    const isStricter = bytes < (terms.quota ?? Infinity);
    for (const [key, used] of usageOf(held))
      if (isStricter && used > bytes && key !== ownerOf(collection.definition))
        throw new CollectionError('COLLECTION_FULL', `the key ${key} already uses ${used} bytes`);
    return { terms: { quota: bytes } };
  };
  await amend(collection, change, await writersInCuts(collection));
}
