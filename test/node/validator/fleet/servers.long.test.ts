// Goal: a fleet reports an unsuitable server, leaves other streams alone, survives the loss of one server
// of a cluster, limits the deliveries to workers that die, and removes their folders.
// Method: real nats-server processes on loopback, with edited configurations.
// Needs: nats
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { jetstreamManager } from '@nats-io/jetstream';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { fired } from '../../../../node/base/async.ts';
import { dial } from '../../../../node/validator/fleet/connection.ts';
import { messageBytesMax } from '../../../../node/validator/fleet/messages.ts';
import { createStream } from '../../../../node/validator/fleet/stream.ts';
import { freePort } from '../../../../node/validator/operator/dev-network.ts';
import { askFleet } from '../../../../node/validator/operator/fleet-seat.ts';
import { lacksNats, startNats, startProcess, type TestFleet } from '../../../support/fleet/nats.ts';
import { type FleetScene, openScene, outcomeOf, quiet } from '../../../support/fleet/scene.ts';
import { until } from '../../../support/until.ts';

const never = new AbortController().signal;
const queueOptions = { leaseMs: 1_000, log: quiet };

async function server(settings = ''): Promise<TestFleet> {
  const nats = await startNats(['a', 'b', 'c']);
  onTestFinished(nats.remove);
  if (settings === '') return nats;
  await nats.server().kill();
  writeFileSync(join(nats.directory, 'nats.conf'), settings, { flag: 'a' });
  await nats.startServer();
  return nats;
}

async function seat(...given: Parameters<typeof openScene>): Promise<FleetScene> {
  const scene = await openScene(...given);
  onTestFinished(scene.close);
  return scene;
}

async function connect({ seatLogin }: TestFleet, url = seatLogin.url) {
  const connection = await dial({ ...seatLogin, url });
  onTestFinished(() => connection.close());
  return connection;
}

const runTask = (scene: FleetScene) => scene.lane().executor.runSubtask(scene.runOf(7), never);
const statusOf = ({ settings, directory }: TestFleet) =>
  askFleet({
    config: { fleet: { ...settings, lease_ms: 1_000, attempts: 3, recheck: 0, local: false } },
    paths: { config: join(directory, 'config.toml') },
  });
const refusal = (text: string) => ({
  code: 'FLEET_SERVER',
  message: expect.stringContaining(text),
});

// Needs nats-server.
describe.skipIf(lacksNats)('a fleet', () => {
  test('reports a small max_payload on the seat, on a worker and in its status', async () => {
    const nats = await server(`max_payload: ${messageBytesMax - 1}`);
    const expected = refusal('max_payload');
    await expect(createStream(await connect(nats), queueOptions)).rejects.toMatchObject(expected);
    await expect(statusOf(nats)).rejects.toMatchObject(expected);
    await nats.startWorker('a').says('error FLEET_SERVER');
  });

  test('transfers large answers with the smallest max_payload that it accepts', async () => {
    const scene = await seat(await server(`max_payload: ${messageBytesMax}`));
    await scene.worker('a', async (run) => outcomeOf(run, new Uint8Array(2 ** 21)));
    expect((await runTask(scene)).kind).toBe('done');
  });

  test.each([
    ['TASKS', 'orders.*'],
    ['TASKS', 'task.*'],
    ['OTHER', 'task.*'],
  ])('keeps a foreign stream %s with the subjects %s', async (name, subject) => {
    const nats = await server();
    const connection = await connect(nats);
    const { streams } = await jetstreamManager(connection);
    await streams.add({ name, subjects: [subject], storage: 'memory', retention: 'workqueue' });
    await connection.request(subject.replace('*', '1'), 'data', { timeout: 20_000 });
    await expect(createStream(connection, queueOptions)).rejects.toMatchObject(refusal(name));
    await expect(statusOf(nats)).rejects.toMatchObject(refusal(name));
    expect((await streams.info(name)).state.messages).toBe(1);
  });

  test('continues when the cluster loses the leader of the queue', async () => {
    const nats = await server();
    await nats.server().kill();
    const settings = readFileSync(join(nats.directory, 'nats.conf'), 'utf8');
    const routes = [await freePort(), await freePort(), await freePort()];
    const ports = [new URL(nats.seatLogin.url).port, await freePort(), await freePort()];
    const servers = ports.map((port, at) => {
      const own = settings.replace(`:${ports[0]}`, `:${port}`).replace('"store"', `"store${at}"`);
      const urls = JSON.stringify(routes.map((route) => `nats://127.0.0.1:${route}`));
      const cluster = `cluster { name: fleet, listen: "127.0.0.1:${routes[at]}", routes: ${urls} }`;
      writeFileSync(join(nats.directory, `${at}.conf`), `${own}server_name: "${at}"\n${cluster}\n`);
      const started = startProcess('nats-server', ['-c', `${at}.conf`], nats.directory);
      onTestFinished(started.kill);
      return started;
    });
    await Promise.all(servers.map(({ says }) => says('metadata leader')));
    const connection = await connect(nats);
    const leader = await vi.waitFor(
      async () => {
        const { streams } = await createStream(connection, queueOptions);
        const { config, cluster } = await streams.info('TASKS');
        expect(config.num_replicas).toBe(3);
        // The seat and the worker connect to server 0, so another server has to lead.
        if (cluster?.leader === '0')
          await connection.request('$JS.API.STREAM.LEADER.STEPDOWN.TASKS');
        expect(cluster?.leader).toMatch(/[12]/);
        return Number(cluster!.leader);
      },
      { timeout: 60_000, interval: 200 },
    );
    const scene = await seat(nats);
    await scene.worker('a');
    expect((await runTask(scene)).kind).toBe('done');
    await servers[leader]!.kill();
    expect((await runTask(scene)).kind).toBe('done');
    await scene.close();
    const restarted = await seat(nats, { leaseMs: 5_000 });
    await restarted.worker('b');
    expect((await runTask(restarted)).kind).toBe('done');
    const { streams } = await jetstreamManager(connection);
    expect((await streams.info('TASKS')).config.num_replicas).toBe(3);
  });

  test('stops delivering a task that kills its workers, and removes their folders', async () => {
    const nats = await server();
    const scene = await seat(nats, { leaseMs: 2_000, attempts: 2 });
    const entry = join(nats.directory, 'dying.mjs');
    writeFileSync(
      entry,
      `import * as worker from '${new URL('../../../../node/validator/operator/fleet-worker.ts', import.meta.url)}';
      const die = () => process.kill(process.pid, 'SIGKILL');
      await worker.startWorker(
        await worker.readWorkerSettings(process.argv[3]),
        { cores: 1, drainMs: 0, log: console },
        new AbortController().signal,
        () => ({ runSubtask: die }),
      );`,
    );
    const workers = ['a', 'b', 'c'].map((name) => nats.startWorker(name, 1, [entry]));
    await Promise.all(workers.map(({ says }) => says('taking tasks')));
    expect(await runTask(scene)).toMatchObject({ reason: expect.stringMatching(/never answered/) });
    expect(
      scene.fleet
        .status()
        .workers.map(({ failed }) => failed)
        .sort(),
    ).toEqual([0, 1, 1]);

    const folders = () =>
      readdirSync(nats.directory).filter((name) => /^anwansi-worker/.test(name));
    const before = folders();
    expect(before).toHaveLength(3);
    await nats.startWorker('a').says('ready worker');
    expect(workers.filter(({ child }) => child.signalCode === null)).toHaveLength(1);
    expect(folders().filter((name) => before.includes(name))).toHaveLength(1);
  });

  test('does not count a task that a worker hands back', async () => {
    const scene = await seat(await server(), { attempts: 1 });
    const first = await scene.worker('a', (run, signal) =>
      fired(signal).then(() => outcomeOf(run)),
    );
    const outcome = runTask(scene);
    await until('the task runs', () => first.begun.length === 1);
    await scene.worker('b');
    await first.stop();
    expect((await outcome).kind).toBe('done');
  });
});
