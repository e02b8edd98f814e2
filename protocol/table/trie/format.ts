/** The rules of format 2, behind the interface that all formats share. */
import { steppedTrieCodec } from '../encoding/trie-rounds.ts';
import type { FormatRules } from '../format-rules.ts';
import { GroupTransactions } from '../transact/order.ts';
import { gatherTrie } from './gather.ts';
import { TrieOverlay } from './overlay.ts';
import { stepTriePart, type TriePartOutput } from './step.ts';

export const trieRules: FormatRules<2, TriePartOutput> = {
  *openGroup({ terms, orders }) {
    const rows = yield* TrieOverlay.open(terms.root, terms.patch);
    const canTransact = terms.allows === 'transactions';
    return { rows, transactions: canTransact ? new GroupTransactions(terms, orders, rows) : null };
  },
  gather: gatherTrie,
  stepPart: stepTriePart,
  encodeParts: steppedTrieCodec.encode,
};
