// Goal: a damaged table file never aborts the process. A disposable database is discarded for damage and
// for nothing else, and the database of the votes is never discarded.
// Method: zero each sector of real table files in turn, and make single calls of LevelDB fail.
import fs from 'node:fs';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import { DisposableDatabase } from '../../../../node/validator/storage/disposable-database.ts';
import { openLevelStore } from '../../../../node/validator/storage/level.ts';
import { openTableJournal } from '../../../../node/validator/tables/journal/journal.ts';
import { openPageStore } from '../../../../node/validator/tables/page-store/page-store.ts';
import { concatBytes } from '../../../../protocol/bytes.ts';
import { hash, uint64 } from '../../../../protocol/crypto/hash.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { changeFile, fileDamages, sectorBytes } from '../../../support/storage/damage-file.ts';

reachEveryLine('storage', linesElsewhere('storage', [[40, 41]]));

const root = temporaryFolder('databases');
afterAll(() => removeTemporaryFolder(root));
afterEach(() => vi.restoreAllMocks());

const newFolder = (): string => fs.mkdtempSync(join(root, 'database-'));
const tableIn = (directory: string): string => fs.globSync(join(directory, '*.ldb'))[0]!;
const network = hash('dev', 'network');
const blobs = { claim: () => {}, release: () => {}, size: async () => null };

/** Copies of a database, each with another sector of its table zeroed. */
function* withZeroedSectors(directory: string): Generator<string> {
  const { size } = fs.statSync(tableIn(directory));
  for (let start = 0; start < size; start += sectorBytes) {
    const copy = newFolder();
    fs.cpSync(directory, copy, { recursive: true });
    changeFile(tableIn(copy), (bytes) => bytes.fill(0, start, Math.min(size, start + sectorBytes)));
    yield copy;
  }
}

async function rowCount(directory: string): Promise<number> {
  const database = new DisposableDatabase({ directory, level: {}, discarded: async () => {} });
  const keys = await database.repairing(async () => (await database.open()).keys().all());
  await database.close();
  return keys.length;
}

async function databaseWith(count: number, compression: boolean): Promise<string> {
  const directory = newFolder();
  const database = new ClassicLevel(directory, { compression, blockSize: 1_024 });
  for (let at = 0; at < count; at++)
    await database.put(`${'key '.repeat(20)}${at}`, `${at}`.repeat(30));
  await database.close();
  // This moves the log into a table.
  expect(await rowCount(directory)).toBe(count);
  return directory;
}

test.each([true, false])(
  'any zeroed sector discards a database; compression: %s',
  async (isCompressed) => {
    const directory = await databaseWith(100, isCompressed);
    const counts: number[] = [];
    for (const copy of withZeroedSectors(directory)) counts.push(await rowCount(copy));
    expect([...new Set(counts), await rowCount(directory)]).toEqual([0, 100]);
  },
);

test('a large table with a compressed index is accepted', async () => {
  expect(await rowCount(await databaseWith(5_000, true))).toBe(5_000);
});

test('the damaged table of an unfinished compaction costs nothing', async () => {
  const directory = await databaseWith(100, false);
  const unfinished = join(directory, '000999.ldb');
  fs.copyFileSync(tableIn(directory), unfinished);
  fileDamages['a zeroed first sector'](unfinished);
  expect([await rowCount(directory), fs.globSync(`${unfinished}*`)]).toEqual([100, []]);
});

test('after any zeroed sector, the votes are reported as damaged, and their file stays', async () => {
  const directory = newFolder();
  const store = await openLevelStore({ directory, network });
  const votes = Array.from({ length: 100 }, (_, at) => ({
    bucket: 'vote' as const,
    key: hash('dev', at),
    value: concatBytes(hash('dev', `${at}`), hash('dev', `vote ${at}`)),
  }));
  await store.batch(votes, { durable: false }).finally(store.close);
  const read = async (directory: string): Promise<unknown> => {
    const opened = await openLevelStore({ directory, network });
    return (await opened.range('vote', {}).finally(opened.close)).length;
  };
  expect(await read(directory)).toBe(100);
  for (const copy of withZeroedSectors(directory)) {
    const file = tableIn(copy);
    await expect(read(copy)).rejects.toMatchObject({ code: 'STORE_CORRUPT' });
    expect(fs.existsSync(file)).toBe(true);
  }
});

const failures = [
  ['LEVEL_IO_ERROR', 'IO error: 000003.log: No space left on device', 'STORE_NO_SPACE'],
  ['LEVEL_IO_ERROR', 'IO error: 000005.ldb: Input/output error', 'STORE_FAILED'],
  ['LEVEL_IO_ERROR', 'IO error: 000005.ldb: Too many open files', 'STORE_FAILED'],
  ['LEVEL_IO_ERROR', 'IO error: 000005.ldb: Permission denied', 'STORE_FAILED'],
  ['LEVEL_CORRUPTION', 'Corruption: bad block contents', null],
] as const;

function failOnce(method: 'batch' | 'iterator', code: string, message: string): void {
  vi.spyOn(ClassicLevel.prototype, method).mockImplementationOnce(() => {
    throw Object.assign(new Error(message), { code });
  });
}

test.each(failures)(
  'a running page store loses no page after %s %s',
  async (code, message, expected) => {
    const discarded = vi.fn();
    const options = {
      directory: newFolder(),
      blobs,
      retiredBytesMax: 0,
      damaged: () => {},
      discarded,
    };
    const pages = [1, 2].map(uint64).map((bytes) => ({ cid: blobCid(bytes), bytes }));
    const pageStore = await openPageStore(options);
    const put = (at: number) => pageStore.put(network, [pages[at]!], { isHeld: true });
    await put(0);
    failOnce('batch', code, message);
    expect(
      await put(1).then(
        () => null,
        (error) => error.code,
      ),
    ).toBe(expected);
    await pageStore.close();
    const reopened = await openPageStore(options);
    const found = await reopened
      .read(
        network,
        pages.map(({ cid }) => cid),
      )
      .finally(reopened.close);
    expect(found).toEqual([pages[0]!.bytes, expected === null ? pages[1]!.bytes : null]);
    expect(discarded).toHaveBeenCalledTimes(expected === null ? 1 : 0);
  },
);

test.each(failures)(
  'a journal is discarded only for damage: %s %s',
  async (code, message, expected) => {
    const failed = vi.fn();
    const options = { directory: newFolder(), bytesMax: 2 ** 20, blobs, failed };
    const journal = await openTableJournal(options);
    const entry = { number: 0, timeMs: 0, receipt: network, input: network, program: null };
    await journal.add(network, { ...entry, isUpload: true });
    // A read that fails is tried twice.
    for (const _ of [1, 2]) failOnce('iterator', code, message);
    expect(await journal.input(network, 0)).toBeNull();
    expect(failed.mock.calls.map(([error]) => error.code)).toEqual(expected ? [expected] : []);
    expect(await journal.input(network, 0)).toEqual(expected ? network : null);
    expect(fs.globSync(join(options.directory, 'batches/*'))).toHaveLength(expected ? 1 : 0);
    await journal.close();
    if (expected === null) return;

    failOnce('iterator', code, message);
    await expect(openTableJournal(options)).rejects.toMatchObject({
      code: expected,
      message: expect.stringContaining(options.directory),
    });
    const reopened = await openTableJournal(options);
    expect(await reopened.input(network, 0).finally(reopened.close)).toEqual(network);
  },
);

test.each([true, false])(
  'a log that lost its last batch is refused if that was flushed: %s',
  async (durable) => {
    const directory = newFolder();
    const store = await openLevelStore({ directory, network });
    const vote = (at: number) => [{ bucket: 'vote' as const, key: uint64(at), value: network }];
    await store.batch(vote(1), { durable: true });
    await store.batch(vote(2), { durable }).finally(store.close);
    const [log] = fs.globSync(join(directory, '*.log')) as [string];
    fs.truncateSync(log, fs.statSync(log).size - 1);
    const outcome = await openLevelStore({ directory, network }).then(
      async ({ range, close }) => (await range('vote', {}).finally(close)).length,
      (error) => error.code,
    );
    expect(outcome).toBe(durable ? 'STORE_CORRUPT' : 1);
  },
);

test('damage costs an archive at most the entries of one file, and makes a hole', async () => {
  const table = hash('dev', 'table');
  const receiptOf = (number: number) =>
    concatBytes(...[0, 1, 2, 3].map((part) => hash('dev', `${number} ${part}`)));
  const open = (directory: string, isArchive = true) =>
    openTableJournal({ directory, bytesMax: Infinity, isArchive, blobs });
  const directory = newFolder();
  // Each start moves the log into a table.
  for (const first of [0, 50, 100]) {
    const journal = await open(directory);
    for (let number = first; number < first + 50; number++) {
      const entry = { number, timeMs: 1, input: null, isUpload: false, program: null };
      await journal.add(table, { ...entry, receipt: receiptOf(number) });
    }
    await journal.close();
  }
  const after = async (damage: (file: string) => void, isArchive = true) => {
    const copy = newFolder();
    fs.cpSync(directory, copy, { recursive: true });
    damage(fs.globSync(join(copy, '*.ldb')).sort()[0]!);
    const journal = await open(copy, isArchive);
    let count = 0;
    for (let number = 0; number < 150; number++) {
      const receipt = await journal.receipt(table, number);
      if (receipt !== null) expect(receipt).toEqual(receiptOf(number));
      count += Number(receipt !== null);
    }
    const holes = journal.holes(table).map(({ from, to }) => [from, to]);
    await journal.close();
    return { count, holes };
  };
  const flip = (file: string) =>
    changeFile(file, (bytes) => {
      const at = Buffer.from(bytes).indexOf(receiptOf(7).subarray(40, 72));
      return bytes.fill(bytes[at]! ^ 1, at, at + 1);
    });
  const loseList = (file: string) => fs.rmSync(join(file, '../CURRENT'));
  const holes = [[0, 150]];
  expect(await after(flip)).toEqual({ count: 149, holes });
  // That sector has only outdated summaries.
  expect(await after(fileDamages['a zeroed first sector'])).toEqual({ count: 150, holes });
  expect(await after(fs.rmSync)).toEqual({ count: 100, holes });
  expect(await after(loseList)).toEqual({ count: 150, holes });
  expect(await after(() => {})).toEqual({ count: 150, holes: [] });
  expect(await after(flip, false), 'another node').toEqual({ count: 0, holes: [] });
});
