/** Connects the parts that keep the tables of format 2 (see `keeper.ts`), and implements `../keeping.ts`. */

import { join } from 'node:path';
import { seatIndex } from '../../../../protocol/replica/epoch.ts';
import { formatOf } from '../../../../protocol/table/encoding/format.ts';
import type { SkippedWithin } from '../../storage/chain/jump-log.ts';
import type { HolderAsker } from '../ask-holders.ts';
import {
  type AskSeat,
  type FormatKeeping,
  type HoldRequest,
  replicatedBytesMax,
  type ShareDeps,
  storingOf,
} from '../keeping.ts';
import { startTrieKeeper, type TrieKeeper } from './keeper.ts';
import { trieReader } from './reader.ts';
import { type TrieRestorer, trieRestorer } from './restore.ts';
import { openTrieStore, type TrieStore } from './store/trie-store.ts';
import { startTrieSurveyor, type TrieSurveyor } from './survey.ts';

/** Tests use smaller values. */
export type TrieLimits = { readonly replicatedBytesMax?: number; readonly segmentBytes?: number };

export type NodeTriesDeps = ShareDeps & {
  /** That of all tables. */
  readonly directory: string;
  readonly retiredBytesMax: number;
  readonly skippedWithin: SkippedWithin;
  readonly limits?: TrieLimits | undefined;
  readonly askHolders: HolderAsker;
  readonly ask: AskSeat;
  readonly damaged: (table: Uint8Array) => void;
  readonly copied: (table: Uint8Array) => void;
  readonly signal: AbortSignal;
};

export type TrieKeeping = FormatKeeping & {
  /** Confirms the version that waits for `stored`, if the seat has its share. Missing buckets are copied. */
  readonly holdNext: (request: HoldRequest) => Promise<void>;
};

export type NodeTries = Omit<TrieKeeper, 'hold'> &
  Pick<TrieRestorer, 'restore'> &
  Omit<TrieStore, 'open'> & { readonly keeping: TrieKeeping };

export async function openTries(deps: NodeTriesDeps): Promise<NodeTries> {
  const { askHolders, final, damaged, limits } = deps;
  const store = await openTrieStore({
    ...limits,
    directory: join(deps.directory, 'tries'),
    // The rest is for patches, logs and the pages of format 1.
    retiredBytesMax: (3 * deps.retiredBytesMax) / 4,
    skippedWithin: deps.skippedWithin,
    damaged,
  });
  const peers = trieReader({ askHolders, rules: () => final().rules });
  const { reader, ...restorer } = trieRestorer(deps, peers, () => keeper);
  const keeper: TrieKeeper = startTrieKeeper({
    ...deps,
    store,
    reader,
    replicatedBytesMax: limits?.replicatedBytesMax ?? replicatedBytesMax.trie,
  });
  const surveyor = startTrieSurveyor({ ...deps, store, keeper });
  const keeping = trieKeeping(deps, store, keeper, surveyor);
  const drained = () => Promise.all([keeper.drained(), surveyor.drained()]);
  return { ...store, ...keeper, ...restorer, keeping, drained };
}

function trieKeeping(
  { pageStore, supply, keys, final }: ShareDeps,
  store: TrieStore,
  keeper: TrieKeeper,
  surveyor: TrieSurveyor,
): TrieKeeping {
  const holdNext: TrieKeeping['holdNext'] = async ({ table, confirm }) => {
    const latest = final();
    const next = storingOf(latest, table);
    if (next === null || formatOf(next) !== 2) return;
    const isWhole = await keeper.hold(table, next);
    if (isWhole && seatIndex(latest.rules.seats, keys) !== null)
      confirm(next.root, latest.rules.seatSet);
  };
  return {
    ...surveyor,
    has: store.has,
    hold: async (request) => {
      const { table, head } = request;
      const isSeat = seatIndex(request.final.rules.seats, keys) !== null;
      if (!isSeat && !store.has(table) && !pageStore.hasAny(table)) return true;
      surveyor.look(table);
      await keeper.hold(table, head);
      await holdNext(request);
      return true;
    },
    holdNext,
    // Each `hold` checks all buckets anyway.
    doubt: () => {},
    drop: store.drop,
    laneReader: ({ kind, table, job }, _duty, limits) => ({
      read: (wanted) => supply.pages({ table, adversary: job.adversary }, wanted, limits),
      // A step reads its own lists of changes.
      readsOwnWrites: kind !== 'gather',
    }),
  };
}
