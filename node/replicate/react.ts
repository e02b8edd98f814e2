/** Entry of the package `anwansi/react`: rules over the entries of a collection. */
import { hex } from '../../protocol/brand.ts';
import { type NamedRule, type Reaction, react } from '../../protocol/replication/rules.ts';
import type { Collection } from './collection.ts';
import { entriesSince, readCuts, type Sequencer } from './cuts.ts';
import { randomBytes } from './store.ts';

export { type Confluence, checkRules } from '../../protocol/replication/confluence.ts';
export type { CollectionCut } from '../../protocol/replication/cut.ts';
export {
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
};

/** @param collection - With the algebra `latest`. Its values `[kind, body]` are the facts. */
export function reactor(
  collection: Collection,
  all: readonly NamedRule[],
  sequencer?: Sequencer,
): Reactor {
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
  };
}
