/**
 * Runs a node as a process: starts its parts in order, and stops them in reverse.
 *
 * The *data directory* (`node/base/paths.ts`) contains everything that a node stores: settings, keys,
 * genesis and database. A node is started as follows:
 *
 * 1. `config.ts` resolves the settings: flags, environment, config.toml, defaults.
 * 2. `genesis.ts` finds the genesis, which identifies the network.
 * 3. The key determines the *role*. A key that holds a seat makes the node a validator, and is locked
 *    (`key-lock.ts`), because two processes with the same key could sign conflicting votes. Otherwise
 *    the node is an observer, which follows the chain and signs nothing. If seats can change, any key
 *    can get a seat while the node runs, so the key is locked too and the node votes as soon as it has
 *    a seat.
 * 4. The sandbox, the network and the node itself start (`runtime/node.ts`).
 * 5. The *servers* start: the HTTP API and the metrics (`servers.ts`).
 *
 * Everything is closed in reverse order, each part within a time limit. The same happens if a later
 * part fails to start.
 */

import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { concatBytes, hex } from '../../../protocol/bytes.ts';
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import { hasEpochs, networkId } from '../../../protocol/ledger/genesis.ts';
import { isDevGenesis } from '../../../protocol/receipt/trust/trust.ts';
import { seatIndex } from '../../../protocol/replica/epoch.ts';
import { withTimeout } from '../../base/async.ts';
import { nativeKeys } from '../../base/crypto.ts';
import { makeFolder, writeWhole } from '../../base/files.ts';
import type { Executor } from '../../base/interfaces.ts';
import type { OperatorPaths } from '../../base/paths.ts';
import { allowedStores } from '../../object-store/allowed.ts';
import { withStores } from '../../object-store/stores.ts';
import { createExecutor } from '../../sandbox/executor/pool.ts';
import { epochOf } from '../api/epoch-view.ts';
import { attestPlugin } from '../attest/attester.ts';
import { createLibp2pNetwork, type KnownPeer, type Libp2pNetwork } from '../network/network.ts';
import { nameRoundMs } from '../network/peers/name-exchange.ts';
import { seatProof } from '../network/peers/seat-peers.ts';
import { withRelays } from '../network/requests/relay.ts';
import { targetOf } from '../network/requests/route.ts';
import type { HistoryOptions } from '../runtime/history.ts';
import type { Membership } from '../runtime/members.ts';
import { blobDirectoryOf, startNode, tableReadableOf } from '../runtime/node.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import type { SnapshotHost } from '../runtime/snapshots/catch-up.ts';
import { threadDeaths } from '../tables/trie/store/kernel-threads.ts';
import { settleArchive } from './archive.ts';
import { membershipOf, watchServedPeers } from './closed-network.ts';
import type { Config } from './config.ts';
import { OperatorError } from './error.ts';
import type { SeatFleet } from './fleet-seat.ts';
import { adoptGenesis, type GenesisFile, genesisOf } from './genesis.ts';
import { logHostFindings } from './host-checks.ts';
import { lockKey } from './key-lock.ts';
import { readKey } from './keys.ts';
import { type LiveSettings, type LiveSettingsDeps, watchSettings } from './live-settings.ts';
import { type Log, networkLines, noticeLines, report } from './log.ts';
import { beginRestore, checkCleanStop, mayHaveLostVotes } from './restore.ts';
import { followReadiness } from './rules-readiness.ts';
import { type SandboxFailures, sandboxFailures } from './sandbox-failures.ts';
import { openSavedPeers } from './saved-peers.ts';
import { keepTrustRenewed, readNodeTrust } from './trust-renewal.ts';

/** Timeout for stopping a node, in milliseconds. */
export const stopMsMax = 20_000;

/**
 * `any`: a validator if the key holds a seat, otherwise an observer. `validator`: refuses to start
 * with a key that neither has a seat nor is waiting for one. `observer`: needs no key, and gets no
 * seat.
 */
export type Role = 'any' | 'validator' | 'observer';

/** The parts of a node that servers use, such as its HTTP API. */
export type ServerDeps = {
  readonly node: AnwansiNode;
  readonly network: Libp2pNetwork;
  readonly executor: Executor;
  /** A folder that the executor may read; deleted when the node stops. */
  readonly scratch: string;
  readonly genesis: GenesisFile;
  readonly config: Config;
  readonly paths: OperatorPaths;
  readonly log: Log;
  readonly fleet?: SeatFleet | null;
  readonly gate?: Membership | null;
  readonly settings: LiveSettings;
  readonly sandboxFailures?: SandboxFailures['counts'];
};

export type RunningServer = {
  readonly name: string;
  /** Its URL, such as `http://127.0.0.1:26922`. */
  readonly address: string;
  readonly stop: () => Promise<void>;
};

/** Starts a server; if that fails, it closes what it opened. */
export type ServerStart = (deps: ServerDeps) => Promise<RunningServer>;

export type ValidatorOptions = {
  readonly paths: OperatorPaths;
  readonly config: Config;
  /** Lets the node apply or report later changes of its settings. */
  readonly reread?: LiveSettingsDeps['reread'];
  /** The genesis file from the command line; null to use the data directory's genesis. */
  readonly genesisFile: string | null;
  readonly role: Role;
  readonly log: Log;
  readonly servers: readonly ServerStart[];
  /** Whether to begin a restore, because the database may lack votes of this key. */
  readonly restore?: boolean;
  /** Whether to close a network that is open. */
  readonly close?: boolean;
  readonly snapshots?: Omit<SnapshotHost, 'trust'>;
};

export type Validator = {
  readonly node: AnwansiNode;
  readonly network: Libp2pNetwork;
  readonly genesis: GenesisFile;
  readonly servers: readonly RunningServer[];
  /** The public key that is waiting to sign again after a restore, or null. */
  readonly restoringKey: Uint8Array | null;
  /** Rejects with the reason if the node cannot continue. */
  readonly failed: Promise<never>;
  /** Stops all parts. @throws the first failure, after all parts were stopped */
  readonly stop: () => Promise<void>;
};

/** Starts a node. If a part fails, the parts already started are closed. @throws ProtocolError */
export async function startValidator(options: ValidatorOptions): Promise<Validator> {
  const opened = nothingOpened();
  try {
    return await startWith(options, opened);
  } catch (error) {
    for (const reason of await opened.closeAll(stopMsMax))
      options.log.warn({ reason }, 'cleanup failed');
    throw error;
  }
}

async function startWith(options: ValidatorOptions, opened: OpenResources): Promise<Validator> {
  const { paths, config, log } = options;
  const found = await genesisOf(paths, options.genesisFile);
  const genesis: GenesisFile = {
    ...found,
    closed: found.closed ?? (options.close ? 'later' : null),
  };
  const locked = await seatHolder(options, genesis, opened);
  const gate = await membershipOf(options, genesis, locked.keys);
  const settings = await watchSettings({ ...options, gate });
  opened.add('the watch of the settings', settings.stop);
  if (options.restore && locked.keys !== null) await beginRestore(paths, genesis.network, log);
  const key = locked.keys?.publicKey ?? null;
  const restoringKey =
    key && (await mayHaveLostVotes(paths, genesis.network, key, log)) ? key : null;
  const holder = restoringKey === null ? locked : observer;
  if (holder.keys !== null && !isDevGenesis(genesis.genesis)) await checkCleanStop(paths.pid);
  const privateKeySeed = await readKey(paths, paths.peerKey);
  const blobs = blobDirectoryOf(paths.data);
  for (const folder of [paths.data, blobs, paths.scratch]) await makeFolder(folder);
  // Use a unique folder: until the store is open, another process may be using this directory.
  const scratch = await mkdtemp(join(paths.scratch, 'run-'));
  opened.add('the scratch folder', () => rm(scratch, { recursive: true, force: true }));
  const stores = await allowedStores(config.stores ?? [], paths.data);
  const onThreadDeath = (reason: string): void =>
    log.warn({ reason }, 'a worker thread for tables has died; the main thread does its work');
  threadDeaths.on('died', onThreadDeath);
  opened.add('the log of threads', () => void threadDeaths.off('died', onThreadDeath));
  const sandboxes = sandboxFailures(log);
  const pool = await createExecutor({
    onFailure: sandboxes.report,
    children: config.sandboxes.count,
    readable: [blobs, scratch],
    tableReadable: await tableReadableOf(paths.data),
  });
  const executor = withStores(pool, { stores, scratch });
  opened.add('the sandbox', () => executor.close());
  await logHostFindings(log);
  const fleet =
    config.fleet.url === undefined
      ? null
      : await (await import('./fleet-seat.ts')).startFleet({ config, paths, executor, log });
  opened.add('the fleet', () => fleet?.close());
  const saved = await openSavedPeers(paths.peers, log);
  opened.add('the addresses of peers', saved.flush);
  const networkOptions = { ...config.network, network: genesis.network, privateKeySeed, saved };
  const direct = await createLibp2pNetwork({ ...networkOptions, gate, log: networkLines(log) });
  const relayed = withRelays(direct);
  const node = await startNode({
    genesis: genesis.genesis,
    seat: holder.seat,
    keys: holder.keys,
    network: relayed,
    executor,
    stores,
    directory: paths.data,
    blobQuotaBytes: config.blobs.quota_bytes,
    blobKeepMs: blobKeepMs(config, genesis),
    archive: await settleArchive(config, paths.data),
    scrubIntervalMs: 1_000 * config.blobs.page_scrub_seconds,
    log: noticeLines(log),
    fleet: fleet?.lanes,
    attest: attestPlugin({
      genesis: genesis.genesis,
      seed: holder.seed,
      accounts: config.network.attest_for,
      warn: (text) => log.warn(text),
    }),
    onFinal: gate?.follow,
    restoringKeys: restoringKey && locked.keys,
    peerProof: seatProof(networkId(genesis.genesis), direct.self, locked.keys),
    ...historyOptions(options, genesis),
  });
  opened.add('the node', () => node.stop());
  if (gate && genesis.genesis.epochMs && epochOf(node).admissions === undefined)
    log.warn(
      'this network was created without --admit, so one member or guest can add a validator; see `anwansi node require-admission --help`',
    );
  const served = gate && watchServedPeers(relayed, node.rules, gate);
  opened.add('the list of guests', () => served?.stop());
  const known = (): readonly KnownPeer[] =>
    served?.addTo(direct.known()) ?? withRoutes(direct.known(), relayed.peers());
  const network = { ...direct, known };
  if (holder.keys !== null && holder.seat === null) {
    const { own, seats } = epochOf(node);
    if (!seats.some(({ key }) => key === own)) lacksSeat(options, holder.keys, genesis.network);
  }
  // The store is open and belongs to this network, so the data directory can adopt the genesis.
  await adoptGenesis(paths, genesis);
  await sweep(paths.scratch, scratch);
  const { promise: failed, reject } = Promise.withResolvers<never>();
  failed.catch(() => undefined);
  const { peers: connected, unreachable } = network;
  const followed = report({ log, node, peers: connected, unreachable, ended: reject });
  opened.add('the log of the node', followed);
  opened.add('the renewal of the trust file', keepTrustRenewed(node, paths.trust, log));
  opened.add('the readiness for other rules', followReadiness(node, paths, log));
  opened.add('the exchange of names', exchangeNames(node, direct, holder.keys, config));

  const servers: RunningServer[] = [];
  const deps = {
    node,
    network,
    executor,
    scratch,
    genesis,
    config,
    paths,
    log,
    fleet,
    gate,
    settings,
    sandboxFailures: sandboxes.counts,
  };
  for (const start of options.servers) {
    const server = await start(deps);
    opened.add(server.name, () => server.stop());
    servers.push(server);
  }
  await writeWhole(paths.pid, `${process.pid}\n`);
  opened.add('the pid file', () => removeOwn(paths.pid));
  const stop = async (): Promise<void> => {
    const failures = await opened.closeAll(stopMsMax);
    for (const reason of failures) log.error({ reason }, 'stopping failed');
    if (failures.length > 0) throw failures[0];
  };
  return { node, network, genesis, servers, restoringKey, failed, stop };
}

export function blobKeepMs({ blobs }: Config, { closed }: GenesisFile): number | undefined {
  const days = blobs.keep_days ?? (closed === 'genesis' ? 1 : undefined);
  return days && days * 24 * 3_600_000;
}

function historyOptions(
  { config: { history }, paths, snapshots }: ValidatorOptions,
  { genesis }: GenesisFile,
): HistoryOptions {
  const trust = () => readNodeTrust(paths.trust, genesis);
  return {
    keepMs: history.keep_days && history.keep_days * 24 * 3_600_000,
    snapshots: history.snapshots ? snapshots && { ...snapshots, trust } : undefined,
  };
}

/** Publishes this validator's name and collects the others. Returns a function that stops it. */
function exchangeNames(
  node: AnwansiNode,
  { validatorNames }: Libp2pNetwork,
  keys: SeatKeys | null,
  config: Config,
): () => void {
  const { validator_name: name = '', validator_url: url = '' } = config.network;
  const round = (): void =>
    void validatorNames.round(node.rules.seats, keys && { keys, name, url });
  const timer = setInterval(round, nameRoundMs).unref();
  round();
  return () => clearInterval(timer);
}

/** Notes, for each peer that is not connected, whether requests still reach it through a relay. */
function withRoutes(known: readonly KnownPeer[], asked: readonly string[]): readonly KnownPeer[] {
  const reached = new Set<string | null>(asked.map(targetOf));
  return known.map((peer) =>
    peer.connected || !reached.has(peer.id)
      ? peer
      : { ...peer, reason: `reached through another peer; directly: ${peer.reason}` },
  );
}

type SeatHolder = {
  readonly seat: number | null;
  readonly keys: SeatKeys | null;
  readonly seed: Uint8Array | null;
};

const observer: SeatHolder = { seat: null, keys: null, seed: null };

/** The seat that the genesis gives to this process, and its locked keys; null for an observer. */
async function seatHolder(
  { paths, role, log }: ValidatorOptions,
  { genesis, network, adopted }: GenesisFile,
  opened: OpenResources,
): Promise<SeatHolder> {
  if (isDevGenesis(genesis))
    log.warn(
      'development network: its keys are public, so its receipts do not prove who signed them',
    );
  if (role === 'observer') {
    log.info({ network: hex(network) }, 'following as an observer, as asked');
    return observer;
  }
  const seed = await readKey(paths, paths.seatKey);
  const keys = nativeKeys(seed);
  const seat = seatIndex(genesis.seats, keys);
  // If seats can change, only a stored chain can show a seat that is not in the genesis.
  if (seat === null && (!hasEpochs({ genesis }) || (role === 'validator' && !adopted))) {
    lacksSeat({ role, log }, keys, network);
    return observer;
  }
  // The lock covers key and network, because the same key may be used in different networks.
  const lock = await lockKey(concatBytes(seed, network), paths.data);
  opened.add('the lock of the key', () => lock.release());
  if (lock.unseen !== null)
    log.warn(
      { reason: lock.unseen },
      'the key folder cannot be locked: another container with the same keys would not be detected',
    );
  return { seat, keys, seed };
}

/** @throws OperatorError KEY_NOT_SEATED if the operator has asked for a validator */
function lacksSeat(
  { role, log }: Pick<ValidatorOptions, 'role' | 'log'>,
  { publicKey }: SeatKeys,
  network: Uint8Array,
): void {
  const facts = { publicKey: hex(publicKey), network: hex(network) };
  if (role === 'validator') throw new OperatorError({ code: 'KEY_NOT_SEATED', ...facts });
  log.warn(facts, 'following as an observer: the key holds no seat in this network');
}

/** Removes the scratch folders of earlier processes. */
async function sweep(folder: string, own: string): Promise<void> {
  for (const name of await readdir(folder)) {
    const path = join(folder, name);
    if (path !== own) await rm(path, { recursive: true, force: true });
  }
}

/** Removes the pid file, unless another process has replaced it. */
async function removeOwn(file: string): Promise<void> {
  const text = await readFile(file, 'utf8').catch(() => '');
  if (text.trim() === String(process.pid)) await rm(file, { force: true });
}

// The open parts of a process, closed in reverse order within a time limit.

/** Minimum time for closing one part, in milliseconds, even after the time limit. */
const partMsMin = 500;

type OpenResource = { readonly part: string; readonly close: () => Promise<void> | void };

/** The parts that are open. */
export type OpenResources = {
  readonly add: (part: string, close: () => Promise<void> | void) => void;
  /**
   * Closes all parts, last one first. Further calls return the same result. A part that fails or
   * hangs does not prevent closing the others.
   * @returns The failures, in order.
   */
  readonly closeAll: (msMax: number) => Promise<readonly unknown[]>;
};

export function nothingOpened(): OpenResources {
  const resources: OpenResource[] = [];
  let closing: Promise<readonly unknown[]> | null = null;
  return {
    add: (part, close) => void resources.push({ part, close }),
    closeAll: (msMax) => (closing ??= closeEach(resources, msMax)),
  };
}

async function closeEach(resources: OpenResource[], msMax: number): Promise<readonly unknown[]> {
  const end = performance.now() + msMax;
  const failures: unknown[] = [];
  for (let next = resources.pop(); next !== undefined; next = resources.pop()) {
    const ms = Math.max(partMsMin, Math.round(end - performance.now()));
    const { part, close } = next;
    try {
      await withTimeout(Promise.resolve(close()), ms, () => {
        throw new OperatorError({ code: 'NODE_STOP_TIMEOUT', part, ms });
      });
    } catch (error) {
      failures.push(error);
    }
  }
  return failures;
}
