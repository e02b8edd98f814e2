/** Reaction rules, which consume or read facts and produce others, in an order determined by names. */
import { mark } from '../assert.ts';
import { hex } from '../bytes.ts';
import { hash } from '../crypto/hash.ts';
import { canonicalJson, latest, unpackValue } from './algebras.ts';
import type { NamedEntry } from './entry.ts';
import { CollectionError } from './error.ts';

// biome-ignore lint/suspicious/noExplicitAny: JSON, whose type the author of a rule declares
type FactBody = any;
/** A fact in the form in which you write it: its kind and its body. */
export type StatedFact = readonly [kind: string, body: unknown];
/** A value that rules can match by its kind. */
export type Fact = { readonly name: string; readonly kind: string; readonly body: FactBody };

/**
 * A rule that matches facts and produces new ones.
 * A rule's functions must be pure. If one throws, the facts do not match.
 */
export type ReactionRule = {
  /** Kinds of the facts that a firing consumes. */
  readonly takes?: readonly string[];
  /**
   * Kinds of the facts that it only reads, even if a rule consumes them. Their bodies are passed last.
   */
  readonly reads?: readonly string[];
  /** A field that must be equal in all matched facts. Unlike `where`, it is indexed. */
  readonly by?: string;
  readonly where?: (...bodies: FactBody[]) => boolean;
  readonly gives: (...bodies: FactBody[]) => readonly StatedFact[];
};
/** A rule with its name, as returned by `rules`. */
export type NamedRule = ReactionRule & {
  readonly name: string;
  readonly takes: readonly string[];
  /** Identifies the set that the rule belongs to. */
  readonly set?: symbol;
  /** The full names of the set's private kinds. */
  readonly privateKinds?: readonly string[];
};

/** Kinds that only one set can produce and match. Outside its rules, each appears as `NAME/KIND`. */
export type RuleScope = { readonly name: string; readonly private: readonly string[] };

/** Maximum facts that a rule matches. Matching time is polynomial, with this as the exponent. */
const matchedCountMax = 4;
/** Firings that one entry may cause. */
const firingCountMax = 100_000;

/** Defines a set of rules. Combine sets by concatenating them. @throws CollectionError RULES_INVALID */
export function rules(
  byName: Readonly<Record<string, ReactionRule>>,
  scope: RuleScope,
): readonly NamedRule[];
export function rules(byName: Readonly<Record<string, ReactionRule>>): readonly NamedRule[];
export function rules(
  byName: Readonly<Record<string, ReactionRule>>,
  scope?: RuleScope,
): readonly NamedRule[] {
  const set = Symbol();
  const all = Object.entries(byName).map(([name, rule]) => {
    const takes = rule?.takes ?? [];
    const reads = rule?.reads ?? [];
    const count = Array.isArray(takes) && Array.isArray(reads) ? takes.length + reads.length : 0;
    if (count < 1 || count > matchedCountMax || typeof rule.gives !== 'function')
      throw new CollectionError(
        'RULES_INVALID',
        `rule ${name}: expected 1 to ${matchedCountMax} kinds in the lists "takes" and "reads", and a function "gives"`,
      );
    return { ...rule, takes, reads, name, set };
  });
  // `list.flatMap(rules)` passes an index as the second argument.
  return scope === undefined || typeof scope === 'number' ? all : scopedRules(all, scope);
}

function scopedRules(all: readonly NamedRule[], scope: RuleScope): readonly NamedRule[] {
  if (typeof scope?.name !== 'string' || scope.name === '' || !Array.isArray(scope.private))
    throw new CollectionError(
      'RULES_INVALID',
      'expected { name, private: [KIND] } after the rules',
    );
  for (const kind of scope.private)
    if (!all.some((rule) => kindsOf(rule).includes(kind)))
      throw new CollectionError(
        'RULES_INVALID',
        `no rule of ${scope.name} takes or reads its private kind ${kind}`,
      );
  const fullName = (kind: string): string =>
    scope.private.includes(kind) ? `${scope.name}/${kind}` : kind;
  return all.map((rule) => ({
    ...rule,
    takes: rule.takes.map(fullName),
    reads: rule.reads!.map(fullName),
    privateKinds: scope.private.map(fullName),
    gives: (...bodies) =>
      fire({ gives: rule.gives.bind(rule) }, bodies)!.map(([kind, body]) => [fullName(kind), body]),
  }));
}

/**
 * The set that owns each private kind.
 * @throws CollectionError RULES_INVALID if a rule matches a private kind of another set
 */
export function privateOwners(all: readonly NamedRule[]): ReadonlyMap<string, NamedRule['set']> {
  const owners = new Map(
    all.flatMap(({ privateKinds = [], set }) => privateKinds.map((kind) => [kind, set] as const)),
  );
  for (const rule of all) refuseForeignKinds(owners, rule, kindsOf(rule));
  return owners;
}

/** @throws CollectionError RULES_INVALID */
export function refuseForeignKinds(
  owners: ReturnType<typeof privateOwners>,
  { name, set }: NamedRule,
  kinds: readonly string[],
): void {
  const foreign = kinds.find((kind) => owners.has(kind) && owners.get(kind) !== set);
  if (foreign !== undefined)
    throw new CollectionError(
      'RULES_INVALID',
      `rule ${name} uses ${foreign}, which is private to another set: rename the kind or the set`,
    );
}

export const kindsOf = ({ takes, reads = [] }: NamedRule): readonly string[] => [
  ...takes,
  ...reads,
];

/**
 * Whether no later fact can prevent a firing: the rule consumes nothing, or it matches a single fact
 * that no other rule can consume.
 */
export function isMonotone(rule: NamedRule, all: readonly NamedRule[]): boolean {
  if (rule.takes.length === 0) return true;
  const rivals = all.filter((one) => one !== rule && one.takes.includes(rule.takes[0]!));
  return kindsOf(rule).length === 1 && rivals.length === 0;
}

/** A kind that rules from several sets consume, with the rules' names. Only one rule gets each fact. */
export type ContestedKind = { readonly kind: string; readonly rules: readonly string[] };

export function contestedKinds(all: readonly NamedRule[]): ContestedKind[] {
  return [...new Set(all.flatMap(({ takes }) => takes))].flatMap((kind) => {
    const takers = all.filter(({ takes }) => takes.includes(kind));
    const sets = new Set(takers.map(({ set }) => set));
    return sets.size > 1 ? [{ kind, rules: takers.map(({ name }) => name) }] : [];
  });
}

export const contestText = ({ kind, rules: names }: ContestedKind): string =>
  `${names.join(' and ')} take ${kind}, and only one gets each fact; to share it, use "reads"`;

export function isStatedFact(value: unknown): value is StatedFact {
  return Array.isArray(value) && value.length === 2 && typeof value[0] === 'string';
}

export const groupOf = ({ by }: ReactionRule, body: FactBody): string =>
  by === undefined ? '' : canonicalJson(body?.[by] ?? null);

/** A rule's output for the bodies; null if its guard rejects them. @throws any error from the rule */
export function fire(rule: ReactionRule, bodies: readonly unknown[]): readonly StatedFact[] | null {
  if (rule.where !== undefined && !rule.where(...bodies)) return null;
  const given = rule.gives(...bodies);
  if (!Array.isArray(given) || !given.every(isStatedFact))
    throw new TypeError('expected a list of [kind, body] from "gives"');
  return given;
}

/** All ways to pick distinct elements, one from each pool. */
export function* picks<T>(
  pools: readonly Iterable<T>[],
  taken: readonly T[] = [],
): Generator<readonly T[]> {
  if (taken.length === pools.length) yield taken;
  else
    for (const one of pools[taken.length]!)
      if (!taken.includes(one)) yield* picks(pools, [...taken, one]);
}

/** The result of running rules over facts. */
export type Reaction = {
  /** The facts that no rule has consumed. */
  readonly facts: readonly Fact[];
  /** All facts that rules produced, in order. Later entries only append to this list. */
  readonly given: readonly Fact[];
  /**
   * The subset of `given` that was derived from entries by monotone rules alone. These facts are
   * produced whatever entries are added, in any order.
   */
  readonly monotone: readonly Fact[];
  /** The first exception of each rule that threw. */
  readonly errors: ReadonlyMap<string, unknown>;
};

/** Runs rules over entries in the given order. @throws CollectionError RULES_ENDLESS */
export function react(all: readonly NamedRule[], entries: readonly NamedEntry[]): Reaction {
  mark('P19');
  const owners = privateOwners(all);
  const live = new Set<Fact>();
  const given: Fact[] = [];
  const errors = new Map<string, unknown>();
  /** Entries, and the facts that monotone rules derived from them. */
  const certain = new Set<Fact>();
  const pools = new Map<string, Set<Fact>>();
  const plans = all.map((rule, index) => {
    // Two rules that read can match the same facts, so they must not share a name.
    const earlier = all
      .slice(0, index)
      .filter((one) => one.name === rule.name && one.reads?.length);
    const twin = rule.reads?.length && earlier.length > 0 ? [earlier.length] : [];
    return { rule, index, twin, kinds: kindsOf(rule), isMonotone: isMonotone(rule, all) };
  });
  type RulePlan = (typeof plans)[number];
  const pool = (
    { rule, index }: RulePlan,
    isRead: boolean,
    kind: string,
    body: unknown,
  ): Set<Fact> => {
    const key = `${index} ${isRead} ${groupOf(rule, body)} ${kind}`;
    return pools.get(key) ?? pools.set(key, new Set()).get(key)!;
  };
  const holders = ({ kind, body }: Fact): Set<Fact>[] => [
    live,
    ...plans.flatMap((plan) =>
      plan.rule.takes.includes(kind) ? [pool(plan, false, kind, body)] : [],
    ),
  ];
  const attempt = (rule: NamedRule, taken: readonly Fact[]): readonly StatedFact[] | null => {
    try {
      const stated = fire(
        rule,
        taken.map(({ body }) => body),
      );
      refuseForeignKinds(owners, rule, stated?.map(([kind]) => kind) ?? []);
      return stated;
    } catch (error) {
      if (!errors.has(rule.name)) errors.set(rule.name, error);
      return null;
    }
  };
  /** The output of each firing that matches the new fact, either as read (`isRead`) or as consumed. */
  const firings = function* (plan: RulePlan, fact: Fact, isRead: boolean): Generator<Fact[]> {
    const { rule, kinds, twin } = plan;
    const count = rule.takes.length;
    for (let position = kinds.length - 1; position >= 0; position--) {
      if (kinds[position] !== fact.kind || position >= count !== isRead) continue;
      for (const matched of picks<Fact>(
        kinds.map((kind, at) =>
          at === position ? [fact] : pool(plan, at >= count, kind, fact.body),
        ),
      )) {
        const taken = matched.slice(0, count);
        const stated =
          isRead && !taken.every((one) => live.has(one)) ? null : attempt(rule, matched);
        if (stated === null) continue;
        for (const one of taken) for (const set of holders(one)) set.delete(one);
        const names = matched.map(({ name }) => name);
        const made = stated.map(([kind, body], at) => ({
          name: hex(hash('fact', rule.name, at, ...names, ...twin)),
          kind,
          body,
        }));
        if (plan.isMonotone && matched.every((one) => certain.has(one)))
          for (const one of made) certain.add(one);
        yield made;
      }
    }
  };
  /**
   * Offers a new fact to all rules that read it. Then the first matching rule consumes it, or it waits.
   */
  const offer = function* (fact: Fact): Generator<Fact> {
    for (const plan of plans.filter(({ rule }) => rule.reads?.includes(fact.kind))) {
      mark('P33');
      pool(plan, true, fact.kind, fact.body).add(fact);
      for (const made of firings(plan, fact, true)) yield* made;
    }
    for (const plan of plans) for (const made of firings(plan, fact, false)) return yield* made;
    for (const set of holders(fact)) set.add(fact);
  };
  for (const { name, value } of entries) {
    const stated = unpackValue<unknown>(latest, value);
    if (!isStatedFact(stated) || owners.has(stated[0])) continue;
    const queue: Fact[] = [{ name, kind: stated[0], body: stated[1] }];
    certain.add(queue[0]!);
    for (const fact of queue)
      for (const made of offer(fact)) {
        given.push(made);
        if (queue.push(made) > firingCountMax)
          throw new CollectionError(
            'RULES_ENDLESS',
            `one entry has led to more than ${firingCountMax} facts`,
          );
      }
  }
  return { facts: [...live], given, monotone: given.filter((one) => certain.has(one)), errors };
}
