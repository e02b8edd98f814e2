/** Compares and merges sequences of lines, in bounded time. */
import { diff3Merge, diffIndices } from 'node-diff3';
import { countsOf } from '../../../protocol/group-by.ts';

type Lines = readonly string[];

/** A diff takes time linear in the number of pairs of equal lines. This many take a few seconds. */
const pairCountMax = 100_000_000;
/** Above this many pairs, the lines are merged piece by piece. */
const wholePairCountMax = 1_000_000;

/**
 * Merges two changed versions against their base; undefined if they conflict or it would take too long.
 */
export function mergeLines(sides: readonly Lines[]): Lines | undefined {
  const pairsOf = ([was, a, b]: readonly Lines[]): number =>
    pairCount(was!, a!) + pairCount(was!, b!);
  const merged: Lines[] = [];
  let pairsLeft = pairCountMax;
  for (const piece of pairsOf(sides) > wholePairCountMax ? piecesOf(sides) : [sides]) {
    const [head, tail] = commonEnds(piece);
    const middle = piece.map((lines) => lines.slice(head, lines.length - tail));
    const [was, a, b] = middle as [string[], string[], string[]];
    merged.push(piece[0]!.slice(0, head));
    if (isEqual(was, a) || isEqual(was, b)) merged.push(isEqual(was, a) ? b : a);
    else {
      pairsLeft -= pairsOf(middle);
      if (pairsLeft < 0) return undefined;
      for (const { ok } of diff3Merge(a, was, b)) {
        if (ok === undefined) return undefined;
        merged.push(ok);
      }
    }
    merged.push(piece[0]!.slice(piece[0]!.length - tail));
  }
  return merged.flat();
}

/** Splits all sides before each line that occurs exactly once, and in the same order, in every side. */
function* piecesOf(sides: readonly Lines[]): Generator<Lines[]> {
  const places = sides.map(onlyPlaces);
  const [was, ...changed] = sides.map((lines) =>
    lines.filter((line) => places.every((place) => place.has(line))),
  );
  const moved = new Set(
    changed.flatMap((lines) =>
      differences(was!, lines).flatMap(({ from, to }) => was!.slice(from, to)),
    ),
  );
  let starts = sides.map(() => 0);
  for (const line of was!.filter((one) => !moved.has(one))) {
    const ends = places.map((place) => place.get(line)!);
    yield sides.map((lines, side) => lines.slice(starts[side], ends[side]));
    starts = ends;
  }
  yield sides.map((lines, side) => lines.slice(starts[side]));
}

/** The lines that occur once, with their indexes. */
function onlyPlaces(lines: Lines): Map<string, number> {
  const counts = countsOf(lines);
  return new Map(lines.flatMap((line, at) => (counts.get(line) === 1 ? [[line, at]] : [])));
}

/** The old lines `from` to `to` have become the new lines `start` to `end`; ends are exclusive. */
export type Difference = Readonly<Record<'from' | 'to' | 'start' | 'end', number>>;

/**
 * The differences, in order. If a diff would take too long, everything between the common prefix and
 * suffix is one difference.
 */
export function differences(was: Lines, now: Lines): Difference[] {
  const [head, tail] = commonEnds([was, now]);
  const old = was.slice(head, was.length - tail);
  const next = now.slice(head, now.length - tail);
  const found =
    pairCount(old, next) > pairCountMax
      ? [{ buffer1: [0, old.length], buffer2: [0, next.length] } as const]
      : diffIndices(old, next);
  return found.map(({ buffer1: [from, removed], buffer2: [start, added] }) => ({
    from: head + from,
    to: head + from + removed,
    start: head + start,
    end: head + start + added,
  }));
}

function commonEnds(sides: readonly Lines[]): [head: number, tail: number] {
  const shortest = Math.min(...sides.map(({ length }) => length));
  const isCommon = (at: number): boolean => sides.every((one) => one.at(at) === sides[0]!.at(at));
  let head = 0;
  let tail = 0;
  while (head < shortest && isCommon(head)) head++;
  while (head + tail < shortest && isCommon(-1 - tail)) tail++;
  return [head, tail];
}

const isEqual = (a: Lines, b: Lines): boolean =>
  a.length === b.length && a.every((line, at) => line === b[at]);

function pairCount(was: Lines, now: Lines): number {
  const counts = countsOf(was);
  return now.reduce((sum, line) => sum + (counts.get(line) ?? 0), 0);
}
