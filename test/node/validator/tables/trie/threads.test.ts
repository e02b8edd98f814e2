// Goal: threads store the tries of the reference, and no fault in them changes a root or stops a caller.
// Method: apply the same seeded changes to a trie in memory, and with three real threads to real files.
// Faults strike when a thread is given a round. The reference then reads every stored chunk.
import { execFile } from 'node:child_process';
import { readdirSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Worker } from 'node:worker_threads';
import { afterAll, afterEach, beforeEach, expect, test, vi } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../../../node/base/temporary.ts';
import { type Chunks, placeOfStub } from '../../../../../node/sandbox/trie/chunks.ts';
import { VersionDraft } from '../../../../../node/validator/tables/trie/draft.ts';
import {
  threadDeaths,
  threadPool,
  threadRowCountMin,
} from '../../../../../node/validator/tables/trie/store/kernel-threads.ts';
import { OpenFiles, Segments } from '../../../../../node/validator/tables/trie/store/segments.ts';
import { TrieVersions } from '../../../../../node/validator/tables/trie/store/versions.ts';
import { hash } from '../../../../../protocol/crypto/hash.ts';
import { stream } from '../../../../../protocol/crypto/stream.ts';
import { bucketCount } from '../../../../../protocol/table/holders.ts';
import { bytesOfLines } from '../../../../../protocol/table/row.ts';
import { type RowChange, withChanges } from '../../../../../protocol/table/trie/changes.ts';
import {
  isSameTrie,
  type TrieNode,
  trieOf,
  trieRoot,
} from '../../../../../protocol/table/trie/node.ts';
import { bucketIndexOf, inPathOrder, triePathOf } from '../../../../../protocol/table/trie/path.ts';
import { rounds } from '../../../../support/effort.ts';
import { drawOddKey, numberedRows, type Separator } from '../../../../support/tables/trie-model.ts';

const folder = temporaryFolder('trie-threads');
const files = new OpenFiles();
const seed = Number(process.env.SEED ?? 1);
const { signal } = new AbortController();
const allBuckets = Array.from({ length: bucketCount }, (_, at) => at);
const sharedPool = threadPool(3);
const workers = new Set<Worker>();
const { postMessage } = Worker.prototype;
let tableCount = 0;
let roundCount = 0;
/** Runs just before a thread gets a round. */
let onRound: (worker: Worker) => void;

beforeEach(() => {
  roundCount = 0;
  onRound = () => {};
  vi.spyOn(Worker.prototype, 'postMessage').mockImplementation(function (this: Worker, ...given) {
    workers.add(this);
    roundCount++;
    onRound(this);
    postMessage.apply(this, given);
  });
});
afterEach(() => vi.restoreAllMocks());
afterAll(async () => {
  await Promise.all([...workers].map((worker) => worker.terminate()));
  files.close();
  await removeTemporaryFolder(folder);
});

type Rows = Iterable<readonly [key: string, value: unknown]>;
const listOf = (changes: readonly RowChange[]) => bytesOfLines(changes.map(({ line }) => line));

/** Reads every chunk, and checks its place. Returns the rows. */
function reread(chunks: Chunks, node: TrieNode): TrieNode[] {
  if (node.line !== null) return [node];
  if (!node.isStub) return [...reread(chunks, node.left!), ...reread(chunks, node.right!)];
  const { offset, length, oldest, total } = placeOfStub(node)!;
  const below = chunks.read({ offset, length }).stubs.map((stub) => placeOfStub(stub)!);
  const hasOldest = oldest === Math.min(offset, ...below.map((place) => place.oldest));
  const hasTotal = total === below.reduce((sum, place) => sum + place.total, length);
  if (!hasOldest || !hasTotal) throw new Error('a place is wrong');
  return reread(chunks, chunks.open(node));
}

function newTable(separator: Separator = '/', pool = sharedPool) {
  const path = join(folder, `${tableCount++}`);
  const segments = new Segments(path, files, 2 ** 16);
  const damaged = vi.fn();
  const versions = new TrieVersions(segments, separator, [], damaged);
  versions.threads.pool = pool;
  let version = versions.get(trieRoot(separator, null))!;
  let model: TrieNode | null = null;
  const changesOf = (rows: Rows): RowChange[] =>
    [...new Map(rows)]
      .map((row) => ({ path: triePathOf(row[0], separator), line: JSON.stringify(row) }))
      .sort(inPathOrder);
  /** Returns false if a bucket has dropped out. */
  const keep = (buckets: readonly (TrieNode | null | undefined)[], expected: TrieNode | null) => {
    if (!buckets.every((stub) => stub !== undefined)) return false;
    // This asserts that the buckets have the root.
    version = versions.put(trieRoot(separator, expected), buckets);
    model = expected;
    return true;
  };
  const drafted = async (work: (draft: VersionDraft) => Promise<unknown>, expected = model) => {
    const draft = new VersionDraft(versions, version, allBuckets);
    await work(draft);
    return keep(
      allBuckets.map((at) => draft.bucket(at)),
      expected,
    );
  };
  return {
    path,
    segments,
    versions,
    damaged,
    follow: (rows: Rows, listCount = 1, stop = signal): Promise<boolean> => {
      const changes = changesOf(rows);
      const lists = Map.groupBy(changes, (_, at) => Math.floor((at * listCount) / changes.length));
      return drafted(
        (draft) => draft.applyLists([...lists.values()].map(listOf), allBuckets, stop),
        withChanges(model, changes, (node) => node),
      );
    },
    runLane: async (rows: Rows): Promise<boolean> => {
      const changes = changesOf(rows);
      const byBucket = Map.groupBy(changes, ({ path }) => bucketIndexOf(path));
      const updated = await versions.update(version.root, byBucket, signal);
      const buckets = version.buckets.map((stub, at) =>
        byBucket.has(at) ? updated.get(at) : stub,
      );
      return keep(
        buckets,
        withChanges(model, changes, (node) => node),
      );
    },
    relocate: (countMax: number) => drafted((draft) => draft.relocate(countMax, signal)),
    isStored: (): boolean =>
      isSameTrie(version.top && trieOf(reread(versions.chunks, version.top)), model),
  };
}

/** A table that no thread has cached. */
async function filledTable() {
  const table = newTable('/', threadPool(1));
  await table.follow(numberedRows(1_000, 0));
  table.versions.threads.pool = sharedPool;
  return table;
}

test.each([false, true])('threads match the reference; some of them die: %s', async (dies) => {
  const random = stream(hash('dev', 'trie threads', seed, `${dies}`));
  const { below } = random;
  const pool = dies ? threadPool(3) : sharedPool;
  const tables = (['/', null] as const).map((separator) => ({
    ...newTable(separator, pool),
    separator,
  }));
  const stores = tables.map(({ versions }) => vi.spyOn(versions.kernel, 'storeStaged'));
  let deathCount = 0;
  const reported = vi.fn();
  threadDeaths.once('died', reported);
  onRound = (worker) => {
    // The end of the files moves while a thread works.
    tables[below(2)]!.segments.append(new Uint8Array(1 + below(100_000)));
    if (!dies || roundCount % 17 > 0) return;
    deathCount++;
    void worker.terminate();
  };
  for (let round = 0; round < rounds(60, 8); round++) {
    const work = tables.map(async ({ separator, follow, runLane, relocate }) => {
      const key = () =>
        [drawOddKey(random, separator), `p/${below(900)}`, `k${below(900)}`][below(3)]!;
      const value = () =>
        below(4) === 0 ? null : 'v'.repeat(below(below(50) === 0 ? 16_000 : 99));
      const rows = Array.from({ length: 1 + below(1_500) }, () => [key(), value()] as const);
      const isApplied = await (below(2) === 0 ? runLane(rows) : follow(rows, 1 + below(9)));
      return isApplied && relocate(below(4_000));
    });
    expect(await Promise.all(work)).toEqual([true, true]);
  }
  for (const { isStored, damaged } of tables)
    expect([isStored(), damaged.mock.calls]).toEqual([true, []]);
  for (const store of stores) expect(store).toHaveBeenCalled();
  expect(deathCount > 0).toBe(dies);
  if (dies) expect(reported).toHaveBeenCalledWith('it ended with code 1');
});

test('a thread writes the bytes that the main thread would', async () => {
  const bytesAfter = async (usesThread: boolean): Promise<string> => {
    const { follow, segments, versions } = newTable('/', sharedPool.slice(0, 1));
    if (!usesThread)
      vi.spyOn(versions.threads, 'advance').mockImplementation(async (tasks) => tasks);
    segments.segmentBytes = Infinity;
    for (const value of [1, 'two', null]) await follow(numberedRows(value ? 900 : 400, value));
    const bytes = Buffer.alloc(segments.end);
    expect(segments.read({ offset: 0, length: bytes.length }, bytes)).toBe(true);
    return bytes.toString('latin1');
  };
  expect((await bytesAfter(false)) === (await bytesAfter(true))).toBe(true);
  expect(roundCount).toBe(3);
});

test.each([
  [threadRowCountMin - 1, false],
  [threadRowCountMin, true],
])('%i rows go to threads: %s', async (count, usesThreads) => {
  const { follow, versions } = newTable();
  const stages = vi.spyOn(versions.kernel, 'stage');
  expect(await follow(numberedRows(count, 1))).toBe(true);
  expect([roundCount > 0, stages.mock.calls.length === 0]).toEqual([usesThreads, usesThreads]);
});

test('threads change and relocate one large bucket in rounds of limited size', async () => {
  const { follow, relocate, isStored, versions, segments } = newTable();
  const stages = vi.spyOn(versions.kernel, 'stage');
  const stores = vi.spyOn(versions.kernel, 'storeStaged');
  expect(await follow(numberedRows(6_000, 'x'.repeat(700), 'p/'))).toBe(true);
  const { end } = segments;
  vi.spyOn(versions, 'relocationOffset').mockReturnValue(end);
  expect(await relocate(2 ** 20)).toBe(true);
  expect(versions.copies.flatMap((stub) => (stub ? placeOfStub(stub)!.oldest : []))).toEqual([end]);
  const lengths = stores.mock.calls.map(([staged]) => staged.length);
  expect(Math.max(...lengths)).toBeLessThan(3.75 * 2 ** 20);
  expect(stages.mock.results.filter(({ value }) => value.chunkCount > 0)).toEqual([]);
  expect(isStored()).toBe(true);
});

test('the reference applies a line that a thread declines', async () => {
  const { follow, isStored } = newTable();
  const rows = [...numberedRows(400, 1), ['k7', 'x'.repeat(1_100_000)] as const];
  expect([await follow(rows), isStored(), roundCount > 0]).toEqual([true, true, true]);
});

test.each<[string, (path: string) => void]>([
  ['deleted', (path) => rmSync(path)],
  ['truncated', (path) => truncateSync(path, 9)],
])('a bucket drops out if its file is %s during a round', async (_, damage) => {
  const { follow, path, segments, damaged } = await filledTable();
  onRound = () => {
    onRound = () => {};
    damage(join(path, readdirSync(path).sort()[0]!));
    segments.reopen();
  };
  expect(await follow(numberedRows(1_000, 1))).toBe(false);
  expect(damaged).toHaveBeenCalled();
});

test('a table that is dropped during a round stores nothing', async () => {
  const { runLane, segments } = await filledTable();
  onRound = () => segments.drop();
  expect([await runLane(numberedRows(1_000, 1)), segments.end]).toEqual([false, 0]);
});

test('a thread caches its chunks, unless their write has failed', async () => {
  const { follow, isStored, segments, path } = newTable('/', sharedPool.slice(0, 1));
  vi.spyOn(segments, 'append').mockImplementationOnce(() => {
    throw new Error('full');
  });
  // Deleting absent rows makes the change large, and leaves the table with a single chunk.
  const inThread = (key: string) => follow([[key, 1], ...numberedRows(threadRowCountMin, null)]);
  await expect(inThread('p/a')).rejects.toThrow('full');
  // This chunk gets the same offset and length.
  await follow([['p/a', 2]]);
  expect([await inThread('p/b'), isStored()]).toEqual([true, true]);
  segments.seal();
  for (const name of readdirSync(path)) truncateSync(join(path, name), 0);
  expect(await inThread('p/c')).toBe(true);
});

test('an aborted caller gets no further round', async () => {
  const { follow } = newTable();
  const stop = new AbortController();
  onRound = () => stop.abort(new Error('stopped'));
  const rows = numberedRows(6_000, 'x'.repeat(700), 'p/');
  await expect(follow(rows, 1, stop.signal)).rejects.toThrow('stopped');
  expect(roundCount).toBe(1);
});

test.each([
  [[], 0],
  [['--permission', '--allow-fs-read=*', '--allow-fs-write=*'], 300],
])('a process with the flags %j waits for its threads, and then ends', async (flags, leftCount) => {
  const store = new URL('../../../../../node/validator/tables/trie/store/', import.meta.url);
  const code = `
    import { OpenFiles, Segments } from '${store}segments.ts';
    import { TrieVersions } from '${store}versions.ts';
    const segments = new Segments(process.argv[1], new OpenFiles(), 2 ** 20);
    const { threads } = new TrieVersions(segments, '/', [], () => {});
    let text = '';
    for (let at = 100; at < 400; at++) text += '["/' + at + '",1]\\n';
    const tasks = new Map([[0, { top: null, lines: Buffer.from(text) }]]);
    const rests = await threads.advance(tasks, new AbortController().signal);
    console.log(String(rests.get(0).lines.length / 11));`;
  const words = [...flags, '--input-type=module', '-e', code, join(folder, `${tableCount++}`)];
  const { stdout } = await promisify(execFile)(process.execPath, words);
  expect(stdout).toBe(`${leftCount}\n`);
});
