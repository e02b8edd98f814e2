/** Opens the resources that a node needs before it runs: store, blobs and network. */

import { join } from 'node:path';
import { type Hex, hex } from '../../../protocol/bytes.ts';
import type { Certificate } from '../../../protocol/consensus/message.ts';
import type { Signer } from '../../../protocol/crypto/signature.ts';
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import type { SignedJob } from '../../../protocol/job/job.ts';
import { type ChainState, type LedgerRules, ledgerRules } from '../../../protocol/ledger/chain.ts';
import { contractsOf } from '../../../protocol/ledger/contract-calls.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { recent } from '../../../protocol/lru.ts';
import { type Cid, formatCid } from '../../../protocol/merkle/cid.ts';
import { programBytesMax } from '../../../protocol/params.ts';
import type { Duty, Notice } from '../../../protocol/replica/effect.ts';
import type { LaneOutcome } from '../../../protocol/replica/input.ts';
import { nativeSuite, rememberingSuite } from '../../base/crypto.ts';
import { makeFolder } from '../../base/folders.ts';
import type { Executor, Network, Store, StoreChange } from '../../base/interfaces.ts';
import type { StoreAccess } from '../../object-store/allowed.ts';
import { kernelPath } from '../../sandbox/trie/kernel.ts';
import type { Fleet } from '../fleet/fleet.ts';
import { type BlobFetch, fetchBlob } from '../network/fetch/blob-fetch.ts';
import { peersFrom } from '../network/fetch/peer-choice.ts';
import { type PeerSeats, peerKeys, peerSeats } from '../network/peers/seat-peers.ts';
import { type Blobs, openBlobStore } from '../storage/blobs/blobs.ts';
import { type KeptOutputs, openKeptOutputs } from '../storage/blobs/kept-outputs.ts';
import { type JobPins, jobPins } from '../storage/blobs/retention.ts';
import { type AdminLog, createAdminLog } from '../storage/chain/admin-log.ts';
import { readHeaderHash } from '../storage/chain/history.ts';
import { JumpLog } from '../storage/chain/jump-log.ts';
import { type LaneJournals, openJournals } from '../storage/lane-journal.ts';
import { openLevelStore } from '../storage/level.ts';
import { type BatchGate, createBatchGate } from '../tables/batch-gate.ts';
import { openTables, type TableKeeping } from '../tables/tables.ts';
import type { TrieLimits } from '../tables/trie/tries.ts';
import { type DamageWatch, watchDamage } from './damage.ts';
import type { KeptSecondEnd } from './expiry.ts';
import { type HistoryOptions, type NodeHistory, nodeHistory } from './history.ts';
import { createJobData, type JobData, type SweepHost, withRecordedUses } from './job-data.ts';
import type { LaneDeps } from './lanes/execute.ts';
import { laneFetches } from './lanes/fetches.ts';
import { type JobPlaces, jobPlaces } from './lanes/item-locations.ts';
import { createMachineIndex, type MachineIndex } from './machines/catalog.ts';
import { type KeptPrograms, keepPrograms } from './machines/programs.ts';
import type {
  AnwansiNode,
  Attester,
  NodeEvent,
  NodeFailure,
  UnknownVote,
} from './node-interface.ts';
import { type FaultName, faultyNetwork } from './simulated-faults.ts';
import { createSeatClocks, type SeatClocks } from './stats/clocks.ts';
import { createDissentCounter, type DissentCounter } from './stats/dissent.ts';
import { createTurnCounter, type TurnCounter } from './stats/lane-turns.ts';
import { createTransitionCosts, type TransitionCosts } from './stats/transition-costs.ts';
import { createTransactionBook, type TransactionTracker } from './transactions.ts';

/** Maximum number of jobs whose first sender is remembered. */
const originCountMax = 4_096;
/** Maximum number of our lane results that are pinned for peers. */
const keptResultCountMax = 2_048;

/** Fraction of the quota that job outputs may use. */
const outputShare = 1 / 2;
/** Size limit for replaced table versions, as a fraction of the quota. */
const retiredShare = 1 / 4;
/** The same for the journals of tables. */
export const journalShare = 1 / 4;

// Nodes of one process share this cache of verified signatures.
export const suite = rememberingSuite(nativeSuite);

export type NodeOptions = HistoryOptions & {
  /** Set if the node runs without its keys until a restore has finished. They sign only reports (Y54). */
  readonly restoringKeys?: Signer | null;
  /** Proves our seat to peers (W74), even while the node runs without its keys. */
  readonly peerProof?: Uint8Array;
  /** Gets the stored final chain before the network starts, and then each new one. */
  readonly onFinal?: ((chain: ChainState) => void) | undefined;
  readonly genesis: Genesis;
  /** The seat, and its keys; null for an observer. */
  readonly seat: number | null;
  readonly keys: SeatKeys | null;
  readonly network: Network;
  readonly executor: Executor;
  /** The stores that jobs may use. The executor fetches items from them (`withStores`). */
  readonly stores?: readonly StoreAccess[] | undefined;
  /** The node's data directory. */
  readonly directory: string;
  readonly blobQuotaBytes: number;
  /** How long the data of a job is kept after it ends. Default: until the space is needed. */
  readonly blobKeepMs?: number | undefined;
  /** Makes the node keep the journals of tables forever, and uploaded batches for `batchKeepMs` if that is set. */
  readonly archive?: { readonly batchKeepMs?: number | undefined } | undefined;
  /** The pause between two checks of all table pages on the disk. */
  readonly scrubIntervalMs?: number;
  /** For tests of tables in format 2. */
  readonly trieLimits?: TrieLimits;
  /** Set if the node's whole network runs in one process, with one client and one executor. */
  readonly embedded?: EmbeddedSeat | undefined;
  readonly fault?: FaultName | null;
  /** Whether to skip the checks of the programs' laws. */
  readonly unchecked?: boolean;
  readonly log?: (notice: Notice) => void;
  /** Set if the seat has a fleet. */
  readonly fleet?: ((deps: NodeDeps) => FleetLanes) | undefined;
  readonly attest?: AttestPlugin | undefined;
};

/** Attestations need the verifier, which is in a higher layer. */
export type AttestPlugin = {
  /** What to store together with new final blocks. `chains` starts with the previous final chain. */
  readonly changes: (chains: readonly ChainState[]) => readonly StoreChange[];
  readonly start: (deps: NodeDeps, node: AnwansiNode) => Attester;
};

/** How the lanes of a seat reach its fleet. */
export type FleetLanes = Pick<Fleet, 'clearCaches' | 'areCachesClear'> & {
  readonly lane: (duty: Duty) => LaneDeps;
  readonly finished: (key: string, outcome: LaneOutcome) => void;
  readonly stop: () => Promise<void>;
};

/** What a node may rely on because its whole network is in this process. */
export type EmbeddedSeat = {
  /** The blob stores of the other nodes that answer requests. */
  readonly neighbours: () => readonly Blobs[];
  /** Whether the node's directory is deleted when the process ends. */
  readonly isTemporary: boolean;
};

/** Fraction of an embedded node's quota that uploads may use. The rest is for results. */
const embeddedUploadShare = 0.95;

/** Directory of a node's blobs, which the executor must be able to read. */
export function blobDirectoryOf(directory: string): string {
  return join(directory, 'blobs');
}

/** Creates the folders that the sandboxes of tables must be able to read, and returns all such paths. */
export async function tableReadableOf(directory: string): Promise<readonly string[]> {
  const folders = [blobDirectoryOf(directory), join(directory, 'tables', 'tries')];
  for (const folder of folders) await makeFolder(folder);
  return [...folders, kernelPath];
}

/** The parts of a node. */
export type NodeDeps = {
  readonly options: NodeOptions;
  readonly rules: LedgerRules;
  readonly store: Store;
  readonly damage: DamageWatch;
  readonly history: NodeHistory;
  readonly blobs: Blobs;
  readonly jobData: JobData;
  fleet?: FleetLanes | undefined;
  attester?: Attester | undefined;
  /** The open jobs of the last final block. */
  openJobs: ReadonlySet<Hex>;
  readonly journals: LaneJournals;
  readonly outputs: KeptOutputs;
  readonly network: Network;
  readonly peerSeats: PeerSeats;
  readonly listeners: Set<(event: NodeEvent) => void>;
  /** When each seat of this epoch was last heard from, in milliseconds since 1970. */
  lastHeard: Map<number, number>;
  clocks: SeatClocks;
  /** Jobs submitted here that are neither ordered nor expired, by id. */
  readonly pending: Map<string, SignedJob>;
  readonly transactions: TransactionTracker;
  /** Recent final states for expiry proofs, oldest first. */
  readonly secondEnds: KeptSecondEnd[];
  readonly machines: MachineIndex;
  readonly dissent: DissentCounter;
  readonly turns: TurnCounter;
  readonly adminLog: AdminLog;
  readonly transitionCosts: TransitionCosts;
  readonly programs: KeptPrograms;
  readonly tables: TableKeeping;
  readonly jumps: JumpLog;
  readonly batches: BatchGate;
  readonly places: JobPlaces;
  /** Protects the inputs of jobs that were submitted here from eviction. */
  readonly pins: JobPins;
  /** The final chain that is completely stored; null before the first. */
  stored: { readonly chain: ChainState; readonly certificate: Certificate } | null;
  /** The error that stopped the node; null while it runs. */
  failure: NodeFailure | null;
  /** The latest received vote by our seat that is not in the store; null if there was none. */
  unknownVote: UnknownVote | null;
  /** Results of our lanes that are pinned for peers, oldest first. */
  results: { readonly job: Hex; readonly cid: Uint8Array }[];
  /** The peer that first announced a job, which most likely has its program and items. */
  readonly origin: (job: Uint8Array) => string | null;
  readonly learnOrigin: (job: Uint8Array, peer: string) => void;
};

/** Opens store and blobs; closes what was opened if the rest fails. */
export async function openDeps(options: NodeOptions): Promise<NodeDeps> {
  const { genesis, directory, keys, embedded, blobQuotaBytes: quotaBytes } = options;
  const rules = ledgerRules(genesis, suite, contractsOf(genesis));
  const database = await openLevelStore({
    directory: storeDirectoryOf(directory),
    network: rules.network,
  });
  const damage = watchDamage({ store: database, rules, network: options.network });
  const { store } = damage;
  const blobs = await openBlobStore({
    damaged: damage.noteBlob,
    directory: blobDirectoryOf(directory),
    quotaBytes,
    uploadShare: embedded && embeddedUploadShare,
    isTemporary: embedded?.isTemporary,
  }).catch(async (error: unknown) => {
    await store.close();
    throw error;
  });
  const network =
    keys === null
      ? options.network
      : faultyNetwork(options.network, options.fault ?? null, rules, keys);
  const origins = recent<string>(originCountMax);
  const origin = (job: Uint8Array): string | null => origins.get(hex(job)) ?? null;
  const programs = keepPrograms(blobs, (cid, signal) =>
    fetch({ network, blobs }, cid, programBytesMax, signal, {
      absentMsMax: 2_000,
      stalledMsMax: 30_000,
    }),
  );
  const listeners: NodeDeps['listeners'] = new Set();
  let deps: NodeDeps | undefined;
  const outputs = await openKeptOutputs({
    directory: join(directory, 'outputs'),
    blobs,
    bytesMax: quotaBytes * outputShare,
    isOpen: (job) => deps?.openJobs.has(job) ?? false,
  });
  const failed = (reason: unknown): void =>
    tell({ listeners, options }, { kind: 'failed', reason, fatal: false });
  const jumps = new JumpLog(store);
  const tables = await openTables({
    skippedWithin: jumps.skippedWithin,
    directory: join(directory, 'tables'),
    retiredBytesMax: quotaBytes * retiredShare,
    journal: {
      directory: join(directory, 'journal'),
      bytesMax: quotaBytes * journalShare,
      isArchive: options.archive !== undefined,
      batchMs: options.archive ? options.archive.batchKeepMs : options.blobKeepMs,
    },
    noteFolder: damage.noteFolder,
    scrubIntervalMs: options.scrubIntervalMs,
    trieLimits: options.trieLimits,
    peerProof: options.peerProof,
    rules,
    blockHash: (height) => readHeaderHash(store, height),
    keys,
    network,
    blobs,
    programs,
    failed,
    fetchBlob: (cid, bytesMax, { signal, fetchTimeoutMs }) =>
      fetch({ network, blobs }, cid, bytesMax, signal, { absentMsMax: fetchTimeoutMs }),
  }).catch(async (error: unknown) => {
    await store.close();
    throw error;
  });
  const adminLog = createAdminLog(store);
  deps = {
    options,
    rules,
    store,
    damage,
    blobs,
    network,
    listeners,
    origin,
    outputs,
    tables,
    jumps,
    jobData: createJobData(store, blobs),
    openJobs: new Set(),
    history: nodeHistory({ store, adminLog, rules, network }, options),
    journals: await openJournals({ directory: join(directory, 'lanes') }),
    peerSeats: peerSeats(peerKeys(network, rules)),
    lastHeard: new Map(),
    clocks: createSeatClocks(options.seat),
    pending: new Map(),
    transactions: createTransactionBook(),
    secondEnds: [],
    programs,
    batches: createBatchGate({
      blobs,
      fetch: ({ cid, bytesMax }, first, signal) =>
        fetch({ network, blobs }, cid, bytesMax, signal, { first, absentMsMax: 1_000 }),
    }),
    places: jobPlaces(store, network, failed),
    machines: createMachineIndex(programs.replace),
    dissent: createDissentCounter(rules),
    turns: createTurnCounter(rules, keys?.publicKey ?? null),
    adminLog,
    transitionCosts: createTransitionCosts(),
    pins: jobPins(blobs),
    stored: null,
    failure: null,
    unknownVote: null,
    results: [],
    learnOrigin: (job, peer) => {
      if (origins.get(hex(job)) === undefined) origins.set(hex(job), peer);
    },
  };
  return deps;
}

/** Directory of a node's database. */
export function storeDirectoryOf(directory: string): string {
  return join(directory, 'store');
}

/** Notifies all listeners. */
export function tell(
  { listeners, options }: Pick<NodeDeps, 'listeners' | 'options'>,
  event: NodeEvent,
): void {
  for (const listener of listeners)
    try {
      listener(event);
    } catch (reason) {
      // An error in a listener must not stop the node.
      options.log?.({ kind: 'watcher-failed', reason: String(reason) });
    }
}

/** What the execution of a lane needs from this node. */
export function laneDeps(deps: NodeDeps, duty: Duty): LaneDeps {
  const { options, blobs } = deps;
  const origin = deps.origin(duty.job);
  const lane: LaneDeps = {
    blobs,
    neighbours: options.embedded?.neighbours() ?? [],
    journal: options.embedded?.isTemporary ? undefined : deps.journals.of(duty),
    executor: options.executor,
    places: { jobs: deps.places, stores: options.stores ?? [] },
    ...laneFetches({ ...deps, origin, ownKey: options.keys?.publicKey }, duty),
    progress: (_, items) =>
      tell(deps, { kind: 'progress', job: hex(duty.job), seat: duty.seat, items }),
    keep: (cid) => keepResult(deps, hex(duty.job), cid),
    outputs: deps.outputs,
    tables: deps.tables.lane,
    lie: options.fault === 'wrong-result',
    refused: options.unchecked
      ? null
      : (program) => tell(deps, { kind: 'law', program: formatCid(program as Cid) }),
  };
  // Tables and machines pin what they need.
  if (duty.task !== undefined) return lane;
  return withRecordedUses(lane, deps.jobData, {
    kind: 'job',
    id: duty.job,
    submitter: duty.signed.job.submitter,
  });
}

/** Pins a lane's result, and releases the oldest one if there are too many. */
function keepResult({ blobs, results }: NodeDeps, job: Hex, cid: Uint8Array): void {
  blobs.pin(cid);
  results.push({ job, cid });
  const oldest = results.length > keptResultCountMax ? results.shift() : undefined;
  if (oldest !== undefined) blobs.release(oldest.cid);
}

type FetchOptions = Pick<BlobFetch, 'absentMsMax' | 'stalledMsMax'> & {
  readonly first?: string | null;
};

/** Fetches a blob from peers, trying `first` first. */
export function fetch(
  { network, blobs }: Pick<NodeDeps, 'network' | 'blobs'>,
  cid: Uint8Array,
  bytesMax: number,
  signal: AbortSignal,
  { first = null, ...limits }: FetchOptions = {},
): Promise<void> {
  const peers = (): readonly string[] => peersFrom(network, first);
  return fetchBlob({ network, store: blobs, cid, bytesMax, peers, signal, ...limits });
}

/** Whether a job is open, or was submitted here and may still be ordered. */
export function isJobActive({ openJobs, pending }: NodeDeps, job: Hex): boolean {
  return openJobs.has(job) || pending.has(job);
}

/** What the deletion of jobs' data needs from this node. */
export function sweepHost(deps: NodeDeps): SweepHost {
  return {
    keepMs: deps.options.blobKeepMs,
    isOpen: (job) => isJobActive(deps, job),
    release: async (jobs) => {
      for (const { job, cid } of deps.results) if (jobs.has(job)) deps.blobs.release(cid);
      deps.results = deps.results.filter(({ job }) => !jobs.has(job));
      await deps.outputs.prune([...jobs]);
      await deps.journals.remove((job) => jobs.has(job));
      await deps.pins.drop(jobs);
    },
    expired: () => deps.fleet?.clearCaches(),
    failed: (reason) => tell(deps, { kind: 'failed', reason, fatal: false }),
  };
}
