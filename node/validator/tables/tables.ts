/**
 * Computes, stores and serves tables on a node.
 *
 * One transaction takes this path. `lane.ts` runs its group, if our seat is drawn, on the rows that `trie/`
 * opens. The lane puts the group's patch and log in the page store (`page-store/`), and votes. Once the new root is
 * final, `holder.ts` has `trie/` apply the patch, and `journal/` keeps the log and the proofs.
 *
 * - `keeping.ts` is the interface to a table's stored rows. `trie/` implements it for format 2, and `legacy/`
 *   for format 1. Only `conversion.ts` has both formats at once.
 * - `holder.ts` stores the seat's share of each version, and confirms it with `stored` if the
 *   ledger waits for that. `schedule.ts` schedules that work.
 * - `supply.ts` gets blobs from the disk or from peers (`ask-holders.ts`). `group-seats.ts` tells it whom to
 *   ask for a group's output.
 * - `maintenance.ts` scrubs the held data and counts its copies. `seat-requests.ts` asks the other seats.
 * - `catalog.ts` lists the tables of the final state, and `input-pins.ts` pins their programs and batches.
 *   `batch-gate.ts` keeps a transaction out of the pool until its inputs have arrived.
 *
 * This file connects them, and implements the interface of `node-tables.ts`.
 */

import { sameBytes } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import type { LedgerRules } from '../../../protocol/ledger/chain.ts';
import { cidCodec, isCid } from '../../../protocol/merkle/blob.ts';
import { rawCodec } from '../../../protocol/merkle/cid.ts';
import type { Effect } from '../../../protocol/replica/effect.ts';
import { formatOf } from '../../../protocol/table/encoding/format.ts';
import { groupResultCodec } from '../../../protocol/table/encoding/orders.ts';
import { patchOf } from '../../../protocol/table/encoding/rounds.ts';
import { defaultScrubIntervalMs } from '../../base/defaults.ts';
import type { Network } from '../../base/interfaces.ts';
import { peerKeys, seatProof } from '../network/peers/seat-peers.ts';
import type { Driver } from '../runtime/driver.ts';
import type { KeptPrograms } from '../runtime/machines/programs.ts';
import type { SkippedWithin } from '../storage/chain/jump-log.ts';
import { holderAsker } from './ask-holders.ts';
import { createTableIndex } from './catalog.ts';
import { conversionFollower } from './conversion.ts';
import { groupSeats } from './group-seats.ts';
import { startHolder, type TableHolder } from './holder.ts';
import { inputPinner } from './input-pins.ts';
import type { EntryDeps } from './journal/entries.ts';
import { openTableJournal, type TableJournalOptions } from './journal/journal.ts';
import { isJournalRequest, journalAnswerer, PeerJournals } from './journal/requests.ts';
import { type JournalWriter, startJournalWriter } from './journal/writer.ts';
import type { FinalView, Keepings } from './keeping.ts';
import { ownPartsOf, type TableLaneDeps } from './lane.ts';
import { PartCertificates } from './lane-parts.ts';
import { pageKeeping } from './legacy/keeping.ts';
import { pageSupply } from './legacy/page-supply.ts';
import { type PageMaintenance, startMaintenance } from './maintenance.ts';
import type { NodeTables, WantedTrie } from './node-tables.ts';
import { pageFetcher } from './page-store/fetch.ts';
import { openPageStore, retiredMs } from './page-store/page-store.ts';
import { answerTableRequest } from './page-store/requests.ts';
import { seatRequests } from './seat-requests.ts';
import { emptyBlobCid, readTimeoutMs, type TableSupplyDeps, tableSupply } from './supply.ts';
import { answerTrieRequest, isTrieRequest } from './trie/requests.ts';
import { type NodeTries, openTries, type TrieLimits } from './trie/tries.ts';

type CertifiedEffect = Extract<Effect, { readonly kind: 'certified' }>;

/** Beside a longer log, a round trip hardly counts. */
const prefetchedLogBytesMax = 16 * 1024;

export type TableKeeping = {
  readonly queries: NodeTables;
  readonly lane: TableLaneDeps;
  /** To be called with each key of the stored state, before `restore`. */
  readonly noteKey: (key: Uint8Array) => void;
  /** Pins what the tables need at startup. */
  readonly restore: (final: FinalView['chain']) => void;
  readonly start: (driver: Pick<Driver, 'state' | 'take'>, prove: EntryDeps['prove']) => void;
  readonly follow: (final: FinalView) => void;
  readonly noteCertified: (certified: CertifiedEffect) => void;
  /** Answers a peer's request about pages or the journal. */
  readonly answer: (body: Uint8Array) => Promise<Uint8Array>;
  readonly stop: () => Promise<void>;
  /** Call after the last lane and the last answer have finished. */
  readonly close: () => Promise<void>;
};

export type TableKeepingDeps = Pick<TableSupplyDeps, 'blobs' | 'fetchBlob'> & {
  readonly directory: string;
  readonly retiredBytesMax: number;
  readonly skippedWithin: SkippedWithin;
  readonly journal: Pick<TableJournalOptions, 'directory' | 'bytesMax' | 'batchMs' | 'isArchive'>;
  /** Called with the directory of the pages or of the journal, if damaged files in it were discarded. */
  readonly noteFolder: (directory: string) => void;
  readonly scrubIntervalMs?: number | undefined;
  readonly trieLimits?: TrieLimits | undefined;
  /** The genesis rules. */
  readonly rules: LedgerRules;
  readonly blockHash: (height: number) => Promise<Uint8Array | null>;
  readonly keys: SeatKeys | null;
  readonly peerProof?: Uint8Array | undefined;
  readonly network: Network;
  readonly programs: KeptPrograms;
  readonly failed: (reason: unknown) => void;
};

/** What the parts of this folder refer to before it exists. Most of it is set by `restore` or `start`. */
type LateDeps = {
  final: FinalView;
  driver: Pick<Driver, 'state' | 'take'>;
  holder: TableHolder;
  tries?: NodeTries;
  maintenance: PageMaintenance;
  journalWriter?: JournalWriter;
  damagedCount: number;
};

type ConnectedTables = Awaited<ReturnType<typeof connectTables>>;

async function openStores(deps: TableKeepingDeps, late: LateDeps) {
  const noteDamage = (table: Uint8Array): void => {
    late.damagedCount++;
    late.holder.doubt(table);
  };
  const pageStore = await openPageStore({
    ...deps,
    otherRetiredBytes: () => late.tries?.retiredBytes() ?? 0,
    discarded: () => deps.noteFolder(deps.directory),
    damaged: noteDamage,
  });
  const journal = await openTableJournal({
    ...deps.journal,
    skippedWithin: deps.skippedWithin,
    blobs: deps.blobs,
    failed: deps.failed,
    damaged: (table) => {
      deps.noteFolder(deps.journal.directory);
      late.journalWriter?.fill(table);
    },
  }).catch(async (error: unknown) => {
    await pageStore.close();
    throw error;
  });
  return { pageStore, journal, noteDamage };
}

/** Opens the stores, and connects them to the peers and to the keeping of each format. */
async function connectTables(deps: TableKeepingDeps, late: LateDeps, signal: AbortSignal) {
  const { network, keys, blobs, failed } = deps;
  const { pageStore, journal, noteDamage } = await openStores(deps, late);
  const final = (): FinalView => late.final;
  const keysOf = peerKeys(network, deps.rules);
  const askHolders = holderAsker(network, keysOf);
  const drawn = groupSeats();
  const supplyDeps: TableSupplyDeps = {
    ...deps,
    pageStore,
    fetchPages: pageFetcher(askHolders),
    rules: () => final().rules,
    lastSeatsOf: drawn.of,
  };
  let proof = deps.peerProof;
  const proveSeat = () => (proof ??= seatProof(deps.rules.network, network.self, keys));
  const answerJournal = journalAnswerer(journal);
  const answer: TableKeeping['answer'] = (body) => {
    if (isJournalRequest(body)) return answerJournal(body);
    if (isTrieRequest(body)) return answerTrieRequest(tries, body);
    return answerTableRequest(pageStore, proveSeat, body);
  };
  const seats = seatRequests(deps, keysOf, answer);
  const common = { pageStore, supply: tableSupply(supplyDeps), blobs, keys, failed, final };
  const look = (table: Uint8Array): void => late.holder.look(table);
  const tries: NodeTries = await openTries({
    ...deps,
    ...common,
    limits: deps.trieLimits,
    askHolders,
    ask: seats.asker(signal),
    damaged: noteDamage,
    copied: look,
    signal,
  }).catch(async (error: unknown) => {
    await pageStore.close().finally(journal.close);
    throw error;
  });
  late.tries = tries;
  const keepings = {
    1: pageKeeping({
      ...common,
      supply: pageSupply(supplyDeps),
      released: look,
      restored: (table) => late.holder.doubt(table),
    }),
    2: tries.keeping,
  } satisfies Keepings;
  const index = createTableIndex();
  return { ...common, journal, tries, keepings, index, drawn, seats, answer, signal };
}

function tableQueries(
  { pageStore, supply, tries, keepings, index, seats, journal }: ConnectedTables,
  late: LateDeps,
  running: TableLaneDeps['running'],
): NodeTables {
  const read: NodeTables['read'] = async (
    table,
    { cid, bytesMax, fetchTimeoutMs = readTimeoutMs },
    signal,
  ) => {
    if (!isCid(cid)) return null;
    if (sameBytes(cid, emptyBlobCid)) return new Uint8Array(0);
    const head = index.store().head(table).get();
    if (head !== null && cidCodec(cid) === rawCodec) {
      // Small logs and refusals are in the page store, but a batch never is.
      const of = { table, adversary: head.adversary };
      const [page] = await supply.pages(of, [{ cid, prefix: null }], { signal, fetchTimeoutMs: 0 });
      if (page != null) return page.length <= bytesMax ? page : null;
    }
    return supply.blob(cid, bytesMax, { signal, fetchTimeoutMs });
  };
  const trieRead = (asked: WantedTrie, signal: AbortSignal) => ({
    ...asked,
    state: index.store(),
    signal,
    fetchTimeoutMs: readTimeoutMs,
  });
  return {
    list: index.list,
    addresses: index.addresses,
    read,
    readPage: keepings[1].readPage,
    openTrie: (asked, signal) => tries.open(trieRead(asked, signal), asked.queries),
    witness: (asked, signal) => tries.answer(trieRead(asked, signal), asked.queries),
    holdings: async (table, signal) => {
      const head = index.store().head(table).get();
      if (head === null) return null;
      const peers = await seats.peers(true);
      const surveyed = { table, head, ask: seats.asker(signal), signal };
      return keepings[formatOf(head)].holdings(surveyed, (key) => peers.has(key));
    },
    lost: (signal) => late.maintenance.lost(signal),
    offer: keepings[1].offer,
    offerWitness: tries.restore,
    health: () => ({ ...late.maintenance.report(), damaged: late.damagedCount }),
    ownParts: (job) => ownPartsOf(running, job),
    eviction: (table) => tries.eviction(table) ?? pageStore.eviction(table),
    journal,
    orderProofs: async (table, number) => late.journalWriter?.orderProofs(table, number) ?? null,
    bytes: (table) => (tries.has(table) ? tries : pageStore).bytes(table),
  };
}

/** Starts the background work, and tells it which tables each final block has changed. */
function chainFollower(
  deps: TableKeepingDeps,
  tables: ConnectedTables,
  late: LateDeps,
  read: NodeTables['read'],
): Pick<TableKeeping, 'restore' | 'start' | 'follow'> {
  const { pageStore, index, drawn, seats, signal } = tables;
  const { holder } = late;
  const keepInputs = inputPinner(deps, index);
  let restored: readonly Uint8Array[] = [];
  return {
    restore: (chain) => {
      late.final = { chain, rules: deps.rules };
      restored = index.restore(chain.map);
      restored.forEach(keepInputs);
    },
    start: (driver, prove) => {
      late.driver = driver;
      late.final = { chain: late.final.chain, rules: driver.state().rules.ledger };
      restored.forEach(holder.look);
      late.journalWriter = startJournalWriter({
        ...tables,
        prove,
        peers: new PeerJournals({ ...deps, signal }),
        readBlob: (table, wanted) => read(table, wanted, signal),
      });
      restored.forEach(late.journalWriter.look);
      restored.forEach(late.journalWriter.fill);
      restored = [];
      late.maintenance = startMaintenance(
        { ...tables, ask: seats.asker(signal) },
        deps.scrubIntervalMs ?? defaultScrubIntervalMs,
      );
    },
    follow: (next) => {
      const before = late.final;
      late.final = next;
      if (!next.rules.features.tables) return;
      drawn.follow(next);
      for (const table of index.follow(next.chain.map)) {
        keepInputs(table);
        holder.look(table);
        late.journalWriter?.look(table);
      }
      late.journalWriter?.tick();
      if (!sameBytes(next.rules.seatSet, before.rules.seatSet))
        for (const { address } of index.list()) holder.look(address);
      holder.tick();
      pageStore.expire(next.chain.header.timeMs - deps.skippedWithin(retiredMs)).catch(deps.failed);
    },
  };
}

/**
 * Gets the log and the patch of a small group in one request, while its certificate becomes final. The
 * writer's outcomes, the journal and the trie then need no round trip for them.
 */
function prefetchOutput(tables: ConnectedTables, { table, value }: CertifiedEffect): void {
  const { supply, index, signal } = tables;
  const result = value && tryDecode(groupResultCodec, value);
  const head = index.store().head(table).get();
  if (result === null || head === null || result.log.bytes > prefetchedLogBytesMax) return;
  const cids = [result.log.cid, patchOf(result)].filter(
    (cid): cid is Uint8Array => cid !== null && isCid(cid) && cidCodec(cid) === rawCodec,
  );
  supply.prefetch({ table, adversary: head.adversary }, cids, signal);
}

export async function openTables(deps: TableKeepingDeps): Promise<TableKeeping> {
  const stopped = new AbortController();
  const late = { damagedCount: 0 } as LateDeps;
  const tables = await connectTables(deps, late, stopped.signal);
  const { pageStore, supply, journal, tries, keepings } = tables;
  late.holder = startHolder({
    ...tables,
    followConversion: conversionFollower(keepings[1], keepings[2]),
    submit: (signed) => void late.driver.take({ kind: 'submitted-transaction', signed }),
    isWaiting: (id) => late.driver.state().pool.transactions.own.has(id),
  });
  const running: TableLaneDeps['running'] = new Set();
  const queries = tableQueries(tables, late, running);
  return {
    ...chainFollower(deps, tables, late, queries.read),
    queries,
    lane: {
      pageStore,
      supply,
      keepings,
      tries,
      wrote: late.holder.look,
      running,
      certificates: new PartCertificates(),
    },
    noteKey: tables.index.noteKey,
    noteCertified: (certified) => {
      tables.drawn.note(certified.table, certified.keys);
      prefetchOutput(tables, certified);
    },
    answer: tables.answer,
    stop: async () => {
      stopped.abort();
      await Promise.all([
        late.holder.stop(),
        tries.drained(),
        late.maintenance?.stopped,
        late.journalWriter?.drained(),
      ]);
    },
    close: () => pageStore.close().finally(journal.close).finally(tries.close),
  };
}
