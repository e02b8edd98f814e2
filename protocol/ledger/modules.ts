/** The modules of the ledger, each with the rules for a part of the state. */

import { knowsStatement } from '../job/statement.ts';
import { isKnownVersion } from '../versions.ts';
import { forgetNonces } from './accounts/nonces.ts';
import { followLoad } from './accounts/transaction-price.ts';
import { orderTransaction } from './accounts/transactions.ts';
import type { BlockItem, ItemOf } from './block.ts';
import type { LedgerRules } from './chain.ts';
import type { BlockContext } from './context.ts';
import { beginEpoch, endEpoch } from './epochs/epoch-change.ts';
import { survives } from './item-fault.ts';
import type { EndedJob } from './jobs/end.ts';
import { drawJobs, endJobs } from './jobs/jobs.ts';
import { orderJob, orderSeatStatement } from './jobs/order.ts';
import { drawJobsWithinWeight, endJobsWithinWeight } from './jobs/within-weight.ts';
import {
  drawLegacyJobs,
  drawLegacyWaves,
  endLegacyJobs,
  orderInLegacyLane,
} from './legacy/jobs.ts';
import { endLegacyMachines } from './legacy/machines.ts';
import { forgetAllNonces, unlimitedPace } from './legacy/unlimited.ts';
import { machineLedger } from './machines/store.ts';
import type { StateCursor } from './state.ts';
import { wakeDueTables } from './tables/lifecycle.ts';
import { sweepOutcomes } from './tables/outcome-sweep.ts';
import { endLateStoring } from './tables/storing.ts';
import { beginTasks, endTasks } from './task-scheduler.ts';

/** Orders one item. Returns null, or the code of a refusal, which leaves the state as it was. */
type OrderItem<Item> = (
  cursor: StateCursor,
  item: Item,
  block: BlockContext,
  rules: LedgerRules,
) => string | null;

/**
 * The rules for one part of the state. Anything that a module remembers between calls is in the state.
 */
export type LedgerModule = {
  /** Prepares the state before the items of a block. */
  readonly begin?: (...at: InBlock) => void;
  /** How to order each kind of item that the module handles. */
  readonly order?: { readonly [K in BlockItem['kind']]?: OrderItem<ItemOf<K>> };
  /** Advances jobs after all items. Returns those that end. */
  readonly endJobs?: (...at: InBlock) => readonly EndedJob[];
  /** Updates the state after all items. It gets the jobs that earlier modules have ended. */
  readonly end?: (...at: [...InBlock, ended: readonly EndedJob[]]) => void;
};
type InBlock = [cursor: StateCursor, block: BlockContext, rules: LedgerRules];

const jobItems: LedgerModule['order'] = {
  job: (cursor, { signed }, block, rules) => orderJob(cursor, signed, block, rules),
  statement: (cursor, { signed }, block, rules) => orderSeatStatement(cursor, signed, block, rules),
};

/** The jobs of rules 1, whose seats reveal their claims. */
const rules1Jobs: LedgerModule = {
  begin: (cursor, block, rules) => {
    drawLegacyJobs(cursor, block, rules);
    drawLegacyWaves(cursor, block, rules);
  },
  order: {
    ...jobItems,
    statement: (cursor, { signed }, block, rules) =>
      orderSeatStatement(cursor, signed, block, rules, orderInLegacyLane),
  },
  endJobs: endLegacyJobs,
};

/** The jobs of rules 2 and 3, without a limit on the work of a block. */
const rules2Jobs: LedgerModule = {
  begin: (cursor, block, rules) => drawJobs(cursor, block, rules, unlimitedPace),
  order: jobItems,
  endJobs: (cursor, block, rules) => endJobs(cursor, block, rules, unlimitedPace),
};

/** Jobs, limited by the weight of a block. */
const jobs: LedgerModule = {
  begin: drawJobsWithinWeight,
  order: jobItems,
  endJobs: endJobsWithinWeight,
};

const legacyNonces: LedgerModule = { begin: forgetAllNonces };

/** Tracks the block's weight, and prices transactions by the weight of earlier ones. */
const weights: LedgerModule = {
  begin: (cursor, block) => {
    cursor.load = { weight: 0, transactions: 0, priced: 0, weighed: new Set(), faulted: new Map() };
    forgetNonces(cursor, block);
  },
  end: followLoad,
};

/** Accounts that sign transactions. */
const accounts: LedgerModule = {
  order: {
    transaction: (cursor, { signed }, block, rules) =>
      orderTransaction(cursor, signed, block, rules),
  },
};

/** Seats that change from epoch to epoch. */
const epochs: LedgerModule = { begin: beginEpoch, end: endEpoch };

/** The machines of rules 3, where each turn is a job. */
const legacyMachines: LedgerModule = { end: endLegacyMachines };

/** The tasks of machines and tables. */
const tasks: LedgerModule = { begin: beginTasks, end: endTasks };

/** Tables. Their changes are actions of accounts, and their jobs are tasks. */
const tables: LedgerModule = {
  end: (cursor, block, rules) => {
    const ledger = machineLedger(cursor, block, rules);
    endLateStoring(ledger, block);
    if (rules.features.schedule) wakeDueTables(ledger);
  },
};

/** Old outcomes of orders. This work has fixed limits and comes last, so it needs no weight. */
const outcomes: LedgerModule = {
  end: (cursor, { timeMs }, { features }) => {
    if (features.sweptOutcomes) survives(cursor, () => sweepOutcomes(cursor, timeMs));
  },
};

/** The modules of a network, in the order in which they begin and end a block. */
export function ledgerModules({ version, features }: LedgerRules): readonly LedgerModule[] {
  if (!isKnownVersion(version)) return [];
  if (features.weights) return [weights, epochs, jobs, accounts, tables, tasks, outcomes];
  return [
    legacyNonces,
    ...(features.epochs ? [epochs] : []),
    features.hiddenLanes ? rules2Jobs : rules1Jobs,
    ...(features.transactions ? [accounts] : []),
    ...(features.machines ? [legacyMachines] : []),
  ];
}

/** Orders one item, using the module that handles its kind. */
export const orderItem: OrderItem<BlockItem> = (cursor, item, block, rules) => {
  const isForeign =
    item.kind === 'statement' && !knowsStatement(rules.features, item.signed.statement.kind);
  const order = ledgerModules(rules)
    .map((module) => module.order?.[item.kind])
    .find((one) => one);
  if (isForeign || order === undefined) return 'BLOCK_ITEM_MALFORMED';
  return (order as OrderItem<BlockItem>)(cursor, item, block, rules);
};
