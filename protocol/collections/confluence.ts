/** Tests with examples whether the outcome of rules depends on their firing order or on later facts. */

import { parseJson } from '../json.ts';
import { canonicalJson, valueDepthMax } from './algebras.ts';
import { CollectionError } from './error.ts';
import { exactJson } from './json.ts';
import {
  type ContestedKind,
  contestedKinds,
  fire,
  groupOf,
  isMonotone,
  kindsOf,
  type NamedRule,
  picks,
  privateOwners,
  refuseForeignKinds,
  type StatedFact,
} from './rules.ts';

/** Limits on the facts in an example, the facts in a state, and total firings: a few seconds of work. */
const exampleSizeMax = 5;
const stateSizeMax = 24;
/** Higher, because a rule that reads two facts of one kind produces 20 facts from five. */
const readingStateSizeMax = 64;
const firingCountMax = 100_000;
/** Maximum number of example facts. The check tries their subsets. */
export const exampleCountMax = 20;

/** Whether the outcome of rules depends on their firing order, with an example if it does. */
export type Confluence = { readonly firings: number } & (
  | { readonly verdict: 'any order' | 'never fired' | 'undecided' }
  | {
      readonly verdict: 'point of order' | 'endless';
      readonly example: readonly StatedFact[];
      readonly outcomes: readonly (readonly StatedFact[])[];
    }
);

/** The result of checking one rule, or all rules together. */
export type RuleCheck = Confluence & {
  readonly rule: string;
  /** Whether no later entry can change the rule's output, in which case it needs no cut. */
  readonly monotone: boolean;
  /** Whether every order has the same outcome. Null if the examples are inconclusive. */
  readonly commutative: boolean | null;
};

/** The result of {@link reportRules}. */
export type RulesReport = {
  /** One check for each rule alone, followed by one for all rules together. */
  readonly checks: readonly RuleCheck[];
  readonly contested: readonly ContestedKind[];
  /** Whether all rules are monotone. This does not depend on the examples. */
  readonly coordinationFree: boolean;
};

/** A third element marks a fact that was consumed, but remains visible to the rules that read it. */
type StateFact = readonly [kind: string, body: unknown, isTaken?: true];

/**
 * Checks on the examples whether firing order matters, for each rule and for all rules together.
 * @throws CollectionError RULES_INVALID if a rule throws
 */
export function reportRules(
  all: readonly NamedRule[],
  examples: readonly StatedFact[],
): RulesReport {
  const owners = privateOwners(all);
  const givenKinds = all.map(() => new Set<string>());
  const watched = all.map(
    (rule, at): NamedRule => ({
      ...rule,
      gives: (...bodies) => {
        const given = fire({ gives: rule.gives.bind(rule) }, bodies)!;
        for (const [kind] of given) givenKinds[at]!.add(kind);
        return given;
      },
    }),
  );
  const sets = watched.map((rule): [string, NamedRule[]] => [rule.name, [rule]]);
  if (all.length > 1) sets.push(['all together', watched]);
  const verdicts = sets.map(([rule, set]) => {
    try {
      return { rule, ...checkRules(set, examples) };
    } catch (cause) {
      throw new CollectionError('RULES_INVALID', `rule ${rule}: ${cause}`, { cause });
    }
  });
  for (const [at, rule] of all.entries()) refuseForeignKinds(owners, rule, [...givenKinds[at]!]);
  // A rule that matches the output of a rule that needs a cut needs one too. The set grows during the
  // loop.
  const waiting = new Set([...all.keys()].filter((at) => !isMonotone(all[at]!, all)));
  for (const producer of waiting)
    for (const [at, rule] of all.entries())
      if (kindsOf(rule).some((kind) => givenKinds[producer]!.has(kind))) waiting.add(at);
  const coordinationFree = waiting.size === 0;
  const checks = verdicts.map((check, at) => ({
    ...check,
    monotone: at < all.length ? !waiting.has(at) : coordinationFree,
    commutative:
      check.verdict === 'any order' || (check.verdict === 'point of order' ? false : null),
  }));
  return { checks, contested: contestedKinds(all), coordinationFree };
}

/**
 * Checks whether the outcome of rules depends on their firing order.
 * Tries every firing order on every subset of the examples, smallest first.
 * @throws any error that a rule throws
 */
export function checkRules(all: readonly NamedRule[], examples: readonly StatedFact[]): Confluence {
  const relevant = examples.filter(([kind]) => all.some((rule) => kindsOf(rule).includes(kind)));
  const readKinds = new Set(all.flatMap(({ reads = [] }) => reads));
  const sizeMax = readKinds.size === 0 ? stateSizeMax : readingStateSizeMax;
  const readers = all.filter(({ takes }) => takes.length === 0);
  const consumers = all.filter(({ takes }) => takes.length > 0);
  let firings = 0;
  /**
   * Adds facts to a state. A rule that consumes nothing cannot block another rule, so it fires
   * immediately. Returns null if a limit is exceeded.
   */
  const withFacts = (before: readonly StateFact[], facts: readonly StatedFact[]): string | null => {
    const state = [...before];
    const queue = [...facts];
    for (const [kind, body] of queue) {
      const fact: StateFact = [kind, body];
      if (state.push(fact) > sizeMax) return null;
      for (const [, given] of firingsOf(readers, state, fact)) {
        if (++firings > firingCountMax) return null;
        queue.push(...given);
      }
    }
    return stateText(state);
  };
  for (let size = 1; size <= exampleSizeMax; size++)
    for (const example of subsets(relevant.slice(0, exampleCountMax), size)) {
      const states = new Set([withFacts([], example)]);
      const ends = new Map<string, StatedFact[]>();
      for (const text of states) {
        if (text === null) return { verdict: 'undecided', firings };
        const state = parseJson(text) as StateFact[];
        const before = firings;
        for (const [taken, given] of firingsOf(consumers, state)) {
          const rest = state.flatMap((fact): StateFact[] => {
            if (!taken.includes(fact)) return [fact];
            return readKinds.has(fact[0]) ? [[fact[0], fact[1], true]] : [];
          });
          const next = ++firings > firingCountMax ? null : withFacts(rest, given);
          if (next === null) return { verdict: 'undecided', firings };
          states.add(next);
        }
        if (firings > before) continue;
        const outcome = state.filter((fact): fact is StatedFact => fact.length === 2);
        if (ends.set(stateText(outcome), outcome).size > 1)
          return { verdict: 'point of order', firings, example, outcomes: [...ends.values()] };
      }
      if (ends.size === 0) return { verdict: 'endless', firings, example, outcomes: [] };
    }
  return { verdict: firings === 0 ? 'never fired' : 'any order', firings };
}

function stateText(facts: readonly StateFact[]): string {
  // Reject non-JSON bodies, or outcomes that differ only in a Map or a Set would compare as equal.
  for (const [, body = null] of facts) exactJson(body, valueDepthMax);
  return `[${facts.map(canonicalJson).sort().join()}]`;
}

/** What each possible firing consumes and produces. With `fact`, only the firings that match it. */
function* firingsOf(
  all: readonly NamedRule[],
  state: readonly StateFact[],
  fact?: StateFact,
): Generator<[taken: readonly StateFact[], given: readonly StatedFact[]]> {
  for (const rule of all) {
    const kinds = kindsOf(rule);
    const count = rule.takes.length;
    if (fact !== undefined && !kinds.includes(fact[0])) continue;
    for (const matched of picks(
      kinds.map((wanted, at) =>
        state.filter(([kind, , isTaken]) => kind === wanted && (at >= count || !isTaken)),
      ),
    )) {
      if (fact !== undefined && !matched.includes(fact)) continue;
      const bodies = matched.map(([, body]) => body);
      if (new Set(bodies.map((body) => groupOf(rule, body))).size > 1) continue;
      const given = fire(rule, bodies);
      if (given !== null) yield [matched.slice(0, count), given];
    }
  }
}

function* subsets<T>(all: readonly T[], size: number): Generator<T[]> {
  if (size === 0) yield [];
  else
    for (const [at, first] of all.entries())
      for (const rest of subsets(all.slice(at + 1), size - 1)) yield [first, ...rest];
}
