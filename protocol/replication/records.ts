/** What a peer stores of a collection, and a transaction that asks its host for the records. */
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

/** Names up to which a region is a list, and not split by the next digit. */
export const regionNamesMax = 32;
export const prefixShape = text(80);
export const partShape = struct({ prefix: prefixShape, count: countShape, digest: fixedBytes(32) });
/** The names with a prefix, in short. */
export type RegionPart = ShapeOf<typeof partShape>;

const regionShape = union({
  names: struct({
    names: list(struct({ name: nameShape, key: entryFields.key }), regionNamesMax),
  }),
  parts: struct({ parts: list(partShape, 16) }),
});

/** Keys or authors in one list of a charter, which every transaction reads. */
export const charterListMax = 65_536;
export const charterTermsShape = struct({
  /** Bytes for each writer but the owner. */
  quota: nullable(countShape),
  revoked: list(hexShape(32), charterListMax),
  /** Who had a grant when only the owner could still give one; null before. */
  granted: nullable(list(hexShape(32), charterListMax)),
  /** An author's entries are covered up to `all`, and by prints at most up to `recent`. */
  horizons: list(
    struct({ author: authorShape, all: countShape, recent: countShape }),
    charterListMax,
  ),
  keyPages: countShape,
  /** The first name of each page of listed names. */
  firsts: list(nameShape, charterListMax),
  /** History is forgotten up to this cut. What stays of these cuts is in pages of the charter `base`. */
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
  /** By key: the entries that count, in order of names. */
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
  /** One record. Entries up to the name `swept` obey it; those up to `indexed` count for quotas. */
  charter: struct({ id: text(32), terms: charterTermsShape, swept: text(80), indexed: text(80) }),
  /** By writer and prefix: the regions of its names. */
  index: regionShape,
  /** By writer: the weight of its entries. */
  usage: countShape,
  /** By id, while `held` of its entries count. */
  seal: struct({
    author: fixedBytes(40),
    signature: fixedBytes(64),
    digests: list(fixedBytes(32), sealedCountMax),
    held: countShape,
  }),
  /** By name; these belong to no collection. */
  definition: definitionShape,
};
export type RecordTable = keyof typeof tables;
export type RecordOf<T extends RecordTable> = ShapeOf<(typeof tables)[T]>;

const codecs = new Map(
  Object.entries<Shape<unknown>>(tables).map(([name, shape]) => [
    name[0],
    // Stores can have a definition whose salt begins with U+FEFF.
    name === 'definition' ? localCodec(name, 2 ** 26, shape) : codec(name, 2 ** 26, shape, 2 ** 22),
  ]),
);
export const recordKey = (table: RecordTable, key: string): string => table[0] + key;
export const codecOfRecord = (key: string): Codec<unknown> => codecs.get(key[0])!;

/** Work that yields keys of records and is resumed with the records, null for absent ones. */
export type RecordWork<T> = Generator<readonly string[], T, readonly unknown[]>;

/** Records are immutable. The host stores `changes` wholly or not at all; null deletes. */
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
