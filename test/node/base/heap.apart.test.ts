// Goal: the commands that run validators slow the growth of a large heap, once. They leave a small heap,
// the operator's own flag and the process of a library's host alone.
// Method: replace V8's statistics and flags, and use a fake clock.
import { syncBuiltinESMExports } from 'node:module';
import v8 from 'node:v8';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { limitHeapGrowth, tuneHeap } from '../../../node/base/heap.ts';
import { commandsFor } from '../../../node/cli/commands.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';

const largeBytes = 384 * 1024 * 1024;
const limit = '--heap-growing-percent=60';

const place = newPlace();
const statistics = v8.getHeapStatistics();
const getStatistics = vi.spyOn(v8, 'getHeapStatistics');
const setFlag = vi.spyOn(v8, 'setFlagsFromString').mockImplementation(() => {});
syncBuiltinESMExports();
vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
// The test runner has heap flags of its own.
process.execArgv = [];
afterAll(() => {
  vi.useRealTimers();
  place.remove();
});

/** The flags that are set while the heap has this size for ten seconds. */
function flagsAt(heapBytes: number): string[] {
  getStatistics.mockReturnValue({ ...statistics, total_heap_size: heapBytes });
  setFlag.mockClear();
  vi.advanceTimersByTime(10_000);
  return setFlag.mock.calls.flat();
}

test('a process that has not asked for tuning is left alone', () => {
  limitHeapGrowth();
  expect(flagsAt(largeBytes)).toEqual([]);
});

describe('after `tuneHeap`', () => {
  beforeAll(tuneHeap);

  test('the limit is set once, when the heap has become large', () => {
    limitHeapGrowth();
    expect(flagsAt(largeBytes - 1)).toEqual([]);
    expect(flagsAt(largeBytes)).toEqual([limit]);
  });

  test('the flag of the operator stays', () => {
    process.execArgv = ['--heap-growing-percent=200'];
    onTestFinished(() => void (process.execArgv = []));
    limitHeapGrowth();
    expect(flagsAt(largeBytes)).toEqual([]);
  });

  // Each command refuses its options, so no node starts.
  test.each([
    ['node start --data-dir . --log-level wrong', [limit]],
    ['node restore --data-dir . --log-level wrong', [limit]],
    ['dev --upgrade', [limit]],
    ['worker start', []],
  ])('`%s` sets %j', async (line, expected) => {
    const words = line.split(' ');
    const { exitCode } = await runWords(await commandsFor(words), words, place);
    expect(exitCode).toBe(2);
    expect(flagsAt(largeBytes)).toEqual(expected);
  });
});
