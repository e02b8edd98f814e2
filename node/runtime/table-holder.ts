/** Makes a seat hold its share of every table, and says `stored` for a new version when it does. */

import { randomBytes } from 'node:crypto';
import {
  type SignedTransaction,
  type Transaction,
  transactionId,
  transactionMessage,
} from '../../protocol/account/transaction.ts';
import { mark } from '../../protocol/assert.ts';
import { type Hex, hex, sameBytes, unhex } from '../../protocol/brand.ts';
import type { SeatKeys } from '../../protocol/crypto/suite.ts';
import type { ChainState, LedgerRules } from '../../protocol/ledger/chain.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { type TableHead, tableStore } from '../../protocol/ledger/tables/store.ts';
import { tableHolders } from '../../protocol/ledger/tables/storing.ts';
import { jobLifeMsMax } from '../../protocol/params.ts';
import { seatIndex } from '../../protocol/replica/epoch.ts';
import { bucketOf } from '../../protocol/table/holders.ts';
import { emptyTableList } from '../../protocol/table/page.ts';
import type { TableShelf } from '../storage/table-shelf.ts';
import type { ListedPage, TableSupply } from './table-supply.ts';

/** Tables that are worked on at once. Those that wait for `stored` have as many places again. */
const tableCountMax = 4;
/** Milliseconds for which peers may lack a page in one try, and between two tries. */
const patienceMs = 1_000;
const retryMs = { min: 250, max: 60_000 };
/** Milliseconds before a `stored` that is in no pool and in no block is signed again. */
const repeatMs = 1_000;

/** A final chain, and the rules of the block after it. */
export type FinalView = { readonly chain: ChainState; readonly rules: LedgerRules };

export type HolderParts = {
  readonly shelf: TableShelf;
  readonly supply: TableSupply;
  readonly keys: SeatKeys | null;
  readonly final: () => FinalView;
  readonly submit: (signed: SignedTransaction) => void;
  /** Whether a transaction is in the own pool. */
  readonly isWaiting: (id: Hex) => boolean;
  readonly failed: (reason: unknown) => void;
};

export type TableHolder = {
  /** The state of a table has changed, or what is on the disk of it. */
  readonly look: (table: Uint8Array) => void;
  /** The same, and what it had of the table may be lost. */
  readonly doubt: (table: Uint8Array) => void;
  /** To be called after each final block: repeats what has failed or was lost. */
  readonly tick: () => void;
  readonly stop: () => Promise<void>;
};

/** The pages of a list that a seat holds. */
export function shareOf(
  table: Uint8Array,
  holders: readonly (readonly number[])[],
  seat: number | null,
  pages: readonly ListedPage[],
): readonly ListedPage[] {
  const isOwn = holders.map((seats) => seat !== null && seats.includes(seat));
  return pages.filter(({ prefix }) => isOwn[bucketOf(table, prefix)]);
}

/** @see spec/protocol/storage.md B23 */
export function startHolder(parts: HolderParts): TableHolder {
  const { shelf, supply, keys } = parts;
  const stopped = new AbortController();
  const limits = { signal: stopped.signal, patienceMs };
  const due = new Set<Hex>();
  const running = new Map<Hex, Promise<void>>();
  const retries = new Map<Hex, { readonly atMs: number; readonly pauseMs: number }>();
  /** By table, the epoch and the roots that it has settled last. */
  const settled = new Map<Hex, string>();
  /** By table, the new version that it holds, and what it has said of that. */
  const words = new Map<
    Hex,
    { readonly root: Uint8Array; readonly epoch: number; id?: Hex; atMs?: number }
  >();

  const storingOf = ({ chain }: FinalView, table: Uint8Array) => {
    const stage = tableStore(new StateCursor(chain.map)).run(table).get()?.stage;
    return stage?.kind === 'storing' ? stage : null;
  };
  const say = (name: Hex): void => {
    const [final, table, word] = [parts.final(), unhex(name)!, words.get(name)!];
    const stage = storingOf(final, table);
    // In another epoch it has other buckets.
    if (stage === null || !sameBytes(stage.root, word.root) || final.rules.epoch !== word.epoch) {
      words.delete(name);
      return;
    }
    const { seatSet } = final.rules;
    const said = sameBytes(stage.seatSet, seatSet) ? stage.stored : [];
    if (said.some((key) => sameBytes(key, keys!.publicKey))) return;
    const now = performance.now();
    if (word.id !== undefined && (parts.isWaiting(word.id) || now < word.atMs! + repeatMs)) return;
    mark('B23');
    const transaction: Transaction = {
      ...{ network: final.rules.network, account: keys!.publicKey, price: 0n },
      nonce: randomBytes(8).readBigUInt64BE(),
      latestMs: final.chain.header.timeMs + jobLifeMsMax / 2,
      actions: [{ kind: 'table', change: { kind: 'stored', table, root: word.root, seatSet } }],
    };
    [word.id, word.atMs] = [hex(transactionId(transaction)), now];
    parts.submit({ transaction, signature: keys!.sign(transactionMessage(transaction)) });
  };

  /** Fetches and holds its share of a version. Null if its list cannot be had. */
  const holdVersion = async (
    table: Uint8Array,
    head: TableHead,
    root: Uint8Array,
    rules: LedgerRules,
  ) => {
    const listing = await supply.list(root, limits);
    if (listing === null) return null;
    const own = shareOf(
      table,
      tableHolders(head, rules),
      seatIndex(rules.seats, keys),
      listing.pages,
    );
    if (!sameBytes(root, emptyTableList.cid))
      await shelf.pin(table, root, listing.bytes, { isHeld: true });
    await supply.fetch(
      { table, adversary: head.adversary },
      shelf.lacking(table, own),
      limits,
      (pages) => shelf.put(table, pages, { isHeld: true }),
    );
    const names = own.map(({ name }) => name);
    return {
      all: listing.pages,
      own: [hex(root), ...names],
      isWhole: await shelf.hold(table, names),
    };
  };

  /** Returns whether it has all that it should. */
  const reconcile = async (name: Hex): Promise<boolean> => {
    const [final, table] = [parts.final(), unhex(name)!];
    const { chain, rules } = final;
    const store = tableStore(new StateCursor(chain.map));
    const head = store.head(table).get();
    // A lane can be ahead of the final chain.
    if (head === null) return true;
    if (head.isDeleted) {
      settled.delete(name);
      await shelf.drop(table);
      return true;
    }
    const { timeMs } = chain.header;
    const needs = {
      runMs: store.run(table).get()?.timeMs ?? timeMs + 1,
      epoch: rules.epoch,
      timeMs,
    };
    const next = storingOf(final, table)?.root;
    const roots = next === undefined ? [head.root] : [next, head.root];
    const state = `${rules.epoch} ${roots.map(hex)}`;
    const isSeat = seatIndex(rules.seats, keys) !== null;
    const isNeedless = !isSeat && shelf.bytes(table).held === 0;
    if (settled.get(name) === state || isNeedless) {
      const nothing = new Set<Hex>();
      await shelf.settle(table, {
        ...needs,
        versions: isNeedless ? { own: nothing, all: nothing } : null,
      });
      return true;
    }
    settled.delete(name);
    const [own, all] = [new Set<Hex>(), new Set<Hex>()];
    let [isKnown, isWhole] = [true, true];
    for (const root of roots) {
      const held = await holdVersion(table, head, root, rules);
      isKnown &&= held !== null;
      isWhole &&= held?.isWhole === true;
      for (const one of held?.own ?? []) own.add(one);
      for (const page of held?.all ?? []) all.add(page.name);
      if (root === next && held?.isWhole && isSeat) {
        words.set(name, { root, epoch: rules.epoch });
        say(name);
      }
    }
    await shelf.settle(table, { ...needs, versions: isKnown ? { own, all } : null });
    if (isWhole) settled.set(name, state);
    return isWhole;
  };

  const begin = (name: Hex): void => {
    due.delete(name);
    const pauseMs = Math.min(2 * (retries.get(name)?.pauseMs ?? retryMs.min / 2), retryMs.max);
    retries.delete(name);
    const work = reconcile(name)
      .catch((reason: unknown) => {
        if (!stopped.signal.aborted) parts.failed(reason);
        return false;
      })
      .then((isWhole) => {
        if (!isWhole) retries.set(name, { atMs: performance.now() + pauseMs, pauseMs });
        running.delete(name);
        fill();
      });
    running.set(name, work);
  };
  const fill = (): void => {
    for (const name of due) {
      if (stopped.signal.aborted || running.size >= 2 * tableCountMax) return;
      if (running.has(name)) continue;
      if (running.size < tableCountMax || storingOf(parts.final(), unhex(name)!) !== null)
        begin(name);
    }
  };
  const look: TableHolder['look'] = (table) => {
    due.add(hex(table));
    queueFill();
  };
  let isQueued = false;
  const queueFill = (): void => {
    if (isQueued) return;
    isQueued = true;
    queueMicrotask(() => {
      isQueued = false;
      fill();
    });
  };
  return {
    look,
    doubt: (table) => {
      // Work that is under way would note the table as settled.
      void Promise.resolve(running.get(hex(table))).then(() => {
        settled.delete(hex(table));
        look(table);
      });
    },
    tick: () => {
      for (const name of words.keys()) say(name);
      const now = performance.now();
      for (const [name, { atMs }] of retries) if (atMs <= now) look(unhex(name)!);
    },
    stop: async () => {
      stopped.abort();
      await Promise.all(running.values());
    },
  };
}
