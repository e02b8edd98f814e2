/** A fair queue: the job that was served longest ago is served next. */
/**
 * A queue of things, each belonging to a turn (a job). Within a turn, interrupted things come
 * before new ones, each group first come, first served.
 *
 * Between two servings of one turn, every other turn that can be served is served once. So the
 * waiting time depends on the number of turns, not on how much they contain.
 */
export type FairQueue<T> = {
  /** Adds a new thing. */
  readonly add: (turn: string, thing: T) => void;
  /** Adds an interrupted thing, which waits to be resumed. */
  readonly stop: (turn: string, thing: T) => void;
  /** Removes a thing; false if it was not waiting. */
  readonly drop: (turn: string, thing: T) => boolean;
  /**
   * Removes and returns the next thing, among the turns that `serves` allows; null if there is
   * none.
   */
  readonly next: (serves: QueueReadiness) => T | null;
  /** Number of new things: in total, and of one turn. */
  readonly waitingCount: () => number;
  readonly waitingOf: (turn: string) => number;
  /** Turns that have a new thing. */
  readonly waitingTurns: () => readonly string[];
  /** Removes everything. */
  readonly clear: () => readonly T[];
};

/** What can be served now. */
export type QueueReadiness = {
  /** Whether new things can be started, or only interrupted ones resumed. */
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
    for (const thing of from ?? []) {
      from!.delete(thing);
      if (from === line.waiting) waiting -= 1;
      lines.delete(turn);
      if (line.waiting.size + line.stopped.size > 0) lines.set(turn, line);
      return thing;
    }
    return null;
  };
  return {
    add: (turn, thing) => {
      lineOf(turn).waiting.add(thing);
      waiting += 1;
    },
    stop: (turn, thing) => {
      lineOf(turn).stopped.add(thing);
    },
    drop: (turn, thing) => {
      const line = lines.get(turn);
      if (line === undefined) return false;
      const waited = line.waiting.delete(thing);
      if (waited) waiting -= 1;
      const dropped = waited || line.stopped.delete(thing);
      if (line.waiting.size + line.stopped.size === 0) lines.delete(turn);
      return dropped;
    },
    next: (serves) => {
      for (const [turn, line] of lines) {
        const thing = serves.turn(turn) ? take(turn, line, serves.begin) : null;
        if (thing !== null) return thing;
      }
      return null;
    },
    waitingCount: () => waiting,
    waitingOf: (turn) => lines.get(turn)?.waiting.size ?? 0,
    waitingTurns: () =>
      [...lines].filter(([, line]) => line.waiting.size > 0).map(([turn]) => turn),
    clear: () => {
      const things = [...lines.values()].flatMap((line) => [...line.stopped, ...line.waiting]);
      lines.clear();
      waiting = 0;
      return things;
    },
  };
}
