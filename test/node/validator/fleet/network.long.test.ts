// Goal: a seat runs real jobs on its fleet and is paid, even if a worker or the server is killed. A
// worker that gives wrong results is identified. A node without a fleet loads no fleet code.
// Method: four nodes, nats-server and workers as processes, and the command line.
// Needs: nats

import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import type { FleetStatus } from '../../../../node/validator/fleet/messages.ts';
import {
  anwansi,
  documentOf,
  newPlace,
  packageRoot,
  startAnwansi,
} from '../../../support/cli/anwansi-process.ts';
import {
  lacksNats,
  startNats,
  type TestFleet,
  type TestProcess,
} from '../../../support/fleet/nats.ts';
import { type Fleet, startFleet } from '../../../support/nodes/process-network.ts';
import { findMarker } from '../../../support/storage/find-marker.ts';

const place = newPlace();
afterAll(() => place.remove());

// Needs nats-server.
describe.skipIf(lacksNats)('a seat with a fleet', () => {
  let network: Fleet;
  let nats: TestFleet;
  const longTimeout = { timeout: 60_000, interval: 200 };
  const odd = (kind: string) => [join(packageRoot, 'test/support/fleet/faulty-worker.ts'), kind];
  const ready = async (worker: TestProcess) => worker.says('ready worker').then(() => worker);
  const findings = async () =>
    (await network.client(0).health()).findings.filter(({ name }) => name === 'fleet');

  beforeAll(async () => {
    nats = await startNats(['good', 'odd']);
    network = await startFleet(4, { started: [], parameters: { commitWindowMs: 120_000 } });
    // The seat abstains after three leases without a worker, so allow a busy machine time to start one.
    const settings = 'local = false\nlease_ms = 8000\nrecheck = 0';
    await nats.configure(network.machines[0]!.paths.config, settings);
    await Promise.all([0, 1, 2, 3].map(network.start));
  });
  afterAll(async () => {
    await network?.remove();
    await nats?.remove();
  });

  /** Runs a job, and returns its result and the outcome of seat 0's duty in it. */
  async function run(...words: string[]) {
    const api = ['--api', network.client(1).url];
    const ended = await anwansi(['run', ...words, ...api, '--out', 'out.json'], { place });
    expect(ended.exitCode, ended.err).toBe(0);
    const duty = await vi.waitFor(async () => {
      const [latest] = (await network.client(0).duties()).data;
      expect(latest?.why).toMatch(/paid for|not paid/);
      return latest!;
    }, longTimeout);
    return { result: await readFile(join(place.directory, 'out.json'), 'utf8'), duty };
  }
  const primes = () => run('primes', '--params', '{"from":0,"to":20000000}', '--subtasks', '8');
  async function status(): Promise<FleetStatus> {
    const words = ['fleet', 'status', '--json', '--data-dir', network.machines[0]!.directory];
    return documentOf(await anwansi(words, { place })).data;
  }

  test('warns when it has no workers', async () => {
    const expected = [{ state: 'warning', cause: 'No worker takes tasks.' }];
    await vi.waitFor(async () => expect(await findings()).toMatchObject(expected), longTimeout);
  });

  test('identifies and ignores a wrong worker once the lane has accepted another result', async () => {
    const wrong = await ready(nats.startWorker('odd', 1, odd('wrong')));
    const good = await ready(nats.startWorker('good'));
    const { result, duty } = await primes();
    expect(result).toContain('1270607');
    expect(duty).toMatchObject({ state: 'dissenting', paid: '0' });
    await wrong.says('FLEET_WORKER_IGNORED');
    expect((await findings()).map(({ cause }) => cause)).toEqual([
      expect.stringContaining('Workers: 1,'),
      expect.stringMatching(
        `The worker odd gave a wrong answer for subtask \\d of job ${duty.job.slice(0, 12)}`,
      ),
    ]);
    expect((await status()).workers).toMatchObject([
      { name: 'good', ignored: null, processes: 1 },
      { name: 'odd', processes: 0 },
    ]);
    good.child.kill('SIGTERM');
    expect(await good.ended).toBe(0);
  });

  test('is paid even if a worker and then the server are killed', async () => {
    const stuck = await ready(nats.startWorker('good', 1, odd('stuck')));
    const running = primes();
    await stuck.says('task begun');
    const next = await ready(nats.startWorker('good', 1, odd('stuck')));
    await stuck.kill();
    await next.says('task begun');
    await nats.server().kill();
    await next.says('task stopped');
    await next.kill();
    await nats.startServer();
    nats.startWorker('good', 2);
    const { result, duty } = await running;
    expect(result).toContain('1270607');
    expect(duty.state).toBe('counted');
    expect(BigInt(duty.paid)).toBeGreaterThan(0n);
  });

  test('sends uploaded items to its workers, and exports task metrics', async () => {
    const before = await status();
    const words = Array.from({ length: 500_000 }, (_, at) => `word${at % 40_000}\n`);
    await writeFile(join(place.directory, 'words.txt'), words.join(''));
    const { result, duty } = await run('wordcount', '--input', 'words.txt');
    expect(result).toContain('word39999');
    expect(duty.state).toBe('counted');
    const { tasks } = await status();
    expect(tasks.done).toBeGreaterThan(before.tasks.done);
    const metrics = await fetch(`http://127.0.0.1:${network.machines[0]!.ports.metrics}/metrics`);
    expect(await metrics.text()).toContain(`anwansi_fleet_done_tasks ${tasks.done}\n`);
  });

  test('confirms that a job is forgotten once its workers have cleared their caches', async () => {
    const [latest] = (await network.client(0).duties()).data;
    expect(await findMarker(nats.directory, 'word39999')).not.toEqual([]);
    const words = ['job', 'forget', latest!.job, '--api', network.client(1).url];
    await vi.waitFor(
      async () => expect((await anwansi(words, { place })).exitCode).toBe(0),
      longTimeout,
    );
    expect(await findMarker(nats.directory, 'word39999')).toEqual([]);
  });
});

test('a node loads the fleet modules only if a fleet is configured', async () => {
  const network = await startFleet(4, { started: [] });
  const hook = join(place.directory, 'hook.mjs');
  const lines = [
    "import { registerHooks } from 'node:module';",
    'registerHooks({ load: (url, context, next) => (console.error(url), next(url, context)) });',
  ];
  await writeFile(hook, lines.join('\n'));
  const { directory } = network.machines[0]!;
  const loaded = async (environment: Record<string, string>): Promise<string[]> => {
    const words = [
      'node',
      'start',
      '--genesis',
      network.layout.genesisFile,
      '--data-dir',
      directory,
    ];
    const node = startAnwansi(words, { place, environment, nodeOptions: ['--import', hook] });
    await vi.waitFor(() => expect(node.out()).toContain('ready network'), { timeout: 60_000 });
    node.child.kill('SIGTERM');
    const { err, exitCode } = await node.ended;
    expect(exitCode).toBe(0);
    return err.match(/@nats-io\/|\/node\/validator\/(fleet\/|\w+\/fleet-)/g) ?? [];
  };
  try {
    expect(await loaded({})).toEqual([]);
    // The URL is the port of a node that was not started, so nothing listens. This node starts anyway.
    const url = `tls://127.0.0.1:${network.machines[1]!.ports.api}`;
    const fleet = { ANWANSI_FLEET_URL: url, ANWANSI_FLEET_CREDENTIALS_FILE: 'keys/peer.key' };
    expect(await loaded(fleet)).toEqual(
      expect.arrayContaining(['@nats-io/', '/node/validator/fleet/']),
    );
  } finally {
    await network.remove();
  }
});
