/** A fair queue: the job that was served longest ago is served next. */
/**
 * A queue of entries, each of which belongs to a turn (a job). Within a turn, interrupted entries come
 * before new ones, and each group is first come, first served.
 *
 * Between two servings of one turn, every other turn that can be served is served once. The waiting
 * time therefore depends on the number of turns, not on how many entries they contain.
 */
export type FairQueue<T> = {
  /** Adds a new entry. */
  readonly add: (turn: string, entry: T) => void;
  /** Adds an interrupted entry, which waits to be resumed. */
  readonly stop: (turn: string, entry: T) => void;
  /** Removes an entry; false if it was not waiting. */
  readonly drop: (turn: string, entry: T) => boolean;
  /** Removes and returns the next entry among the turns that `serves` allows; null if there is none. */
  readonly next: (serves: QueueReadiness) => T | null;
  /** Number of new entries in total, and in one turn. */
  readonly waitingCount: () => number;
  readonly waitingOf: (turn: string) => number;
  /** The turns that have a new entry. */
  readonly waitingTurns: () => readonly string[];
  /** Removes everything. */
  readonly clear: () => readonly T[];
};

/** What can be served now. */
export type QueueReadiness = {
  /** Whether new entries can be started, or only interrupted ones resumed. */
  readonly begin: boolean;
  readonly turn: (name: string) => boolean;
};

type Line<T> = { readonly waiting: Set<T>; readonly stopped: Set<T> };

/** Creates an empty queue. */
export function rotation<T>(): FairQueue<T> {
  // A Map iterates in insertion order, so the first turn was served longest ago.
  const lines = new Map<string, Line<T>>();
  let waiting = 0;

  const lineOf = (turn: string): Line<T> => {
    const line = lines.get(turn) ?? { waiting: new Set(), stopped: new Set() };
    lines.set(turn, line);
    return line;
  };
  const take = (turn: string, line: Line<T>, begin: boolean): T | null => {
    const from = line.stopped.size > 0 ? line.stopped : begin ? line.waiting : null;
    for (const entry of from ?? []) {
      from!.delete(entry);
      if (from === line.waiting) waiting -= 1;
      lines.delete(turn);
      if (line.waiting.size + line.stopped.size > 0) lines.set(turn, line);
      return entry;
    }
    return null;
  };
  return {
    add: (turn, entry) => {
      lineOf(turn).waiting.add(entry);
      waiting += 1;
    },
    stop: (turn, entry) => {
      lineOf(turn).stopped.add(entry);
    },
    drop: (turn, entry) => {
      const line = lines.get(turn);
      if (line === undefined) return false;
      const waited = line.waiting.delete(entry);
      if (waited) waiting -= 1;
      const dropped = waited || line.stopped.delete(entry);
      if (line.waiting.size + line.stopped.size === 0) lines.delete(turn);
      return dropped;
    },
    next: (serves) => {
      for (const [turn, line] of lines) {
        const entry = serves.turn(turn) ? take(turn, line, serves.begin) : null;
        if (entry !== null) return entry;
      }
      return null;
    },
    waitingCount: () => waiting,
    waitingOf: (turn) => lines.get(turn)?.waiting.size ?? 0,
    waitingTurns: () =>
      [...lines].filter(([, line]) => line.waiting.size > 0).map(([turn]) => turn),
    clear: () => {
      const entries = [...lines.values()].flatMap((line) => [...line.stopped, ...line.waiting]);
      lines.clear();
      waiting = 0;
      return entries;
    },
  };
}
