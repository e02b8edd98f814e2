/** Finds out by examples whether the outcome of rules depends on the order of their firings. */
import { canonicalJson, valueDepthMax } from './algebras.ts';
import { exactJson } from './json.ts';
import { fire, groupOf, type NamedRule, picks, type StatedFact } from './rules.ts';

/** Facts of one example, of a state, and firings in all: some seconds of work. */
const exampleSizeMax = 5;
const stateSizeMax = 24;
const firingCountMax = 100_000;
/** Their subsets are tried. */
export const exampleCountMax = 20;

export type Confluence = { readonly firings: number } & (
  | { readonly verdict: 'any order' | 'never fired' | 'undecided' }
  | {
      readonly verdict: 'point of order' | 'endless';
      readonly example: readonly StatedFact[];
      readonly outcomes: readonly (readonly StatedFact[])[];
    }
);

/** Tries every order on every subset of the examples, small ones first. @throws what a rule does */
export function checkRules(all: readonly NamedRule[], examples: readonly StatedFact[]): Confluence {
  const relevant = examples.filter(([kind]) => all.some(({ takes }) => takes.includes(kind)));
  let firings = 0;
  for (let size = 1; size <= exampleSizeMax; size++)
    for (const example of subsets(relevant.slice(0, exampleCountMax), size)) {
      const states = new Set([stateText(example)]);
      const outcomes: StatedFact[][] = [];
      for (const text of states) {
        const state: StatedFact[] = JSON.parse(text);
        const before = firings;
        for (const next of successors(all, state)) {
          if (++firings > firingCountMax || next.length > stateSizeMax)
            return { verdict: 'undecided', firings };
          states.add(stateText(next));
        }
        if (firings === before) outcomes.push(state);
        if (outcomes.length > 1) return { verdict: 'point of order', firings, example, outcomes };
      }
      if (outcomes.length === 0) return { verdict: 'endless', firings, example, outcomes };
    }
  return { verdict: firings === 0 ? 'never fired' : 'any order', firings };
}

function stateText(facts: readonly StatedFact[]): string {
  // Otherwise outcomes that differ only in a Map or a Set would count as one.
  for (const [, body = null] of facts) exactJson(body, valueDepthMax);
  return `[${facts.map(canonicalJson).sort().join()}]`;
}

function* successors(
  all: readonly NamedRule[],
  state: readonly StatedFact[],
): Generator<StatedFact[]> {
  for (const rule of all)
    for (const taken of picks(
      rule.takes.map((wanted) => state.filter(([kind]) => kind === wanted)),
    )) {
      const bodies = taken.map(([, body]) => body);
      if (new Set(bodies.map((body) => groupOf(rule, body))).size > 1) continue;
      const given = fire(rule, bodies);
      if (given !== null) yield [...state.filter((fact) => !taken.includes(fact)), ...given];
    }
}

function* subsets<T>(all: readonly T[], size: number): Generator<T[]> {
  if (size === 0) yield [];
  else
    for (const [at, first] of all.entries())
      for (const rest of subsets(all.slice(at + 1), size - 1)) yield [first, ...rest];
}
