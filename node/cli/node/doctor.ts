/** Diagnoses a node from the outside: its API, ports, disk and key lock. */

import { access, constants } from 'node:fs/promises';
import { BlockList, isIP, isIPv6 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { concatBytes, unhex } from '../../../protocol/bytes.ts';
import { nullIfError, ProtocolError } from '../../../protocol/errors.ts';
import { guardPicosecondsPerFuel } from '../../../protocol/params.ts';
import { catchUpText } from '../../api-schema/catch-up-text.ts';
import { codeEntry } from '../../base/codes.ts';
import { isThisMachine } from '../../base/loopback.ts';
import { type OperatorPaths, operatorPaths } from '../../base/paths.ts';
import { systemCode, systemReason } from '../../base/system-error.ts';
import { seatsText } from '../../base/text.ts';
import { nullIfFailed } from '../../client/http/error.ts';
import {
  type Client,
  createClient,
  type Finding,
  type Health,
  type Status,
} from '../../client/http/http.ts';
import { createExecutor } from '../../sandbox/executor/pool.ts';
import { engineReport } from '../../sandbox/executor/self-test.ts';
import {
  diskRemedy,
  freeBytes,
  freeBytesAdvised,
  freeBytesMin,
} from '../../validator/operator/disk-space.ts';
import { OperatorError } from '../../validator/operator/error.ts';
import { genesisOf } from '../../validator/operator/genesis.ts';
import { hostFindings } from '../../validator/operator/host-checks.ts';
import { lockKey } from '../../validator/operator/key-lock.ts';
import { readKey } from '../../validator/operator/keys.ts';
import { ownHosts, settingsOf, settledTokenFile } from '../../validator/operator/local-settings.ts';
import { acceptsConnections, type TcpEndpoint } from '../../validator/operator/port-probe.ts';
import { accountFindings } from './doctor-accounts.ts';

export type DoctorOptions = {
  /** Data directory of the node; null to skip its disk and key. */
  readonly directory: string | null;
  /** The peer port; null to take it from the running node or its settings. */
  readonly port: number | null;
  /** An account whose balance is checked. */
  readonly account?: Uint8Array | null;
  /** Environment variables with settings of the node. */
  readonly environment: Readonly<Record<string, string | undefined>>;
};

/** Milliseconds by which this clock may lag the last block. Voters use the same tolerance. */
const aheadMsMax = 1_000;
/** Milliseconds after which the last block counts as old. */
const oldMs = 60_000;
/** Timeout for connecting to a port, in milliseconds. */
const portMs = 2_000;

const expelled: Finding = {
  name: 'seat',
  state: 'warning',
  cause: 'this node was expelled by a vote of the validators',
  consequence: 'A closed network refuses it, so the network looks halted from here.',
  remedy: 'Stop the node. To return, ask the validators to admit new keys.',
};

/** Runs all checks and returns their findings in display order. Never throws. */
export async function diagnose(
  client: Client,
  options: DoctorOptions,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const { directory } = options;
  const asked = await Promise.allSettled([client.status({ signal }), client.health({ signal })]);
  signal.throwIfAborted();
  const [status, health] = asked;
  const alive = status.status === 'fulfilled';
  const epoch = alive ? await client.epoch({ signal }).catch(nullIfFailed(signal)) : null;
  const isExpelled = epoch?.motions?.expelled.includes(epoch.own ?? '');
  const local = isThisMachine(new URL(client.url).hostname);
  const lock = directory === null ? null : await keyLock(directory, alive ? status.value : null);
  return [
    alive ? answers(client, status.value) : silent(client, status.reason, lock),
    ...(isExpelled ? [expelled] : []),
    ...(alive ? await token(client, options, signal) : []),
    ...(alive ? [clock(status.value, Date.now()), quorum(status.value), peers(status.value)] : []),
    ...(alive ? reach(status.value) : []),
    ...(local ? [...(await ports(options, alive ? status.value : null)), await engine()] : []),
    // A running node reports its own findings, which differ if it is in a container.
    ...(local && health.status === 'rejected' ? await hostFindings() : []),
    ...(directory === null ? [] : [await disk(directory)]),
    ...(lock === null ? [] : [lock.finding]),
    ...(alive
      ? ((await accountFindings(client, options.account ?? null, signal).catch(
          nullIfFailed(signal),
        )) ?? [])
      : []),
    ...(health.status === 'fulfilled' ? ofNode(health.value) : []),
  ];
}

/** The node's own findings, with names that distinguish them from local checks. */
function ofNode({ findings }: Health): readonly Finding[] {
  return findings.map((finding) => ({ ...finding, name: `node ${finding.name}` }));
}

function ok(name: string, cause: string): Finding {
  return { name, state: 'ok', cause, consequence: 'None.', remedy: 'Nothing to do.' };
}

/** The catalog's remedy for an error that has a code. */
function remedyOf(error: unknown): string | undefined {
  return error instanceof ProtocolError ? codeEntry(error.code)?.remedy : undefined;
}

function answers({ url }: Client, { software }: Status): Finding {
  return ok('api', `${software} answers at ${url}`);
}

function silent({ url }: Client, reason: unknown, lock: Lock | null): Finding {
  if (reason instanceof ProtocolError && reason.code === 'API_UNAUTHORIZED')
    return {
      name: 'api',
      state: 'failed',
      cause: `the node at ${url} requires a token, which is missing or wrong`,
      consequence: 'The node is running, but its health cannot be checked.',
      remedy: 'Name its data directory with --data-dir, or its token with --token-file.',
    };
  const failed = { name: 'api', state: 'failed', cause: (reason as Error).message } as const;
  if (lock?.isOwn)
    return {
      ...failed,
      consequence: 'A node runs on this data directory, but is not reachable at this address.',
      remedy: 'Give the address that it printed when it started (`api`): --api URL.',
    };
  return {
    ...failed,
    consequence: 'Jobs cannot be submitted here, and the node’s health cannot be checked.',
    remedy:
      remedyOf(reason) ?? `Start the node, or give its address if it is not ${url}: --api URL.`,
  };
}

/** If the settings open the API to other machines, checks that the node requires its token. */
async function token(
  { url }: Client,
  { directory, environment }: DoctorOptions,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const file = await settledTokenFile(url, directory, environment).catch(() => null);
  if (file === null) return [];
  const stranger = createClient({
    url,
    token: 'wrong'.repeat(8),
    allowHttpToken: true,
    retries: 0,
  });
  const isOpen = await stranger.status({ signal }).then(
    () => true,
    () => false,
  );
  if (!isOpen) return [ok('token', `the API asks for the token in ${file}`)];
  return [
    {
      name: 'token',
      state: 'failed',
      cause: 'the settings require an API token, but the running node does not ask for one',
      consequence:
        'Anyone who reaches it, for example through a proxy, can read all jobs and fill its disk.',
      remedy: 'Start the node again, with this version.',
    },
  ];
}

function clock(status: Status, now: number): Finding {
  const aheadMs = status.final.timeMs - now;
  if (aheadMs > aheadMsMax)
    return {
      name: 'clock',
      state: 'failed',
      cause: `the last final block is ${aheadMs} ms ahead of the clock of this machine`,
      consequence: 'A validator with this clock votes too late, and its jobs look old.',
      remedy: 'Set the clock: `timedatectl set-ntp true`, or use this system’s time service.',
    };
  if (status.catchUp !== undefined)
    return {
      name: 'clock',
      state: 'warning',
      cause: catchUpText(status.catchUp),
      consequence:
        'New jobs and transactions wait, except on a development network, so that they get the right date.',
      remedy:
        'Keep the nodes running. This is normal after a late first start or an outage, and it is slower while jobs are open.',
    };
  if (-aheadMs > oldMs)
    return {
      name: 'clock',
      state: 'warning',
      cause: `the last final block is ${Math.round(-aheadMs / 1_000)} s old by this clock`,
      consequence: 'Either nothing becomes final, or the clock of this machine is fast.',
      remedy: 'Compare the clock with another one; if it is right, see quorum and sync.',
    };
  return ok('clock', `the last final block is ${Math.max(0, -aheadMs)} ms old by this clock`);
}

function quorum({ heard, quorum: needed, seats }: Status): Finding {
  const missing = Array.from({ length: Math.min(seats, 4_096) }, (_, seat) => seat).filter(
    (seat) => !heard.includes(seat),
  );
  const names = seatsText(missing);
  if (heard.length < needed)
    return {
      name: 'quorum',
      state: 'failed',
      cause: `${heard.length} of ${seats} seats are online, ${needed} are needed; missing ${names}`,
      consequence: 'The network is halted until more validators are online.',
      remedy: 'Ask their operators; if all are up, this node is cut off: see peers and ports.',
    };
  if (missing.length > 0 && heard.length === needed)
    return {
      name: 'quorum',
      state: 'warning',
      cause: `${heard.length} of ${seats} seats are online, with none to spare; missing ${names}`,
      consequence: 'The network will halt if one more validator goes offline.',
      remedy:
        'Check that the missing validators are running, or are being restored. An expelled one needs a replacement.',
    };
  return ok('quorum', `${heard.length} of ${seats} seats are online, ${needed} are needed`);
}

function peers({ peers: connected, seats }: Status): Finding {
  if (connected > 0 || seats === 0) return ok('peers', `${connected} peers are connected`);
  return {
    name: 'peers',
    state: 'failed',
    cause: 'no peer is connected',
    consequence: 'The node cannot receive blocks or forward jobs.',
    remedy: 'Add peers (network.peers in config.toml), and allow their port in the firewall.',
  };
}

/** Reports who can dial the node, judging by its addresses. Empty if they are all loopback. */
function reach({ addresses }: Status): readonly Finding[] {
  const outer = addresses.flatMap(endpointOf).filter(({ host }) => !isLoopback(host));
  if (outer.length === 0) return [];
  const open = outer.find(({ host }) => !privateRanges.check(host, isIPv6(host) ? 'ipv6' : 'ipv4'));
  const { host, port } = open ?? outer[0]!;
  const cause =
    open === undefined
      ? `${host} is private: the node takes part through the peers that it dials; for peers of ` +
        'other networks to dial in, forward a port and --announce it'
      : `peers dial port ${port} of ${host}; test that from outside: \`nc -z ${host} ${port}\``;
  return [ok('address', cause)];
}

/** Address ranges that are not routed on the internet, including carrier-grade NAT. */
const privateRanges = new BlockList();
for (const range of [
  '10.0.0.0/8',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '100.64.0.0/10',
  '169.254.0.0/16',
  'fc00::/7',
  'fe80::/10',
]) {
  const [front, bits] = range.split('/') as [string, string];
  privateRanges.addSubnet(front, Number(bits), isIPv6(front) ? 'ipv6' : 'ipv4');
}

/** Checks that a sandbox starts on this machine and that its engine passes the self-test. */
async function engine(): Promise<Finding> {
  try {
    const executor = await createExecutor({ children: 1, readable: [] });
    await executor.close();
    const { picosecondsPerFuel } = (await engineReport())!;
    const percent = Math.ceil((100 * picosecondsPerFuel) / Number(guardPicosecondsPerFuel));
    return ok(
      'engine',
      `Node ${process.version} runs programs as specified and fast enough; the slowest instruction needs ${percent}% of the time allowed`,
    );
  } catch (error) {
    return {
      name: 'engine',
      state: 'failed',
      cause: (error as Error).message,
      consequence:
        'A node will not start here, because its results could differ from those of others.',
      remedy: remedyOf(error) ?? 'Start the node with -v for details.',
    };
  }
}

/** Checks that the peer port accepts connections if, and only if, a node is running. */
async function ports(
  { directory, port, environment }: DoctorOptions,
  status: Status | null,
): Promise<readonly Finding[]> {
  if (port !== null) return [await listening({ host: '127.0.0.1', port }, status !== null)];
  if (status === null) return settledPorts(directory, environment);
  // Announced addresses are not tested, because many routers do not forward connections from inside.
  const endpoints = endpointsOf(status.addresses.filter(isOfThisMachine));
  if (endpoints.length > 0)
    return Promise.all(endpoints.map((endpoint) => listening(endpoint, true)));
  return [
    {
      name: 'ports',
      state: 'warning',
      cause: 'the node is not listening for peers',
      consequence: 'Peers cannot connect to this node; it has only outbound connections.',
      remedy: 'See network.listen in its config.toml, or --listen, and start it again.',
    },
  ];
}

/** Checks that the configured ports of a stopped node are free. */
async function settledPorts(
  directory: string | null,
  environment: DoctorOptions['environment'],
): Promise<readonly Finding[]> {
  try {
    const config = await settingsOf(directory, environment);
    return await Promise.all(
      endpointsOf(config.network.listen).map((endpoint) => listening(endpoint, false)),
    );
  } catch (error) {
    return [
      {
        name: 'settings',
        state: 'failed',
        cause: (error as Error).message,
        consequence: 'A node does not start with these settings.',
        remedy: remedyOf(error) ?? 'Look at config.toml of the node.',
      },
    ];
  }
}

/** Maximum number of tested ports. */
const endpointCountMax = 16;

/** One address for each port, preferably on loopback; port 0 is skipped. */
function endpointsOf(addresses: readonly string[]): readonly TcpEndpoint[] {
  const endpoints = new Map<number, TcpEndpoint>();
  for (const endpoint of addresses.flatMap(endpointOf))
    if (isLoopback(endpoint.host) || !endpoints.has(endpoint.port))
      endpoints.set(endpoint.port, endpoint);
  return [...endpoints.values()].slice(0, endpointCountMax);
}

function endpointOf(address: string): readonly TcpEndpoint[] {
  const [, text = '', digits] = /^\/ip[46]\/([^/]+)\/tcp\/(\d{1,5})(?:\/|$)/.exec(address) ?? [];
  const port = Number(digits);
  return isIP(text) !== 0 && port > 0 ? [{ host: ownHosts[text] ?? text, port }] : [];
}

const isLoopback = (host: string): boolean => host === '::1' || host.startsWith('127.');

function isOfThisMachine(address: string): boolean {
  const own = Object.values(networkInterfaces()).flatMap((all) => all ?? []);
  return endpointOf(address).some(
    ({ host }) => isLoopback(host) || own.some((one) => one.address === host),
  );
}

/** Checks that an address accepts connections if the node is running, and is free otherwise. */
async function listening({ host, port }: TcpEndpoint, alive: boolean): Promise<Finding> {
  const taken = await acceptsConnections({ host, port }, portMs);
  const where = host === '127.0.0.1' ? `port ${port}` : `port ${port} of ${host}`;
  if (alive && !taken)
    return {
      name: 'ports',
      state: 'warning',
      cause: `nothing is listening on ${where}`,
      consequence: 'Peers cannot connect to this node; it has only outbound connections.',
      remedy: 'Open the port in the firewall, and check network.listen and the node’s log.',
    };
  if (!alive && taken)
    return {
      name: 'ports',
      state: 'warning',
      cause: `something listens on ${where}, and no node answers`,
      consequence: 'A node cannot start on this port.',
      remedy: `See what it is: \`ss -ltnp sport = :${port}\`; stop it, or choose another port.`,
    };
  return ok('ports', alive ? `${where} accepts connections` : `${where} is free`);
}

async function disk(directory: string): Promise<Finding> {
  try {
    await access(directory, constants.R_OK | constants.W_OK | constants.X_OK);
    const free = await freeBytes(directory);
    const gib = (free / 1024 ** 3).toFixed(1);
    if (free > freeBytesAdvised) return ok('disk', `${gib} GiB are free at ${directory}`);
    return {
      name: 'disk',
      state: free < freeBytesMin ? 'failed' : 'warning',
      cause: `${gib} GiB are free at ${directory}`,
      consequence: 'A validator stops voting when its disk is full.',
      remedy: diskRemedy,
    };
  } catch (error) {
    const missing = systemCode(error) === 'ENOENT';
    return {
      name: 'disk',
      state: 'failed',
      cause: missing ? `there is no ${directory}` : `${directory}: ${systemReason(error)}`,
      consequence: 'A node cannot store its votes there, so it cannot vote.',
      remedy: missing
        ? 'Name the data directory of the node with --data-dir, or make one: `anwansi node init`.'
        : 'Give the node’s user read and write access, and run this command as that user.',
    };
  }
}

/** The finding about a key lock, and whether a node with the same data directory holds the lock. */
type Lock = { readonly finding: Finding; readonly isOwn: boolean };

/** Checks whether exactly one process signs with the key of this directory. */
async function keyLock(directory: string, status: Status | null): Promise<Lock> {
  try {
    return { finding: await freeLock(directory, status), isOwn: false };
  } catch (error) {
    if (error instanceof OperatorError && error.detail.code === 'KEY_LOCKED') {
      const { processId, directory: holder } = error.detail;
      const isOwn = holder === null || holder === directory;
      return { finding: heldLock(processId, isOwn ? null : holder), isOwn };
    }
    return { finding: unusableKey(error), isOwn: false };
  }
}

/** Returns the finding for a lock that is not held. @throws OperatorError `KEY_LOCKED` if it is held */
async function freeLock(directory: string, status: Status | null): Promise<Finding> {
  const paths = await operatorPaths(directory);
  const seed = await readKey(paths, paths.seatKey);
  const network = await networkOf(paths, status);
  if (network === null)
    return ok('key lock', 'this directory has no genesis yet, so its key is not in use');
  const lock = await lockKey(concatBytes(seed, network), directory);
  await lock.release();
  if (status?.seat === undefined || status.seat === null)
    return ok('key lock', 'no process signs with the key of this directory');
  return {
    name: 'key lock',
    state: 'warning',
    cause: 'a node answers, but no process of this machine signs with the key of this directory',
    consequence: 'The node that answers has another key, or runs elsewhere.',
    remedy: 'Check that --api and --data-dir mean the same node.',
  };
}

function unusableKey(error: unknown): Finding {
  return {
    name: 'key lock',
    state: error instanceof OperatorError && error.code === 'KEY_MISSING' ? 'warning' : 'failed',
    cause: (error as Error).message,
    consequence: 'A node cannot sign with the key of this directory.',
    remedy: remedyOf(error) ?? 'Look at the files under keys in the data directory.',
  };
}

/** The network for which the key of a directory is locked; null before the first start. */
async function networkOf(paths: OperatorPaths, status: Status | null): Promise<Uint8Array | null> {
  const own = await genesisOf(paths, null).catch(nullIfError(OperatorError, 'GENESIS_NOT_FOUND'));
  return own?.network ?? (status === null ? null : unhex(status.network));
}

/** @param holder - The data directory of the locking process, if it differs from this one. */
function heldLock(pid: number | null, holder: string | null): Finding {
  const who = pid === null ? 'a process' : `process ${pid}`;
  if (holder === null)
    return ok('key lock', `${who} has locked the key of this directory, so no other can use it`);
  return {
    name: 'key lock',
    state: 'failed',
    cause: `${who} signs with this key from another directory, ${holder}`,
    consequence: 'A node will not start from this directory, because double signing is slashed.',
    remedy: 'Keep one of the two directories: the one with the newer votes.',
  };
}
