/** Measures joining a network from a snapshot, and the disk of a node that prunes. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { createKeeper } from '../node/validator/runtime/driver.ts';
import { installHashes } from '../node/validator/runtime/hashes.ts';
import { nodeHistory } from '../node/validator/runtime/history.ts';
import { storeDirectoryOf } from '../node/validator/runtime/resources.ts';
import { createAdminLog } from '../node/validator/storage/admin-log.ts';
import { openLevelStore } from '../node/validator/storage/level.ts';
import { sha256, uint64 } from '../protocol/crypto/hash.ts';
import type { BlockItem } from '../protocol/ledger/block.ts';
import { childHistory } from '../protocol/ledger/chain.ts';
import { genesisCodec } from '../protocol/ledger/genesis.ts';
import { headerHash, proposalMessage } from '../protocol/ledger/header.ts';
import { StateCursor } from '../protocol/ledger/state.ts';
import { frontierRoot } from '../protocol/merkle/list.ts';
import { mapRoot } from '../protocol/merkle/map.ts';
import type { SealedBlock } from '../protocol/replica/wire.ts';
import { script } from '../test/support/cli/anwansi-process.ts';
import { devWorld, hiddenWorld, smallProgram } from '../test/support/ledger/world.ts';
import { storeBlocks } from '../test/support/storage/stored-chain.ts';
import type { Benchmark, Effort, Row } from './benchmark.ts';
import { exactly, spread } from './measure.ts';

const accountCount = 1_000_000;
const blockMs = 2_000;
const keptBlockCount = 4_000;

async function run(effort: Effort): Promise<readonly Row[]> {
  await installHashes();
  const root = await mkdtemp(join(tmpdir(), 'anwansi-snapshots-'));
  try {
    const rows: Row[] = [];
    for await (const height of growingChain(root, [1_000, 100_000]))
      rows.push(await joinRow(root, height, effort.runs(3)));
    return [...rows, ...(await diskRows(root))];
  } finally {
    await rm(root, { recursive: true, force: true });
  }
}

/** Stores signed empty blocks, each with a thousand new accounts at first, and pauses at some heights. */
async function* growingChain(root: string, heights: readonly number[]): AsyncGenerator<number> {
  const world = devWorld(4);
  await writeFile(join(root, 'genesis.cbor'), genesisCodec.encode(world.genesis));
  let chain = world.tip;
  const keeper = createKeeper(null, chain, () => []);
  const append = (): SealedBlock => {
    const { height, view, timeMs, proposer } = chain.header;
    const cursor = new StateCursor(chain.map);
    cursor.setRecent({ height, view, timeMs, proposer, hash: chain.hash });
    for (let at = 1_000 * height; at < Math.min(accountCount, 1_000 * (height + 1)); at++)
      cursor.setTokens(sha256(uint64(at)), BigInt(at + 1));
    const map = cursor.finish();
    const history = childHistory(chain);
    const header = {
      ...chain.header,
      height: height + 1,
      view: view + 1,
      timeMs: timeMs + blockMs,
      parent: chain.hash,
      historyRoot: frontierRoot(history),
      stateRoot: mapRoot(map),
    };
    chain = { header, hash: headerHash(header), map, history };
    return {
      header,
      items: [],
      signature: world.keys.seat(proposer).sign(proposalMessage(header)),
    };
  };
  for (const height of heights) {
    const directory = storeDirectoryOf(join(root, 'peer'));
    const store = await openLevelStore({ directory, network: world.rules.network });
    while (chain.header.height < height) {
      const blocks = Array.from({ length: 50 }, append);
      world.chains[1] = chain;
      const effect = {
        kind: 'finalize',
        blocks,
        chain,
        certificate: world.certificate(1),
        overrun: [],
        ended: [],
      } as const;
      await store.batch(keeper.changes([effect]), { durable: false });
    }
    await store.close();
    yield height;
  }
}

type StartedNode = {
  readonly seconds: number;
  readonly address: string;
  readonly stop: () => Promise<unknown>;
};

/** Starts an observer, and waits for its `count`th ready line. The second follows a snapshot. */
async function started(
  root: string,
  name: string,
  count: number,
  peer?: string,
): Promise<StartedNode> {
  const command = (words: string) =>
    spawn(process.execPath, [script, ...words.split(' '), '--data-dir', join(root, name)], {
      cwd: root,
      stdio: ['ignore', 'pipe', 'ignore'],
      timeout: 900_000,
    });
  await once(command('node init'), 'exit');
  const startMs = performance.now();
  const ports = '--listen 127.0.0.1:0 --api-port 0 --metrics-port 0';
  const child = command(
    `node start --observer --genesis ${root}/genesis.cbor ${ports}${peer ? ` --peer ${peer}` : ''}`,
  );
  const stop = () => Promise.all([once(child, 'exit'), child.kill()]);
  let seen = 0;
  for await (const line of createInterface(child.stdout))
    if (line.startsWith('ready') && ++seen === count)
      return {
        seconds: (performance.now() - startMs) / 1_000,
        address: line.split(' ').at(-1)!,
        stop,
      };
  throw new Error(`${name} ended before it was ready`);
}

async function joinRow(root: string, height: number, runs: number): Promise<Row> {
  const joins: number[] = [];
  const restarts: number[] = [];
  // The first start builds indexes, which a restart does not.
  await (await started(root, 'peer', 1)).stop();
  for (let at = 0; at < runs; at++) {
    const peer = await started(root, 'peer', 1);
    const newcomer = await started(root, `new-${height}-${at}`, 2, peer.address).finally(peer.stop);
    await newcomer.stop();
    restarts.push(peer.seconds);
    joins.push(newcomer.seconds);
  }
  return {
    what: `joining with a million accounts, after ${height.toLocaleString('en')} blocks`,
    unit: 's',
    figure: spread(joins),
    against: {
      name: 'a restart from disk',
      figure: spread(restarts),
      ratio: spread(joins.map((seconds, at) => seconds / restarts[at]!)),
    },
    note: 'wall time from the start of the process until it is ready; one idle peer on loopback',
  };
}

/** Writes one chain, with a job every ten blocks, to a store that prunes and to one that does not. */
async function diskRows(root: string): Promise<readonly Row[]> {
  const world = hiddenWorld(4);
  const { rules } = world;
  const open = (name: string) =>
    openLevelStore({ directory: join(root, name), network: rules.network });
  const store = await open('pruned');
  const archive = await open('archive');
  const network = { peers: () => [], request: () => Promise.reject() };
  const history = nodeHistory(
    { store, rules, network, adminLog: createAdminLog(store) },
    { keepMs: keptBlockCount * blockMs },
  );
  const rows: Row[] = [];
  let peak = 0;
  for (let height = 1; height <= 10 * keptBlockCount; height++) {
    const items = world.due().map((signed): BlockItem => ({ kind: 'statement', signed }));
    if (height % 10 === 0) items.push({ kind: 'job', signed: world.job(smallProgram) });
    const [refused] = world
      .block(items, { stepMs: blockMs })
      .filter(({ item }) => item.kind === 'job');
    if (refused !== undefined) throw new Error(`a job was refused: ${refused.code}`);
    if (height % 100 !== 0) continue;
    for (const one of [store, archive]) await storeBlocks(world, one, height - 100);
    await history.follow(world.tip);
    peak = Math.max(peak, await megabytes(join(root, 'pruned')));
    if (height % (2 * keptBlockCount) !== 0) continue;
    const all = await megabytes(join(root, 'archive'));
    const period = height / keptBlockCount;
    rows.push({
      what: `largest database in retention periods ${period - 1} and ${period}`,
      unit: 'MB',
      figure: exactly(peak),
      against: { name: 'without pruning', figure: exactly(all), ratio: exactly(peak / all) },
      note: `${keptBlockCount.toLocaleString('en')} blocks per period, stored without consensus`,
    });
    peak = 0;
  }
  await Promise.all([store.close(), archive.close()]);
  return rows;
}

async function megabytes(directory: string): Promise<number> {
  let bytes = 0;
  // LevelDB may delete a file in the meantime.
  for (const name of await readdir(directory))
    bytes += (await stat(join(directory, name)).catch(() => null))?.size ?? 0;
  return bytes / 1e6;
}

export const snapshots: Benchmark = {
  name: 'snapshots',
  question: 'How long does it take to join an old network, and does pruning keep the disk level?',
  run,
};
