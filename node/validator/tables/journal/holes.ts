/** The holes of a table's journal: the ranges of transitions whose entries may be missing or incomplete. */

/** `to` is the number after the last one. */
export type HoleRange = { readonly from: number; readonly to: number };
export type Hole = HoleRange & {
  /** How many attempts to fill it have failed. */
  readonly tries: number;
  /** The time of the next attempt, in milliseconds since 1970. */
  readonly dueMs: number;
};

/** The list is written with each record, so beyond this length the closest holes are joined. */
export const holeCountMax = 32;

/** The pauses are 1 s, 4 s, 16 s and so on, without a limit, so that what is lost for good causes ever less work. */
function dueAfter(tries: number): number {
  return tries === 0 ? 0 : Date.now() + 250 * 4 ** tries;
}

/**
 * Sets the state of a range. Only holes with the same number of tries are joined, because otherwise a new
 * one would have to wait, or an old one would be tried forever.
 * @param tries - Null if the range is complete.
 */
export function markRange(
  holes: readonly Hole[],
  { from, to }: HoleRange,
  tries: number | null,
): readonly Hole[] {
  if (from >= to) return holes;
  const marked = [
    ...holes.map((hole) => ({ ...hole, to: Math.min(hole.to, from) })),
    ...(tries === null ? [] : [{ from, to, tries, dueMs: dueAfter(tries) }]),
    ...holes.map((hole) => ({ ...hole, from: Math.max(hole.from, to) })),
  ].filter((hole) => hole.from < hole.to);
  for (;;) {
    const gaps = marked
      .slice(1)
      .map((hole, at) =>
        hole.tries === marked[at]!.tries ? hole.from - marked[at]!.to : Infinity,
      );
    const gap = Math.min(...gaps);
    if (gap === Infinity || (gap > 0 && marked.length <= holeCountMax)) return marked;
    const at = gaps.indexOf(gap);
    // The earlier time, so that a hole which keeps growing is still tried again.
    const dueMs = Math.min(marked[at]!.dueMs, marked[at + 1]!.dueMs);
    marked.splice(at, 2, { ...marked[at]!, to: marked[at + 1]!.to, dueMs });
  }
}

/** The hole to work on: the one with the fewest tries, and the newest of those. */
export function dueHole(holes: readonly Hole[]): Hole | undefined {
  const due = holes.filter(({ dueMs }) => dueMs <= Date.now());
  return due.sort((a, b) => a.tries - b.tries || b.from - a.from)[0];
}
