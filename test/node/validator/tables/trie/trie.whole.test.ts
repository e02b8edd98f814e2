// Goal: a seat keeps every flushed row of a table in format 2, repairs what its disk loses, and needs
// space and work in proportion to the rows.
// Method: the real store and keeper with small segments, against a model that plays the peers. A crash
// is a copy of the folder in which the unflushed bytes are cut off or garbled.
import { cpSync, globSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../../../node/base/temporary.ts';
import { retiredMs } from '../../../../../node/validator/tables/page-store/page-store.ts';
import { bucketsIn, idleMs } from '../../../../../node/validator/tables/trie/store/versions.ts';
import { hex } from '../../../../../protocol/bytes.ts';
import { hash } from '../../../../../protocol/crypto/hash.ts';
import { type Stream, stream } from '../../../../../protocol/crypto/stream.ts';
import { grains, spanQuery } from '../../../../../protocol/table/trie/view.ts';
import { rounds } from '../../../../support/effort.ts';
import {
  type KeeperLimits,
  type LoneKeeper,
  linesIn,
  loneKeeper,
  TableHistory,
} from '../../../../support/tables/lone-keeper.ts';
import { viewOfLines } from '../../../../support/tables/trie-model.ts';

const root = temporaryFolder('tries');
afterAll(() => removeTemporaryFolder(root));
let folderCount = 0;
const newFolder = (): string => join(root, `${folderCount++}`);
const range = (count: number): number[] => [...Array(count).keys()];
const seeds = range(rounds(20, 2)).map((at) => at + Number(process.env.SEED ?? 1));
const streamOf = (seed: number): Stream => stream(hash('dev', 'trie store', seed));
const filesIn = (folder: string, end = '*'): string[] => globSync(`${folder}/*/*.${end}`).sort();
const bytesIn = (folder: string): number =>
  filesIn(folder, 'trie').reduce((sum, file) => sum + statSync(file).size, 0);
const numbered = (count: number, value: unknown, front = 'k') =>
  range(count).map((at) => [`${front}${at}`, value] as const);
const text = 'x'.repeat(100);

async function open(folder: string, history: TableHistory, limits: KeeperLimits = {}) {
  const seat = await loneKeeper(folder, history, limits);
  onTestFinished(seat.close);
  return seat;
}

/** A seat that has flushed a table of this many rows. */
async function filled(count: number, limits: KeeperLimits = {}) {
  const history = new TableHistory();
  const folder = newFolder();
  const seat = await open(folder, history, limits);
  history.change(numbered(count, text));
  expect(await seat.hold()).toBe(true);
  await seat.flush();
  return { history, folder, seat };
}

/** Few keys and values, so that roots recur and buckets become empty. Sometimes many, or all deleted. */
function changeAtRandom(history: TableHistory, { below }: Stream): void {
  const kind = below(12);
  const keyCount = kind < 4 ? 2 : 300;
  const drawn = range(1 + below(kind === 4 ? 300 : 12)).map(() => {
    const at = below(keyCount);
    return [`p${at % 7}/${at}`, [null, 1, 'é'.repeat(below(2) * 400)][below(3)]] as const;
  });
  const all = () => linesIn(history.view).map((line) => [JSON.parse(line)[0], null] as const);
  history.change(kind === 5 && below(3) === 0 ? all() : drawn);
}

const sizesIn = (folder: string): ReadonlyMap<string, number> =>
  new Map(filesIn(folder).map((file) => [file.slice(folder.length), statSync(file).size]));

/** What a power failure may leave of a folder, given the sizes at the last flush. */
function crashed(folder: string, flushed: ReadonlyMap<string, number>, { below }: Stream): string {
  const copy = newFolder();
  if (filesIn(folder).length > 0) cpSync(folder, copy, { recursive: true });
  for (const file of filesIn(copy)) {
    const bytes = readFileSync(file);
    const safe = flushed.get(file.slice(copy.length)) ?? 0;
    const cut = safe + below(bytes.length - safe + 1);
    const torn = Buffer.concat([bytes.subarray(0, cut), Buffer.alloc(below(70), below(2))]);
    if (safe === 0 && below(3) === 0) rmSync(file);
    else if (file.endsWith('roots')) writeFileSync(file, torn);
    else writeFileSync(file, below(2) === 0 ? bytes.subarray(0, cut) : bytes.fill(0, cut));
  }
  return copy;
}

/** Returns how often the last claimed version was not complete after a crash. */
async function lossesInCrashes(seed: number, flushes: boolean): Promise<number> {
  const random = streamOf(seed);
  const history = new TableHistory(seed % 2 === 0 ? '/' : null);
  let folder = newFolder();
  let seat = await open(folder, history);
  let claimed = { view: history.view, sizes: sizesIn(folder) };
  let losses = 0;
  for (let step = 0; step < 25; step++) {
    for (let count = 1 + random.below(3); count > 0; count--) changeAtRandom(history, random);
    expect(await seat.hold()).toBe(true);
    expect(await seat.lines()).toEqual(linesIn(history.view));
    if (random.below(2) === 0) {
      if (flushes) expect((await seat.keeper.claim(seat.table))!.buckets).not.toContain(false);
      claimed = { view: history.view, sizes: flushes ? sizesIn(folder) : claimed.sizes };
    }
    if (random.below(5) > 0) continue;
    folder = crashed(folder, claimed.sizes, random);
    await seat.close();
    seat = await open(folder, history);
    const lines = await seat.lines(claimed.view.root);
    if (`${lines}` !== `${linesIn(claimed.view)}`) losses++;
  }
  return losses;
}

test.each(seeds)('a claimed version survives every crash, with seed %i', async (seed) => {
  expect(await lossesInCrashes(seed, true)).toBe(0);
});

test('twin: a version that was not flushed does not', async () => {
  expect(await lossesInCrashes(1, false)).toBeGreaterThan(0);
});

const damages: Record<string, (folder: string, random: Stream) => void> = {
  'a flipped bit in each segment': (folder, { below }) => {
    for (const file of filesIn(folder, 'trie')) {
      const bytes = readFileSync(file);
      if (bytes.length > 0) bytes[below(bytes.length)]! ^= 1;
      writeFileSync(file, bytes, { flag: 'r+' });
    }
  },
  'a deleted segment': (folder, { below }) => {
    const files = filesIn(folder, 'trie');
    rmSync(files[below(files.length)]!);
  },
  'truncated files': (folder) => {
    for (const file of filesIn(folder)) writeFileSync(file, readFileSync(file).subarray(0, 3_000));
  },
  'a deleted folder': (folder) => rmSync(folder, { recursive: true }),
};

/** Reads all rows, as a scrub does, and repairs what that has found. */
async function repair(seat: LoneKeeper): Promise<void> {
  (await seat.versions()).segments.reopen();
  await seat.flush();
  await seat.lines();
  await seat.hold();
  await seat.flush();
}

test.each(Object.keys(damages))('a seat recovers from %s, running or not', async (name) => {
  for (const seed of seeds) {
    const random = streamOf(seed);
    const first = await filled(600);
    const { history, folder } = first;
    let { seat } = first;
    for (const isRestarted of [false, true]) {
      if (isRestarted) await seat.close();
      damages[name]!(folder, random);
      if (isRestarted) seat = await open(folder, history);
      // A node closes files when it has too many, and then cannot even append to a deleted one.
      if (seed % 2 === 0) (await seat.versions()).segments.reopen();
      history.change(numbered(50, seed));
      changeAtRandom(history, random);
      await seat.hold();
      await repair(seat);
      expect(await seat.lines()).toEqual(linesIn(history.view));
    }
    await seat.close();
    expect(await (await open(folder, history)).lines()).toEqual(linesIn(history.view));
  }
});

test('twin: without peers it claims no damaged bucket, and does not retry at once', async () => {
  const { history, folder, seat } = await filled(600);
  history.servesRows = history.servesPatches = false;
  damages['a flipped bit in each segment']!(folder, streamOf(1));
  await repair(seat);
  expect(await seat.lines()).toBeNull();
  expect((await seat.keeper.claim(seat.table))!.buckets).toContain(false);
  expect(seat.counts.copied).toBe(0);
});

test.each([true, false])(
  'a lost list of versions returns only with a scrub: %s',
  async (scrubs) => {
    const { history, folder, seat } = await filled(100);
    for (const file of filesIn(folder, 'roots')) rmSync(file);
    if (scrubs) await seat.scrub();
    await seat.close();
    const lines = await (await open(folder, history)).lines();
    expect(lines).toEqual(scrubs ? linesIn(history.view) : null);
  },
);

test('a repair fetches only the pages that are damaged', async () => {
  const history = new TableHistory('/');
  const folder = newFolder();
  const seat = await open(folder, history);
  history.change(numbered(6_000, text, 'one/'));
  await seat.hold();
  await seat.flush();
  history.servesPatches = false;
  const file = filesIn(folder, 'trie')[0]!;
  writeFileSync(file, readFileSync(file).fill(0, 100_000, 140_000), { flag: 'r+' });
  await repair(seat);
  expect(await seat.lines()).toEqual(linesIn(history.view));
  expect(history.witnessBytes).toBeGreaterThan(0);
  expect(history.witnessBytes).toBeLessThan(history.head.bytes / 4);
});

test.each([
  ['its patch', 'servesRows'],
  ['its rows', 'servesPatches'],
] as const)('a bucket beyond the limit on earlier versions arrives by %s', async (_, other) => {
  const history = new TableHistory('/');
  const seat = await open(newFolder(), history);
  history[other] = false;
  history.change(numbered(5_000, text.repeat(5), 'one/'));
  // A peer's request for a claim flushes the table, and deletes what is not needed.
  seat.hooks.answering = () => seat.flush();
  expect(await seat.keeper.hold(seat.table, history.head)).toBe(other === 'servesRows');
  expect(await seat.hold()).toBe(true);
  expect(await seat.lines()).toEqual(linesIn(history.view));
});

test('a bucket that is found damaged while a patch is applied stays distrusted', async () => {
  const { history, seat } = await filled(600);
  const versions = await seat.versions();
  const [stub] = versions.copies;
  history.change(numbered(600, 1));
  history.servesRows = false;
  const { patchRequestCount } = history;
  seat.hooks.answering = async () =>
    history.patchRequestCount === patchRequestCount + 2 && versions.distrust(stub!);
  expect(await seat.keeper.hold(seat.table, history.head)).toBe(false);
});

test('a seat that is behind follows the patches, and copies the rows if those are gone', async () => {
  const { history, seat } = await filled(600);
  for (const servesPatches of [true, false]) {
    for (const at of range(20)) history.change([[`k${at}`, servesPatches]]);
    history.servesPatches = servesPatches;
    expect(await seat.hold()).toBe(true);
    expect(await seat.lines()).toEqual(linesIn(history.view));
    expect(history.witnessBytes > 0).toBe(!servesPatches);
  }
});

test('a lane in whose state the table has another separator deletes nothing', async () => {
  const { history, seat } = await filled(100);
  const other = new TableHistory('/');
  const queries = [spanQuery(grains.rows)];
  expect(linesIn((await seat.keeper.open(seat.read(other), queries))!)).toEqual([]);
  other.change(numbered(3, 1));
  history.views.set(hex(other.head.root), other.view);
  expect(linesIn((await seat.keeper.open(seat.read(other), queries))!)).toHaveLength(3);
  expect(await seat.lines()).toEqual(linesIn(history.view));
  // Twin: the final state does.
  const { root: before } = history.head;
  history.head = other.head;
  expect(await seat.lines(before)).toBeNull();
});

test('work that outlasts the deletion of its table leaves no file', async () => {
  const { history, folder, seat } = await filled(100);
  history.change(numbered(600, text));
  seat.hooks.answering = () => seat.store.drop(seat.table);
  history.servesRows = false;
  expect(await seat.keeper.hold(seat.table, history.head)).toBe(false);
  await seat.close();
  expect(filesIn(folder)).toEqual([]);
});

test('many readers of a version whose patch is unavailable ask for it once', async () => {
  const { history, seat } = await filled(100);
  history.change([['k0', 1]]);
  history.servesPatches = false;
  history.patchRequestCount = 0;
  const asked = { table: seat.table, root: history.head.root, queries: [] };
  await Promise.all(range(20).map(() => seat.keeper.witness(asked)));
  expect(history.patchRequestCount).toBe(1);
});

test('a released bucket does not return with a version that a lane has already stored', async () => {
  const { history, seat } = await filled(600);
  const versions = await seat.versions();
  const head = versions.get(history.head.root)!;
  const { head: final } = history;
  history.change([['k0', 1]]);
  const ahead = seat.read(history);
  history.head = final;
  await seat.keeper.open(ahead, []);
  versions.release(head, [5]);
  versions.renew(versions.get(ahead.root)!);
  expect(versions.copies.filter((copy) => copy === null)).toHaveLength(1);
  // It is a holder of that bucket after all.
  history.servesPatches = false;
  expect(await seat.hold()).toBe(true);
  expect(history.witnessBytes).toBeGreaterThan(0);
});

/** The largest size of the files during steady writes, in multiples of a fresh copy. */
async function growthOf(limits: KeeperLimits): Promise<number> {
  const { history, folder, seat } = await filled(3_000, limits);
  const fresh = bytesIn(folder);
  const { below } = streamOf(1);
  let largest = 0;
  for (const step of range(120)) {
    // Half of the rows never change.
    history.change(range(20).map(() => [`k${below(1_500)}`, `${step}`.padEnd(100)] as const));
    await seat.hold();
    if (step % 10 > 0) continue;
    await seat.flush();
    largest = Math.max(largest, bytesIn(folder));
  }
  expect(await seat.lines()).toEqual(linesIn(history.view));
  return (largest - (limits.retiredBytesMax ?? 0)) / fresh;
}

test('under steady writes, the files stay within the bound of B44 plus the limit', async () => {
  // Relocation begins at twice the size plus two segments of a sixteenth, and copies up to a quarter of
  // that before the oldest segment is free. One more segment is only partly needed.
  const bound = (2 + 2 / 16) * 1.25 + 1 / 16;
  expect(await growthOf({ retiredBytesMax: 200_000 })).toBeLessThan(bound);
});

test('twin: they do not if no segment ever ends', async () => {
  expect(await growthOf({ segmentBytes: 2 ** 30 })).toBeGreaterThan(5);
});

describe('the version of a scan', () => {
  /** Replaces all rows many times, and deletes every segment that is retired. */
  async function overwrite(history: TableHistory, seat: LoneKeeper): Promise<void> {
    for (const step of range(8)) {
      history.change(numbered(300, `${history.head.version} ${step}`.padEnd(100)));
      await seat.hold();
      await seat.flush();
    }
  }

  test('survives later versions, compaction, a restart and a jump of time, until the scan has ended', async () => {
    const { history, folder, seat } = await filled(600);
    const scanned = { root: history.head.root, lines: linesIn(history.view) };
    history.setScan(null);
    await overwrite(history, seat);
    await seat.close();
    const restarted = await open(folder, history);
    await overwrite(history, restarted);
    for (const days of [1, 2, 3]) await restarted.flush(seat.timeMs + days * retiredMs);
    expect(await restarted.lines(scanned.root)).toEqual(scanned.lines);
    history.setScan('{"totals":{}}');
    await overwrite(history, restarted);
    expect(await restarted.lines(scanned.root)).toBeNull();
    expect([seat.counts.damaged, restarted.counts.damaged]).toEqual([0, 0]);
  });

  test('stays in the index, however many versions follow', async () => {
    const { history, seat } = await filled(10);
    const { root: unneeded } = history.head;
    history.change([['k0', 1]]);
    history.setScan(null);
    const scanned = { root: history.head.root, lines: linesIn(history.view) };
    for (const value of [2, 3]) {
      history.change([['k0', value]]);
      await seat.hold();
    }
    const versions = await seat.versions();
    for (let at = 0; versions.indexedCount > at - 10; at++) {
      const view = viewOfLines([`["k",${at}]`], null);
      versions.put(view.root, bucketsIn(view));
    }
    expect([await seat.lines(unneeded), await seat.lines(scanned.root)]).toEqual([
      null,
      scanned.lines,
    ]);
  });

  test('is read from the own disk by a lane that starts before the seat has followed the patches', async () => {
    const { history, seat } = await filled(100);
    history.change([['k0', 1]]);
    history.setScan(null);
    const scanned = { root: history.head.root, lines: linesIn(history.view) };
    history.change([['k0', 2]]);
    history.servesRows = false;
    const read = seat.read(history, scanned.root);
    const queries = [spanQuery(grains.rows)];
    expect(await seat.keeper.open(read, queries)).toBeNull();
    const view = await seat.keeper.open({ ...read, isLane: true }, queries);
    expect(linesIn(view!)).toEqual(scanned.lines);
  });
});

test('an idle table that has shrunk gives its space back, after a day', async () => {
  const history = new TableHistory('/');
  const folder = newFolder();
  const seat = await open(folder, history, { retiredBytesMax: 2 ** 30 });
  history.change(numbered(3_000, text.repeat(2), 'small/'));
  history.change(numbered(250, text.repeat(160), 'large/'));
  await seat.hold();
  history.change(numbered(250, null, 'large/'));
  await seat.hold();
  const bytesAt = async (timeMs: number): Promise<number> => {
    await seat.versions();
    await seat.flush(timeMs);
    return bytesIn(folder);
  };
  await bytesAt(0);
  const before = await bytesAt(retiredMs);
  expect(before).toBeGreaterThan(5 * history.head.bytes);
  await vi.waitUntil(async () => !(await seat.keeper.compact(seat.table)), { interval: 1 });
  expect(await bytesAt(retiredMs)).toBeGreaterThan(before);
  expect(await bytesAt(2 * retiredMs)).toBeLessThan(2.5 * history.head.bytes);
  expect(await seat.lines()).toEqual(linesIn(history.view));
});

test('the chunks that a version reads and writes follow its rows, not the size of the table', async () => {
  const costOf = async (rowCount: number, changedCount: number): Promise<number> => {
    const limits = { segmentBytes: 2 ** 22 };
    const { history, folder, seat: first } = await filled(rowCount, limits);
    // After a restart, no chunk is cached.
    await first.close();
    const seat = await open(folder, history, limits);
    const { chunks, segments } = await seat.versions();
    const reads = vi.spyOn(segments, 'read');
    history.change(numbered(changedCount, 1));
    await seat.hold();
    return reads.mock.calls.length + chunks.writeCount;
  };
  const small = await costOf(1_000, 10);
  expect(small).toBeGreaterThanOrEqual(20);
  expect(await costOf(16_000, 10)).toBeLessThan(2 * small);
  // Twin: it does follow the changed rows.
  expect(await costOf(1_000, 500)).toBeGreaterThan(5 * small);
});

test('an idle table leaves memory, is still claimed, and loses no version', async () => {
  const history = new TableHistory();
  const seat = await open(newFolder(), history, { retiredBytesMax: Infinity });
  const change = async (value: number): Promise<void> => {
    history.change(numbered(40, value));
    expect(await seat.hold()).toBe(true);
  };
  await change(0);
  const first = { root: history.head.root, lines: linesIn(history.view) };
  for (const value of range(9)) await change(value + 1);
  const versions = await seat.versions();
  const countAt = (ms: number) => seat.flush(seat.timeMs + ms).then(() => versions.indexedCount);
  expect([await countAt(0), await countAt(idleMs - 1), await countAt(idleMs)]).toEqual([10, 10, 1]);
  expect((await seat.keeper.claim(seat.table))!.buckets).not.toContain(false);
  expect([await seat.lines(), versions.indexedCount]).toEqual([linesIn(history.view), 1]);
  expect(await seat.lines(first.root)).toEqual(first.lines);
  expect([await countAt(2 * idleMs), await countAt(3 * idleMs)]).toEqual([10, 1]);
  await change(10);
  expect([await seat.lines(), versions.indexedCount]).toEqual([linesIn(history.view), 11]);
  expect([seat.counts.damaged, history.witnessBytes]).toEqual([0, 0]);
});
