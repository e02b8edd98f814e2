/** Entry of the package `anwansi/react`: rules over the entries of a collection. */
import { hex } from '../../protocol/brand.ts';
import { CollectionError } from '../../protocol/replication/error.ts';
import {
  contestedKinds,
  contestText,
  type Fact,
  type NamedRule,
  type Reaction,
  react,
} from '../../protocol/replication/rules.ts';
import type { Collection } from './collection.ts';
import { entriesSince, readCuts, type Sequencer } from './cuts.ts';
import { randomBytes } from './store.ts';

export {
  type Confluence,
  checkRules,
  type RuleCheck,
  type RulesReport,
  reportRules,
} from '../../protocol/replication/confluence.ts';
export type { CollectionCut } from '../../protocol/replication/cut.ts';
export {
  type ContestedKind,
  type Fact,
  type NamedRule,
  type Reaction,
  type ReactionRule,
  rules,
  type StatedFact,
} from '../../protocol/replication/rules.ts';
export { makeCut, readCuts, type Sequencer } from './cuts.ts';

export type Reactor = {
  /** Writes a fact as an entry, for all peers. What rules give never leaves this process. */
  readonly emit: (kind: string, body: unknown) => Promise<void>;
  /** Over the cuts and all that came since. A late entry can change it. */
  readonly guess: () => Promise<Reaction & { readonly final: false }>;
  /** Over the cuts alone. Nothing in `given` is ever taken back: act on the outside by this. */
  readonly settled: () => Promise<Reaction & { readonly final: true; readonly cut: number }>;
  /**
   * What `settled` gives, and what monotone rules give for the entries that are in no cut yet.
   * Only the removal of such an entry takes any of it back.
   */
  readonly certain: () => Promise<readonly Fact[]>;
};

/** @param collection - With the algebra `latest`. Its values `[kind, body]` are the facts. */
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
      const entries = cuts
        .flatMap((cut) => cut.entries)
        .concat(await entriesSince(collection, cuts));
      return { ...react(all, entries), final: false };
    },
    settled: async () => {
      const cuts = await readCuts(collection, sequencer);
      return {
        ...react(
          all,
          cuts.flatMap((cut) => cut.entries),
        ),
        final: true,
        cut: cuts.length,
      };
    },
    certain: async () => {
      const cuts = await readCuts(collection, sequencer);
      const ordered = cuts.flatMap((cut) => cut.entries);
      const { given } = react(all, ordered);
      const { monotone } = react(all, ordered.concat(await entriesSince(collection, cuts)));
      const names = new Set(given.map(({ name }) => name));
      return given.concat(monotone.filter(({ name }) => !names.has(name)));
    },
  };
}
