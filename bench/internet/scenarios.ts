/** The scenarios of the benchmark `internet`. Each measures one checkout on a new network. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { wait } from '../../node/base/async.ts';
import {
  type DeployedNode,
  type Deployment,
  heightOf,
  outputOf,
  withDeployment,
} from '../../test/support/internet/deployment.ts';
import { type SalesOptions, writeSales } from '../../test/support/internet/sales.ts';
import { until } from '../../test/support/until.ts';
import { childrenCpu } from '../measure.ts';

/** The rate of every line that a scenario does not slow down, in Mbit/s. */
const fastRate = 50;
const queryMsMax = 600_000;
const catchUpMsMax = 240_000;
const missedBlocks = 1_000;
/** Chain time cannot jump under these rules, so an old genesis makes a long chain. Release 0.3 has them too. */
const steppingRules = 4;
/** The most that one block then advances chain time. */
const blockMs = 4_000;

export type Measured = {
  /** False if the scenario failed or reached its time limit. The figures then cover the attempt. */
  readonly isFinished: boolean;
  readonly figures: readonly (readonly [what: string, value: number, unit: string])[];
};

export type Scenario = {
  readonly title: string;
  readonly runs: number;
  readonly measure: (checkout: string, logs?: string) => Promise<Measured>;
};

const small: SalesOptions = { megabytes: 15 };
const large: SalesOptions = { megabytes: 300, hasComments: true };

export const scenarios: Readonly<Record<string, Scenario>> = {
  query2: queryOverLine(small, 2),
  query5: queryOverLine(small, 5),
  query50: queryOverLine(large, fastRate),
  loopback: {
    title: `${large.megabytes} MB on loopback`,
    runs: 3,
    measure: (checkout, logs) =>
      withDeployment({ checkouts: Array(4).fill(checkout), logs, isLoopback: true }, measureCost),
  },
  catchUp: {
    title: 'catching up at 256 kbit/s',
    runs: 1,
    measure: (checkout, logs) =>
      withDeployment(
        {
          checkouts: Array(5).fill(checkout),
          logs,
          rules: steppingRules,
          ageMs: missedBlocks * blockMs,
        },
        measureCatchUp,
      ),
  },
};

function queryOverLine(sales: SalesOptions, rate: number): Scenario {
  return {
    title: `${sales.megabytes} MB at ${rate} Mbit/s`,
    runs: 1,
    measure: (checkout, logs) =>
      withDeployment({ checkouts: Array(4).fill(checkout), logs }, (deployment) =>
        measureQuery(deployment, sales, rate),
      ),
  };
}

async function measureQuery(
  { area, nodes, directory }: Deployment,
  sales: SalesOptions,
  rate: number,
): Promise<Measured> {
  const submitter = nodes[0]!;
  const query = await writeSales(join(directory, 'sales.csv'), sales);
  await area.shape(fastRate);
  await area.limit(0, rate);
  // TCP and the nodes remember the earlier round trip for up to 35 seconds.
  await wait(40_000);
  const counters = async () => ({
    atMs: performance.now(),
    sent: (await area.traffic(0)).sent,
    disconnections: nodes.flatMap((node) => node.logged('"disconnected"')).length,
    lostViews: await lostViews(nodes[1]!),
  });
  const before = await counters();
  const command = submitter.submit(...query.words);
  const timer = setTimeout(() => command.child.kill('SIGKILL'), queryMsMax);
  const { exitCode } = await command.ended.finally(() => clearTimeout(timer));
  const after = await counters();
  if (exitCode === 0) query.check(command.out());
  const pages = await Promise.all(nodes.map(({ client }) => client.duties({ limit: 200 })));
  // If the job was given up and submitted again, the waves of all attempts count.
  const waves = new Set(pages.flatMap(({ data }) => data.map(({ job, wave }) => `${job} ${wave}`)));
  const jobs = (await submitter.client.jobs()).data;
  const laterStages = Math.max(jobs.filter(({ state }) => state === 'settled').length - 1, 0);
  return {
    isFinished: exitCode === 0,
    figures: [
      ['time', (after.atMs - before.atMs) / 1_000, 's'],
      ["sent by the submitter's node", (after.sent - before.sent) / 1e6, 'MB'],
      ['waves', waves.size - laterStages, ''],
      ['disconnections', after.disconnections - before.disconnections, ''],
      ['lost views', after.lostViews - before.lostViews, ''],
    ],
  };
}

/** The number of views so far that added no block to the chain. */
async function lostViews({ client }: DeployedNode): Promise<number> {
  const { view, height } = (await client.blocks({ limit: 1 })).data[0]!.header;
  return view - height;
}

async function measureCost({ nodes, directory }: Deployment): Promise<Measured> {
  const query = await writeSales(join(directory, 'sales.csv'), large);
  const before = childrenCpu().allMs;
  query.check(await outputOf(nodes[0]!.submit(...query.words)));
  const seconds = (childrenCpu().allMs - before) / 1_000;
  return { isFinished: true, figures: [['processor time', seconds, 's']] };
}

async function measureCatchUp({ area, nodes }: Deployment): Promise<Measured> {
  const validator = nodes[0]!;
  const newcomer = nodes[4]!;
  for (let height = 100; height <= missedBlocks; height += 100)
    await until(`block ${height}`, async () => (await heightOf(validator)) >= height);
  await area.shape(fastRate);
  await area.limit(4, 0.256);
  writeFileSync(join(newcomer.directory, 'config.toml'), '[history]\nsnapshots = false\n');
  await newcomer.start();
  const startMs = performance.now();
  let isFinished = false;
  while (!isFinished && performance.now() - startMs < catchUpMsMax) {
    const target = await heightOf(validator);
    await wait(1_000);
    isFinished = (await heightOf(newcomer)) >= target;
  }
  return {
    isFinished,
    figures: [
      ['time', (performance.now() - startMs) / 1_000, 's'],
      ['blocks applied', await heightOf(newcomer), ''],
      ['received', (await area.traffic(4)).received / 1e6, 'MB'],
    ],
  };
}
