/** Computes the weight of a block's items, and refuses items that do not fit. */
import { isFree } from '../account/transaction.ts';
import { code } from '../assert.ts';
import { hex } from '../bytes.ts';
import type { BlockItem, ItemOf } from './block.ts';
import type { LedgerRules } from './chain.ts';
import { planOf } from './jobs/draw.ts';
import { lackOfLegacyRoom } from './legacy/unlimited.ts';
import { type BlockLoad, hasWeights, type StateCursor } from './state.ts';
import {
  itemsWeightMax,
  jobWeight,
  lookWeight,
  signatureWeight,
  statementWeight,
  transactionsWeightMax,
  transactionWeight,
} from './weight.ts';

function weightOf(
  cursor: StateCursor,
  load: BlockLoad,
  item: BlockItem,
  rules: LedgerRules,
): number {
  switch (item.kind) {
    case 'transaction':
      return transactionWeight(item.signed.transaction);
    case 'statement': {
      const { statement } = item.signed;
      return statementWeight(statement) + lookWeight(cursor, load, statement);
    }
    case 'job': {
      const { job } = item.signed;
      const seats = rules.seats.length;
      const { lanes } = planOf({ ...job, rules: rules.version }, seats, 0);
      // Counted twice, so that the draws for one block leave half of the next block for other work.
      return (
        signatureWeight + Math.floor(job.parameters.length / 32) + 2 * jobWeight({ lanes, seats })
      );
    }
    case 'switch':
      return 0;
  }
}

function hasRoom(load: BlockLoad, { kind }: BlockItem, weight: number): boolean {
  const transactions = load.transactions + (kind === 'transaction' ? weight : 0);
  return load.weight + weight <= itemsWeightMax && transactions <= transactionsWeightMax;
}

/** Why a block has no room for a transaction, or null. A leader checks this before encoding it. */
export function lackOfBlockRoom(cursor: StateCursor, item: ItemOf<'transaction'>): string | null {
  if (!hasWeights(cursor)) return lackOfLegacyRoom(cursor);
  const { load } = cursor;
  const weight = Math.min(transactionWeight(item.signed.transaction), transactionsWeightMax);
  return hasRoom(load, item, weight) ? null : code('F22', 'BLOCK_FULL');
}

/**
 * Orders an item if the block has room for it. Returns null, or the code of a refusal.
 * @see spec/protocol/weights.md F22
 */
export function withinWeight(
  cursor: StateCursor,
  item: BlockItem,
  rules: LedgerRules,
  order: () => string | null,
): string | null {
  if (!hasWeights(cursor)) return order();
  const { load } = cursor;
  const weight = Math.min(weightOf(cursor, load, item, rules), transactionsWeightMax);
  if (!hasRoom(load, item, weight)) return code('F22', 'BLOCK_FULL');
  const refusal = order();
  if (refusal !== null) return refusal;
  load.weight += weight;
  if (item.kind === 'transaction') load.transactions += weight;
  if (item.kind === 'transaction' && !isFree(item.signed.transaction)) load.priced += weight;
  if (item.kind === 'statement') load.weighed.add(hex(item.signed.statement.job));
  return null;
}
