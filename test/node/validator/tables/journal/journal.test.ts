// Goal: the journal is bounded, a busy table cannot evict a quiet one, and uploaded batches can be deleted.
// Method: add entries to a journal on disk, and look at what it returns and what its files contain.
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import {
  journalMs,
  openTableJournal,
} from '../../../../../node/validator/tables/journal/journal.ts';
import { hex } from '../../../../../protocol/bytes.ts';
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

async function newJournal(batchMs?: number) {
  const directory = mkdtempSync(join(tmpdir(), 'anwansi-journal-'));
  const claims = new Map<string, number>();
  const count = (by: number) => (cid: Uint8Array) =>
    void claims.set(hex(cid), (claims.get(hex(cid)) ?? 0) + by);
  const open = () =>
    openTableJournal({
      directory,
      bytesMax: 100_000,
      batchMs,
      blobs: { claim: count(1), release: count(-1), size: async () => 1 },
    });
  const site = {
    journal: await open(),
    claims,
    reopen: async () => {
      await site.journal.close();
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
  for (const number of [0, 1]) await journal.add(quiet, entry(number));
  await journal.expire(journalMs + 1);
  expect([
    await journal.receipt(quiet, 0),
    await journal.receipt(quiet, 1),
    claims.get(hex(program)),
  ]).toEqual([null, receipt, 1]);
  await journal.expire(journalMs + 2);
  expect([claims.get(hex(program)), journal.next(quiet)]).toEqual([0, 2]);
});

test.each(['deletion', 'retention'])(
  '%s removes an uploaded batch from all files, and keeps logs',
  async (cause) => {
    const { journal, hasOnDisk } = await newJournal(1_000);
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
    expect([await journal.nextHole(quiet, 0), await journal.input(quiet, 0)]).toEqual([0, null]);
    for (const input of [inputOf(0), inputOf(9)]) await journal.fill(quiet, 0, input);
    expect([
      await journal.nextHole(quiet, 0),
      await journal.receipt(quiet, 0),
      await journal.input(quiet, 0),
      journal.next(quiet),
    ]).toEqual([1, receipt, inputOf(0), 2]);
    await journal.noteDeletion(quiet);
    expect(await journal.input(quiet, 0)).toEqual(isUpload ? null : inputOf(0));
  },
);

test.each(['deletion', 'retention'])('after %s, a late batch is not stored', async (cause) => {
  const { journal, hasOnDisk } = await newJournal(1_000);
  await journal.add(quiet, { ...entry(0, true), input: 'missing' });
  await (cause === 'deletion' ? journal.noteDeletion(quiet) : journal.expire(1_002));
  await journal.fill(quiet, 0, inputOf(0));
  expect([await journal.nextHole(quiet, 0), hasOnDisk(inputOf(0))]).toEqual([null, false]);
});
