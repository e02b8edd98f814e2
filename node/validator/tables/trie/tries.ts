/** Connects the parts that keep the tables of format 2 on a node. `keeper.ts` describes them. */
import { join } from 'node:path';
import type { HolderAsker } from '../ask-holders.ts';
import type { AskSeat } from '../legacy/copies.ts';
import { replicatedBytesMax, type ShareParts } from '../share.ts';
import { startTrieKeeper, type TrieKeeper } from './keeper.ts';
import { trieReader } from './reader.ts';
import { type TrieRestorer, trieRestorer } from './restore.ts';
import { openTrieStore, type TrieStore } from './store/trie-store.ts';
import { startTrieSurveyor, type TrieSurveyor } from './survey.ts';

/** Tests use smaller values. */
export type TrieLimits = { readonly replicatedBytesMax?: number; readonly segmentBytes?: number };

export type NodeTriesParts = ShareParts & {
  /** That of all tables. */
  readonly directory: string;
  readonly retiredBytesMax: number;
  readonly limits?: TrieLimits | undefined;
  readonly askHolders: HolderAsker;
  readonly ask: AskSeat;
  readonly damaged: (table: Uint8Array) => void;
  readonly copied: (table: Uint8Array) => void;
  readonly signal: AbortSignal;
};

export type NodeTries = TrieKeeper &
  Pick<TrieRestorer, 'restore'> &
  Omit<TrieStore, 'open'> &
  Omit<TrieSurveyor, 'look'> & { readonly survey: TrieSurveyor['look'] };

export async function openTries(parts: NodeTriesParts): Promise<NodeTries> {
  const { askHolders, final, damaged, limits } = parts;
  const store = await openTrieStore({
    ...limits,
    directory: join(parts.directory, 'tries'),
    // The rest is for patches, logs and the pages of format 1.
    retiredBytesMax: (3 * parts.retiredBytesMax) / 4,
    damaged,
  });
  const peers = trieReader({ askHolders, rules: () => final().rules });
  const { reader, ...restorer } = trieRestorer(parts, peers, () => keeper);
  const keeper: TrieKeeper = startTrieKeeper({
    ...parts,
    store,
    reader,
    replicatedBytesMax: limits?.replicatedBytesMax ?? replicatedBytesMax.trie,
  });
  const { look: survey, ...surveyor } = startTrieSurveyor({ ...parts, store, keeper });
  const drained = () => Promise.all([keeper.drained(), surveyor.drained()]);
  return { ...store, ...keeper, ...restorer, ...surveyor, survey, drained };
}
