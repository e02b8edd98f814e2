/** Reaction rules: each firing takes facts away and gives others, in an order that names decide. */
import { mark } from '../assert.ts';
import { hex } from '../brand.ts';
import { hash } from '../crypto/hash.ts';
import { canonicalJson, latest, unpackValue } from './algebras.ts';
import type { NamedEntry } from './entry.ts';
import { CollectionError } from './error.ts';

// biome-ignore lint/suspicious/noExplicitAny: JSON, whose type the author of a rule declares
type FactBody = any;
export type StatedFact = readonly [kind: string, body: unknown];
export type Fact = { readonly name: string; readonly kind: string; readonly body: FactBody };

/** Its functions are pure. Where one throws, the facts do not match. */
export type ReactionRule = {
  /** Kinds of the facts that a firing consumes. */
  readonly takes: readonly string[];
  /** A field that is equal in all of them. Unlike `where`, it is indexed. */
  readonly by?: string;
  readonly where?: (...bodies: FactBody[]) => boolean;
  readonly gives: (...bodies: FactBody[]) => readonly StatedFact[];
};
export type NamedRule = ReactionRule & { readonly name: string };

/** Matching takes time to this power. */
const takenCountMax = 4;
/** Firings that one entry may cause. */
const firingCountMax = 100_000;

/** Sets of rules are combined as lists are. @throws CollectionError RULES_INVALID */
export function rules(byName: Readonly<Record<string, ReactionRule>>): readonly NamedRule[] {
  return Object.entries(byName).map(([name, rule]) => {
    const count = Array.isArray(rule?.takes) ? rule.takes.length : 0;
    if (count < 1 || count > takenCountMax || typeof rule.gives !== 'function')
      throw new CollectionError(
        'RULES_INVALID',
        `rule ${name}: expected 1 to ${takenCountMax} kinds in "takes" and a function "gives"`,
      );
    return { ...rule, name };
  });
}

export function isStatedFact(value: unknown): value is StatedFact {
  return Array.isArray(value) && value.length === 2 && typeof value[0] === 'string';
}

export const groupOf = ({ by }: ReactionRule, body: FactBody): string =>
  by === undefined ? '' : canonicalJson(body?.[by] ?? null);

/** What a rule gives for some bodies; null if its guard refuses them. @throws what the rule does */
export function fire(rule: ReactionRule, bodies: readonly unknown[]): readonly StatedFact[] | null {
  if (rule.where !== undefined && !rule.where(...bodies)) return null;
  const given = rule.gives(...bodies);
  if (!Array.isArray(given) || !given.every(isStatedFact))
    throw new TypeError('expected a list of [kind, body] from "gives"');
  return given;
}

/** All ways to pick different things, one from each pool. */
export function* picks<T>(
  pools: readonly Iterable<T>[],
  taken: readonly T[] = [],
): Generator<readonly T[]> {
  if (taken.length === pools.length) yield taken;
  else
    for (const one of pools[taken.length]!)
      if (!taken.includes(one)) yield* picks(pools, [...taken, one]);
}

export type Reaction = {
  /** Those that no rule has taken. */
  readonly facts: readonly Fact[];
  /** All that rules gave, in order. More entries only make this list longer. */
  readonly given: readonly Fact[];
  /** The first exception of each rule that threw. */
  readonly errors: ReadonlyMap<string, unknown>;
};

/** Runs rules over entries in the given order. @throws CollectionError RULES_ENDLESS */
export function react(all: readonly NamedRule[], entries: readonly NamedEntry[]): Reaction {
  mark('P19');
  const live = new Set<Fact>();
  const given: Fact[] = [];
  const errors = new Map<string, unknown>();
  const pools = new Map<string, Set<Fact>>();
  const pool = (rule: number, kind: string, body: unknown): Set<Fact> => {
    const key = `${rule} ${groupOf(all[rule]!, body)} ${kind}`;
    return pools.get(key) ?? pools.set(key, new Set()).get(key)!;
  };
  const holders = ({ kind, body }: Fact): Set<Fact>[] => [
    live,
    ...all.flatMap(({ takes }, rule) => (takes.includes(kind) ? [pool(rule, kind, body)] : [])),
  ];
  const attempt = (rule: NamedRule, taken: readonly Fact[]): readonly StatedFact[] | null => {
    try {
      return fire(
        rule,
        taken.map(({ body }) => body),
      );
    } catch (error) {
      if (!errors.has(rule.name)) errors.set(rule.name, error);
      return null;
    }
  };
  /** Fires the first rule that matches a new fact and returns what it gives, or keeps the fact. */
  const offer = (fact: Fact): Fact[] => {
    for (const [index, rule] of all.entries())
      for (let place = rule.takes.length - 1; place >= 0; place--) {
        if (rule.takes[place] !== fact.kind) continue;
        for (const taken of picks<Fact>(
          rule.takes.map((kind, at) => (at === place ? [fact] : pool(index, kind, fact.body))),
        )) {
          const stated = attempt(rule, taken);
          if (stated === null) continue;
          for (const one of taken) for (const set of holders(one)) set.delete(one);
          const names = taken.map(({ name }) => name);
          return stated.map(([kind, body], at) => ({
            name: hex(hash('fact', rule.name, at, ...names)),
            kind,
            body,
          }));
        }
      }
    for (const set of holders(fact)) set.add(fact);
    return [];
  };
  for (const { name, value } of entries) {
    const stated = unpackValue<unknown>(latest, value);
    if (!isStatedFact(stated)) continue;
    const queue: Fact[] = [{ name, kind: stated[0], body: stated[1] }];
    for (const fact of queue) {
      if (queue.length > firingCountMax)
        throw new CollectionError(
          'RULES_ENDLESS',
          `one entry has led to more than ${firingCountMax} facts`,
        );
      for (const made of offer(fact)) {
        queue.push(made);
        given.push(made);
      }
    }
  }
  return { facts: [...live], given, errors };
}
