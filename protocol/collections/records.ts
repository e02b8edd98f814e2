/** The records that a peer stores for a collection, and a transaction that requests them from its host. */
import { type Codec, codec, localCodec } from '../codec/codec.ts';
import {
  fixedBytes,
  list,
  nullable,
  type Shape,
  type ShapeOf,
  struct,
  text,
  union,
} from '../codec/schema.ts';
import {
  authorShape,
  countShape,
  definitionShape,
  entryFields,
  hexShape,
  nameShape,
  siblingCountMax,
} from './entry.ts';
import { sealedCountMax } from './seal.ts';

/** A region with up to this many names is a list. A larger one is split by the next digit. */
export const regionNamesMax = 32;
export const prefixShape = text(80);
export const partShape = struct({ prefix: prefixShape, count: countShape, digest: fixedBytes(32) });
/** A summary of the names with a prefix. */
export type RegionSummary = ShapeOf<typeof partShape>;

const regionShape = union({
  names: struct({
    names: list(struct({ name: nameShape, key: entryFields.key }), regionNamesMax),
  }),
  parts: struct({ parts: list(partShape, 16) }),
});

/** Maximum keys or authors in one list of a charter. Every transaction reads the charter. */
export const charterListMax = 65_536;
export const charterTermsShape = struct({
  /** The bytes that each writer except the owner may use. */
  quota: nullable(countShape),
  revoked: list(hexShape(32), charterListMax),
  /** The keys that had a grant when granting was restricted to the owner; null until then. */
  granted: nullable(list(hexShape(32), charterListMax)),
  /**
   * An author's entries are covered up to the stamp `all`, and through prints at most up to `recent`.
   */
  horizons: list(
    struct({ author: authorShape, all: countShape, recent: countShape }),
    charterListMax,
  ),
  keyPages: countShape,
  /** The first name of each page of listed names. */
  firsts: list(nameShape, charterListMax),
  /**
   * History is forgotten up to this cut. What remains of those cuts is in the pages of the charter
   * `base`.
   */
  cut: countShape,
  base: text(32),
  basePages: countShape,
});

/** The key of a record is the first letter of its table, then its own key. */
const tables = {
  /** One record, under the empty key. */
  head: struct({
    root: partShape,
    bytes: countShape,
    clock: countShape,
    incarnation: fixedBytes(8),
  }),
  /** By key: the live entries, sorted by name. */
  place: list(
    struct({
      ...entryFields,
      author: authorShape,
      name: nameShape,
      seal: hexShape(32),
      at: countShape,
    }),
    siblingCountMax,
  ),
  /** By prefix. */
  region: regionShape,
  /** One record. The sweep has reached the name `swept`. Entries up to `indexed` count toward quotas. */
  charter: struct({ id: text(32), terms: charterTermsShape, swept: text(80), indexed: text(80) }),
  /** By writer and prefix: the regions of its names. */
  index: regionShape,
  /** By writer: the weight of its entries. */
  usage: countShape,
  /** By id. A seal is kept while any of its entries is live; `held` counts them. */
  seal: struct({
    author: fixedBytes(40),
    signature: fixedBytes(64),
    digests: list(fixedBytes(32), sealedCountMax),
    held: countShape,
  }),
  /** By name. These records do not belong to a collection. */
  definition: definitionShape,
};
export type RecordTable = keyof typeof tables;
export type RecordOf<T extends RecordTable> = ShapeOf<(typeof tables)[T]>;

const codecs = new Map(
  Object.entries<Shape<unknown>>(tables).map(([name, shape]) => [
    name[0],
    // Existing stores can hold a definition whose salt begins with U+FEFF.
    name === 'definition' ? localCodec(name, 2 ** 26, shape) : codec(name, 2 ** 26, shape, 2 ** 22),
  ]),
);
export const recordKey = (table: RecordTable, key: string): string => table[0] + key;
export const codecOfRecord = (key: string): Codec<unknown> => codecs.get(key[0])!;

/** A generator that yields record keys and is resumed with the records, or null for missing ones. */
export type RecordWork<T> = Generator<readonly string[], T, readonly unknown[]>;

/** Records are immutable. The host commits `changes` atomically; a null value deletes the record. */
export class RecordDraft {
  readonly changes = new Map<string, unknown>();

  *all<T extends RecordTable>(
    table: T,
    keys: readonly string[],
  ): RecordWork<(RecordOf<T> | null)[]> {
    if (keys.length === 0) return [];
    const full = keys.map((key) => recordKey(table, key));
    const stored = yield full;
    return full.map(
      (key, at) =>
        (this.changes.has(key) ? this.changes.get(key) : stored[at]) as RecordOf<T> | null,
    );
  }

  *get<T extends RecordTable>(table: T, key: string): RecordWork<RecordOf<T> | null> {
    return (yield* this.all(table, [key]))[0] ?? null;
  }

  set<T extends RecordTable>(table: T, key: string, record: RecordOf<T> | null): void {
    this.changes.set(recordKey(table, key), record);
  }
}
