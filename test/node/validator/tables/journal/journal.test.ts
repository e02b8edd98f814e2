// Goal: the journal is bounded, a busy table cannot evict a quiet one, and uploaded batches can be deleted. An
// archive keeps all else, and finds the first applied call with an id.
// Method: add entries to a journal on disk, and look at what it returns and what its files contain.
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { expect, onTestFinished, test, vi } from 'vitest';
import { callsOf } from '../../../../../node/validator/tables/journal/entries.ts';
import {
  journalMs,
  openTableJournal,
} from '../../../../../node/validator/tables/journal/journal.ts';
import { keyOf } from '../../../../../node/validator/tables/journal/keys.ts';
import { hex, utf8 } from '../../../../../protocol/bytes.ts';
import { hash } from '../../../../../protocol/crypto/hash.ts';
import { linesElsewhere } from '../../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../../support/spec/lines.ts';

reachEveryLine('storage', linesElsewhere('storage', [[39, 39]]));

const [busy, quiet, program, receipt] = ['busy', 'quiet', 'program', 'receipt'].map((name) =>
  hash('dev', name),
) as Uint8Array[] as [Uint8Array, Uint8Array, Uint8Array, Uint8Array];
/** Bytes that LevelDB cannot compress. */
const inputOf = (number: number) =>
  new Uint8Array(
    Buffer.concat(Array.from({ length: 30 }, (_, at) => hash('dev', `${number} ${at}`))),
  );
const entry = (number: number, isUpload = false) => ({
  number,
  timeMs: number,
  receipt,
  input: inputOf(number),
  isUpload,
  program,
});

const orders = [{ value: receipt, mapProof: { bitmap: receipt, siblings: [], other: null } }];

async function newJournal(batchMs?: number, isArchive = false, skippedMs = 0) {
  const directory = mkdtempSync(join(tmpdir(), 'anwansi-journal-'));
  const claims = new Map<string, number>();
  const count = (by: number) => (cid: Uint8Array) =>
    void claims.set(hex(cid), (claims.get(hex(cid)) ?? 0) + by);
  const open = () =>
    openTableJournal({
      directory,
      bytesMax: 100_000,
      batchMs,
      skippedWithin: () => skippedMs,
      isArchive,
      blobs: { claim: count(1), release: count(-1), size: async () => 1 },
    });
  const site = {
    journal: await open(),
    directory,
    claims,
    reopen: async (asArchive = isArchive) => {
      await site.journal.close();
      isArchive = asArchive;
      site.journal = await open();
    },
    hasOnDisk: (bytes: Uint8Array) =>
      readdirSync(directory, { recursive: true, withFileTypes: true }).some(
        (file) =>
          file.isFile() &&
          readFileSync(join(file.parentPath, file.name)).includes(Buffer.from(bytes)),
      ),
  };
  onTestFinished(async () => {
    await site.journal.close();
    rmSync(directory, { recursive: true });
  });
  return site;
}

test('the largest journal gives way, also after a restart', async () => {
  const site = await newJournal();
  for (const number of [0, 1]) await site.journal.add(quiet, entry(number));
  for (let number = 0; number < 300; number++) {
    if (number === 150) await site.reopen();
    await site.journal.add(busy, entry(number));
  }
  const { journal } = site;
  const kept = (
    await Promise.all(Array.from({ length: 300 }, (_, at) => journal.input(busy, at)))
  ).map(Boolean);
  expect(kept.filter(Boolean).length).toSatisfy((count: number) => count > 85 && count < 100);
  expect(kept.lastIndexOf(false) + 1).toBe(kept.indexOf(true));
  expect([
    await journal.receipt(quiet, 0),
    await journal.input(quiet, 1),
    journal.next(busy),
  ]).toEqual([receipt, inputOf(1), 300]);
});

test('entries expire, and release their program', async () => {
  const { journal, claims } = await newJournal();
  for (const number of [0, 1]) await journal.add(quiet, { ...entry(number), orders });
  await journal.expire(journalMs + 1);
  expect(await journal.proofs(quiet, 0)).toBeNull();
  expect(await journal.proofs(quiet, 1)).toEqual({ receipt, entries: orders });
  expect([
    await journal.receipt(quiet, 0),
    await journal.receipt(quiet, 1),
    claims.get(hex(program)),
  ]).toEqual([null, receipt, 1]);
  await journal.expire(journalMs + 2);
  expect([claims.get(hex(program)), journal.next(quiet)]).toEqual([0, 2]);
});

const removals = ['deletion', 'retention'].flatMap((cause) =>
  [false, true].map((isArchive) => [cause, isArchive] as const),
);

test.each(removals)(
  '%s removes an uploaded batch from all files, and keeps logs; archive: %s',
  async (cause, isArchive) => {
    const { journal, hasOnDisk } = await newJournal(1_000, isArchive);
    await journal.add(quiet, entry(0, true));
    await journal.add(quiet, entry(1));
    await journal.expire(1_000);
    expect([await journal.input(quiet, 0), hasOnDisk(inputOf(0))]).toEqual([inputOf(0), true]);
    await (cause === 'deletion' ? journal.noteDeletion(quiet) : journal.expire(1_002));
    expect([await journal.input(quiet, 0), hasOnDisk(inputOf(0))]).toEqual([null, false]);
    expect([await journal.receipt(quiet, 0), await journal.input(quiet, 1)]).toEqual([
      receipt,
      inputOf(1),
    ]);
  },
);

test.each([false, true])(
  'a jump of chain time expires no batch; archive: %s',
  async (isArchive) => {
    const { journal } = await newJournal(1_000, isArchive, 50_000);
    await journal.add(quiet, entry(0, true));
    await journal.expire(51_000);
    expect(await journal.input(quiet, 0)).toEqual(inputOf(0));
    await journal.expire(51_002);
    expect(await journal.input(quiet, 0)).toBeNull();
  },
);

test('replaced programs count toward the limit, and a deletion releases the last', async () => {
  const { journal, claims } = await newJournal();
  const pinned = () => [...claims.values()].filter(Boolean).length;
  for (let number = 0; number < 10; number++)
    await journal.add(busy, { ...entry(number), program: hash('dev', number) });
  expect(pinned()).toBeLessThan(2);
  await journal.add(quiet, entry(0));
  await journal.noteDeletion(quiet);
  expect(claims.get(hex(program))).toBe(0);
});

test.each([true, false])(
  'a hole is filled once, also after a restart; upload: %s',
  async (isUpload) => {
    const site = await newJournal();
    for (const number of [0, 1])
      await site.journal.add(quiet, { ...entry(number, isUpload), input: 'missing' });
    await site.reopen();
    const { journal } = site;
    expect([journal.holes(quiet), await journal.input(quiet, 0)]).toMatchObject([
      [{ from: 0, to: 2 }],
      null,
    ]);
    for (const input of [inputOf(0), inputOf(9)])
      await journal.fill(quiet, { ...entry(0, isUpload), input });
    await journal.markRange(quiet, { from: 0, to: 1 }, null);
    expect([
      journal.holes(quiet)[0]!.from,
      await journal.receipt(quiet, 0),
      await journal.input(quiet, 0),
      journal.next(quiet),
    ]).toEqual([1, receipt, inputOf(0), 2]);
    await journal.noteDeletion(quiet);
    expect(await journal.input(quiet, 0)).toEqual(isUpload ? null : inputOf(0));
  },
);

test.each(removals)(
  'after %s, a late batch is not stored; archive: %s',
  async (cause, isArchive) => {
    const { journal, hasOnDisk } = await newJournal(1_000, isArchive);
    await journal.add(quiet, { ...entry(0, true), input: 'missing' });
    expect(journal.keepsBatch(quiet, entry(0))).toBe(true);
    await (cause === 'deletion' ? journal.noteDeletion(quiet) : journal.expire(1_002));
    await journal.fill(quiet, entry(0, true));
    expect([journal.keepsBatch(quiet, entry(0)), hasOnDisk(inputOf(0))]).toEqual([false, false]);
  },
);

test('the proofs of orders are stored with the receipt of their own block, once', async () => {
  const { journal } = await newJournal();
  await journal.add(quiet, { ...entry(0), orders: 'missing' });
  expect(journal.holes(quiet)).toMatchObject([{ from: 0, to: 1 }]);
  for (const later of [busy, quiet])
    await journal.fill(quiet, { ...entry(0), receipt: later, orders });
  expect(await journal.proofs(quiet, 0)).toEqual({ receipt: busy, entries: orders });
  expect(await journal.input(quiet, 0)).toEqual(inputOf(0));
});

test('an archive keeps everything beyond the limits of time and size, and pins no blob', async () => {
  const { journal, claims } = await newJournal(undefined, true);
  await journal.add(busy, { ...entry(0, true), orders, programBytes: inputOf(-1) });
  for (let number = 1; number < 150; number++) await journal.add(busy, entry(number));
  const keys = vi.spyOn(ClassicLevel.prototype, 'keys');
  onTestFinished(() => keys.mockRestore());
  await journal.expire(100 * journalMs);
  expect(keys, 'expiry reads no entry').not.toHaveBeenCalled();
  expect(await journal.proofs(busy, 0)).toEqual({ receipt, entries: orders });
  expect([await journal.input(busy, 0), await journal.program(program)]).toEqual([
    inputOf(0),
    inputOf(-1),
  ]);
  expect([await journal.hasProgram(program), await journal.hasProgram(busy)]).toEqual([
    true,
    false,
  ]);
  expect(keys, 'the twin').toHaveBeenCalled();
  for (const number of [0, 1])
    expect(await journal.inputPiece(busy, number, 900, 1_000)).toEqual(inputOf(number).slice(900));
  expect(claims.size).toBe(0);
});

test('a node that becomes an archive checks all earlier numbers, and one that stops drops its index', async () => {
  const site = await newJournal();
  await site.journal.add(quiet, entry(5));
  expect(site.journal.holes(quiet)).toEqual([]);
  await site.reopen(true);
  await site.journal.add(quiet, { ...entry(9), calls: [{ id: 'a', end: 'applied' }] });
  expect(site.journal.holes(quiet)).toMatchObject([{ from: 0, to: 9, tries: 0 }]);
  await site.journal.markRange(quiet, { from: 0, to: 9 }, null);
  await site.reopen(true);
  expect([site.journal.holes(quiet), await site.journal.callsWithId(quiet, 'a', 9)]).toEqual([
    [],
    [9],
  ]);
  await site.reopen(false);
  await site.reopen(true);
  expect(await site.journal.callsWithId(quiet, 'a', 9)).toEqual([]);
  expect(site.journal.holes(quiet)).toMatchObject([{ from: 0, to: 10 }]);
});

test('after damage, the proofs of orders stay with the receipt that they came with', async () => {
  const site = await newJournal(undefined, true);
  for (const number of [0, 1, 2]) await site.journal.add(busy, { ...entry(number), orders });
  await site.journal.close();
  const level = new ClassicLevel<Buffer>(site.directory, { keyEncoding: 'buffer' });
  await level.clear({ gt: keyOf('record', hex(busy)), lt: keyOf('record', hex(busy), 2) });
  await level.close();
  await site.reopen();
  const other = { receipt: quiet, orders: [{ ...orders[0]!, value: quiet }, ...orders] };
  await site.journal.fill(busy, { ...entry(0), ...other, orders: 'missing' });
  await site.journal.fill(busy, { ...entry(1), ...other });
  // A lost summary makes the writer add a record again.
  await site.journal.add(busy, { ...entry(2), ...other });
  expect(await Promise.all([0, 1, 2].map((at) => site.journal.proofs(busy, at)))).toEqual([
    { receipt: quiet, entries: [] },
    { receipt: quiet, entries: other.orders },
    { receipt, entries: orders },
  ]);
});

test('refusals and repeats of an id do not hide the calls that were applied', async () => {
  const { journal } = await newJournal(undefined, true);
  const applied = '["done",{"reply":1}]';
  const outcomeAt = (number: number): string =>
    number < 20
      ? '["refused","no"]'
      : number % 20 === 0
        ? applied
        : '["done",{"repeated":true,"reply":1}]';
  for (let number = 0; number <= 40; number++) {
    const lines = utf8('["pay",{"input":{"id":"inner"},"id":"a"}]\n["pay",null]\n');
    const outcomes = [utf8(`${outcomeAt(number)}\n${applied}\n`), new Uint8Array(0)];
    const failed = { lines: utf8('not JSON') };
    const calls = await callsOf({ orders: [{ lines }, failed], outcomes } as never);
    await journal.add(busy, { ...entry(number), calls });
  }
  expect(await journal.callsWithId(busy, 'a', 4)).toEqual([20, 40, 21, 22]);
  expect(await journal.callsWithId(busy, 'a', 99)).toHaveLength(41);
  expect([
    await journal.callsWithId(busy, 'inner', 4),
    await journal.callsWithId(quiet, 'a', 4),
  ]).toEqual([[], []]);
});
