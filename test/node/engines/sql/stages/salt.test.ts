// Goal: the sums in a receipt do not confirm a guess at a cell, unless the whole item is guessed.
// Method: change each byte of a cell that the query never reads, and compare the sums of all stages.
import { expect, test } from 'vitest';
import { sumDigest, sumsOf } from '../../../../../node/engines/sql/stages/exchange.ts';
import { table } from '../run-query.ts';
import { runChosen, scanned } from './local.ts';

async function writtenSums(note: string): Promise<string[]> {
  const staff = table('staff', 'name text, pay integer, note text', [
    ['a', 73_125n, ''],
    ['b', 51_000n, note],
  ]);
  const text = "select (select pay from staff where name = 'a') > 0";
  const { stages } = await runChosen(text, [scanned(staff, 1)], () => 0);
  return stages.slice(0, -1).map(({ jobs }) => sumDigest(sumsOf(jobs[0]!.values[0]!)!.written));
}

test('every sum depends on every byte of the item', async () => {
  const note = [...'x'.repeat(150)];
  const sums = await writtenSums(note.join(''));
  expect(await writtenSums(note.join(''))).toEqual(sums);
  for (const at of note.keys()) sums.push(...(await writtenSums(note.with(at, 'y').join(''))));
  expect(new Set(sums).size).toBe(2 * (note.length + 1));
});
