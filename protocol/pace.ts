/**
 * Pauses in loops whose length a writer or a reader chooses, so that a validator can vote meanwhile.
 *
 * Each turn of such a loop ends with `if (isDue(length)) yield pause`. All loops count their work together,
 * so many short loops pause as often as one long loop. Like a cache, the count never affects a result.
 */

export const pause = { kind: 'pause' } as const;
/** Work that asks its host for nothing but pauses. */
export type Paced<T> = Generator<typeof pause, T, unknown>;

/** The work between two pauses, and that of any turn of a loop. The unit is one character of JSON to parse. */
const stretchLength = 32_768;
const turnLength = 32;
/** The engine's own sort cannot pause, so it gets only this many items. */
const sortedCountMax = 256;

let worked = 0;

/** Counts one turn of a loop, which has handled `length` characters. If it returns true, the loop must pause. */
export function isDue(length = 0): boolean {
  worked += turnLength + length;
  if (worked < stretchLength) return false;
  worked = 0;
  return true;
}

/** Runs work without its pauses. A loop that calls this makes up for them at the end of its turn. */
export function unpaced<T>(work: Paced<T>): T {
  let next = work.next();
  if (next.done) return next.value;
  while (!next.done) next = work.next();
  worked = stretchLength;
  return next.value;
}

/** Pauses after each step of some other work. */
export function* pacedSteps<T>(work: Generator<void, T>): Paced<T> {
  for (let next = work.next(); ; next = work.next()) {
    if (next.done) return next.value;
    yield pause;
  }
}

/** @param lengthOf - The work for an item. */
export function* mapPaced<T, Made>(
  all: Iterable<T>,
  make: (one: T, at: number) => Made,
  lengthOf?: (one: T) => number,
): Paced<Made[]> {
  const made: Made[] = [];
  for (const one of all) {
    made.push(make(one, made.length));
    if (isDue(lengthOf?.(one))) yield pause;
  }
  return made;
}

/** Adds up lengths, which also count as the work. */
export function* sumPaced<T>(all: Iterable<T>, lengthOf: (one: T) => number): Paced<number> {
  let total = 0;
  for (const one of all) {
    const length = lengthOf(one);
    total += length;
    if (isDue(length)) yield pause;
  }
  return total;
}

/** Adds each string to the group of its key. */
export function* groupPaced<Key>(
  texts: Iterable<string>,
  keyOf: (text: string) => Key,
  groups: Map<Key, string[]> = new Map(),
): Paced<Map<Key, string[]>> {
  for (const text of texts) {
    const key = keyOf(text);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [text]);
    else group.push(text);
    if (isDue(text.length)) yield pause;
  }
  return groups;
}

/** A stable sort. */
export function* sortedBy<T>(all: readonly T[], compare: (a: T, b: T) => number): Paced<T[]> {
  if (all.length <= sortedCountMax) {
    if (isDue(4 * turnLength * all.length)) yield pause;
    return all.toSorted(compare);
  }
  const left = yield* sortedBy(all.slice(0, all.length >> 1), compare);
  const right = yield* sortedBy(all.slice(all.length >> 1), compare);
  if (compare(left.at(-1)!, right[0]!) <= 0) return left.concat(right);
  const merged: T[] = [];
  let a = 0;
  let b = 0;
  while (merged.length < all.length) {
    const isLeft = b === right.length || (a < left.length && compare(left[a]!, right[b]!) <= 0);
    merged.push(isLeft ? left[a++]! : right[b++]!);
    if (isDue()) yield pause;
  }
  return merged;
}
