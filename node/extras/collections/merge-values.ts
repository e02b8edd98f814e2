/** Three-way merge of JSON values: objects by field, lists by element, strings by line. */
import { exactJson } from '../../../protocol/collections/json.ts';
import { isRecord } from '../../../protocol/json.ts';
import { differences, mergeLines } from './merge-lines.ts';

/**
 * A location that the two sides changed differently. List indexes in its path refer to the merged list.
 */
export type MergeConflict = {
  readonly path: readonly string[];
  readonly kept: unknown;
  readonly other: unknown;
};
/** The value and the conflicts that result from a three-way merge. */
export type Merged<T> = { readonly value: T; readonly conflicts: readonly MergeConflict[] };

type Elements = readonly unknown[];
/** Merges the base and two changed versions of the value at a path. Undefined means absent. */
type FieldMerge = (sides: Elements, path: readonly string[]) => unknown;

/** Limited because a merge recurses for each level. */
export const documentDepthMax = 512;
/** Fields that identify an object within a list. */
const idFields = ['id', '_id', 'uuid'];

const textOf = (value: unknown): string =>
  value === undefined ? '' : exactJson(value, documentDepthMax, true);

/**
 * Merges two changed versions of a JSON value. In a conflict, `b` wins, except that a list element that
 * one side changed and the other removed is kept.
 * @throws CollectionError COLLECTION_ENTRY_INVALID if a value is not JSON
 */
export function mergeThreeWay<T>(base: T | undefined, a: T, b: T): Merged<T> {
  const conflicts: MergeConflict[] = [];
  const merge: FieldMerge = (sides, path) => {
    const [was, other, kept] = sides;
    const [wasText, otherText, keptText] = sides.map(textOf);
    if (otherText === keptText || otherText === wasText) return kept;
    if (keptText === wasText) return other;
    if (isRecord(other) && isRecord(kept)) {
      const maps = sides.map((side) => new Map(isRecord(side) ? Object.entries(side) : []));
      const fields = [...new Set([...Object.keys(other), ...Object.keys(kept)])].map((name) => [
        name,
        merge(
          maps.map((map) => map.get(name)),
          [...path, name],
        ),
      ]);
      return Object.fromEntries(fields.filter(([, value]) => value !== undefined));
    }
    if (Array.isArray(other) && Array.isArray(kept))
      return mergeLists([Array.isArray(was) ? was : [], other, kept], path, merge);
    const merged = sides.every((side) => typeof side === 'string')
      ? mergeLines(sides.map((text) => text.split(/(?<=\n)/)))?.join('')
      : undefined;
    if (merged === undefined) conflicts.push({ path, kept, other });
    return merged ?? kept;
  };
  return { value: merge([base, a, b], []) as T, conflicts };
}

/** One side's changes to a list. */
type ListChange = {
  /** By index in the base: the element's current value. Removed elements are absent. */
  readonly now: Map<number, unknown>;
  /** The base indexes of the elements that moved. */
  readonly moved: Set<number>;
  /** By index in the base: the new and moved elements that now precede that element. */
  readonly placed: Map<number, PlacedElement[]>;
};
type PlacedElement = { readonly value: unknown; readonly origin: number | undefined };

function mergeLists(
  sides: readonly [Elements, Elements, Elements],
  path: readonly string[],
  merge: FieldMerge,
): unknown[] {
  const [base, other, kept] = sides;
  const byIndex = mergedByIndex(sides);
  if (byIndex !== undefined) return byIndex;
  const a = changeOf(base, other);
  const b = changeOf(base, kept);
  const merged: unknown[] = [];
  const add = (origin: number): void => {
    const changed = [a.now.get(origin), b.now.get(origin)];
    // Put the side that removed the element first, so that an edit wins over the removal.
    if (changed[1] === undefined) changed.reverse();
    const value = merge([base[origin], ...changed], [...path, String(merged.length)]);
    if (value !== undefined) merged.push(value);
  };
  const newIds = [a, b].map(({ placed }) => {
    const added = [...placed.values()].flat().filter(({ origin }) => origin === undefined);
    return new Map(added.map(({ value }) => [idOf(value), value]));
  });
  for (let at = 0; at <= base.length; at++) {
    const first = (a.placed.get(at) ?? []).filter(({ value, origin }) =>
      origin === undefined
        ? idOf(value) === undefined || !newIds[1]!.has(idOf(value))
        : !b.moved.has(origin),
    );
    for (const { value, origin } of interleaved(first, b.placed.get(at) ?? [])) {
      const twin = idOf(value) === undefined ? undefined : newIds[0]!.get(idOf(value));
      if (origin !== undefined) add(origin);
      else if (twin === undefined || !newIds[1]!.has(idOf(value))) merged.push(value);
      else merged.push(merge([undefined, twin, value], [...path, String(merged.length)]));
    }
    if (at < base.length && !a.moved.has(at) && !b.moved.has(at)) add(at);
  }
  return merged;
}

/** Merges by index, if the lists have the same length and the sides changed different indexes. */
function mergedByIndex(sides: readonly [Elements, Elements, Elements]): unknown[] | undefined {
  const [base, a, b] = sides;
  if (a.length !== base.length || b.length !== base.length) return undefined;
  const [was, other, kept] = sides.map((side) => side.map(textOf));
  if (was!.some((text, at) => text !== other![at] && text !== kept![at])) return undefined;
  return was!.map((text, at) => (text === kept![at] ? a[at] : b[at]));
}

/** Merges what both sides inserted at one position: shared elements once, otherwise `a` before `b`. */
function interleaved(a: PlacedElement[], b: PlacedElement[]): PlacedElement[] {
  if (a.length === 0 || b.length === 0) return [...a, ...b];
  const keyOf = ({ value, origin }: PlacedElement): string =>
    origin === undefined ? textOf(value) : `@${origin}`;
  const parts: PlacedElement[][] = [];
  let taken = 0;
  for (const { from, to, start } of differences(a.map(keyOf), b.map(keyOf))) {
    parts.push(b.slice(taken, start), a.slice(from, to));
    taken = start;
  }
  return [...parts.flat(), ...b.slice(taken)];
}

function changeOf(base: Elements, side: Elements): ListChange {
  const change: ListChange = { now: new Map(), moved: new Set(), placed: new Map() };
  const origins = recognized(base, side);
  const known = new Set(origins.values());
  const was = base.map((one, at) => (known.has(at) ? `@${at}` : textOf(one)));
  const is = side.map((one, at) => (origins.has(at) ? `@${origins.get(at)}` : textOf(one)));
  let found = differences(was, is);
  // Among equal elements, such as flags, a diff reports an edit as an insertion and a removal.
  const edits = is.flatMap((text, at) =>
    text === was[at] ? [] : [{ from: at, to: at + 1, start: at, end: at + 1 }],
  );
  const isInPlace = was.length === is.length && [...origins].every(([at, from]) => at === from);
  if (isInPlace && edits.length <= 2 * found.reduce((sum, { from, to }) => sum + to - from, 0))
    found = edits;
  let old = 0;
  let next = 0;
  for (const { from, to, start, end } of found) {
    while (old < from) change.now.set(old++, side[next++]);
    const gone = range(from, to).filter((at) => !known.has(at));
    const isOneForOne = gone.length === range(start, end).filter((at) => !origins.has(at)).length;
    let place = from;
    let paired = 0;
    for (const at of range(start, end)) {
      const value = side[at];
      const origin = origins.get(at);
      const replaced = gone[paired];
      if (
        origin === undefined &&
        replaced !== undefined &&
        isEditOf(base[replaced], value, isOneForOne)
      ) {
        change.now.set(replaced, value);
        [place, paired] = [replaced + 1, paired + 1];
        continue;
      }
      if (origin !== undefined) change.now.set(origin, value);
      if (origin !== undefined) change.moved.add(origin);
      if (!change.placed.has(place)) change.placed.set(place, []);
      change.placed.get(place)!.push({ value, origin });
    }
    [old, next] = [to, end];
  }
  while (old < base.length) change.now.set(old++, side[next++]);
  return change;
}

const range = (from: number, to: number): number[] =>
  Array.from({ length: to - from }, (_, at) => from + at);

/**
 * A wrong guess would merge the fields of unrelated objects, so objects must be replaced one for one.
 */
function isEditOf(was: unknown, now: unknown, isOneForOne: boolean): boolean {
  return idOf(was) === idOf(now) && (isOneForOne || typeof was !== 'object' || was === null);
}

function idOf(element: unknown): string | undefined {
  if (!isRecord(element)) return undefined;
  const name = idFields.find((field) => ['string', 'number'].includes(typeof element[field]));
  return name && `#${textOf(element[name])}`;
}

/**
 * Maps the indexes of a side's elements to their indexes in the base. An element is matched by its id
 * or, failing that, by the largest number of unique traits. A trait is the element's whole value or the
 * value of a field, and is unique if no other element of either list has it.
 */
function recognized(base: Elements, side: Elements): Map<number, number> {
  const was = ownTraits(base);
  const is = ownTraits(side);
  const pairs = new Map<string, { readonly from: number; readonly at: number; count: number }>();
  for (const [trait, at] of is) {
    const from = was.get(trait) ?? null;
    if (at === null || from === null) continue;
    const pair = pairs.get(`${from} ${at}`) ?? { from, at, count: 0 };
    pair.count++;
    pairs.set(`${from} ${at}`, pair);
  }
  const origins = new Map<number, number>();
  const taken = new Set<number>();
  for (const { from, at } of [...pairs.values()].sort(
    (p, q) => q.count - p.count || Math.abs(p.from - p.at) - Math.abs(q.from - q.at),
  ))
    if (!origins.has(at) && !taken.has(from)) {
      origins.set(at, from);
      taken.add(from);
    }
  return origins;
}

/** Maps each trait to the index of its element, or to null if several elements have it. */
function ownTraits(elements: Elements): Map<string, number | null> {
  const owners = new Map<string, number | null>();
  const isDistinctive = (value: unknown): boolean => value !== null && typeof value !== 'boolean';
  for (const [at, element] of elements.entries()) {
    if (!isDistinctive(element)) continue;
    const id = idOf(element);
    const fields = id === undefined && typeof element === 'object' ? Object.entries(element!) : [];
    const traits = fields.filter(([, value]) => isDistinctive(value));
    for (const trait of [id ?? `=${textOf(element)}`, ...traits.map(textOf)])
      owners.set(trait, owners.has(trait) ? null : at);
  }
  return owners;
}
