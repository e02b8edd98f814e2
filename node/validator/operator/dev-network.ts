/** Runs development networks: all validators in this process, or each in a process of its own. */

import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { stringify } from 'smol-toml';
import { concatBytes, hex, sameBytes } from '../../../protocol/bytes.ts';
import { nullIfError } from '../../../protocol/errors.ts';
import {
  type Genesis,
  genesisCodec,
  type NetworkParameters,
  networkId,
} from '../../../protocol/ledger/genesis.ts';
import { devGenesis, devSeatSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import {
  checkpointOf,
  devPolicy,
  formatTrust,
  isDevGenesis,
  parseTrust,
} from '../../../protocol/receipt/trust/trust.ts';
import { defaultRules, hasReleasedSuccessor } from '../../../protocol/versions.ts';
import { abortable } from '../../base/async.ts';
import { defaultSeatCount } from '../../base/defaults.ts';
import { makeFolder, writeSecretOnce, writeWhole } from '../../base/files.ts';
import { type OperatorPaths, operatorPaths } from '../../base/paths.ts';
import { allowedStores, type StoreSettings, storesSchema } from '../../object-store/allowed.ts';
import { originsSchema } from '../api/origins.ts';
import { attestPlugin } from '../attest/attester.ts';
import { peerIdOf } from '../network/peers/dial-peers.ts';
import { withRelays } from '../network/requests/relay.ts';
import {
  devPeerSeed,
  type Embedded,
  seatDirectory,
  startEmbedded,
} from '../runtime/dev-network.ts';
import { parametersFor } from '../runtime/parameters.ts';
import { configSchema, readToml, storesOf } from './config.ts';
import { OperatorError } from './error.ts';
import { adoptGenesis, readGenesis } from './genesis.ts';
import { logHostFindings } from './host-checks.ts';
import { lockKey } from './key-lock.ts';
import { markUnused } from './keys.ts';
import { watchSettings } from './live-settings.ts';
import { failureLines, type Log } from './log.ts';
import { checkUpgrade, followReadiness, writeReady } from './rules-readiness.ts';
import { servers } from './servers.ts';
import { nothingOpened, stopMsMax } from './start.ts';

/** A running development network. */
export type DevNetwork = {
  /** URL of the API of seat 0. */
  readonly api: string;
  /** Rejects if the network cannot continue. */
  readonly failed: Promise<never>;
  readonly stop: () => Promise<void>;
};

/** Starts all seats in this process; seat 0 has an API and metrics. */
export async function startDevTogether(layout: DevLayout, log: Log): Promise<DevNetwork> {
  const { root: directory, genesis, seats } = layout;
  const opened = nothingOpened();
  try {
    // Lock each key as a separate process would, so that a copy of the directory cannot sign
    // concurrently.
    for (const { seat, directory: own } of seats) {
      const seed = concatBytes(devSeatSeed(seat), networkId(genesis));
      const lock = await lockKey(seed, own);
      opened.add('the lock of a key', () => lock.release());
    }
    const network: Embedded = await startEmbedded({
      seats: seats.length,
      faulty: 0,
      fault: null,
      nonce: genesis.nonce,
      readable: [],
      kept: { genesis, directory },
      stores: await allowedStores(layout.stores, directory),
      listen: (seat) => listenAddress(seats[seat]!.ports),
      // A joining node connects to only one seat, but needs the blobs and pages of the others.
      wrap: withRelays,
      attest: (_, seed) => attestPlugin({ genesis, seed, warn: (text) => log.warn(text) }),
    });
    opened.add('the network', () => network.stop());
    await logHostFindings(log);
    const { promise: failed, reject } = Promise.withResolvers<never>();
    failed.catch(() => undefined);
    const file = {
      genesis,
      bytes: genesisCodec.encode(genesis),
      network: networkId(genesis),
      closed: null,
    };
    // As `node start` would, so that the operator's commands accept each seat's directory.
    for (const { paths } of seats)
      await adoptGenesis(paths, { ...file, adopted: existsSync(paths.genesis) });
    for (const [seat, node] of network.nodes.entries()) {
      node.watch(failureLines({ log, node, ended: reject }, { seat }));
      opened.add('the readiness for other rules', followReadiness(node, seats[seat]!.paths, log));
    }
    const first = seats[0]!;
    const config = configSchema.parse({
      network: {},
      api: { port: first.ports.api, origins: layout.origins },
      metrics: { port: first.ports.metrics },
      collections: {},
      blobs: {},
      history: {},
      sandboxes: {},
      fleet: {},
      log: {},
    });
    const parts = {
      node: network.nodes[0]!,
      network: network.hosts[0]!,
      executor: network.executor,
      scratch: network.scratch,
      genesis: { ...file, adopted: true },
      config,
      paths: first.paths,
      log,
    };
    const settings = await watchSettings({ ...parts, gate: null });
    opened.add('the watch of the settings', settings.stop);
    const shared = { ...parts, settings };
    const addresses: string[] = [];
    for (const start of servers) {
      const server = await start(shared);
      opened.add(server.name, () => server.stop());
      addresses.push(server.address);
    }
    const stop = async (): Promise<void> => {
      const failures = await opened.closeAll(stopMsMax);
      if (failures.length > 0) throw failures[0];
    };
    return { api: addresses[0]!, failed, stop };
  } catch (error) {
    await opened.closeAll(stopMsMax);
    throw error;
  }
}

const script = fileURLToPath(new URL(`../../main${extname(import.meta.url)}`, import.meta.url));
/** How long a validator process may take to become ready, and to exit, in milliseconds. */
const readyMsMax = 600_000;
const endMsMax = 25_000;
/** Milliseconds after which a start is reported as slow. */
const slowStartMs = 60_000;
/**
 * The delay before a validator is restarted, in milliseconds. It doubles each time up to `most`, and
 * is reset once the validator has run for `good`.
 */
const restartDelayMs = { first: 500, most: 30_000, good: 60_000 };

/** One validator's process, which is restarted whenever it ends. */
type SeatProcess = { readonly ready: Promise<void>; readonly stop: () => Promise<void> };

/**
 * Starts a process for each seat (`node start`) and restarts any that exit. If the signal is aborted
 * before all are ready, they are stopped.
 * @throws the signal's reason; OperatorError DEV_SEAT_ENDED, DEV_START_TIMEOUT
 */
export async function startDevProcesses(
  layout: DevLayout,
  log: Log,
  signal: AbortSignal,
): Promise<DevNetwork> {
  const processes = layout.seats.map((seat) => keepRunning(seat, layout.genesisFile, log));
  const stop = async (): Promise<void> => {
    await Promise.all(processes.map((seatProcess) => seatProcess.stop()));
  };
  const late = new AbortController();
  const giveUp = (): void =>
    late.abort(new OperatorError({ code: 'DEV_START_TIMEOUT', ms: readyMsMax }));
  const warn = (): void => log.warn('the validators are still starting; this computer may be busy');
  const timers = [setTimeout(warn, slowStartMs), setTimeout(giveUp, readyMsMax)];
  try {
    const allReady = Promise.all(processes.map(({ ready }) => ready));
    await abortable(allReady, AbortSignal.any([signal, late.signal]));
  } catch (error) {
    await stop();
    throw error;
  } finally {
    timers.forEach(clearTimeout);
  }
  const api = `http://127.0.0.1:${layout.seats[0]!.ports.api}`;
  return { api, failed: new Promise<never>(() => undefined), stop };
}

function keepRunning({ seat, directory }: DevSeat, genesisFile: string, log: Log): SeatProcess {
  const { promise: ready, resolve, reject } = Promise.withResolvers<void>();
  ready.catch(() => undefined);
  let stopping = false;
  let child: ChildProcess | null = null;
  let timer: NodeJS.Timeout | null = null;
  let waitMs = restartDelayMs.first;
  let last = 'no error message';
  const start = (): void => {
    const startedAt = Date.now();
    const args = [
      'node',
      'start',
      '--validator',
      '--data-dir',
      directory,
      '--genesis',
      genesisFile,
    ];
    // The IPC channel closes when this process ends, and then the validator stops.
    const started = spawn(process.execPath, [script, ...args], {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    child = started;
    started.stdout!.setEncoding('utf8').on('data', (text: string) => {
      if (text.includes('ready network')) resolve();
    });
    started.stderr!.setEncoding('utf8').on('data', (text: string) => {
      for (const line of text.split('\n')) {
        if (line.startsWith('error ')) last = line.slice('error '.length);
        if (line !== '') log.debug({ seat }, line);
      }
    });
    started.once('exit', (code, signal) => {
      child = null;
      if (stopping) return;
      // A validator that refuses to start would refuse again, so this is reported at once.
      if (code !== null && code !== 0)
        reject(new OperatorError({ code: 'DEV_SEAT_ENDED', seat, exitCode: code, reason: last }));
      if (Date.now() - startedAt > restartDelayMs.good) waitMs = restartDelayMs.first;
      const because = last;
      log.warn({ seat, code, signal, because, againInMs: waitMs }, 'a validator ended');
      timer = setTimeout(start, waitMs);
      waitMs = Math.min(2 * waitMs, restartDelayMs.most);
    });
  };
  start();
  const stop = async (): Promise<void> => {
    stopping = true;
    if (timer !== null) clearTimeout(timer);
    const running = child;
    if (running === null) return;
    const ended = new Promise<void>((done) => running.once('exit', () => done()));
    running.kill('SIGTERM');
    const late = setTimeout(() => running.kill('SIGKILL'), endMsMax);
    await ended;
    clearTimeout(late);
  };
  return { ready, stop };
}

// The files of a development network: one genesis, and a data directory for each seat.

/** The ports of one seat. Each is ten higher than the previous seat's. */
export type SeatPorts = {
  readonly network: number;
  readonly api: number;
  readonly metrics: number;
};

/** The files of a development network. */
export type DevLayout = {
  readonly root: string;
  readonly genesis: Genesis;
  readonly genesisFile: string;
  readonly trustFile: string;
  readonly seats: readonly DevSeat[];
  /** The stores that all seats allow. */
  readonly stores: readonly StoreSettings[];
  /** The setting `api.origins` of all seats. */
  readonly origins: readonly string[];
};

export type DevSeat = {
  readonly seat: number;
  readonly directory: string;
  readonly paths: OperatorPaths;
  readonly ports: SeatPorts;
  /** Its multiaddr with its peer id. */
  readonly address: string;
};

export type DevOptions = {
  readonly root: string;
  /** Null keeps an existing network's number of seats, or uses the default for a new network. */
  readonly seats: number | null;
  readonly defaultSeats?: number;
  readonly nonce: Uint8Array;
  /** Port of seat 0's API; 0 for free ports. */
  readonly apiPort: number;
  /**
   * Overrides for the default parameters of development networks. An existing network keeps its own
   * parameters.
   */
  readonly parameters?: Partial<NetworkParameters>;
  /** Version of the rules for a new network. Defaults to `defaultRules`. */
  readonly rules?: number;
  /** Length of its epochs, from version 2. Defaults to one minute. */
  readonly epochMs?: number;
  /** A file with the `[[stores]]` tables for all seats. */
  readonly storesFile?: string | undefined;
  /** Web origins whose pages may read from the seats. */
  readonly origins?: readonly string[];
};

const portStep = 10;

/**
 * Creates any files that do not exist yet. An existing network is resumed.
 * @throws OperatorError `DEV_OTHER_NETWORK` if a different network exists there
 */
export async function layDevNetwork(options: DevOptions): Promise<DevLayout> {
  const { root } = options;
  const given = options.storesFile === undefined ? [] : await readStores(options.storesFile);
  const origins = checkedOrigins(options.origins ?? []);
  await makeFolder(root);
  const genesisFile = join(root, 'genesis.cbor');
  const trustFile = join(root, 'trust.json');
  const genesis = await loadOrCreateGenesis(genesisFile, options);
  const trust = checkpointOf(genesis, devPolicy);
  // Keep an existing trust file for this network: it may have been renewed or have a different policy.
  const kept = await readFile(trustFile, 'utf8')
    .then(parseTrust)
    .catch(() => null);
  if (kept === null || !sameBytes(kept.network, trust.network))
    await writeWhole(trustFile, formatTrust(trust));
  const seats: DevSeat[] = [];
  for (const seat of genesis.seats.keys()) {
    const directory = seatDirectory(root, seat);
    const paths = await operatorPaths(directory);
    const ports = await portsOf(options.apiPort, seat);
    const address = `${listenAddress(ports)}/p2p/${await peerIdOf(devPeerSeed(seat))}`;
    seats.push({ seat, directory, paths, ports, address });
  }
  const submitters = genesis.accounts.map(({ key }) => hex(key));
  const stores = given.map((store) => ({ submitters, ...store }));
  for (const one of seats) await writeSeat(one, { seats, stores, origins });
  return { root, genesis, genesisFile, trustFile, seats, stores, origins };
}

function checkedOrigins(given: readonly string[]): readonly string[] {
  const read = originsSchema.safeParse(given);
  if (read.success) return read.data;
  const reason = read.error.issues[0]!.message;
  throw new OperatorError({ code: 'CONFIG_VALUE', key: 'api.origins', origin: '--origin', reason });
}

/**
 * Marks all seats as ready for the latest released rules, unless the network started with them.
 * @throws OperatorError `NETWORK_RULES_UNSUPPORTED`
 */
export async function upgradeDevNetwork({ genesis, seats }: DevLayout): Promise<void> {
  if (!hasReleasedSuccessor(genesis.version)) return;
  checkUpgrade(genesis, defaultRules);
  for (const { paths } of seats) await writeReady(paths, defaultRules);
}

/** Other settings in the file are ignored, so that it can be a node's config.toml. */
async function readStores(file: string): Promise<readonly StoreSettings[]> {
  const tables = await readToml(file);
  if (tables?.stores !== undefined) return storesOf(tables.stores, file, storesSchema);
  const reason = tables === null ? 'there is no such file' : 'it has no table [[stores]]';
  throw new OperatorError({ code: 'CONFIG_UNREADABLE', file, reason });
}

/** The address on which a seat listens, as a multiaddr without its peer id. */
export function listenAddress({ network }: SeatPorts): string {
  return `/ip4/127.0.0.1/tcp/${network}`;
}

async function loadOrCreateGenesis(file: string, options: DevOptions): Promise<Genesis> {
  const { seats, nonce } = options;
  const kept = await readGenesis(file).catch(nullIfError(OperatorError, 'GENESIS_NOT_FOUND'));
  if (kept === null) {
    const version = options.rules ?? defaultRules;
    const dev = devGenesis({
      seats: seats ?? options.defaultSeats ?? defaultSeatCount,
      nonce,
      timeMs: Date.now(),
      version,
    });
    const { epochMs } = options;
    const genesis = {
      ...dev,
      parameters: { ...parametersFor(version, dev.seats.length), ...options.parameters },
      ...(epochMs === undefined ? {} : { epochMs }),
    };
    await writeWhole(file, genesisCodec.encode(genesis));
    return genesis;
  }
  const found = kept.genesis.seats.length;
  const wanted = seats ?? found;
  if (!isDevGenesis(kept.genesis) || found !== wanted)
    throw new OperatorError({ code: 'DEV_OTHER_NETWORK', file, found, wanted });
  return kept.genesis;
}

async function portsOf(apiPort: number, seat: number): Promise<SeatPorts> {
  if (apiPort === 0)
    return { network: await freePort(), api: await freePort(), metrics: await freePort() };
  const api = apiPort + seat * portStep;
  return { network: api - 2, api, metrics: api + 1 };
}

/** Below the ephemeral range, where an outgoing connection could take a port while its node is down. */
const freePorts = { first: 10_000, count: 16_000 };
let portCursor = Math.floor(Math.random() * freePorts.count);

/** Returns a free loopback port, a different one on each call. */
export async function freePort(): Promise<number> {
  for (let attempt = 1; ; attempt++) {
    const port = freePorts.first + (portCursor++ % freePorts.count);
    const server = createServer();
    try {
      await new Promise<void>((resolve, reject) => {
        server.once('error', reject).listen(port, '127.0.0.1', () => server.close(() => resolve()));
      });
      return port;
    } catch (error) {
      if (attempt === 100) throw error;
    }
  }
}

/**
 * Writes a seat's keys, which are publicly known, and its settings with the addresses of all other
 * seats.
 */
async function writeSeat(
  { seat, paths, ports }: DevSeat,
  { seats, stores, origins }: Pick<DevLayout, 'seats' | 'stores' | 'origins'>,
): Promise<void> {
  await makeFolder(paths.data);
  await makeFolder(paths.keys);
  await writeSecretOnce(paths.seatKey, `${hex(devSeatSeed(seat))}\n`);
  await markUnused(paths, devSeatSeed(seat));
  await writeSecretOnce(paths.peerKey, `${hex(devPeerSeed(seat))}\n`);
  const peers = seats.filter((other) => other.seat !== seat).map(({ address }) => address);
  const lines = [
    '# Written by anwansi dev at each start.',
    '[network]',
    `listen = ${JSON.stringify([listenAddress(ports)])}`,
    `peers = ${JSON.stringify(peers)}`,
    '[api]',
    `port = ${ports.api}`,
    ...(origins.length === 0 ? [] : [`origins = ${JSON.stringify(origins)}`]),
    '[metrics]',
    `port = ${ports.metrics}`,
    ...(stores.length === 0 ? [] : [stringify({ stores })]),
  ];
  await writeWhole(paths.config, `${lines.join('\n')}\n`);
}
