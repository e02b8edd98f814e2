/**
 * The charter: the owner's settings for a collection's history, its writers and their quota.
 *
 * A charter *covers* some entries: forgotten entries, all entries of a revoked key, and grants by anyone
 * but the owner. A covered entry is valid only if the charter lists its name. So an entry's validity
 * depends neither on when it arrives nor on the time that it claims.
 */
import { mark } from '../assert.ts';
import { concatBytes, hex } from '../bytes.ts';
import { codec, tryDecode } from '../codec/codec.ts';
import { hash } from '../crypto/hash.ts';
import {
  type Definition,
  entryValueBytesMax,
  isGrant,
  keyOfAuthor,
  type NamedEntry,
} from './entry.ts';
import type { EntryRefusal } from './error.ts';
import { charterTermsShape, type RecordDraft, type RecordOf, type RecordWork } from './records.ts';

export type Charter = RecordOf<'charter'>;
export type CharterTerms = Charter['terms'];
export const charterCodec = codec('charter', 2 ** 25, charterTermsShape, 2 ** 21);

/** Sorts after every entry name. */
export const pastNames = 'g';
export const isCharterKey = (key: string): boolean => key.startsWith('$owner/');
export const charterHeadKey = '$owner/head';
/** A charter is stored in pages: of its terms (t), forgotten keys (k), listed names (n) and base (b). */
export const charterPageKey = (id: string, kind: 't' | 'k' | 'n' | 'b', page: number): string =>
  `$owner/${id}/${kind}${page}`;

/** The owner is the key that makes the cuts, provided that the definition also lets it write. */
export function ownerOf({ order, writers }: Definition): string | null {
  return order?.length === 64 && (writers?.includes(order) ?? true) ? order : null;
}

/** The id of the charter to which an entry of the owner belongs. */
const charterIdOf = ({ key, value }: NamedEntry): string =>
  (key === charterHeadKey ? `${value}`.slice(1, -1) : key.split('/')[1])!;

type Horizon = CharterTerms['horizons'][number];
const horizonsOf = new WeakMap<CharterTerms, ReadonlyMap<string, Horizon>>();

export function horizonOf(terms: CharterTerms, author: string): Horizon | undefined {
  if (!horizonsOf.has(terms))
    horizonsOf.set(terms, new Map(terms.horizons.map((one) => [one.author, one])));
  return horizonsOf.get(terms)!.get(author);
}

/**
 * A *print* is a short hash that identifies an author's forgotten entries under a key. `pageOfPrint`
 * gives the page that stores their latest stamp.
 */
export const keyPrint = (key: string, author: string): string =>
  hex(hash('entry', key, author).subarray(0, 8));
export const pageOfPrint = (print: string, pages: number): number =>
  Number.parseInt(print.slice(0, 8), 16) % pages;

/** Why an entry is invalid unless its name is listed; null if it is not covered. */
export function coverOf(
  terms: CharterTerms,
  owner: string,
  { author, key, stamp }: NamedEntry,
  isPrinted: boolean,
): EntryRefusal | null {
  mark('P41');
  const writer = keyOfAuthor(author);
  if (terms.revoked.includes(writer))
    return { code: 'COLLECTION_NOT_WRITER', reason: `the owner has revoked the key ${writer}` };
  if (terms.granted !== null && isGrant(key) && writer !== owner)
    return { code: 'COLLECTION_NOT_WRITER', reason: 'only the owner can grant access' };
  const horizon = horizonOf(terms, author)?.[isPrinted ? 'recent' : 'all'];
  return horizon !== undefined && stamp <= horizon ? forgotten : null;
}

/** This reason is the only information about charters that reaches a peer that does not support them. */
const forgotten: EntryRefusal = {
  code: 'COLLECTION_ENTRY_INVALID',
  reason: 'the owner removed this entry from the history; update any peer that keeps sending it',
};

/** A view of the active charter, for one transaction. */
export class CharterView {
  readonly owner: string | null;
  charter: Charter | null = null;
  readonly #draft: RecordDraft;
  readonly #lists = new Map<string, ReadonlyMap<string, number>>();

  constructor({ definition, draft }: { definition: Definition; draft: RecordDraft }) {
    this.owner = ownerOf(definition);
    this.#draft = draft;
  }

  *load(): RecordWork<this> {
    if (this.owner !== null) this.charter = yield* this.#draft.get('charter', '');
    return this;
  }

  *refusal(entry: NamedEntry): RecordWork<EntryRefusal | null> {
    const { owner, charter } = this;
    if (owner !== null && isCharterKey(entry.key)) {
      if (keyOfAuthor(entry.author) !== owner)
        return { code: 'COLLECTION_NOT_WRITER', reason: 'only the owner can write a charter' };
      if (charter === null || charterIdOf(entry) >= charter.id) return null;
      return entry.key.startsWith(`$owner/${charter.terms.base}/b`) ? null : forgotten;
    }
    if (charter === null) return null;
    const { terms } = charter;
    let cover = coverOf(terms, owner!, entry, false);
    if (cover === null && terms.keyPages > 0 && coverOf(terms, owner!, entry, true) !== null) {
      const print = keyPrint(entry.key, entry.author);
      const stamps = yield* this.items('k', pageOfPrint(print, terms.keyPages));
      if (entry.stamp <= (stamps.get(print) ?? -1)) cover = forgotten;
    }
    if (cover === null) return null;
    const page = terms.firsts.findLastIndex((first) => first <= entry.name);
    return (yield* this.items('n', page)).has(entry.name) ? null : cover;
  }

  /** The contents of a page of the active charter: prints with their stamps, or names. */
  *items(kind: 'k' | 'n', page: number): RecordWork<ReadonlyMap<string, number>> {
    const key = charterPageKey(this.charter!.id, kind, page);
    if (!this.#lists.has(key)) {
      const digits = hex((yield* this.#page(key)) ?? new Uint8Array());
      const items = [...digits.matchAll(kind === 'k' ? /(.{16})(.{16})/g : /(.{80})/g)];
      this.#lists.set(
        key,
        new Map(items.map(([, one, stamp = 0]) => [one!, Number(`0x${stamp}`)])),
      );
    }
    return this.#lists.get(key)!;
  }

  /** Reads pages up to the first one that is not full. Returns null if a page is missing. */
  *read(id: string, kind: 't' | 'b'): RecordWork<Uint8Array | null> {
    const pages: Uint8Array[] = [];
    do {
      const page = yield* this.#page(charterPageKey(id, kind, pages.length));
      if (page === null) return null;
      pages.push(page);
    } while (pages.at(-1)!.length === entryValueBytesMax);
    return concatBytes(...pages);
  }

  /** Activates the newest charter that has arrived completely. */
  *adopt(): RecordWork<void> {
    mark('P40');
    const heads = yield* this.#owned(charterHeadKey);
    for (const id of heads.map(charterIdOf).sort().reverse()) {
      if (!/^[0-9a-f]{32}$/.test(id) || id <= (this.charter?.id ?? '')) continue;
      const bytes = yield* this.read(id, 't');
      const terms = bytes && tryDecode(charterCodec, bytes);
      if (!terms || !(yield* this.#has(id, 'n', terms.firsts.length))) continue;
      if (!(yield* this.#has(id, 'k', terms.keyPages))) continue;
      if (!(yield* this.#has(terms.base, 'b', terms.basePages))) continue;
      this.charter = { id, terms, swept: '', indexed: this.charter?.indexed ?? '' };
      return this.#draft.set('charter', '', this.charter);
    }
  }

  /** Checks from the last page backward, because pages mostly arrive in order. */
  *#has(id: string, kind: 'k' | 'n' | 'b', count: number): RecordWork<boolean> {
    for (let page = count - 1; page >= 0; page--)
      if ((yield* this.#page(charterPageKey(id, kind, page))) === null) return false;
    return true;
  }

  *#page(key: string): RecordWork<Uint8Array | null> {
    const value = (yield* this.#owned(key))[0]?.value;
    return value instanceof Uint8Array ? value : null;
  }

  *#owned(key: string): RecordWork<NamedEntry[]> {
    const held = (yield* this.#draft.get('place', key)) ?? [];
    return held.filter(({ author }) => keyOfAuthor(author) === this.owner);
  }
}
