/** Entry point of `anwansi/react`: rules over the entries of a collection. */
import { hex } from '../../../protocol/bytes.ts';
import { CollectionError } from '../../../protocol/collections/error.ts';
import {
  contestedKinds,
  contestText,
  type Fact,
  type NamedRule,
  type Reaction,
  react,
} from '../../../protocol/collections/rules.ts';
import type { Collection } from './collection.ts';
import { entriesIn, entriesSince, readCuts, type Sequencer } from './cuts.ts';
import { randomBytes } from './store.ts';

export {
  type Confluence,
  checkRules,
  type RuleCheck,
  type RulesReport,
  reportRules,
} from '../../../protocol/collections/confluence.ts';
export type { CollectionCut } from '../../../protocol/collections/cut.ts';
export {
  type ContestedKind,
  type Fact,
  type NamedRule,
  type Reaction,
  type ReactionRule,
  type RuleScope,
  rules,
  type StatedFact,
} from '../../../protocol/collections/rules.ts';
export { makeCut, readCuts, type Sequencer } from './cuts.ts';

/** Writes facts to a collection, and reads what rules derive from them. */
export type Reactor = {
  /** Writes a fact as an entry, for all peers. Facts that rules produce never leave this process. */
  readonly emit: (kind: string, body: unknown) => Promise<void>;
  /** Runs the rules over the cuts and all later entries. A late entry can change the outcome. */
  readonly guess: () => Promise<Reaction & { readonly final: false }>;
  /**
   * Runs the rules over the cuts only. Nothing in `given` is ever retracted, so use it for side effects.
   */
  readonly settled: () => Promise<Reaction & { readonly final: true; readonly cut: number }>;
  /**
   * The facts that `settled` produces, plus the facts that monotone rules derive from entries that are
   * not in a cut yet. A fact is retracted only if such an entry is removed.
   */
  readonly certain: () => Promise<readonly Fact[]>;
};

/**
 * Creates a reactor, which runs rules over the facts in a collection.
 * @param collection - Must use the `latest` algebra. Its `[kind, body]` values are the facts.
 */
export function reactor(
  collection: Collection,
  all: readonly NamedRule[],
  sequencer?: Sequencer,
): Reactor {
  for (const one of contestedKinds(all))
    collection.replicator.warn(new CollectionError('RULES_CONTESTED', contestText(one)));
  return {
    emit: (kind, body = null) => collection.put(hex(randomBytes(12)), [kind, body]),
    guess: async () => {
      const cuts = await readCuts(collection, sequencer);
      const entries = entriesIn(cuts).concat(await entriesSince(collection, cuts));
      return { ...react(all, entries), final: false };
    },
    settled: async () => {
      const cuts = await readCuts(collection, sequencer);
      return { ...react(all, entriesIn(cuts)), final: true, cut: cuts.length };
    },
    certain: async () => {
      const cuts = await readCuts(collection, sequencer);
      const ordered = entriesIn(cuts);
      const { given } = react(all, ordered);
      const { monotone } = react(all, ordered.concat(await entriesSince(collection, cuts)));
      const names = new Set(given.map(({ name }) => name));
      return given.concat(monotone.filter(({ name }) => !names.has(name)));
    },
  };
}
