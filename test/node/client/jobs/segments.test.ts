// Goal: segments cover a data set exactly once and stay few in number, and a small change reruns few
// items.
// Method: seeded histories of appended, changed and removed items.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { planSegments } from '../../../../node/client/jobs/segments.ts';
import { segmentCountMax } from '../../../../protocol/receipt/job/bundle.ts';

type Files = readonly (readonly string[])[];

function step(files: Files, earlier: Files) {
  const items = files.flatMap((cids) =>
    cids.map((cid, at) => ({ cid, isLast: at === cids.length - 1 })),
  );
  const { kept, fresh } = planSegments(items, earlier);
  const segments = [
    ...kept.map((at) => earlier[at]!),
    ...fresh.map((some) => some.map(({ cid }) => cid)),
  ];
  return { segments, run: fresh.flat().length };
}

const named = (prefix: string, length: number) =>
  Array.from({ length }, (_, at) => `${prefix}${at}`);

test('every item, even a duplicate, is in exactly one segment, and a rerun runs nothing', () => {
  const files = fc.array(fc.array(fc.constantFrom(...'abcdef'), { maxLength: 90, size: 'max' }), {
    maxLength: 5,
  });
  fc.assert(
    fc.property(fc.array(files, { maxLength: 6 }), (history) => {
      let segments: Files = [];
      for (const now of history) {
        segments = step(now, segments).segments;
        expect(segments.flat().sort()).toEqual(now.flat().sort());
        expect(segments.every(({ length }) => length > 0)).toBe(true);
        expect(step(now, segments).run).toBe(0);
      }
    }),
    { seed: 26, numRuns: 60 },
  );
});

test('appending to a file runs only its last item and the new ones', () => {
  const { segments } = step([[...named('a', 999), 'short']], []);
  expect(step([named('a', 1_010)], segments).run).toBe(11);
  expect(step([named('a', 1_000).with(500, 'changed')], segments).run).toBe(64 + 1);
});

test('a year of daily files keeps at most 100 segments, and runs few items twice', () => {
  const files = [named('old', 200)];
  let { segments, run } = step(files, []);
  for (let day = 0; day < 365; day++) {
    files.push(named(`day${day}-`, 2));
    const next = step(files, segments);
    [segments, run] = [next.segments, run + next.run];
    expect(segments.length).toBeLessThanOrEqual(segmentCountMax);
  }
  expect(run).toBeLessThan(4 * files.flat().length);
});
