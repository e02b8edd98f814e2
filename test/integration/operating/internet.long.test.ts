// Goal: on a wide-area network, no fault loses or repeats a write, makes a validator vote twice, or stops
// the network for good. Validators of release 0.8.0 work in the same network.
// Method: run four validator processes in network namespaces, with round trips of 80 to 150 ms. Cause one
// fault after another under a workload, and check its history: under rules 8, and under rules 7 with and without
// validators of the last release. The logs stay in reports/internet/.
// Needs: namespaces
import { randomUUID } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { wait } from '../../../node/base/async.ts';
import { openTables } from '../../../node/client/index.ts';
import { leaderOf } from '../../../protocol/consensus/seats.ts';
import { genesisBeacon } from '../../../protocol/ledger/chain.ts';
import { genesisCodec, networkId } from '../../../protocol/ledger/genesis.ts';
import { newPlace, packageRoot } from '../../support/cli/anwansi-process.ts';
import { someOf } from '../../support/effort.ts';
import {
  type Deployment,
  heightOf,
  outputOf,
  withDeployment,
} from '../../support/internet/deployment.ts';
import { missingProgress, violationsOf } from '../../support/internet/history.ts';
import { writeSales } from '../../support/internet/sales.ts';
import { lacksWideArea } from '../../support/internet/wide-area.ts';
import { awaitSameHeight, createBank, startWorkload } from '../../support/internet/workload.ts';
import { inspect } from '../../support/nodes/process-network.ts';
import { hasCommit, installCommit } from '../../support/released/commit-sources.ts';
import { until } from '../../support/until.ts';

const all = [0, 1, 2, 3];
const mbitPerSecond = 20;
const hourMs = 3_600_000;
const lastRelease = 'c1689eb6';
const reports = join(packageRoot, 'reports/internet');

/** The networks that suffer the faults. A shallow clone lacks the release. */
const workloadNetworks = [
  { name: 'rules-8', rules: 8, commit: null },
  { name: 'rules-7', rules: 7, commit: null },
  { name: 'rules-7-mixed', rules: 7, commit: lastRelease },
].filter(({ commit }) => commit === null || hasCommit(commit));

/** Two validators of a release and two of this checkout, so that every quorum needs both. */
function mixedCheckouts(commit: string): readonly string[] {
  const old = newPlace();
  onTestFinished(old.remove);
  installCommit(commit, old.directory);
  return [old.directory, packageRoot, old.directory, packageRoot];
}

type Scene = Deployment & {
  /** Waits until these nodes have served new operations. */
  readonly progress: (nodes: readonly number[]) => Promise<void>;
};

/** Each fault leaves all nodes running. The test then repairs the lines. */
const faults: Readonly<Record<string, (scene: Scene) => Promise<void>>> = {
  'one node is cut off': async ({ area, progress }) => {
    await area.partition([3], [0, 1, 2]);
    await progress([0, 1, 2]);
  },
  'the network splits in half': async ({ area }) => {
    await area.partition([0, 1], [2, 3]);
    // A transaction expires after 30 s.
    await wait(35_000);
  },
  'a node is paused': async ({ nodes, progress }) => {
    nodes[2]!.signal('SIGSTOP');
    await progress([0, 1, 3]);
    nodes[2]!.signal('SIGCONT');
  },
  'a node is killed, and returns with a fast clock': (scene) => shiftClock(scene, 1, 3 * hourMs),
  'a node is killed, and returns with a slow clock': (scene) => shiftClock(scene, 3, -3 * hourMs),
  'all are killed, and the first stays down': async ({ nodes, progress }) => {
    await Promise.all(nodes.map((node) => node.kill()));
    await Promise.all(nodes.slice(1).map((node) => node.start()));
    await progress([1, 2, 3]);
    await nodes[0]!.start();
  },
  'a leader loses its disk during its view': async (scene) => {
    const leader = await stallInView(scene);
    const { kill, start, directory, client } = scene.nodes[leader]!;
    await kill();
    for (const name of readdirSync(directory))
      if (name !== 'keys') rmSync(join(directory, name), { recursive: true });
    await start();
    await until('the leader has a peer', async () => (await client.status()).peers > 0);
    // Enough for a validator without a guard to catch up, and to sign in the same view again.
    await wait(20_000);
  },
};

async function shiftClock(scene: Scene, seat: number, clockAheadMs: number): Promise<void> {
  const { kill, start } = scene.nodes[seat]!;
  await kill();
  await start({ clockAheadMs });
  await until('a peer notices the clock', async () => {
    const { clock } = await scene.nodes[0]!.client.status();
    return clock!.apart.some((one) => one.seat === seat);
  });
  await scene.progress(all.filter((other) => other !== seat));
  await kill();
  await start();
}

/** Stops the chain in a view whose leader reaches only one witness of its votes. Returns that leader. */
async function stallInView({ area, nodes }: Deployment): Promise<number> {
  const network = networkId(await nodes[0]!.client.genesis());
  const schedule = { network, leaderSeed: genesisBeacon(network), epoch: 0, seats: all.length };
  for (let attempt = 0; attempt < 30; attempt++) {
    // Node 1 knows the address of node 0 even without its disk.
    await area.partition([0, 1], [2, 3]);
    await wait(3_000);
    for (const seat of [0, 1]) {
      const { view } = await nodes[seat]!.client.status();
      if (leaderOf({ ...schedule, view }) === seat) return seat;
    }
    await area.shape(mbitPerSecond);
    await wait(5_000);
  }
  throw new Error('the chain never stopped in a view of node 0 or 1');
}

/** Waits until every validator has proposed a new final block. */
async function awaitProposals({ nodes }: Deployment): Promise<void> {
  const witness = nodes[3]!;
  const since = await heightOf(witness);
  const silent = new Set(all);
  await until('every validator signs again', async () => {
    for (const { header } of (await witness.client.blocks({ limit: 4 })).data)
      if (header.height > since) silent.delete(header.proposer);
    return silent.size === 0;
  });
}

/** Checks that no validator was accused or banned. Then stops the nodes, and compares their databases. */
async function expectAgreement({ nodes, directory }: Deployment): Promise<void> {
  for (const text of ['voted twice', 'banned'])
    expect.soft(nodes.flatMap((node) => node.logged(text))).toEqual([]);
  const { seats } = await nodes[0]!.client.epoch();
  expect.soft(seats.map(({ leaves }) => leaves)).toEqual(all.map(() => null));
  await Promise.all(nodes.map((node) => node.kill()));
  const genesis = genesisCodec.decode(readFileSync(join(directory, 'genesis.cbor')));
  const machines = nodes.map((node, seat) => ({ seat, directory: node.directory }));
  const { votes, doubles, forks } = await inspect({ layout: { genesis }, machines });
  expect(votes).toBeGreaterThan(0);
  expect({ doubles, forks }).toEqual({ doubles: [], forks: [] });
}

// These tests need iproute2, a C compiler, and permission to create namespaces and TUN devices.
describe.skipIf(lacksWideArea)('on a wide-area network', () => {
  test.each(someOf(workloadNetworks))(
    'a workload is valid through all faults: $name',
    async ({ name, rules, commit }) => {
      const logs = join(reports, `faults-${name}`);
      const checkouts = commit === null ? all.map(() => packageRoot) : mixedCheckouts(commit);
      await withDeployment({ checkouts, rules, logs }, async (deployment) => {
        await deployment.area.shape(mbitPerSecond);
        const { operations, finish, abort } = await startWorkload(deployment);
        onTestFinished(() => {
          abort();
          const lines = operations.map((operation) => `${JSON.stringify(operation)}\n`);
          writeFileSync(join(logs, 'history.jsonl'), lines.join(''));
        });
        const progress: Scene['progress'] = async (nodes) => {
          const since = performance.now();
          const missing = (): string[] => missingProgress(operations, nodes, since);
          await expect.poll(missing, { timeout: 300_000, interval: 500 }).toEqual([]);
        };
        await progress(all);
        for (const [fault, cause] of someOf(Object.entries(faults), 2)) {
          console.log(`${new Date().toISOString()} ${fault}`);
          await cause({ ...deployment, progress });
          await deployment.area.shape(mbitPerSecond);
          await progress(all);
        }
        expect.soft(violationsOf(await finish())).toEqual([]);
        await awaitProposals(deployment);
        await expectAgreement(deployment);
      });
    },
  );

  test.each(someOf([8, 7]))('large orders pass through a slow line: rules %i', async (rules) => {
    const logs = join(reports, `orders-rules-${rules}`);
    const options = { checkouts: all.map(() => packageRoot), rules, logs };
    await withDeployment(options, async (deployment) => {
      const { area, nodes, directory } = deployment;
      await area.shape(mbitPerSecond);
      const table = await createBank(deployment);
      const trust = readFileSync(join(directory, 'trust.json'), 'utf8');
      const tables = await openTables({ node: nodes[0]!.client, keys: nodes[0]!.user, trust });
      await area.limit(0, 0.256);
      const messages = Array.from({ length: 1_400 }, (_, at) => ({
        key: `a${at}`,
        message: { to: 'payee', cents: 1, memo: randomUUID() },
      }));
      // A transaction that waits behind too many others expires, and its messages fail.
      const writer = tables.writer(table);
      await Promise.all(messages.map((message) => writer.send(message)));
      await tables.apply(table, { messages: messages.slice(0, 580) });
      await area.shape(mbitPerSecond);
      expect((await tables.get(table, 'payee')).value).toEqual({ cents: 1_980 });
      await expectAgreement(deployment);
    });
  });

  // A shallow clone lacks the release.
  test.skipIf(!hasCommit(lastRelease))(
    'validators of the last release share queries and tables',
    async () => {
      await withDeployment(
        { checkouts: mixedCheckouts(lastRelease), logs: join(reports, 'mixed') },
        async (deployment) => {
          const { area, nodes, directory } = deployment;
          await area.shape(mbitPerSecond);
          const table = await createBank(deployment);
          for (const side of [0, 1]) {
            const { submit } = nodes[side]!;
            const query = await writeSales(join(directory, 'sales.csv'), {
              megabytes: 8,
              seed: side,
            });
            query.check(await outputOf(submit(...query.words)));
            const batch = Array.from({ length: 1_000 }, (_, at) =>
              JSON.stringify({ key: `a${at}`, message: { to: `side${side}`, cents: 2 } }),
            );
            writeFileSync(join(directory, 'batch.jsonl'), batch.join('\n'));
            await outputOf(submit('table', 'apply', table, 'batch.jsonl'));
            await awaitSameHeight(nodes);
            const row = await outputOf(
              nodes[1 - side]!.submit('table', 'get', table, `side${side}`),
            );
            expect(JSON.parse(row)).toMatchObject({ cents: 2_000 });
          }
          // The results would also be right if one version had done all the work.
          for (const { client } of nodes) {
            const { data } = await client.duties({ limit: 200 });
            expect(data.map(({ state }) => state)).toContain('counted');
            expect(data.filter(({ state }) => ['abstained', 'dissenting'].includes(state))).toEqual(
              [],
            );
          }
          await expectAgreement(deployment);
        },
      );
    },
  );
});
