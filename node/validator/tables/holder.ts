/**
 * Stores a seat's share of every table, and confirms each new version with `stored` once it has it.
 *
 * A table is only processed on request (`look`), so tables that do not change cost nothing.
 */

import { randomBytes } from 'node:crypto';
import {
  type SignedTransaction,
  type Transaction,
  transactionId,
  transactionMessage,
} from '../../../protocol/account/transaction.ts';
import { mark } from '../../../protocol/assert.ts';
import { type Hex, hex, sameBytes, unhex } from '../../../protocol/bytes.ts';
import type { LedgerRules } from '../../../protocol/ledger/chain.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { isGroup } from '../../../protocol/ledger/tables/order-store.ts';
import { type TableHead, tableStore } from '../../../protocol/ledger/tables/store.ts';
import { tableHolders } from '../../../protocol/ledger/tables/storing.ts';
import { jobLifeMsMax } from '../../../protocol/params.ts';
import { seatIndex } from '../../../protocol/replica/epoch.ts';
import { formatOf } from '../../../protocol/table/encoding/format.ts';
import type { TableSize } from '../../../protocol/table/encoding/rounds.ts';
import { emptyTableList } from '../../../protocol/table/legacy/page.ts';
import { scheduleTables } from './schedule.ts';
import { isReplicated, replicatedBytesMax, type ShareParts, shareOf, storingOf } from './share.ts';
import { leaseName } from './shelf/leases.ts';
import type { ListedPage, PageListing } from './supply.ts';
import type { TrieKeeper } from './trie/keeper.ts';
import type { TrieStore } from './trie/store/trie-store.ts';
import type { TrieSurveyor } from './trie/survey.ts';

/** Milliseconds that one attempt keeps asking peers that do not have a page. */
const fetchTimeoutMs = 1_000;
/** Milliseconds before a `stored` transaction that is in no pool or block is signed again. */
const repeatMs = 1_000;

/** What keeps the tables of format 2. */
export type TrieHolding = Pick<TrieKeeper, 'hold'> &
  Pick<TrieStore, 'has' | 'drop'> & { readonly survey: TrieSurveyor['look'] };

export type HolderParts = ShareParts & {
  readonly tries: TrieHolding;
  readonly submit: (signed: SignedTransaction) => void;
  /** Whether a transaction is in this node's pool. */
  readonly isWaiting: (id: Hex) => boolean;
};

export type TableHolder = {
  /** Rechecks a table, because its state or its data on disk has changed. */
  readonly look: (table: Uint8Array) => void;
  /** Like `look`, but assumes that some of the table's stored data may be lost. */
  readonly doubt: (table: Uint8Array) => void;
  /** Call after each final block to resend any `stored` transaction that was lost. */
  readonly tick: () => void;
  readonly stop: () => Promise<void>;
};

type Confirmations = {
  /** Notes that the seat holds its share of a new version, among the seats of `seatSet`. */
  readonly add: (name: Hex, root: Uint8Array, seatSet: Uint8Array) => void;
  readonly repeat: () => void;
};

/** Sends `stored` transactions, and resends them until the state reflects them. */
function startConfirmations(parts: HolderParts): Confirmations {
  const { keys } = parts;
  /** For each table, the new version that the seat holds and the last confirmation sent for it. */
  const confirmed = new Map<
    Hex,
    { readonly root: Uint8Array; readonly seatSet: Uint8Array; id?: Hex; atMs?: number }
  >();
  const confirm = (name: Hex): void => {
    const final = parts.final();
    const table = unhex(name)!;
    const confirmation = confirmed.get(name)!;
    const stage = storingOf(final, table);
    const { seatSet } = final.rules;
    // Under a different seat set, the seat has different buckets.
    if (
      stage === null ||
      !sameBytes(stage.root, confirmation.root) ||
      !sameBytes(seatSet, confirmation.seatSet)
    ) {
      confirmed.delete(name);
      return;
    }
    const signers = sameBytes(stage.seatSet, seatSet) ? stage.stored : [];
    if (signers.some((key) => sameBytes(key, keys!.publicKey))) return;
    const now = performance.now();
    if (
      confirmation.id !== undefined &&
      (parts.isWaiting(confirmation.id) || now < confirmation.atMs! + repeatMs)
    )
      return;
    mark('B23');
    const transaction: Transaction = {
      network: final.rules.network,
      account: keys!.publicKey,
      price: 0n,
      nonce: randomBytes(8).readBigUInt64BE(),
      latestMs: final.chain.header.timeMs + jobLifeMsMax / 2,
      actions: [
        { kind: 'table', change: { kind: 'stored', table, root: confirmation.root, seatSet } },
      ],
    };
    [confirmation.id, confirmation.atMs] = [hex(transactionId(transaction)), now];
    parts.submit({ transaction, signature: keys!.sign(transactionMessage(transaction)) });
  };
  return {
    add: (name, root, seatSet) => {
      confirmed.set(name, { root, seatSet });
      confirm(name);
    },
    repeat: () => {
      for (const name of confirmed.keys()) confirm(name);
    },
  };
}

/** The deposit is based on the size in the state, which a compromised gather could falsify. */
function hasSize({ pages, count }: PageListing, size: TableSize): boolean {
  const sum = (field: 'rows' | 'bytes'): number =>
    pages.reduce((all, page) => all + page[field], 0);
  return count === size.pages && sum('rows') === size.rows && sum('bytes') === size.bytes;
}

type HeldVersion = {
  readonly all: readonly ListedPage[];
  /** The names of the version's list and of the seat's pages. */
  readonly own: readonly Hex[];
  readonly isWhole: boolean;
};

/** Fetches and holds the seat's share of a version. */
async function holdVersion(
  { shelf, supply, keys }: HolderParts,
  {
    table,
    head,
    size,
    keepsAll,
  }: { table: Uint8Array; head: TableHead; size: TableSize; keepsAll: boolean },
  rules: LedgerRules,
  signal: AbortSignal,
): Promise<HeldVersion | 'unavailable' | 'false-size'> {
  const { root } = size;
  if (sameBytes(root, emptyTableList.cid)) return { all: [], own: [], isWhole: true };
  const limits = { signal, fetchTimeoutMs };
  const listing = await supply.list(root, limits);
  if (listing === null) return 'unavailable';
  if (!hasSize(listing, size)) return 'false-size';
  const seat = seatIndex(rules.seats, keys);
  const own = keepsAll
    ? listing.pages
    : shareOf(table, tableHolders(head, rules), seat, listing.pages);
  await shelf.pin(table, root, listing.bytes, { isHeld: true });
  const lacking = shelf.lacking(table, own);
  const listedBytes = new Map(lacking.map(({ name, bytes }) => [name, bytes]));
  await supply.fetch({ table, adversary: head.adversary }, lacking, limits, (pages) => {
    const asListed = pages.filter(
      ({ cid, bytes }) => listedBytes.get(leaseName(cid)) === bytes.length,
    );
    return shelf.put(table, asListed, { isHeld: true });
  });
  const names = own.map(({ name }) => name);
  const isWhole = await shelf.hold(table, names);
  if (isWhole) supply.setBases(table, own);
  return { all: listing.pages, own: [hex(root), ...names], isWhole };
}

/** @see spec/protocol/storage.md B23 */
export function startHolder(parts: HolderParts): TableHolder {
  const { shelf, tries, keys } = parts;
  const stopped = new AbortController();
  const confirmations = startConfirmations(parts);
  /** For each table, the epoch and roots that were last settled. */
  const settled = new Map<Hex, string>();
  /**
   * A conversion that fails leaves a trie behind. Only one that this process has seen is removed, because
   * after a restart the state can be older than a conversion that the seat has confirmed.
   */
  const converting = new Set<Hex>();

  /** Confirms a new version of format 2 once the seat has its share. Missing buckets are copied meanwhile. */
  const holdNextTrie = async (table: Uint8Array): Promise<void> => {
    const final = parts.final();
    const next = storingOf(final, table);
    if (next === null || formatOf(next) === 1) return;
    const isWhole = await tries.hold(table, next);
    if (isWhole && seatIndex(final.rules.seats, keys) !== null)
      confirmations.add(hex(table), next.root, final.rules.seatSet);
  };
  const holdTrie = async (table: Uint8Array, head: TableHead, isSeat: boolean): Promise<true> => {
    settled.delete(hex(table));
    converting.delete(hex(table));
    if (!isSeat && !tries.has(table) && !shelf.hasAny(table)) return true;
    tries.survey(table);
    await tries.hold(table, head);
    await holdNextTrie(table);
    return true;
  };

  /** Returns false if data is still missing that a later attempt may obtain. */
  const reconcile = async (name: Hex): Promise<boolean> => {
    const final = parts.final();
    const table = unhex(name)!;
    const { chain, rules } = final;
    const store = tableStore(new StateCursor(chain.map));
    const head = store.head(table).get();
    // A lane can be ahead of the final chain.
    if (head === null) return true;
    if (head.isDeleted) {
      settled.delete(name);
      // A lane may already be working on a new table at this address.
      await shelf.drop(table, chain.header.timeMs);
      await tries.drop(table);
      return true;
    }
    const isSeat = seatIndex(rules.seats, keys) !== null;
    if (formatOf(head) === 2) return holdTrie(table, head, isSeat);
    const { timeMs } = chain.header;
    const run = store.run(table).get();
    const needs = {
      runMs: run?.timeMs ?? timeMs + 1,
      epoch: rules.epoch,
      timeMs,
    };
    const next = storingOf(final, table);
    const isConverting = next !== null && formatOf(next) === 2;
    if (isConverting) {
      converting.add(name);
      await holdNextTrie(table);
    } else if (converting.delete(name)) await tries.drop(table);
    const versions: readonly TableSize[] = next === null || isConverting ? [head] : [next, head];
    // A group leaves held data behind, even if it changes nothing.
    const groupMs = run !== null && isGroup(run) ? run.timeMs : 0;
    const state = `${rules.epoch} ${head.transitions} ${groupMs} ${versions.map(({ root }) => hex(root))}`;
    const isNeedless = !isSeat && shelf.bytes(table).held === 0;
    const own = new Set<Hex>();
    const all = new Set<Hex>();
    if (settled.get(name) === state || isNeedless) {
      await shelf.settle(table, { ...needs, versions: isNeedless ? { own, all } : null });
      return true;
    }
    settled.delete(name);
    let isKnown = true;
    let isWhole = true;
    for (const size of versions) {
      const keepsAll =
        isSeat && size === head && isReplicated(store, table, head, replicatedBytesMax.pages);
      const held = await holdVersion(parts, { table, head, size, keepsAll }, rules, stopped.signal);
      if (typeof held === 'string') {
        isKnown = false;
        isWhole &&= held === 'false-size';
        continue;
      }
      isWhole &&= held.isWhole;
      for (const one of held.own) own.add(one);
      for (const page of held.all) all.add(page.name);
      if (size === next && held.isWhole && isSeat)
        confirmations.add(name, size.root, rules.seatSet);
    }
    await shelf.settle(table, { ...needs, versions: isKnown ? { own, all } : null });
    // A former seat has pinned the list again. If its pages are gone, the retry releases the list.
    if (!isSeat && shelf.bytes(table).held === 0) return false;
    if (isWhole) settled.set(name, state);
    return isWhole;
  };

  const work = scheduleTables(stopped.signal, {
    isUrgent: (name) => storingOf(parts.final(), unhex(name)!) !== null,
    run: (name) =>
      reconcile(name).catch((reason: unknown) => {
        if (!stopped.signal.aborted) parts.failed(reason);
        return false;
      }),
  });
  return {
    look: (table) => work.add(hex(table)),
    doubt: (table) => {
      // Wait for running work first, because it would mark the table as settled.
      void work.ended(hex(table)).then(() => {
        settled.delete(hex(table));
        work.add(hex(table));
      });
    },
    tick: confirmations.repeat,
    stop: async () => {
      stopped.abort();
      await work.drained();
    },
  };
}
