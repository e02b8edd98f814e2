/** Adds up what the writers of recent table transitions paid. The sums are kept in memory only. */

import { total } from '../../../../protocol/big-integers.ts';
import { hex } from '../../../../protocol/bytes.ts';
import type { LedgerEvent } from '../../../../protocol/ledger/events.ts';
import type { EndedJob } from '../../../../protocol/ledger/jobs/end.ts';
import { recent } from '../../../../protocol/lru.ts';
import type { TransitionCostView } from '../../../api-schema/table-views.ts';

/** Maximum number of remembered batches. A writer asks as soon as its batch has ended. */
const batchCountMax = 4_096;

type RunningCost = { queue: bigint; jobs: bigint; deposit: bigint; openJobs: number };

export type TransitionCosts = {
  /** Takes the events and the ended jobs of newly final blocks. */
  readonly follow: (events: readonly LedgerEvent[], ended: readonly EndedJob[]) => void;
  /** Null unless this process has seen the batch from its transaction to the end of its last job. */
  readonly of: (table: Uint8Array, number: number) => TransitionCostView | null;
};

export function createTransitionCosts(): TransitionCosts {
  const byTag = recent<RunningCost | null>(batchCountMax);
  const byNumber = recent<RunningCost>(batchCountMax);
  const byJob = new Map<string, RunningCost>();
  /** If an order gets a record of its own, that is the next event. */
  let lastOrder: { readonly name: string; readonly cost: RunningCost } | null = null;
  const take = (event: LedgerEvent): void => {
    if (!('writer' in event)) return;
    const name = `${hex(event.table)}/${hex(event.writer)}/${event.tag}`;
    const cost =
      event.kind === 'batch-ended' && lastOrder?.name === name ? lastOrder.cost : byTag.get(name);
    lastOrder = null;
    if (event.kind === 'batch-queued') {
      // Batches that share a tag cannot be told apart, so their costs stay unknown.
      const fresh = { queue: event.fee, jobs: 0n, deposit: 0n, openJobs: 0 };
      byTag.set(name, cost === undefined ? fresh : null);
      return;
    }
    if (event.kind === 'order-ended') {
      lastOrder = {
        name,
        cost: { queue: event.fee, jobs: event.work, deposit: event.deposit, openJobs: 0 },
      };
      return;
    }
    if (!cost) return;
    if (event.kind === 'batch-job') {
      cost.openJobs++;
      byJob.set(hex(event.job), cost);
    } else if (event.kind === 'batch-deposit') cost.deposit = event.tokens;
    else byNumber.set(`${hex(event.table)}/${event.number}`, cost);
  };
  return {
    follow: (events, ended) => {
      events.forEach(take);
      for (const { id, payments } of ended) {
        const cost = byJob.get(hex(id));
        if (cost === undefined) continue;
        cost.jobs += total(payments.map(({ tokens }) => tokens));
        cost.openJobs--;
        byJob.delete(hex(id));
      }
    },
    of: (table, number) => {
      const cost = byNumber.get(`${hex(table)}/${number}`);
      if (cost === undefined || cost.openJobs > 0) return null;
      return { queue: `${cost.queue}`, jobs: `${cost.jobs}`, deposit: `${cost.deposit}` };
    },
  };
}
