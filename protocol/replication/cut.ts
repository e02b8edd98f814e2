/** Cuts: one sequence of batches of entries, on which all peers agree. */
import { mark } from '../assert.ts';
import { concatBytes, utf8 } from '../brand.ts';
import { codec } from '../codec/codec.ts';
import { list, nullable, struct } from '../codec/schema.ts';
import { type Algebra, guessOf } from './algebras.ts';
import { byName, countShape, hexShape, isPermanent, type NamedEntry, withEntry } from './entry.ts';
import { CollectionError } from './error.ts';
import { sealedShape } from './seal.ts';

/** A cut is read as a whole. */
export const cutCodec = codec(
  'cut',
  2 ** 29,
  struct({ previous: nullable(hexShape(32)), sealed: list(sealedShape, 2 ** 21) }),
  2 ** 25,
);

/** What stays of the cuts whose history is forgotten: the seals of each. */
export const baseCodec = codec(
  'base',
  2 ** 29,
  struct({ cut: countShape, batches: list(list(sealedShape, 2 ** 21), 2 ** 21) }),
  2 ** 25,
);

export type CollectionCut = {
  /** From 1. */
  readonly number: number;
  /** Of the blob that holds it. */
  readonly id: string;
  /** Those that no earlier cut has, in order of names. */
  readonly entries: readonly NamedEntry[];
};

/** The entries that belong into the next cut, however old they are. */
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

/** The entries that count under each key after some entries. */
export function placesAfter(entries: readonly NamedEntry[]): Map<string, readonly NamedEntry[]> {
  const places = new Map<string, readonly NamedEntry[]>();
  for (const entry of entries) {
    const held = places.get(entry.key) ?? [];
    places.set(entry.key, withEntry(held, entry) ?? held);
  }
  return places;
}

/** The value of each key after some entries, in order of keys. */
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

/** One writer's fields make the lines of all others longer. */
const columnCountMax = 256;

/**
 * The input of a job: a line for each value. Lists and objects are JSON, or rows of a table.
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
  // Counted as they come: the titles of one value with a long path can take 128 MB.
  const found = new Set<string>();
  for (const value of values)
    for (const [title] of cellsOf(value, ''))
      if (found.add(title).size > columnCountMax)
        throw new CollectionError(
          'COLLECTION_NOT_PROVED',
          `the values have more different fields than the ${columnCountMax} columns of a table`,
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

/** No title begins with a digit, so none is read as a number. */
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
