// Goal: the in-memory and on-disk stores obey the same laws. The on-disk store survives kill -9,
// belongs to one network, one schema and one process, and reports a bad disk with a specific error.
// Method: run one suite against both stores. Use real child processes for the lock and the kill.
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ClassicLevel } from 'classic-level';
import { afterEach, expect, test } from 'vitest';
import type { Store } from '../../../../node/base/interfaces.ts';
import { openLevelStore, storeSchema } from '../../../../node/validator/storage/level.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { openMemoryStore } from '../../../support/storage/memory-store.ts';
import { put, storeLaws } from './store.ts';

const network = new Uint8Array(32).fill(7);
const root = fileURLToPath(new URL('../../../..', import.meta.url));
const cleanUps: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
});

async function folder(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'anwansi-store-'));
  cleanUps.push(() => rm(directory, { recursive: true, force: true }));
  return directory;
}

async function opened(directory: string, id: Uint8Array = network): Promise<Store> {
  const store = await openLevelStore({ directory, network: id });
  cleanUps.push(store.close);
  return store;
}

storeLaws('the store in memory', async () => ({
  store: openMemoryStore(),
  remove: async () => {},
}));

storeLaws('the store on disk', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'anwansi-store-'));
  const store = await openLevelStore({ directory, network });
  return { store, remove: () => rm(directory, { recursive: true, force: true }) };
});

test('on disk, written data survives a restart', async () => {
  const directory = join(await folder(), 'made', 'on', 'the', 'way');
  const first = await opened(directory);
  await first.batch([put('vote', 'key', Uint8Array.of(1))], { durable: true });
  await first.batch([put('vote', 'other', Uint8Array.of(2))], { durable: false });
  await first.close();
  const second = await opened(directory);
  expect(await second.range('vote', {})).toHaveLength(2);
  expect(await second.range('meta', {}), 'what the store knows of itself is hidden').toEqual([]);
});

// LevelDB keeps up to 4 MiB in memory, so the deleted values are still there, or are being written.
test.each([2, 6])(
  'compacting frees %i MB that were just written and deleted',
  async (megabytes) => {
    const directory = await folder();
    const store = await opened(directory);
    const kept = ['a', 'b', 'z'].map((key) => put('job', key, Uint8Array.of(1)));
    const deleted = Array.from({ length: megabytes * 100 }, (_, at) =>
      put('job', `b${at}`, new Uint8Array(randomBytes(10_000))),
    );
    await store.batch([...kept, ...deleted], { durable: true });
    await store.batch(
      deleted.map((change) => ({ ...change, value: null })),
      { durable: true },
    );
    await store.compact!('job', utf8('a'), utf8('z'));
    let bytes = 0;
    for (const name of await readdir(directory)) bytes += (await stat(join(directory, name))).size;
    expect(bytes).toBeLessThan(20_000);
    await store.close();
    const reopened = await opened(directory);
    expect(await reopened.range('job', {})).toEqual(kept.map(({ key, value }) => [key, value]));
  },
);

test('a database of another network or schema is refused, and the error says which', async () => {
  const directory = await folder();
  await (await opened(directory)).close();
  await expect(opened(directory, new Uint8Array(32).fill(8))).rejects.toMatchObject({
    detail: { code: 'STORE_OTHER_NETWORK', found: '07'.repeat(32), expected: '08'.repeat(32) },
  });
  const raw = new ClassicLevel<Uint8Array, Uint8Array>(directory, {
    keyEncoding: 'view',
    valueEncoding: 'view',
  });
  await raw.put(Uint8Array.of(0), new Uint8Array(36).fill(9));
  await raw.close();
  await expect(opened(directory)).rejects.toMatchObject({
    detail: { code: 'STORE_OTHER_SCHEMA', found: 0x09090909, expected: storeSchema },
  });
});

test('a foreign or damaged database is refused', async () => {
  const foreign = await folder();
  const raw = new ClassicLevel(foreign);
  await raw.put('somebody', 'else');
  await raw.close();
  await expect(opened(foreign)).rejects.toMatchObject({ code: 'STORE_CORRUPT' });

  const damaged = await folder();
  await (await opened(damaged)).close();
  for (const file of await readdir(damaged))
    if (file.startsWith('MANIFEST')) await writeFile(join(damaged, file), 'noise');
  await expect(opened(damaged)).rejects.toMatchObject({ code: 'STORE_CORRUPT' });

  const file = join(await folder(), 'file');
  await writeFile(file, 'not a directory');
  // The message itself contains the reason.
  const reason = expect.stringContaining('is a file, not a folder');
  await expect(opened(file)).rejects.toMatchObject({ code: 'STORE_FAILED', message: reason });
});

/** Starts a process that opens the store, reports that, and writes numbered batches until killed. */
async function writer(directory: string) {
  const script = `
    import { openLevelStore } from './node/validator/storage/level.ts';
    const network = new Uint8Array(32).fill(7);
    const store = await openLevelStore({ directory: ${JSON.stringify(directory)}, network });
    console.log('open');
    for (let i = 0; ; i++) {
      const value = new Uint8Array(200).fill(i % 251);
      const changes = Array.from({ length: 20 }, (_, k) => ({
        bucket: 'vote', key: Uint8Array.of(i >> 8, i & 255, k), value }));
      await store.batch(changes, { durable: true });
      console.log(i);
    }`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', script], { cwd: root });
  let lines: string[] = [];
  let rest = '';
  child.stdout.on('data', (text) => {
    const parts = (rest + text).split('\n');
    rest = parts.pop()!;
    lines = [...lines, ...parts];
  });
  cleanUps.push(async () => child.kill('SIGKILL'));
  while (lines.length < 30) await once(child.stdout, 'data');
  const kill = async (): Promise<number> => {
    child.kill('SIGKILL');
    await once(child, 'close');
    return Number(lines.at(-1));
  };
  return { processId: child.pid!, kill };
}

test('a locked store names the process that holds it, and kill -9 loses no batch', async () => {
  const directory = await folder();
  const { processId, kill } = await writer(directory);
  await expect(opened(directory)).rejects.toMatchObject({
    detail: { code: 'STORE_LOCKED', processId },
    message: expect.stringContaining(`process ${processId} has`),
  });
  const told = await kill();
  expect(told).toBeGreaterThanOrEqual(28);
  const store = await opened(directory);
  const entries = await store.range('vote', {});
  const batches = entries.length / 20;
  expect(Number.isInteger(batches), 'no batch is torn').toBe(true);
  expect(batches).toBeGreaterThanOrEqual(told + 1);
  for (const [key, value] of entries)
    expect(value).toEqual(new Uint8Array(200).fill((key[0]! * 256 + key[1]!) % 251));
});

test('in memory, a failed write changes nothing, and a power cut loses non-durable writes', async () => {
  const store = openMemoryStore();
  await store.batch([put('job', 'kept', Uint8Array.of(1))], { durable: true });
  store.failNextWrite(new Error('the disk is on fire'));
  await expect(
    store.batch([put('job', 'kept', Uint8Array.of(2))], { durable: true }),
  ).rejects.toMatchObject({ code: 'STORE_FAILED', cause: { message: 'the disk is on fire' } });
  expect(await store.get('job', utf8('kept'))).toEqual(Uint8Array.of(1));
  await store.batch([put('job', 'kept', Uint8Array.of(3)), put('job', 'new', Uint8Array.of(4))], {
    durable: false,
  });
  await store.batch([{ bucket: 'job', key: utf8('kept'), value: null }], { durable: false });
  store.loseUnsynced();
  await store.close();
  store.reopen();
  expect(await store.range('job', {})).toEqual([[utf8('kept'), Uint8Array.of(1)]]);
});
