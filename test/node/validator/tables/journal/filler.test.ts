// Goal: the list of holes loses no transition and stays short, and a hole that nobody can fill causes ever
// less work and delays no other.
// Method: compare random changes of the list with a set, and run the filler with peers that count their requests.
import fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../../../node/base/temporary.ts';
import { startHoleFiller } from '../../../../../node/validator/tables/journal/filler.ts';
import {
  dueHole,
  type Hole,
  holeCountMax,
  markRange,
} from '../../../../../node/validator/tables/journal/holes.ts';
import { openTableJournal } from '../../../../../node/validator/tables/journal/journal.ts';
import { hex } from '../../../../../protocol/bytes.ts';
import { StateCursor } from '../../../../../protocol/ledger/state.ts';
import { tableStore, transitionCountMax } from '../../../../../protocol/ledger/tables/store.ts';
import { emptyMap } from '../../../../../protocol/merkle/map.ts';
import { records, table, world } from '../../../../support/tables/feed-scene.ts';
import { until } from '../../../../support/until.ts';

const marks = fc.array(
  fc.record({ from: fc.nat(400), length: fc.nat(4), tries: fc.option(fc.nat(2), { freq: 4 }) }),
  { maxLength: 200, size: 'max' },
);

test('the holes are in order, and cover all that was marked as missing', () => {
  fc.assert(
    fc.property(marks, (all) => {
      let holes: readonly Hole[] = [];
      const missing = new Set<number>();
      for (const { from, length, tries } of all) {
        holes = markRange(holes, { from, to: from + length }, tries);
        for (let at = from; at < from + length; at++)
          missing[tries === null ? 'delete' : 'add'](at);
      }
      const has = (at: number): boolean => holes.some(({ from, to }) => from <= at && at < to);
      expect([...missing].filter((at) => !has(at))).toEqual([]);
      const bounds = holes.flatMap(({ from, to }) => [from, to]);
      expect(bounds).toEqual(bounds.toSorted((a, b) => a - b));
      if (all.length <= holeCountMax / 2)
        expect(holes.reduce((sum, { from, to }) => sum + to - from, 0)).toBe(missing.size);
    }),
  );
});

test('many new holes are joined', () => {
  let holes: readonly Hole[] = [];
  for (let from = 0; from < 1_000; from += 2) holes = markRange(holes, { from, to: from + 1 }, 0);
  expect(holes).toHaveLength(holeCountMax);
});

test('a new hole comes before an old one, which is tried 14 times in a year', () => {
  const clock = vi.spyOn(Date, 'now').mockReturnValue(0);
  onTestFinished(() => clock.mockRestore());
  const lost = { from: 0, to: 10 };
  let holes = markRange([], lost, 0);
  while (holes[0]!.dueMs < 365 * 86_400_000) {
    clock.mockReturnValue(holes[0]!.dueMs);
    expect(dueHole(markRange(holes, { from: 20, to: 21 }, 0))).toMatchObject({ from: 20 });
    holes = markRange(holes, lost, dueHole(holes)!.tries + 1);
    expect(dueHole(holes)).toBeUndefined();
  }
  expect(holes[0]!.tries).toBe(14);
});

test('a million records that no peer has cost a few requests, and do not hide the next one', async () => {
  const directory = temporaryFolder('filler');
  const blobs = { claim: vi.fn(), release: vi.fn(), size: async () => 0 };
  const journal = await openTableJournal({ directory, blobs, bytesMax: 0, isArchive: true });
  const stopped = new AbortController();
  const receipt = Uint8Array.of(1);
  const offered = { ...records[0]!, number: 1_000_000, batch: null };
  await journal.add(table, {
    number: 1_000_001,
    timeMs: 0,
    receipt,
    input: null,
    isUpload: false,
    program: null,
  });
  const cursor = new StateCursor(world.tip.map);
  tableStore(cursor)
    .head(table)
    .set({ ...world.head(table), transitions: 1_000_002 + transitionCountMax });
  const map = cursor.finish();
  const evidence = vi.fn(async () => ({ record: offered, receipt, entries: [] }));
  const failed = vi.fn();
  const filler = startHoleFiller({
    journal,
    final: () => ({ chain: { map } }) as never,
    prove: async () => ({ proof: receipt, map: emptyMap }),
    peers: { evidence, content: async () => null },
    readBlob: async () => null,
    failed,
    signal: stopped.signal,
  });
  onTestFinished(async () => {
    stopped.abort();
    await filler.drained().finally(journal.close);
    await removeTemporaryFolder(directory);
  });
  filler.add(hex(table));
  await until('all was tried', () => journal.holes(table).every(({ tries }) => tries > 0));
  expect(journal.holes(table)).toMatchObject([{ from: 0, to: 1_000_000 }]);
  expect(await journal.receipt(table, 1_000_000)).toEqual(receipt);
  expect(evidence.mock.calls.length).toBeLessThan(20);
  expect(failed).not.toHaveBeenCalled();
});
