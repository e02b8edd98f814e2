/** Breadth-first search of all reachable states. */

export type StateSpace<State> = {
  readonly initial: Iterable<State>;
  /** States with the same key are explored once. */
  key(state: State): string | number;
  next(state: State): Iterable<readonly [action: string, state: State]>;
  /** The name of an invariant that the state violates. Called once for each key. */
  violated(state: State): string | null;
};

export type SearchResult = {
  readonly states: number;
  readonly transitions: number;
  /** The first violation, with a shortest path to it. */
  readonly violation: { readonly invariant: string; readonly path: readonly string[] } | null;
};

type Path = { readonly action: string; readonly before: Path } | null;

const actionsOf = (path: Path): string[] => (path ? [...actionsOf(path.before), path.action] : []);

/** Throws beyond `statesMax`, so a result without a violation is complete. A Set holds 2^24 keys. */
export function search<State>(space: StateSpace<State>, statesMax = 16_000_000): SearchResult {
  const seen = new Set<string | number>();
  let frontier: (readonly [State, Path])[] = [];
  let transitions = 0;

  function visit(state: State, path: Path): void {
    const key = space.key(state);
    if (seen.has(key)) return;
    if (seen.size === statesMax) throw new Error(`The search exceeds ${statesMax} states.`);
    seen.add(key);
    frontier.push([state, path]);
  }

  for (const state of space.initial) visit(state, null);
  while (frontier.length > 0) {
    const level = frontier;
    frontier = [];
    for (const [state, path] of level) {
      const invariant = space.violated(state);
      if (invariant !== null)
        return { states: seen.size, transitions, violation: { invariant, path: actionsOf(path) } };
    }
    for (const [state, before] of level)
      for (const [action, next] of space.next(state)) {
        transitions++;
        visit(next, { action, before });
      }
  }
  return { states: seen.size, transitions, violation: null };
}
