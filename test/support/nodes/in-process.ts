/** Runs complete nodes in one process, with real disks and sandboxes and an in-memory network. */

import { randomBytes } from 'node:crypto';
import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nativeKeys } from '../../../node/base/crypto.ts';
import type { Executor } from '../../../node/base/interfaces.ts';
import { createExecutor } from '../../../node/sandbox/executor/pool.ts';
import {
  type AnwansiNode,
  blobDirectoryOf,
  type NodeOptions,
  startNode,
  tableReadableOf,
} from '../../../node/validator/runtime/node.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import type { Digest } from '../../../protocol/crypto/hash.ts';
import { signedMessage } from '../../../protocol/crypto/signature.ts';
import { type Job, jobCodec, type SignedJob } from '../../../protocol/job/job.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { devParameters } from '../../../protocol/ledger/genesis.ts';
import { headerHash } from '../../../protocol/ledger/header.ts';
import {
  costTableVersion,
  fuelCallMax,
  fuelFoldMax,
  jobLifeMsMax,
  protocolVersion,
  rewriterVersion,
  waveCountMin,
} from '../../../protocol/params.ts';
import {
  devAccountSeed,
  devGenesis,
  devSeatSeed,
} from '../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { packageRoot } from '../cli/anwansi-process.ts';
import { createMemoryNetworks, type MemoryFaults } from '../network/memory-network.ts';

/** The machines of one network. Their disks survive when their nodes stop. */
export type Machines = {
  readonly root: string;
  readonly genesis: Genesis;
  readonly executor: Executor;
  /** A folder that the executor can read. */
  readonly scratch: string;
  readonly directoryOf: (seat: number) => string;
  /** Starts the nodes of these seats, connected only to each other. */
  readonly start: (seats: readonly number[]) => Promise<readonly AnwansiNode[]>;
  /** Stops all running nodes. */
  readonly stop: () => Promise<void>;
  readonly remove: () => Promise<void>;
};

/** Overrides for the defaults: a network that starts now and delivers all messages. */
export type MachineOptions = {
  readonly blobQuotaBytes?: number;
  /** The genesis time in milliseconds since 1970. An old time simulates a network after an outage. */
  readonly genesisMs?: number;
  readonly faults?: MemoryFaults;
  /** Overrides for the genesis. */
  readonly changes?: Partial<Genesis>;
  /** Modifies the options of each node. */
  readonly each?: (options: NodeOptions) => NodeOptions;
};

/** Creates the machines of a network that produces blocks faster than a dev network. */
export async function createMachines(
  seats: number,
  {
    blobQuotaBytes = 256 * 1024 * 1024,
    genesisMs = Date.now(),
    faults,
    changes = {},
    each = (options) => options,
  }: MachineOptions = {},
): Promise<Machines> {
  const root = await mkdtemp(join(tmpdir(), 'anwansi-machines-'));
  const { version = defaultRules } = changes;
  const dev = devGenesis({ seats, nonce: randomBytes(32), timeMs: genesisMs, version });
  const parameters = { ...devParameters, stepMinMs: 50, heartbeatMs: 500, commitWindowMs: 2_000 };
  const genesis = { ...dev, parameters, ...changes };
  const directoryOf = (seat: number): string => join(root, `node-${seat}`);
  const scratch = join(root, 'scratch');
  const readable = [scratch, ...genesis.seats.map((_, seat) => blobDirectoryOf(directoryOf(seat)))];
  for (const directory of readable) await mkdir(directory, { recursive: true });
  const ofTables = genesis.seats.map((_, seat) => tableReadableOf(directoryOf(seat)));
  const tableReadable = (await Promise.all(ofTables)).flat();
  const executor = await createExecutor({ readable, tableReadable });
  const running = new Set<AnwansiNode>();
  const stop = async (): Promise<void> => {
    const nodes = [...running];
    running.clear();
    await Promise.all(nodes.map((node) => node.stop()));
  };
  return {
    root,
    genesis,
    executor,
    scratch,
    directoryOf,
    start: async (which) => {
      const networks = createMemoryNetworks(faults);
      return Promise.all(
        which.map(async (seat) => {
          const node = await startNode(
            each({
              genesis,
              seat,
              keys: nativeKeys(devSeatSeed(seat)),
              network: networks.create(`seat ${seat}`),
              executor,
              directory: directoryOf(seat),
              blobQuotaBytes,
            }),
          );
          running.add(node);
          return node;
        }),
      );
    },
    stop,
    remove: async () => {
      await stop();
      await executor.close();
      await rm(root, { recursive: true, force: true });
    },
  };
}

/** The path of the program in the repository that counts primes. */
export const primesProgram = join(packageRoot, 'programs/jobs/primes/primes.wasm');

/** The inputs for signing a job: the network, a recent final block, and the program's content id. */
export type JobGround = {
  readonly network: Uint8Array;
  readonly program: Uint8Array;
  readonly items: number;
  readonly to: number;
  readonly anchor: { readonly height: number; readonly hash: Uint8Array; readonly timeMs: number };
  /** The index of the public development account that pays. */
  readonly account?: number;
  readonly tier?: Job['tier'];
};

/** Signs a job that counts the primes below `to`. */
export function signPrimes({
  network,
  program,
  items,
  to,
  anchor,
  account = 0,
  tier = 'exact',
}: JobGround): SignedJob {
  const keys = nativeKeys(devAccountSeed(account));
  const job: Job = {
    version: protocolVersion,
    rewriter: rewriterVersion,
    costTable: costTableVersion,
    network,
    submitter: keys.publicKey,
    nonce: randomBytes(8).readBigUInt64BE(),
    program,
    input: { kind: 'generated', items },
    cut: 'generated',
    parameters: utf8(JSON.stringify({ from: 0, to })),
    subtasks: items,
    tier,
    lossExponent: 9,
    adversary: 'max',
    spare: 0,
    fuelItem: 2n ** 33n,
    fuelCombine: fuelCallMax,
    fuelFold: fuelFoldMax,
    fuelRender: fuelCallMax,
    slowItemMs: 100,
    fee: 1n,
    anchorHeight: anchor.height,
    anchorHash: anchor.hash,
    includeByMs: anchor.timeMs + jobLifeMsMax,
    waves: waveCountMin,
  };
  const message = signedMessage('job', network as Digest, jobCodec.encode(job));
  return { job, signature: keys.sign(message) };
}

/** The number of items for the primes below `to`, as counted by the program itself. */
export async function primesItems(executor: Executor, path: string, to: number): Promise<number> {
  const parameters = utf8(JSON.stringify({ from: 0, to }));
  const counted = await executor.count(path, parameters, AbortSignal.timeout(10_000));
  if (counted.kind !== 'ok') throw new Error(`counting the items: ${counted.reason}`);
  const { buffer, byteOffset } = counted.value;
  return Number(new DataView(buffer, byteOffset, 8).getBigUint64(0));
}

/** Signs a job that counts primes, with its program stored at the node that will submit it. */
export async function primesJob(
  { executor }: Pick<Machines, 'executor'>,
  node: AnwansiNode,
  to = 200_000,
  tier: Job['tier'] = 'exact',
): Promise<SignedJob> {
  const program = await node.blobs.put(await readFile(primesProgram));
  node.blobs.pin(program);
  const items = await primesItems(executor, (await node.blobs.path(program))!, to);
  const { header } = node.state().final;
  const { height, timeMs } = header;
  const anchor = { height, timeMs, hash: headerHash(header) };
  return signPrimes({ network: node.rules.network, program, items, to, anchor, tier });
}

/**
 * Resolves when the condition holds.
 * @throws if it does not hold within `msMax`.
 */
