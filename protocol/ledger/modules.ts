/** The modules of the ledger, each with the rules for a part of the state. */

import { knowsStatement } from '../job/statement.ts';
import { isKnownVersion } from '../versions.ts';
import { forgetNonces, forgetSomeNonces } from './accounts/nonces.ts';
import { followLoad } from './accounts/price.ts';
import { orderTransaction } from './accounts/transactions.ts';
import type { BlockItem, ItemOf } from './block.ts';
import type { LedgerRules } from './chain.ts';
import type { BlockContext } from './context.ts';
import { beginEpoch, endEpoch } from './epochs/epoch-change.ts';
import { drawJobs, drawWaves } from './jobs/draw.ts';
import { type EndedJob, endLanes } from './jobs/end.ts';
import { drawHiddenJobs, endHiddenJobs, fullPace } from './jobs/jobs.ts';
import { orderJob, orderSeatStatement } from './jobs/order.ts';
import { drawWeighedJobs, endWeighedJobs } from './jobs/within-weight.ts';
import { endMachines } from './machines/machines.ts';
import { beginSharedMachines, endSharedMachines } from './machines/shared-machines.ts';
import { machineLedger } from './machines/store.ts';
import type { StateCursor } from './state.ts';
import { endLateStoring } from './tables/storing.ts';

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
  readonly begin: (cursor: StateCursor, block: BlockContext, rules: LedgerRules) => void;
  /** How to order each kind of item that the module handles. */
  readonly order: { readonly [K in BlockItem['kind']]?: OrderItem<ItemOf<K>> };
  /** Updates the state after all items. Returns the jobs that end. */
  readonly end: (
    cursor: StateCursor,
    block: BlockContext,
    rules: LedgerRules,
    /** The jobs that earlier modules have ended. */
    ended: readonly EndedJob[],
  ) => readonly EndedJob[];
};

const jobItems: LedgerModule['order'] = {
  job: (cursor, { signed }, block, rules) => orderJob(cursor, signed, block, rules),
  statement: (cursor, { signed }, block, rules) => orderSeatStatement(cursor, signed, block, rules),
};

/** Jobs whose seats reveal their claims. */
const revealedJobs: LedgerModule = {
  begin: (cursor, block, rules) => {
    drawJobs(cursor, block, rules);
    drawWaves(cursor, block, rules);
  },
  order: jobItems,
  end: endLanes,
};

/** Jobs whose claims stay hidden until they are accepted. */
const hiddenJobs: LedgerModule = {
  begin: (cursor, block, rules) => drawHiddenJobs(cursor, block, rules, fullPace),
  order: jobItems,
  end: (cursor, block, rules) => endHiddenJobs(cursor, block, rules, fullPace),
};

/** Hidden jobs, limited by the weight of a block. */
const weighedJobs: LedgerModule = { begin: drawWeighedJobs, order: jobItems, end: endWeighedJobs };

const nonces: LedgerModule = { begin: forgetNonces, order: {}, end: () => [] };

/** Tracks the block's weight, and prices transactions by the weight of earlier ones. */
const weights: LedgerModule = {
  begin: (cursor, block) => {
    cursor.load = { weight: 0, transactions: 0, priced: 0, weighed: new Set(), faulted: new Map() };
    forgetSomeNonces(cursor, block);
  },
  order: {},
  end: (cursor, block) => {
    followLoad(cursor, block);
    return [];
  },
};

/** Accounts that sign transactions. */
const accounts: LedgerModule = {
  begin: () => undefined,
  order: {
    transaction: (cursor, { signed }, block, rules) =>
      orderTransaction(cursor, signed, block, rules),
  },
  end: () => [],
};

/** Seats that change from epoch to epoch. */
const epochs: LedgerModule = {
  begin: beginEpoch,
  order: {},
  end: (cursor, block) => {
    endEpoch(cursor, block);
    return [];
  },
};

/** Machines, whose turns are jobs. Their updates are actions of accounts. */
const machines: LedgerModule = {
  begin: () => undefined,
  order: {},
  end: (cursor, block, rules, ended) => {
    endMachines(cursor, block, rules, ended);
    return [];
  },
};

/** Machines whose turns share lanes. */
const sharingMachines: LedgerModule = {
  begin: beginSharedMachines,
  order: {},
  end: (cursor, block, rules, ended) => {
    endSharedMachines(cursor, block, rules, ended);
    return [];
  },
};

/** Tables. Their changes are actions of accounts, and their jobs share the queue of machines. */
const tables: LedgerModule = {
  begin: () => undefined,
  order: {},
  end: (cursor, block, rules) => {
    endLateStoring(machineLedger(cursor, block, rules), block);
    return [];
  },
};

/** The modules of a network, in the order in which they begin and end a block. */
export function ledgerModules({ version, features }: LedgerRules): readonly LedgerModule[] {
  if (!isKnownVersion(version)) return [];
  if (features.weights) return [weights, epochs, weighedJobs, accounts, tables, sharingMachines];
  return [
    nonces,
    ...(features.epochs ? [epochs] : []),
    features.hiddenLanes ? hiddenJobs : revealedJobs,
    ...(features.transactions ? [accounts] : []),
    ...(features.machines ? [machines] : []),
  ];
}

/** Orders one item, using the module that handles its kind. */
export const orderItem: OrderItem<BlockItem> = (cursor, item, block, rules) => {
  const isForeign =
    item.kind === 'statement' && !knowsStatement(rules.features, item.signed.statement.kind);
  const order = ledgerModules(rules)
    .map((module) => module.order[item.kind])
    .find((one) => one);
  if (isForeign || order === undefined) return 'BLOCK_ITEM_MALFORMED';
  return (order as OrderItem<BlockItem>)(cursor, item, block, rules);
};
