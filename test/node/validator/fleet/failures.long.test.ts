// Goal: a fleet survives each worker or server failure as docs/reference/fleets.md describes, data of any size
// arrives intact, and a worker can do only what its NATS user permits.
// Method: a real nats-server, with the seat and its workers in this process, using fake sandboxes.
// Needs: nats

import { randomBytes } from 'node:crypto';
import { statSync, writeFileSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { fired, wait } from '../../../../node/base/async.ts';
import type {
  Executor,
  FileSource,
  SubtaskOutcome,
  SubtaskRun,
} from '../../../../node/base/interfaces.ts';
import { dial, listen, pullSubject } from '../../../../node/validator/fleet/connection.ts';
import { openFleet } from '../../../../node/validator/fleet/fleet.ts';
import { encodeAnswer, fleetVersions } from '../../../../node/validator/fleet/messages.ts';
import { readSource } from '../../../../node/validator/fleet/task.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { formatCid } from '../../../../protocol/merkle/cid.ts';
import { valueBytesMax } from '../../../../protocol/params.ts';
import { lacksNats, startNats, type TestFleet } from '../../../support/fleet/nats.ts';
import {
  type FleetScene,
  honest,
  indexOf,
  openScene,
  outcomeOf,
} from '../../../support/fleet/scene.ts';
import { until } from '../../../support/until.ts';

type Sandbox = Executor['runSubtask'];

const never = new AbortController().signal;
const broken: Sandbox = async () => ({ kind: 'local', class: 'host-oom', reason: 'no memory' });
const stuck: Sandbox = (run, signal) => fired(signal).then(() => broken(run, signal));
const wrong: Sandbox = async (run) => outcomeOf(run, Uint8Array.of(255));
const valueIn = (outcome: SubtaskOutcome) => (outcome.kind === 'done' ? outcome.value![0] : null);
const upTo = (count: number): number[] => [...Array(count).keys()];

// Needs nats-server.
describe.skipIf(lacksNats)('a fleet', () => {
  let nats: TestFleet;
  let scene: FleetScene;
  const closers: (() => Promise<unknown>)[] = [];
  const open = async (...rest: [Parameters<typeof openScene>[1]?, Sandbox?]) => {
    scene = await openScene(nats, ...rest);
    closers.push(scene.close);
  };
  /** Submits `count` subtasks at once and returns their values. */
  const values = (count: number, { executor } = scene.lane(), signal = never) =>
    Promise.all(
      upTo(count).map((at) => executor.runSubtask(scene.runOf(at), signal).then(valueIn)),
    );
  const tasks = () => scene.fleet.status().tasks;
  const connect = async (login: Parameters<typeof dial>[0]) => {
    const connection = await dial(login);
    closers.push(() => connection.close());
    return connection;
  };
  /** A fake worker that takes one task and then does only what the test makes it do. */
  const taker = async (name: string) => {
    const connection = await connect(await scene.loginOf(name));
    const hello = JSON.stringify({ versions: fleetVersions, cores: 1 });
    await connection.request(`hello.${name}.p`, hello, { timeout: 20_000 });
    const inbox = connection.subscribe(`inbox.${name}.pull`, { max: 1 });
    connection.publish(pullSubject, '1', { reply: `inbox.${name}.pull` });
    const taken = inbox[Symbol.asyncIterator]()
      .next()
      .then(({ value: message }) => ({ message, id: message.subject.slice(5) as string }));
    await connection.flush();
    return { connection, taken };
  };

  beforeAll(async () => {
    nats = await startNats(['a', 'b', 'c']);
  });
  afterEach(async () => {
    for (const close of closers.splice(0).reverse()) await close();
  });
  afterAll(() => nats?.remove());

  describe('that loses a worker', () => {
    test('reassigns its task after the lease expires, and repeats no other task', async () => {
      await open({ leaseMs: 1_000 });
      const { connection, taken } = await taker('a');
      const all = values(8);
      await taken;
      await connection.close();
      const other = await scene.worker('b');
      expect(await all).toEqual(upTo(8));
      expect([...other.begun].sort()).toEqual(upTo(8));
      expect(tasks()).toMatchObject({ done: 8, repeated: 1, open: 0 });
    });

    test('leaves a task with a worker that is slow but alive', async () => {
      await open({ leaseMs: 1_000 });
      const slow: Sandbox = (run) => wait(2_500).then(() => outcomeOf(run));
      const workers = [await scene.worker('a', slow), await scene.worker('b', slow)];
      expect(await values(1)).toEqual([0]);
      expect(workers.flatMap(({ begun }) => begun)).toEqual([0]);
    });

    test('accepts the first answer, even from a worker presumed lost, and stops the other', async () => {
      await open({ leaseMs: 1_000 });
      const { connection, taken } = await taker('a');
      const all = values(1);
      const { id } = await taken;
      let isStopped = false;
      const other = await scene.worker('b', async (run, signal) => {
        await fired(signal);
        isStopped = true;
        return outcomeOf(run);
      });
      await until('the task is repeated', () => other.begun.length === 1);
      connection.publish(
        `done.a.p.${id}.1.0.1`,
        encodeAnswer([await wrong(scene.runOf(0), never)]),
      );
      expect(await all).toEqual([255]);
      await until('the other is stopped', () => isStopped);
    });

    test('resends a task whose answer was lost', async () => {
      await open({ leaseMs: 1_000 });
      const { taken } = await taker('a');
      const all = values(1);
      (await taken).message.respond('+ACK');
      await scene.worker('b');
      expect(await all).toEqual([0]);
    });

    test('does not wait for the lease once half of the window has passed', async () => {
      await open({ leaseMs: 600_000 });
      const { taken } = await taker('a');
      const all = values(1, scene.lane(600));
      await taken;
      await scene.worker('b');
      expect(await all).toEqual([0]);
      expect(tasks().repeated).toBeGreaterThan(0);
    });

    test('reruns the task on the seat after half of the window, if local execution is on', async () => {
      await open({ leaseMs: 500, local: true });
      const worker = await scene.worker('a', stuck);
      expect(await values(2, scene.lane(1_000))).toEqual([0, 1]);
      expect([scene.onSeat, worker.begun]).toEqual([[0, 1], [1]]);
    });
  });

  test('runs a lane on the seat if its window is shorter than a lease', async () => {
    await open({ leaseMs: 600_000, local: true });
    const worker = await scene.worker('a', honest, { cores: 4 });
    expect(scene.lane(500_000).executor.width!()).toBe(1);
    await values(6, scene.lane(500_000));
    expect([scene.onSeat, worker.begun]).toEqual([upTo(6), []]);
    expect(scene.lane(700_000).executor.width!()).toBe(5);
    await values(6, scene.lane(700_000));
    expect(worker.begun).toHaveLength(5);
  });

  describe('whose workers fail', () => {
    test('retries the tasks on other workers', async () => {
      await open();
      const bad = await scene.worker('a', broken);
      const all = values(6);
      await until('it fails', () => bad.begun.length > 0);
      await scene.worker('b');
      expect(await all).toEqual(upTo(6));
      expect(scene.fleet.status().workers).toMatchObject([
        { name: 'a', done: 0, lastFailure: 'host-oom: no memory' },
        { name: 'b', done: 6, failed: 0 },
      ]);
    });

    test('gives up after three attempts, each on a different worker', async () => {
      await open();
      const workers = await Promise.all(['a', 'b', 'c'].map((name) => scene.worker(name, broken)));
      const outcome = await scene.lane().executor.runSubtask(scene.runOf(7), never);
      expect(outcome).toEqual({ kind: 'local', class: 'host-oom', reason: 'no memory' });
      expect([...workers.map(({ begun }) => begun), scene.onSeat]).toEqual([[7], [7], [7], []]);
    });

    test('tries the seat last, if local execution is on', async () => {
      await open({ local: true, attempts: 2 });
      const bad = await scene.worker('a', broken);
      expect(await values(2)).toEqual([0, 1]);
      expect([bad.begun, scene.onSeat]).toEqual([
        [1, 1],
        [0, 1],
      ]);
    });
  });

  describe('whose server dies', () => {
    test('resends its tasks once the server is back', async () => {
      await open();
      let isBack = false;
      const worker = await scene.worker('a', (...task) => (isBack ? honest : stuck)(...task));
      const all = values(4);
      await until('a task runs', () => worker.begun.length === 1);
      await nats.server().kill();
      await until('the seat notices', () => scene.fleet.status().problem !== null);
      isBack = true;
      await nats.startServer();
      expect(await all).toEqual(upTo(4));
      expect(worker.begun).toHaveLength(5);
    });

    test("continues on the seat's own cores", async () => {
      await open({ local: true });
      const worker = await scene.worker('a', stuck);
      const all = values(4);
      await until('a task runs', () => worker.begun.length === 1);
      await nats.server().kill();
      closers.push(nats.startServer);
      expect(await all).toEqual(upTo(4));
    });
  });

  test('without workers runs tasks on the seat if allowed, or gives up after three leases', async () => {
    await open({ local: true });
    expect(await values(3)).toEqual(upTo(3));
    await scene.close();
    await open({ leaseMs: 200 });
    const outcome = await scene.lane().executor.runSubtask(scene.runOf(0), never);
    expect(outcome).toMatchObject({ kind: 'local', reason: expect.stringContaining('no worker') });
    expect(scene.onSeat).toEqual([]);
  });

  test('stops the running tasks of a dropped lane, and starts only those of other lanes', async () => {
    await open();
    let stopped = 0;
    const sandbox: Sandbox = (run, signal) =>
      indexOf(run) === 99 ? honest(run, signal) : stuck(run, signal).finally(() => stopped++);
    const worker = await scene.worker('a', sandbox, { cores: 2 });
    const dropped = new AbortController();
    const all = values(6, scene.lane(), dropped.signal);
    await until('two run', () => worker.begun.length === 2);
    const other = scene.lane().executor.runSubtask(scene.runOf(99), never);
    dropped.abort();
    expect(await all).toEqual(Array(6).fill(null));
    expect(valueIn(await other)).toBe(99);
    await until('both are stopped', () => stopped === 2);
    expect([...worker.begun].sort()).toEqual([0, 1, 99]);
  });

  describe('that rechecks', () => {
    test('runs a task on two workers, and trusts both if they agree', async () => {
      await open({ recheck: 1 });
      const workers = [await scene.worker('a'), await scene.worker('b')];
      expect(await values(3)).toEqual(upTo(3));
      for (const { begun } of workers) expect([...begun].sort()).toEqual(upTo(3));
      expect([tasks().rechecked, tasks().wrong, scene.onSeat]).toEqual([3, 0, []]);
    });

    test.each(['a', 'b'])(
      'lets the seat decide if two answers differ, and ignores the lying worker %s',
      async (liar) => {
        await open({ recheck: 1, leaseMs: 1_000 });
        const sandboxOf = (name: string) => (name === liar ? wrong : honest);
        const [a, b] = [
          await scene.worker('a', sandboxOf('a')),
          await scene.worker('b', sandboxOf('b')),
        ];
        expect(await values(1)).toEqual([0]);
        const ignored = scene.fleet.status().workers.filter((worker) => worker.ignored !== null);
        expect(ignored).toMatchObject([{ name: liar, ignored: 'subtask 0', cores: 0 }]);
        expect(await values(5)).toEqual(upTo(5));
        const { error } = liar === 'a' ? a : b;
        await until('it is told', () => error() !== null);
        expect(error()).toMatchObject({ code: 'FLEET_WORKER_IGNORED' });
        expect((await scene.worker(liar)).error()).toMatchObject({ code: 'FLEET_WORKER_IGNORED' });
      },
    );

    test('blames no worker whose answer the seat confirms, or cannot check', async () => {
      await open();
      await scene.worker('a');
      const lane = scene.lane();
      await values(1, lane);
      const run = scene.runOf(0);
      for (const own of [outcomeOf(run), await broken(run, never)])
        scene.fleet.judge(lane.testimonies.get(0)!, own, 'it');
      expect(tasks().wrong).toBe(0);
      scene.fleet.judge(
        lane.testimonies.get(0)!,
        { ...outcomeOf(run), mapFuel: 2n } as never,
        'it',
      );
      expect(tasks().wrong).toBe(1);
    });
  });

  test('lets a stopping worker finish its task or hand it back', async () => {
    await open({ leaseMs: 600_000 });
    const gate = Promise.withResolvers<void>();
    const sandbox: Sandbox = (run) => gate.promise.then(() => outcomeOf(run));
    const finishing = await scene.worker('a', sandbox, { drainMs: 600_000 });
    const hasty = await scene.worker('b', stuck);
    const all = values(3);
    await until('both work', () => finishing.begun.length + hasty.begun.length === 2);
    const stopping = [finishing.stop(), hasty.stop()];
    await until('both have said so', () => scene.fleet.status().cores === 0);
    gate.resolve();
    await Promise.all(stopping);
    const next = await scene.worker('c');
    expect(await all).toEqual(upTo(3));
    expect([...finishing.begun, ...next.begun].sort()).toEqual(upTo(3));
  });

  describe('transfers', () => {
    const fileOf = async (bytes: Uint8Array): Promise<FileSource> => {
      const path = join(nats.directory, formatCid(blobCid(bytes)));
      await writeFile(path, bytes);
      return { kind: 'file', path, cid: blobCid(bytes) };
    };
    const contentOf = async ({ items }: SubtaskRun): Promise<Uint8Array> => {
      const parts: Uint8Array[] = [];
      for (const item of items) parts.push(await readSource(item as FileSource, 0, 2 ** 30));
      return Buffer.concat(parts);
    };
    const echo: Sandbox = async (run) => outcomeOf(run, await contentOf(run));
    const echoes = async (items: readonly FileSource[]): Promise<boolean> => {
      const run = scene.runOf(items);
      const outcome = await scene.lane().executor.runSubtask(run, never);
      if (outcome.kind === 'local') throw new Error(outcome.reason);
      return Buffer.from(outcome.value!).equals(await contentOf(run));
    };

    test('items and values of every size', async () => {
      await open();
      await scene.worker('a', echo);
      for (const bytes of [0, 1, 256 * 1024, 256 * 1024 + 1, valueBytesMax])
        expect(await echoes([await fileOf(randomBytes(bytes))]), `${bytes}`).toBe(true);
      // More items than fit in a ticket, and more bytes than are sent inline with a task.
      const { path } = await fileOf(randomBytes(1_100_000));
      const parts = upTo(1_100).map((at) => ({ start: 1_000 * at, bytes: at % 50 ? 1_000 : 0 }));
      expect(await echoes(parts.map((part) => ({ kind: 'file', path, part })))).toBe(true);
    });

    test('references to stored items unchanged', async () => {
      await open();
      let seen: unknown;
      await scene.worker('a', (run, signal) => {
        seen = run.items;
        return honest(run, signal);
      });
      const place = { url: 's3://lake/a', start: 2 ** 40, bytes: 9, plainBytes: null };
      const cid = blobCid(new Uint8Array(9));
      const items = [{ kind: 'stored', cid, place: { ...place, head: Uint8Array.of(7) } }] as const;
      await scene.lane().executor.runSubtask(scene.runOf(items), never);
      expect(seen).toEqual(items);
    });

    test('each blob once, verified, into a cache that stays within its quota', async () => {
      await open({ attempts: 1 });
      const { cache } = await scene.worker('a', echo, { quotaBytes: 1_000_000 });
      const files: FileSource[] = [];
      for (const _ of upTo(5)) files.push(await fileOf(randomBytes(300_000)));
      for (const file of files) expect(await echoes([file])).toBe(true);
      expect(cache.bytes()).toBeLessThanOrEqual(1_000_000);
      // Corrupt the seat's copies. The last blob is still cached, but the first has been evicted.
      const last = await readFile(files[4]!.path);
      for (const { path } of files) await writeFile(path, 'other bytes');
      const { executor } = scene.lane();
      expect(await executor.runSubtask(scene.runOf([files[4]!]), never)).toMatchObject({
        value: new Uint8Array(last),
      });
      await expect(echoes([files[0]!])).rejects.toThrow(/does not match the hash/);
    });
  });

  describe('a worker', () => {
    test('cannot add tasks, publish or subscribe as another worker, or manage the queue', async () => {
      await open();
      const connection = await connect(await scene.loginOf('a'));
      const refused = ['task.x', 'cancel.x', 'reset', 'status', 'hello.b.p', 'done.b.p.x.1.0.1'];
      for (const subject of [...refused, 'blob.b.x.y.0', '$JS.API.STREAM.PURGE.TASKS'])
        await expect(connection.request(subject, '.', { timeout: 20_000 })).rejects.toThrow(
          /Permissions Violation/,
        );
      for (const subject of ['task.*', 'done.>', 'inbox.b.>', 'inbox.seat.>'])
        expect(await connection.subscribe(subject).closed).toMatchObject({
          operation: 'subscription',
        });
    });

    test('cannot make the seat publish for it, or read blobs outside an open task', async () => {
      await open();
      const watcher = await connect(nats.seatLogin);
      const heard: string[] = [];
      listen(watcher, 'cancel.*', ({ subject }) => heard.push(subject));
      await watcher.flush();
      const { connection, taken } = await taker('a');
      const all = values(1);
      const { id } = await taken;
      const program = formatCid(blobCid(scene.runOf(0).parameters));
      connection.publish(`blob.a.${id}.${program}.0`, '.', { reply: 'cancel.x' });
      const bytesOf = async (task: string, cid: string) =>
        (await connection.request(`blob.a.${task}.${cid}.0`, '.', { timeout: 20_000 })).data.length;
      expect([
        await bytesOf(id, program),
        await bytesOf('x', program),
        await bytesOf(id, 'y'),
      ]).toEqual([3, 0, 0]);
      await watcher.flush();
      expect(heard).toEqual([]);
      await scene.worker('b');
      connection.publish(`done.a.p.${id}.1.0.1`, 'no answer');
      expect(await all).toEqual([0]);
      expect(scene.fleet.status().workers[0]).toMatchObject({
        lastFailure: 'killed: its answer is invalid',
      });
    });

    test('connects only with its own password, and only to a server with a trusted certificate', async () => {
      await open();
      const login = await scene.loginOf('a');
      await expect(dial({ ...login, user: 'b' })).rejects.toMatchObject({ code: 'FLEET_DENIED' });
      await expect(dial({ ...login, ca: null })).rejects.toThrow(/self-signed certificate/);
      const url = login.url.replace('127.0.0.1', 'localhost');
      await expect(dial({ ...login, url })).rejects.toThrow(/does not match/);
    });

    test.each(['rewriter', 'costTable', 'messages'])(
      'rejects a seat with a different version of %s',
      async (key) => {
        await open();
        await scene.fleet.close();
        const seat = await connect(nats.seatLogin);
        const welcome = {
          versions: { ...fleetVersions, [key]: 99 },
          leaseMs: 500,
          isIgnored: false,
        };
        listen(seat, 'hello.*.*', (message) => message.respond(JSON.stringify(welcome)));
        await seat.flush();
        expect((await scene.worker('a')).error()).toMatchObject({
          code: 'FLEET_VERSION',
          message: expect.stringContaining(`99, not ${fleetVersions[key as 'rewriter']}`),
        });
      },
    );
  });

  test('sends a worker a 20 MB program and the noise of its subtask', async () => {
    await open();
    const [bytes, noise] = [new Uint8Array(20e6).fill(7), new Uint8Array(32).fill(9)];
    const programPath = join(nats.directory, 'large');
    writeFileSync(programPath, bytes);
    const seen: unknown[] = [];
    await scene.worker('a', async (run) => {
      seen.push(statSync(run.programPath).size, [...run.noise!]);
      return outcomeOf(run);
    });
    const { executor } = scene.fleet.lane({
      nameAt: String,
      program: blobCid(bytes),
      windowMs: 3_600_000,
    });
    expect(
      valueIn(await executor.runSubtask({ ...scene.runOf(3), programPath, noise }, never)),
    ).toBe(3);
    expect(seen).toEqual([bytes.length, [...noise]]);
  });

  test('serves only one seat: a second seat gets an error and does not interfere', async () => {
    await open();
    await scene.worker('a');
    const log = { info: () => undefined, warn: () => undefined };
    const settings = { leaseMs: 10_000, attempts: 1, recheck: 0, local: true, log };
    const second = openFleet({ ...settings, login: nats.seatLogin, executor: {} as Executor });
    closers.push(second.close);
    await until('it is told', () => /another node/.test(second.status().problem ?? ''));
    expect(await values(3)).toEqual(upTo(3));
  });
});
