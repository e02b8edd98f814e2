// Goal: reading ahead never changes the bytes of an item in a shared file.
// Method: read seeded random parts, many of them at the edges of a window, and a part beyond the end.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { closeShared, withItem } from '../../../../node/sandbox/executor/child-files.ts';
import { newPlace } from '../../../support/cli/anwansi-process.ts';

test('parts of a shared file are read exactly, and a truncated one fails', () => {
  const { directory, remove } = newPlace();
  onTestFinished(remove);
  onTestFinished(closeShared);
  const path = join(directory, 'pack');
  const content = Buffer.from(Uint32Array.from({ length: 25_200 }, (_, at) => at).buffer);
  writeFileSync(path, content);
  const part = (start: number, bytes: number): Buffer => {
    const value = Buffer.alloc(bytes);
    withItem({ path, start, bytes }, (item) => {
      if (typeof item === 'object' && 'readInto' in item) item.readInto(value);
      return { ok: true, value, fuel: 0n };
    });
    return value;
  };
  fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 3 }),
      fc.nat(2_000),
      fc.nat(1_200),
      (window, offset, bytes) => {
        const start = window * 32_768 - 1_000 + offset;
        return part(start, bytes).equals(content.subarray(start, start + bytes));
      },
    ),
    { seed: 39, numRuns: 500 },
  );
  expect(() => part(content.length - 4, 8)).toThrow('truncated');
});
