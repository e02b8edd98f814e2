/** Runs a whole development network in this process: over libp2p on loopback, or in memory. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { hash } from '../../../protocol/crypto/hash.ts';
import {
  type Genesis,
  type NetworkParameters,
  networkId,
} from '../../../protocol/ledger/genesis.ts';
import { devGenesis, devSeatSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { poll } from '../../base/async.ts';
import { nativeKeys } from '../../base/crypto.ts';
import { makeFolder } from '../../base/folders.ts';
import type { Network } from '../../base/interfaces.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../base/temporary.ts';
import type { StoreAccess } from '../../object-store/allowed.ts';
import { withStores } from '../../object-store/stores.ts';
import { type ChildPool, createExecutor } from '../../sandbox/executor/pool.ts';
import { memoryNetworks } from '../network/memory.ts';
import type { Libp2pNetwork } from '../network/network.ts';
import { freeBytes } from '../operator/disk-space.ts';
import { installHashes } from './hashes.ts';
import {
  type AnwansiNode,
  blobDirectoryOf,
  type NodeOptions,
  startNode,
  tableReadableOf,
} from './node.ts';
import { parametersFor } from './parameters.ts';
import type { FaultName } from './simulated-faults.ts';

export type EmbeddedOptions = {
  readonly seats: number;
  /** The last `faulty` seats have this fault. */
  readonly faulty: number;
  readonly fault: FaultName | null;
  /** 32 bytes that make the id of this network unique. */
  readonly nonce: Uint8Array;
  /** The caller's program folders, which the executor must be able to read. */
  readonly readable: readonly string[];
  /** Whether the nodes run programs without the law check. */
  readonly unchecked?: boolean;
  /** Overrides for the parameters of development networks. */
  readonly parameters?: Partial<NetworkParameters>;
  /** The rules version. If omitted, the default version is used. */
  readonly rules?: number;
  /** Makes the network persistent: its genesis, and the folder that stores its data. */
  readonly kept?: { readonly genesis: Genesis; readonly directory: string };
  /**
   * Whether seats read the items of a job from the files of the node that has them, instead of
   * fetching a copy each. Inputs are then limited by the disk alone.
   */
  readonly sharesItems?: boolean;
  /** The stores that its seats may read. */
  readonly stores?: readonly StoreAccess[] | undefined;
  /** Whether messages pass in memory. No other node can join such a network, and it has no `hosts`. */
  readonly inMemory?: boolean;
  /** Multiaddr on which a seat listens. Default: a free port on the loopback interface. */
  readonly listen?: (seat: number) => string;
  /** Wraps the network of a node, for example to count messages. */
  readonly wrap?: (network: Network) => Network;
  /** Lets the seat with this seed sign attestations. */
  readonly attest?: (genesis: Genesis, seed: Uint8Array) => NodeOptions['attest'];
};

export type Embedded = {
  readonly nodes: readonly AnwansiNode[];
  readonly hosts: readonly Libp2pNetwork[];
  readonly executor: ChildPool;
  /** A temporary folder that the executor can read, removed when the network stops. */
  readonly scratch: string;
  readonly genesis: Genesis;
  readonly network: Uint8Array;
  readonly stop: () => Promise<void>;
};

/** Default blob quota per node. With shared items, this fraction of the free disk is used if larger. */
const defaultQuotaBytes = 4 * 1024 * 1024 * 1024;
const diskShare = 0.9;
/** Maximum wait for the nodes to connect to each other, in ms. */
const meshMsMax = 20_000;

/** The folder of a seat's node inside the folder of the network. */
export function seatDirectory(root: string, seat: number): string {
  return join(root, `node-${seat}`);
}

/** The seed for the peer id of a development seat. It is public, like its other keys. */
export function devPeerSeed(seat: number): Uint8Array {
  return hash('dev', 'peer', seat);
}

/** Starts `seats` nodes with the public dev keys. Stopping removes the data, except with `kept`. */
export async function startEmbedded(options: EmbeddedOptions): Promise<Embedded> {
  await installHashes();
  const genesis = options.kept?.genesis ?? freshGenesis(options);
  const root = options.kept?.directory ?? temporaryFolder('network');
  const scratch = join(root, 'scratch');
  const directories = genesis.seats.map((_, seat) => seatDirectory(root, seat));
  const readable = [scratch, ...directories.map(blobDirectoryOf)];
  for (const directory of readable) await makeFolder(directory);
  const { stores = [] } = options;
  const pool = await createExecutor({
    readable: [...readable, ...options.readable],
    // Clients share this executor, and write the programs of their queries to the scratch folder.
    tableReadable: [scratch, ...(await Promise.all(directories.map(tableReadableOf))).flat()],
  });
  const executor = withStores(pool, { stores, scratch });
  const nodes: AnwansiNode[] = [];
  const stop = async (): Promise<void> => {
    await Promise.allSettled(nodes.map((node) => node.stop()));
    await executor.close();
    if (options.kept === undefined) await removeTemporaryFolder(root);
    else await rm(scratch, { recursive: true, force: true });
  };
  try {
    const hosts = options.inMemory ? [] : await createHosts(options, genesis);
    const networks = options.inMemory ? memoryNetworks(genesis.seats.length) : hosts;
    const { sharesItems = false, faulty, fault } = options;
    const isTemporary = options.kept === undefined;
    const roomBytes = sharesItems
      ? Math.floor(diskShare * (await freeBytes(root).catch(() => 0)))
      : 0;
    const blobQuotaBytes = Math.max(defaultQuotaBytes, roomBytes);
    const faultOf = (seat: number) => (seat >= genesis.seats.length - faulty ? fault : null);
    const starts = directories.map((directory, seat) => {
      const neighbours = () =>
        nodes.flatMap(({ blobs }, at) => (at === seat || faultOf(at) === 'silent' ? [] : [blobs]));
      return startSeat(options, {
        genesis,
        seat,
        network: networks[seat]!,
        executor,
        directory,
        blobQuotaBytes,
        stores,
        fault: faultOf(seat),
        embedded: sharesItems ? { neighbours, isTemporary } : undefined,
      });
    });
    // Waits for all, so that a failure also stops the nodes that did start.
    const started = await Promise.allSettled(starts);
    for (const one of started) if (one.status === 'fulfilled') nodes.push(one.value);
    const failed = started.find((one) => one.status === 'rejected');
    if (failed !== undefined) throw failed.reason;
    await connect(hosts);
    return { nodes, hosts, executor, scratch, genesis, network: networkId(genesis), stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

function freshGenesis({
  seats,
  nonce,
  parameters,
  rules = defaultRules,
}: EmbeddedOptions): Genesis {
  const dev = devGenesis({ seats, nonce, timeMs: Date.now(), version: rules, keysOf: nativeKeys });
  return { ...dev, parameters: { ...parametersFor(rules, seats), ...parameters } };
}

async function createHosts(
  { listen }: EmbeddedOptions,
  genesis: Genesis,
): Promise<Libp2pNetwork[]> {
  const { createLibp2pNetwork } = await import('../network/network.ts');
  const network = networkId(genesis);
  return Promise.all(
    genesis.seats.map((_, seat) =>
      createLibp2pNetwork({
        network,
        privateKeySeed: devPeerSeed(seat),
        ...(listen === undefined ? {} : { listen: [listen(seat)] }),
      }),
    ),
  );
}

function startSeat(
  { wrap = (network) => network, unchecked = false, attest }: EmbeddedOptions,
  parts: Omit<NodeOptions, 'keys' | 'seat'> & { readonly seat: number },
): Promise<AnwansiNode> {
  const seed = devSeatSeed(parts.seat);
  const keys = nativeKeys(seed);
  return startNode({
    ...parts,
    network: wrap(parts.network),
    keys,
    unchecked,
    attest: attest?.(parts.genesis, seed),
  });
}

async function connect(hosts: readonly Libp2pNetwork[]): Promise<void> {
  const dials = hosts.flatMap((host, place) =>
    hosts
      .slice(place + 1)
      .flatMap((other) => other.addresses().map((address) => host.dial(address))),
  );
  await Promise.all(dials);
  const isConnected = (host: Libp2pNetwork): boolean => host.peers().length >= hosts.length - 1;
  // After the timeout, missing peers may still connect later.
  await poll(() => hosts.every(isConnected) || undefined, { intervalMs: 20, timeoutMs: meshMsMax });
}
