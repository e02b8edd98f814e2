/**
 * Computes, stores and serves tables on a node.
 *
 * - `lane.ts` runs the gathers and steps that our seat is drawn for. Their output is kept until
 *   their transition has ended. `legacy/read-ahead.ts` batches their reads.
 * - `holder.ts` fetches the seat's share of each version and confirms it with `stored`;
 *   `schedule.ts` schedules that work.
 * - `supply.ts` gets pages and lists for both of these and for readers, through
 *   `shelf/fetch.ts`. `group-seats.ts` tells it whom to ask for a group's output.
 * - `shelf/shelf.ts` stores the pages and tracks why each is kept.
 * - `trie/` does the same for tables of format 2, and `share.ts` has what both formats need.
 * - `maintenance.ts` scrubs the held pages, and counts their copies through `legacy/copies.ts`.
 * - `legacy/restore.ts` accepts lost pages from clients.
 * - `journal/` keeps receipts and inputs for followers.
 * - `catalog.ts` lists the tables of the final state, and `input-pins.ts` pins their programs and batches.
 * - `seat-requests.ts` asks the other seats what they hold.
 *
 * This file connects them, and implements the interface of `node-tables.ts`.
 */

import { sameBytes } from '../../../protocol/bytes.ts';
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import type { LedgerRules } from '../../../protocol/ledger/chain.ts';
import { blobCid, cidCodec, isCid } from '../../../protocol/merkle/blob.ts';
import { rawCodec } from '../../../protocol/merkle/cid.ts';
import { defaultScrubIntervalMs } from '../../base/defaults.ts';
import type { Network } from '../../base/interfaces.ts';
import { peerKeys, seatProof } from '../network/peers/seat-peers.ts';
import type { Driver } from '../runtime/driver.ts';
import type { KeptPrograms } from '../runtime/machines/programs.ts';
import { holderAsker } from './ask-holders.ts';
import { createTableIndex } from './catalog.ts';
import { groupSeats } from './group-seats.ts';
import { startHolder } from './holder.ts';
import { inputPinner } from './input-pins.ts';
import { openTableJournal, type TableJournalOptions } from './journal/journal.ts';
import {
  type JournalWriter,
  type JournalWriterParts,
  startJournalWriter,
} from './journal/writer.ts';
import { ownPartsOf, type TableLaneParts } from './lane.ts';
import { restorePage } from './legacy/restore.ts';
import { type PageMaintenance, startMaintenance } from './maintenance.ts';
import type { NodeTables, WantedTrie } from './node-tables.ts';
import { holdingsOf, seatRequests } from './seat-requests.ts';
import type { FinalView } from './share.ts';
import { pageFetcher } from './shelf/fetch.ts';
import { answerTableRequest } from './shelf/requests.ts';
import { openTableShelf } from './shelf/shelf.ts';
import { readTimeoutMs, type TableSupplyParts, tableSupply } from './supply.ts';
import { answerTrieRequest, isTrieRequest } from './trie/requests.ts';
import { type NodeTries, openTries, type TrieLimits } from './trie/tries.ts';

export type TableKeeping = {
  readonly face: NodeTables;
  readonly lane: TableLaneParts;
  /** To be called with each key of the stored state, before `restore`. */
  readonly noteKey: (key: Uint8Array) => void;
  /** Pins what the tables need at startup. */
  readonly restore: (final: FinalView['chain']) => void;
  readonly start: (
    driver: Pick<Driver, 'state' | 'take'>,
    stateProof: JournalWriterParts['stateProof'],
  ) => void;
  readonly follow: (final: FinalView) => void;
  /** Answers a peer's request about pages. */
  readonly answer: (body: Uint8Array) => Promise<Uint8Array>;
  readonly stop: () => Promise<void>;
  /** Call after the last lane and the last answer have finished. */
  readonly close: () => Promise<void>;
};

export type TableKeepingParts = Pick<TableSupplyParts, 'blobs' | 'fetchBlob'> & {
  readonly directory: string;
  readonly retiredBytesMax: number;
  readonly journal: Pick<TableJournalOptions, 'directory' | 'bytesMax' | 'batchMs'>;
  /** Called with the directory of the pages or of the journal, if damaged files in it were discarded. */
  readonly noteFolder: (directory: string) => void;
  readonly requireDifferences?: (() => Promise<void>) | undefined;
  readonly scrubIntervalMs?: number | undefined;
  readonly trieLimits?: TrieLimits | undefined;
  /** The genesis rules. */
  readonly rules: LedgerRules;
  readonly keys: SeatKeys | null;
  readonly peerProof?: Uint8Array | undefined;
  readonly network: Network;
  readonly programs: KeptPrograms;
  readonly failed: (reason: unknown) => void;
};

const emptyPageCid = blobCid(new Uint8Array(0));

export async function openTables(parts: TableKeepingParts): Promise<TableKeeping> {
  const { network, keys, failed } = parts;
  const stopped = new AbortController();
  let damaged = 0;
  let maintenance: PageMaintenance;
  let tries: NodeTries | undefined;
  const noteDamage = (table: Uint8Array): void => {
    damaged++;
    holder.doubt(table);
  };
  const shelf = await openTableShelf({
    ...parts,
    otherRetiredBytes: () => tries?.retiredBytes() ?? 0,
    discarded: () => parts.noteFolder(parts.directory),
    damaged: noteDamage,
  });
  let journalWriter: JournalWriter | undefined;
  const journal = await openTableJournal({
    ...parts.journal,
    blobs: parts.blobs,
    failed,
    damaged: (table) => {
      parts.noteFolder(parts.journal.directory);
      if (table !== null) journalWriter?.fill(table);
    },
  }).catch(async (error: unknown) => {
    await shelf.close();
    throw error;
  });
  const index = createTableIndex();
  let driver: Pick<Driver, 'state' | 'take'>;
  let final: FinalView;
  let restored: readonly Uint8Array[] = [];
  let proof = parts.peerProof;
  const keysOf = peerKeys(network, parts.rules);
  const askHolders = holderAsker(network, keysOf);
  const drawn = groupSeats();
  const supply = tableSupply({
    ...parts,
    shelf,
    fetchPages: pageFetcher(askHolders),
    rules: () => final.rules,
    lastSeatsOf: drawn.of,
  });
  const answer: TableKeeping['answer'] = (body) =>
    isTrieRequest(body)
      ? answerTrieRequest(shared.tries, body)
      : answerTableRequest(
          shelf,
          () => (proof ??= seatProof(parts.rules.network, network.self, keys)),
          body,
        );
  const seats = seatRequests(parts, keysOf, answer);
  const common = { shelf, supply, keys, failed, final: () => final };
  tries = await openTries({
    ...parts,
    ...common,
    limits: parts.trieLimits,
    askHolders,
    ask: seats.asker(stopped.signal),
    damaged: noteDamage,
    copied: (table) => holder.look(table),
    signal: stopped.signal,
  }).catch(async (error: unknown) => {
    await shelf.close().finally(journal.close);
    throw error;
  });
  const shared = { ...common, tries, index, blobs: parts.blobs };
  const holder = startHolder({
    ...shared,
    submit: (signed) => void driver.take({ kind: 'submitted-transaction', signed }),
    isWaiting: (id) => driver.state().pool.transactions.own.has(id),
  });

  const keepInputs = inputPinner(parts, index);

  const read: NodeTables['read'] = async (table, { cid, prefix, bytesMax }, signal) => {
    if (!isCid(cid)) return null;
    if (sameBytes(cid, emptyPageCid)) return new Uint8Array(0);
    const limits = { signal, fetchTimeoutMs: readTimeoutMs };
    const head = index.store().head(table).get();
    if (head !== null && cidCodec(cid) === rawCodec && /^[01]*$/.test(prefix ?? '')) {
      // Small refusals are stored like pages, but a batch never is.
      const first = prefix === null ? { signal, fetchTimeoutMs: 0 } : limits;
      const [page] = await supply.pages(
        { table, adversary: head.adversary },
        [{ cid, prefix }],
        first,
      );
      if (page != null) return page.length <= bytesMax ? page : null;
    }
    return prefix === null ? supply.blob(cid, bytesMax, limits) : null;
  };
  const offer: NodeTables['offer'] = async (table, page, signal) => {
    const { adversary } = index.store().head(table).get()!;
    const state = await restorePage(shared, { table, adversary }, page, signal);
    if (state === 'restored') holder.doubt(table);
    return state;
  };
  const trieRead = (asked: WantedTrie, signal: AbortSignal) => ({
    ...asked,
    state: index.store(),
    signal,
    fetchTimeoutMs: readTimeoutMs,
  });
  const running: TableLaneParts['running'] = new Set();

  return {
    face: {
      list: index.list,
      addresses: index.addresses,
      read,
      openTrie: (asked, signal) => tries.open(trieRead(asked, signal), asked.queries),
      witness: (asked, signal) => tries.answer(trieRead(asked, signal), asked.queries),
      holdings: (table, signal) => holdingsOf(shared, seats, table, signal),
      lost: (signal) => maintenance.lost(signal),
      offer,
      offerWitness: tries.restore,
      health: () => ({ ...maintenance.report(), damaged }),
      ownParts: (job) => ownPartsOf(running, job),
      eviction: (table) => tries.eviction(table) ?? shelf.eviction(table),
      journal,
      bytes: (table) => (tries.has(table) ? tries : shelf).bytes(table),
    },
    lane: { shelf, supply, tries, wrote: holder.look, running },
    noteKey: index.noteKey,
    restore: (chain) => {
      final = { chain, rules: parts.rules };
      restored = index.restore(chain.map);
      restored.forEach(keepInputs);
    },
    start: (started, stateProof) => {
      driver = started;
      final = { chain: final.chain, rules: driver.state().rules.ledger };
      restored.forEach(holder.look);
      const { signal } = stopped;
      journalWriter = startJournalWriter({
        ...shared,
        journal,
        stateProof,
        signal,
        readInput: (table, cid, bytesMax) => read(table, { cid, prefix: null, bytesMax }, signal),
      });
      restored.forEach(journalWriter.look);
      restored.forEach(journalWriter.fill);
      restored = [];
      maintenance = startMaintenance(
        { ...shared, signal, ask: seats.asker(signal), released: holder.look },
        parts.scrubIntervalMs ?? defaultScrubIntervalMs,
      );
    },
    follow: (next) => {
      const before = final;
      final = next;
      if (!next.rules.features.tables) return;
      drawn.follow(next);
      for (const table of index.follow(next.chain.map)) {
        keepInputs(table);
        holder.look(table);
        journalWriter?.look(table);
      }
      journalWriter?.tick();
      if (!sameBytes(next.rules.seatSet, before.rules.seatSet))
        for (const { address } of index.list()) holder.look(address);
      holder.tick();
      shelf.expire(next.chain.header.timeMs).catch(failed);
    },
    answer,
    stop: async () => {
      stopped.abort();
      await Promise.all([
        holder.stop(),
        tries.drained(),
        maintenance?.stopped,
        journalWriter?.drained(),
      ]);
    },
    close: () => shelf.close().finally(journal.close).finally(tries.close),
  };
}
