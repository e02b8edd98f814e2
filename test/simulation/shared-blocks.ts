/**
 * Lets the replicas of a world share the result of applying a block, which is a pure function.
 * The leader's draft and one full check still have to agree on the state root of every block.
 */
import { hex } from '../../protocol/bytes.ts';
import { itemsRoot } from '../../protocol/ledger/block.ts';
import { headerHash } from '../../protocol/ledger/header.ts';
import { type Applied, applyBlock } from '../../protocol/ledger/transition.ts';
import type { Cut } from './mutant.ts';

/** The genesis object is shared by the replicas of one world, and by no others. */
const worlds = new WeakMap<object, Map<string, Applied>>();

export const applyBlockOnce: typeof applyBlock = (parent, header, items, rules, vouched) => {
  const results = worlds.get(rules.genesis) ?? new Map<string, Applied>();
  worlds.set(rules.genesis, results);
  const inputs = [parent.hash, headerHash(header), itemsRoot(items)].map(hex);
  const name = `${inputs} ${rules.epoch} ${rules.version} ${vouched}`;
  const result = results.get(name) ?? applyBlock(parent, header, items, rules, vouched);
  results.set(name, result);
  return result;
};

/** Makes a copy of the replica use {@link applyBlockOnce}. */
export const shareBlocks: Cut = {
  file: 'replica/tree.ts',
  text: "import { applyBlock, type Draft } from '../ledger/transition.ts';",
  by: `import type { Draft } from '../ledger/transition.ts';
import { applyBlockOnce as applyBlock } from '${import.meta.url}';`,
};
