/** The history of a running node: where it starts, when it is pruned, and the snapshots around it. */

import type { ChainState, LedgerRules } from '../../../protocol/ledger/chain.ts';
import type { Network, Store } from '../../base/interfaces.ts';
import type { AdminLog } from '../storage/chain/admin-log.ts';
import { pruneHistory, readHistoryStart } from '../storage/chain/history-limit.ts';
import { pruneTransactions } from '../storage/chain/transaction-index.ts';
import { type SnapshotCatchUp, type SnapshotHost, snapshotCatchUp } from './snapshots/catch-up.ts';
import { type SnapshotServer, snapshotServer } from './snapshots/serve.ts';

/** Each pruning reads all kept jobs, so it runs only this often per retention period. */
const pruneCountPerPeriod = 8;

export type HistoryOptions = {
  /** Milliseconds of chain time for which blocks and jobs are kept. Default: forever. */
  readonly keepMs?: number | undefined;
  /** Without this, the node serves snapshots but never downloads one. */
  readonly snapshots?: SnapshotHost | undefined;
};

export type NodeHistory = {
  /** The height from which the node has every block and job; 1 if it has all. */
  readonly start: () => number;
  readonly answerSnapshot: SnapshotServer['answer'];
  readonly catchUp: SnapshotCatchUp | null;
  readonly restore: (final: ChainState) => Promise<void>;
  /** Call with each final chain, once it is stored. Resolves when any pruning that it started is done. */
  readonly follow: (final: ChainState) => Promise<void>;
  readonly stop: () => Promise<void>;
};

export function nodeHistory(
  parts: {
    readonly store: Store;
    readonly adminLog: Pick<AdminLog, 'prune'>;
    readonly rules: LedgerRules;
    readonly network: Pick<Network, 'peers' | 'request'>;
  },
  { keepMs, snapshots }: HistoryOptions,
): NodeHistory {
  const { store } = parts;
  const { follow, answer, firstServedHeight } = snapshotServer(store);
  const catchUp = snapshots === undefined ? null : snapshotCatchUp(parts, snapshots);
  const stopping = new AbortController();
  const { signal } = stopping;
  let start = 1;
  let nextPruneMs = 0;
  const startMoved = (height: number): void => {
    start = height;
  };
  return {
    start: () => start,
    answerSnapshot: answer,
    catchUp,
    restore: async (final) => {
      start = await readHistoryStart(store);
      follow(final);
    },
    follow: async (final) => {
      follow(final);
      catchUp?.follow(final.header);
      if (keepMs === undefined || final.header.timeMs < nextPruneMs) return;
      nextPruneMs = Infinity;
      try {
        await pruneHistory(store, final, { keepMs, firstServedHeight, startMoved, signal });
        await parts.adminLog.prune(start);
        await pruneTransactions(store, start);
      } catch (error) {
        if (!signal.aborted) throw error;
      } finally {
        nextPruneMs = final.header.timeMs + keepMs / pruneCountPerPeriod;
      }
    },
    stop: async () => {
      stopping.abort();
      await catchUp?.stop();
    },
  };
}
