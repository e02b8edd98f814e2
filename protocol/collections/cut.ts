/** Cuts: a single sequence of batches of entries, on which all peers agree. */
import { mark } from '../assert.ts';
import { concatBytes, utf8 } from '../bytes.ts';
import { codec } from '../codec/codec.ts';
import { list, nullable, struct } from '../codec/schema.ts';
import { type Algebra, guessOf } from './algebras.ts';
import { byName, countShape, hexShape, isPermanent, type NamedEntry, withEntry } from './entry.ts';
import { CollectionError } from './error.ts';
import { sealedShape } from './seal.ts';

/** A cut is always read in full. */
export const cutCodec = codec(
  'cut',
  2 ** 29,
  struct({ previous: nullable(hexShape(32)), sealed: list(sealedShape, 2 ** 21) }),
  2 ** 25,
);

/** The *base*: what remains of the cuts whose history is forgotten, as a list of seals for each cut. */
export const baseCodec = codec(
  'base',
  2 ** 29,
  struct({ cut: countShape, batches: list(list(sealedShape, 2 ** 21), 2 ** 21) }),
  2 ** 25,
);

/** A cut: one batch of entries in the sequence of batches on which all peers agree. */
export type CollectionCut = {
  /** Starts at 1. */
  readonly number: number;
  /** The id of the blob that holds the cut. */
  readonly id: string;
  /** The entries that are in no earlier cut, sorted by name. */
  readonly entries: readonly NamedEntry[];
};

/** The entries that belong in the next cut, regardless of their age. */
export function uncut<T extends NamedEntry>(
  cuts: readonly CollectionCut[],
  entries: readonly T[],
): T[] {
  mark('P17');
  const known = new Set(cuts.flatMap((cut) => cut.entries.map(({ name }) => name)));
  return entries
    .filter(({ key, name }) => !isPermanent(key) && !known.has(name) && known.add(name))
    .sort(byName);
}

/** The live entries under each key after applying the given entries. */
export function placesAfter(entries: readonly NamedEntry[]): Map<string, readonly NamedEntry[]> {
  const places = new Map<string, readonly NamedEntry[]>();
  for (const entry of entries) {
    const held = places.get(entry.key) ?? [];
    places.set(entry.key, withEntry(held, entry) ?? held);
  }
  return places;
}

/** The value of each key after applying the given entries, sorted by key. */
export function valuesAfter(
  algebra: Algebra<never, unknown>,
  entries: readonly NamedEntry[],
): unknown[] {
  const places = placesAfter(entries);
  return [...places.keys()]
    .sort()
    .map((key) => guessOf(algebra, places.get(key)!)?.value)
    .filter((value) => value !== undefined);
}

/** Limited because one writer's fields add columns to every other writer's rows. */
const columnCountMax = 256;

/**
 * The input of a job, with one line per value. Lists and objects become JSON, or rows of a table.
 * @throws CollectionError COLLECTION_NOT_PROVED
 */
export function* inputLines(values: readonly unknown[], isTable: boolean): Generator<Uint8Array> {
  mark('P20');
  if (!isTable || !values.some(hasParts)) {
    for (const value of values)
      yield value instanceof Uint8Array
        ? concatBytes(value, utf8('\n'))
        : utf8(`${textOf(value)}\n`);
    return;
  }
  // Check the count incrementally: the column names of one value with a long path can take 128 MB.
  const found = new Set<string>();
  for (const value of values)
    for (const [title] of cellsOf(value, ''))
      if (found.add(title).size > columnCountMax)
        throw new CollectionError(
          'COLLECTION_NOT_PROVED',
          `the values have too many distinct fields: a table can have at most ${columnCountMax} columns`,
        );
  const titles = [...found].sort();
  const line = (cells: readonly string[]): Uint8Array =>
    utf8(`${cells.map((cell) => `"${cell.replaceAll('"', '""')}"`).join('\t')}\n`);
  yield line(titles);
  for (const value of values) {
    const row = new Map(cellsOf(value, ''));
    yield line(titles.map((title) => row.get(title) ?? ''));
  }
}

const textOf = (value: unknown): string =>
  typeof value === 'string' ? value : JSON.stringify(value);
export const hasParts = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !(value instanceof Uint8Array);

/**
 * Such names are put in brackets, so that no column name begins with a digit and is read as a number.
 */
const isIndex = (name: string): boolean => !/^[A-Za-z_\u0080-\uffff]/.test(name);

function* cellsOf(value: unknown, path: string): Generator<readonly [title: string, cell: string]> {
  if (hasParts(value))
    for (const [name, part] of Object.entries(value))
      yield* cellsOf(
        part,
        isIndex(name) ? `${path}[${name}]` : path === '' ? name : `${path}.${name}`,
      );
  else if (!(value instanceof Uint8Array)) yield [path || 'value', textOf(value)];
}
