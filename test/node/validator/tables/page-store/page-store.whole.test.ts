// Goal: confirmed pages survive a crash at any write, a full disk and a migration, and their files stay
// within a bound.
// Method: the real store with small files. Its folder is copied before each write and flush, and each
// copy is reopened with and without its unflushed data. The migrated folder was written by 6aac2c4.
import * as fs from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { systemError } from '../../../../../node/base/system-error.ts';
import { differencePageCountMin } from '../../../../../node/validator/tables/legacy/page-differences.ts';
import { baseGraceMs } from '../../../../../node/validator/tables/page-store/leases.ts';
import {
  type NamedPage,
  openPageStore,
  type PageStore,
  type PageStoreOptions,
  retiredMs,
} from '../../../../../node/validator/tables/page-store/page-store.ts';
import { hex, sameBytes, utf8 } from '../../../../../protocol/bytes.ts';
import { hash } from '../../../../../protocol/crypto/hash.ts';
import { blobCid } from '../../../../../protocol/merkle/blob.ts';
import { unpackRelease } from '../../../../fixtures/release-0.2-second/unpack.ts';
import { chance } from '../../../../simulation/random.ts';

const root = fs.mkdtempSync(join(tmpdir(), 'anwansi-pages-'));
afterAll(() => fs.rmSync(root, { recursive: true }));
afterEach(() => vi.restoreAllMocks());
const newFolder = (): string => fs.mkdtempSync(join(root, 'store-'));

const probe = await open(import.meta.filename);
const handles: FileHandle = Object.getPrototypeOf(probe);
const { writev, datasync } = handles;
await probe.close();

const fileBytes = 1_024;
const table = hash('dev', 'table');
type StoredPage = NamedPage & { readonly table: Uint8Array };
const pagesOf = (first: number, count: number): StoredPage[] =>
  Array.from({ length: count }, (_, at) => {
    const bytes = utf8(`["${first + at}","${'x'.repeat(200)}"]\n`);
    return { table, cid: blobCid(bytes), bytes };
  });
const names = (pages: readonly NamedPage[]) => new Set(pages.map(({ cid }) => hex(cid)));

function storeAt(
  directory: string,
  damaged = (): void => {},
  size = fileBytes,
  more: Partial<PageStoreOptions> = {},
): Promise<PageStore> {
  const blobs = { claim: () => {}, release: () => {} };
  return openPageStore({ directory, blobs, retiredBytesMax: 2 ** 30, damaged, ...more }, size);
}

const filesIn = (directory: string): string[] => fs.globSync(join(directory, 'pages/*')).sort();
const diskBytes = (directory: string): number =>
  filesIn(directory).reduce((sum, path) => sum + fs.statSync(path).size, 0);

async function countLost(pageStore: PageStore, pages: readonly StoredPage[]): Promise<number> {
  const found = await Promise.all(pages.map(({ table, cid }) => pageStore.read(table, [cid])));
  return found.filter(([bytes], at) => !bytes || !sameBytes(bytes, pages[at]!.bytes)).length;
}

async function keepOnly(
  pageStore: PageStore,
  pages: readonly NamedPage[],
  timeMs = retiredMs,
): Promise<void> {
  const own = names(pages);
  await pageStore.settle(table, { runMs: 1, epoch: 0, timeMs: 0, versions: { own, all: own } });
  await pageStore.expire(timeMs);
}

function copyDatabase(from: string): string {
  const to = newFolder();
  fs.cpSync(from, to, { recursive: true, filter: (path) => !/(pages|LOCK)$/.test(path) });
  return to;
}

type CrashPoint = {
  /** Copies of the database: as it is, and as it was last flushed. */
  readonly databases: readonly string[];
  readonly files: readonly { name: string; bytes: Buffer; flushed: number }[];
  readonly confirmed: readonly StoredPage[];
};

/** @param ignored - Simulates a store that omits these flushes. */
function recordCrashPoints(
  directory: string,
  confirmed: () => readonly StoredPage[],
  ignored?: 'files' | 'leases',
) {
  const points: CrashPoint[] = [];
  const flushed = new Map<string, number>();
  let flushedDatabase = copyDatabase(directory);
  const record = (): void => {
    const files = filesIn(directory).map((path) => ({
      name: path.slice(directory.length),
      bytes: fs.readFileSync(path),
      flushed: flushed.get(path) ?? 0,
    }));
    points.push({
      databases: [copyDatabase(directory), flushedDatabase],
      files,
      confirmed: confirmed(),
    });
  };
  vi.spyOn(handles, 'writev').mockImplementation(function (this: FileHandle, ...args) {
    record();
    return writev.apply(this, args);
  });
  vi.spyOn(handles, 'datasync').mockImplementation(async function (this: FileHandle) {
    record();
    await datasync.call(this);
    const { ino, size } = fs.fstatSync(this.fd);
    const path = filesIn(directory).find((path) => fs.statSync(path).ino === ino)!;
    if (ignored !== 'files') flushed.set(path, size);
  });
  const batch: () => { write: (options: { sync: boolean }) => Promise<void> } =
    ClassicLevel.prototype.batch;
  vi.spyOn(ClassicLevel.prototype, 'batch').mockImplementation(function (this: unknown) {
    const chained = batch.call(this);
    const write = chained.write.bind(chained);
    chained.write = async (options) => {
      record();
      await write(options);
      if (!options.sync) return;
      if (ignored !== 'leases') flushedDatabase = copyDatabase(directory);
      record();
    };
    return chained as never;
  });
  return (): readonly CrashPoint[] => {
    record();
    vi.restoreAllMocks();
    return points;
  };
}

/** Reopens each state that a crash can leave. Returns the first violation, or null. */
async function firstViolation(
  points: readonly CrashPoint[],
  all: readonly StoredPage[],
): Promise<string | null> {
  const crashes = [
    [0, 'kept'],
    [0, 'torn'],
    [0, 'zeroed'],
    [1, 'torn'],
  ] as const;
  for (const [at, { databases, files, confirmed }] of points.entries())
    for (const [database, tail] of crashes) {
      const isFlushed = files.every(({ bytes, flushed }) => bytes.length === flushed);
      if (isFlushed && database === 0 && tail !== 'kept') continue;
      const directory = copyDatabase(databases[database]!);
      fs.mkdirSync(join(directory, 'pages'));
      for (const { name, bytes, flushed } of files) {
        const torn = bytes.subarray(0, (flushed + bytes.length) >> 1);
        const left = { kept: bytes, torn, zeroed: Buffer.from(bytes).fill(0, flushed) };
        fs.writeFileSync(join(directory, name), left[tail]);
      }
      const pageStore = await storeAt(directory);
      try {
        const listed = all.filter(({ table, cid }) => pageStore.has(table, cid));
        const added = pagesOf(-1, 1);
        await pageStore.put(table, added, { isHeld: true });
        await pageStore.expire(0);
        if (await countLost(pageStore, confirmed)) return `${at}, ${tail}: confirmed page lost`;
        if (await countLost(pageStore, [...listed, ...added]))
          return `${at}, ${tail}: listed page lost`;
      } finally {
        await pageStore.close();
      }
    }
  return null;
}

test.each([
  [undefined, null],
  ['files', expect.stringContaining('page lost')],
  ['leases', expect.stringContaining('confirmed page lost')],
] as const)('crashes lose pages only if a flush is omitted: %s', async (ignored, expected) => {
  const directory = newFolder();
  const all = pagesOf(0, 24);
  let confirmed: readonly StoredPage[] = [];
  const finish = recordCrashPoints(directory, () => confirmed, ignored);
  const pageStore = await storeAt(directory);
  for (const pages of [all.slice(0, 12), all.slice(12)]) {
    await pageStore.put(table, pages, { runMs: 0 });
    const kept = [...confirmed, ...pages.filter((_, at) => at % 5 === 1)];
    expect(await pageStore.hold(table, names(kept))).toBe(true);
    confirmed = kept;
    await keepOnly(pageStore, kept);
  }
  await pageStore.close();
  const points = finish();
  expect(points.length).toBeGreaterThan(20);
  expect(diskBytes(directory), 'files were collected').toBeLessThan(20 * 200);
  expect(await firstViolation(points, all)).toEqual(expected);
});

test.each([1, 2])('seed %i: files stay bounded, and readable during collection', async (seed) => {
  const random = chance(seed, 'pages');
  const directory = newFolder();
  let pageStore = await storeAt(directory);
  let kept: StoredPage[] = [];
  for (let turn = 0; turn < 40; turn++) {
    const pages = pagesOf(random.below(300), random.below(20));
    await pageStore.put(table, [...pages, ...pages], { isHeld: true });
    kept = [...kept, ...pages].filter(() => random.below(4) > 0);
    let isDone = false;
    const collected = keepOnly(pageStore, kept).finally(() => (isDone = true));
    while (!isDone && kept.length > 0) expect(await countLost(pageStore, kept)).toBe(0);
    await collected;
    expect(diskBytes(directory)).toBeLessThanOrEqual(
      1.5 * pageStore.bytes(table).held + 2 * fileBytes,
    );
    if (random.below(8) === 0) pageStore = await pageStore.close().then(() => storeAt(directory));
  }
  await pageStore.drop(table);
  await pageStore.expire(0);
  await pageStore.close();
  expect(diskBytes(directory)).toBe(0);
});

test('a replaced row stays on disk for as long as its file is needed, as the reference says', async () => {
  const directory = newFolder();
  const pageStore = await storeAt(directory);
  const pages = pagesOf(0, 20);
  const isOnDisk = (): boolean =>
    filesIn(directory).some((path) => fs.readFileSync(path).includes(Buffer.from(pages[0]!.bytes)));
  const yearMs = 365 * 86_400_000;
  await pageStore.put(table, pages, { isHeld: true });
  await keepOnly(pageStore, pages.slice(1), yearMs);
  expect([await countLost(pageStore, pages), isOnDisk()]).toEqual([1, true]);
  await keepOnly(pageStore, [], yearMs);
  expect(isOnDisk()).toBe(false);
  await pageStore.close();
  const reference = new URL('../../../../../docs/reference/tables.md', import.meta.url);
  expect(fs.readFileSync(reference, 'utf8')).toContain('can stay on disk indefinitely');
});

test('damaged, truncated and deleted files lose only their own pages, which can be stored again', async () => {
  const directory = newFolder();
  const damaged = vi.fn();
  const pageStore = await storeAt(directory, damaged);
  const pages = pagesOf(0, 22);
  await pageStore.put(table, pages, { isHeld: true });
  const files = filesIn(directory);
  fs.writeFileSync(files[0]!, '?', { flag: 'r+' });
  fs.truncateSync(files[1]!, 1_000);
  fs.rmSync(files[4]!);
  expect([await countLost(pageStore, pages), damaged.mock.calls.length]).toEqual([4, 4]);
  expect(await pageStore.hold(table, names(pages))).toBe(false);
  await pageStore.put(table, pages, { isHeld: true });
  expect(await countLost(pageStore, pages)).toBe(0);
  // A collection reports the damage that it finds.
  fs.writeFileSync(files[2]!, '?', { flag: 'r+' });
  await keepOnly(
    pageStore,
    [1, 6, 10, 15, 16, 21].map((at) => pages[at]!),
  );
  expect([pageStore.has(table, pages[10]!.cid), damaged.mock.calls.length]).toEqual([false, 5]);
  await pageStore.close();
});

/** Makes the next write short, and all later ones fail. */
function fillDisk() {
  return vi
    .spyOn(handles, 'writev')
    .mockRejectedValue(systemError('ENOSPC', 'write', root))
    .mockImplementationOnce(function (this: FileHandle, buffers, at) {
      return writev.call(this, [(buffers[0] as Uint8Array).subarray(0, 7)], at);
    });
}
const noSpace = { code: 'STORE_NO_SPACE' };

test('a full disk fails writes and collections without loss, and unused files are still freed', async () => {
  const directory = newFolder();
  const pageStore = await storeAt(directory);
  const pages = pagesOf(0, 32);
  const more = pagesOf(100, 2);
  await pageStore.put(table, pages, { isHeld: true });
  const before = diskBytes(directory);
  const full = fillDisk();
  await expect(pageStore.put(table, more, { isHeld: true })).rejects.toMatchObject(noSpace);
  expect([diskBytes(directory), pageStore.has(table, more[0]!.cid)]).toEqual([before, false]);
  const kept = pages.filter((_, at) => at > 0 && at % 5 === 0);
  await expect(keepOnly(pageStore, kept)).rejects.toMatchObject(noSpace);
  expect(diskBytes(directory)).toBeLessThan(before);
  full.mockRestore();
  await pageStore.put(table, more, { isHeld: true });
  expect(await countLost(pageStore, [...kept, ...more])).toBe(0);
  // A flush that succeeds after a failed one would not prove anything.
  vi.spyOn(handles, 'datasync').mockRejectedValueOnce(systemError('EIO', 'fsync', root));
  for (const _ of [1, 2])
    await expect(pageStore.hold(table, names(more))).rejects.toMatchObject({
      code: 'STORE_FAILED',
    });
  await pageStore.close();
});

test('a failed write of leases lists no page, and the database is reopened for the next', async () => {
  const pageStore = await storeAt(newFolder());
  const pages = pagesOf(0, 2);
  const failing = {
    put: () => {},
    write: () => Promise.reject(new Error('No space left on device')),
  };
  const batch = vi.spyOn(ClassicLevel.prototype, 'batch').mockReturnValueOnce(failing as never);
  await expect(pageStore.put(table, pages, { isHeld: true })).rejects.toMatchObject(noSpace);
  expect(await countLost(pageStore, pages)).toBe(2);
  await pageStore.put(table, pages, { isHeld: true });
  expect([await countLost(pageStore, pages), new Set(batch.mock.contexts).size]).toEqual([0, 2]);
  await pageStore.close();
});

async function legacyPages(directory: string): Promise<StoredPage[]> {
  const options = { keyEncoding: 'view', valueEncoding: 'view' };
  const database = new ClassicLevel<Uint8Array, Uint8Array>(directory, options);
  const rows = await database.iterator({ gt: Uint8Array.of(1) }).all();
  await database.close();
  return rows.map(([key, bytes]) => ({ table: key.subarray(1, 33), cid: key.subarray(33), bytes }));
}

test('a released folder migrates, even after a full disk or a crash at any write', async () => {
  const release = newFolder();
  unpackRelease(release);
  const directory = join(release, 'net/node-0/tables');
  const pages = await legacyPages(copyDatabase(directory));
  expect(pages.length).toBeGreaterThan(1);
  const full = fillDisk();
  await expect(storeAt(directory)).rejects.toMatchObject(noSpace);
  full.mockRestore();
  const finish = recordCrashPoints(directory, () => pages);
  // With files this small, each page is migrated by itself.
  const pageStore = await storeAt(directory, undefined, 1);
  expect(pageStore.bytes(pages[0]!.table).held).toBeGreaterThan(0);
  await pageStore.close();
  const points = finish();
  expect(points.length).toBeGreaterThan(8);
  expect(await firstViolation(points, pages)).toBeNull();
  expect(await legacyPages(directory)).toEqual([]);
  expect(diskBytes(directory)).toBe(pages.reduce((sum, { bytes }) => sum + bytes.length, 0));
});

test.each([true, false])(
  'only a page that a seat has voted for outlasts its run (%s)',
  async (isVote) => {
    const directory = newFolder();
    const pages = pagesOf(0, 3);
    let pageStore = await storeAt(directory);
    const lostAfter = async (runMs: number, listed: readonly NamedPage[]) => {
      await pageStore.settle(table, {
        runMs,
        epoch: 0,
        timeMs: 0,
        versions: { own: new Set(), all: names(listed) },
      });
      await pageStore.expire(retiredMs);
      return countLost(pageStore, pages);
    };
    await pageStore.put(table, pages, { runMs: 5, isVote });
    await pageStore.drop(table, 4);
    expect(await lostAfter(5, [])).toBe(0);
    expect(await lostAfter(6, pages)).toBe(isVote ? 0 : 3);
    await pageStore.close();
    // A restored node passes through earlier states, which do not list the pages.
    pageStore = await storeAt(directory);
    expect(await lostAfter(2, [])).toBe(isVote ? 0 : 3);
    expect(await lostAfter(7, [])).toBe(3);
    await pageStore.close();
  },
);

/** A table that is large enough for differences. Each change gives a row of a page a new value. */
function changingTable(rowCount = 60) {
  const values = Array.from({ length: differencePageCountMin }, () =>
    new Array(rowCount).fill('first'),
  );
  const pageAt = (at: number): StoredPage => {
    const bytes = utf8(
      values[at]!.map((value, row) => `["${at}/${100 + row}","${value}"]\n`).join(''),
    );
    return { table, cid: blobCid(bytes), bytes, prefix: `${at}` };
  };
  const pages = values.map((_, at) => pageAt(at));
  const change = (at: number, row: number, value: string): StoredPage => {
    values[at]![row] = value;
    pages[at] = pageAt(at);
    return pages[at];
  };
  return { pages, change };
}

const isOnDisk = (directory: string, text: string): boolean =>
  filesIn(directory).some((path) => fs.readFileSync(path).includes(text));
const basesExpiredMs = retiredMs + baseGraceMs;

test.each([
  [undefined, null],
  ['files', expect.stringContaining('page lost')],
] as const)(
  'crashes lose no difference, also while its base goes: %s',
  async (ignored, expected) => {
    const directory = newFolder();
    const { pages, change } = changingTable();
    const all = [...pages];
    const pageStore = await storeAt(directory, undefined, 8_192);
    await pageStore.put(table, pages, { isHeld: true });
    let confirmed: readonly StoredPage[] = [];
    const finish = recordCrashPoints(directory, () => confirmed, ignored);
    for (const timeMs of [0, 0, basesExpiredMs]) {
      const changed = [0, 15, 31].map((at) => change(at, all.length, 'other'));
      all.push(...changed);
      await pageStore.put(table, changed, { runMs: 0, isVote: true });
      await pageStore.hold(table, []);
      confirmed = changed;
      await keepOnly(pageStore, changed, timeMs);
    }
    await pageStore.close();
    const points = finish().filter((point) => point.confirmed.length > 0);
    // The files from before the recording were flushed when the next one began.
    const older = new Set(points[0]!.files.slice(0, -1).map(({ name }) => name));
    for (const file of points.flatMap(({ files }) => files))
      if (older.has(file.name)) file.flushed = file.bytes.length;
    expect(await firstViolation(points, all)).toEqual(expected);
  },
);

test.each([1, 2])(
  'seed %i: differences are small, and every kept version stays whole',
  async (seed) => {
    const random = chance(seed, 'differences');
    const directory = newFolder();
    const retiredBytesMax = seed === 1 ? 2 ** 30 : 400_000;
    const reopen = () => storeAt(directory, undefined, 65_536, { retiredBytesMax });
    const { pages, change } = changingTable(600);
    const versions: (readonly StoredPage[])[] = [];
    let pageStore = await reopen();
    await pageStore.put(table, pages, { isHeld: true });
    const before = diskBytes(directory);
    for (let turn = 0; turn < 80; turn++) {
      versions.push([...pages]);
      const changed = [0, 1, 2, 3].map((at) => change(at, random.below(600), `v${turn}`));
      await pageStore.put(table, changed, { isHeld: true });
      await keepOnly(pageStore, pages, 0);
    }
    expect(diskBytes(directory) - before).toBeLessThan((80 * 4 * pages[0]!.bytes.length) / 10);
    await pageStore.close();
    pageStore = await reopen();
    expect(pageStore.bytes(table).held).toBe(
      pages.reduce((sum, { bytes }) => sum + bytes.length, 0),
    );
    const whole = versions.map((version) => version.every(({ cid }) => pageStore.has(table, cid)));
    const keptCount = whole.length - 1 - whole.lastIndexOf(false);
    // Full copies would have room for 8 versions.
    expect(keptCount).toBeGreaterThan(seed === 1 ? 79 : 18);
    expect(keptCount).toBeLessThan(seed === 1 ? 81 : 26);
    expect(
      await countLost(pageStore, [...new Set([...versions.slice(-keptCount).flat(), ...pages])]),
    ).toBe(0);
    await pageStore.close();
  },
);

test('an old value expires with its base, and a damaged base costs only its own pages', async () => {
  const directory = newFolder();
  const damaged = vi.fn();
  const pageStore = await storeAt(directory, damaged);
  const { pages, change } = changingTable();
  change(0, 0, 'secret');
  await pageStore.put(table, pages, { isHeld: true });
  await pageStore.put(table, [change(0, 0, 'public'), change(1, 0, 'other')], { isHeld: true });
  fs.writeFileSync(filesIn(directory)[1]!, '?'.repeat(100), { flag: 'r+' });
  await keepOnly(pageStore, pages, basesExpiredMs - 1);
  expect([isOnDisk(directory, 'secret'), damaged.mock.calls.length]).toEqual([true, 0]);
  await pageStore.expire(basesExpiredMs);
  expect([isOnDisk(directory, 'secret'), damaged.mock.calls.length]).toEqual([false, 1]);
  expect([await countLost(pageStore, pages), pageStore.has(table, pages[1]!.cid)]).toEqual([
    1,
    false,
  ]);
  await pageStore.put(table, pages, { isHeld: true });
  expect(await countLost(pageStore, pages)).toBe(0);
  await pageStore.close();
});
