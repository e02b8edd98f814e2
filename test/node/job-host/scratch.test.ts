// Goal: scratch space returns any range of what was stored, in Node and in a web page.
// Method: store random values concurrently, and read random ranges of them.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { openHost as pageHost } from '../../../node/client/jobs/page-host.ts';
import { openHost as nodeHost } from '../../../node/job-host/host.ts';

test.each([
  ['Node', nodeHost],
  ['a web page', pageHost],
])('scratch space in %s returns what was stored', async (_, openHost) => {
  const scratch = await openHost({
    signal: new AbortController().signal,
    emit: () => {},
  }).openScratch();
  const ranges = fc.array(fc.tuple(fc.uint8Array({ minLength: 8 }), fc.nat(8), fc.nat(20)));
  const property = fc.asyncProperty(ranges, async (all) => {
    const stored = await Promise.all(all.map(([bytes]) => scratch.store(bytes)));
    for (const [at, [bytes, offset, length]] of all.entries()) {
      const expected = bytes.slice(offset, offset + length);
      const target = new Uint8Array(expected.length);
      await stored[at]!.read(target, offset);
      expect(target).toEqual(expected);
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 30 }).finally(scratch.close);
});
