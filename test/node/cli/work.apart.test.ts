// Goal: long-running work shows its bytes, items and remaining time, while short work shows nothing.
// Method: a slow input on a fake clock, and the real progress display writing to a test stream.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import {
  openOutput,
  progressLine,
  renderProgress,
  startProgress,
} from '../../../node/cli/frame/output.ts';
import { executionWork, readingPrinter, shortWorkMs } from '../../../node/cli/frame/print-work.ts';
import { reportedInput } from '../../../node/client/jobs/read-progress.ts';
import { type JobInput, memoryFile, type ReadInput } from '../../../node/program/input.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const none = new Uint8Array(0);

/** Returns the output written while reading 100 items of 3 MB each. */
async function reading(pieceMs: number, { isTTY = false, isSized = true, fails = false } = {}) {
  let written = '';
  const stderr = { write: (text: unknown) => (written += text), isTTY };
  const options = { json: false, quiet: false, verbosity: 0, color: false, environment: {} };
  const output = openOutput({ ...options, stdout: { write: () => {} }, stderr });
  const input: JobInput = {
    files: [{ ...memoryFile('big.csv', none), bytes: isSized ? 300e6 : null }],
    read: async ({ onRead }, keep) => {
      for (let piece = 0; piece < 100; piece++) {
        onRead?.(3e6);
        await keep({ bytes: none, line: 1, start: 0 });
        vi.advanceTimersByTime(pieceMs);
      }
      if (fails) throw new Error('unreadable');
      return {} as ReadInput;
    },
  };
  const read = reportedInput(input, readingPrinter(output)).read(
    { program: none, parameters: none },
    async () => {},
  );
  expect(
    await read.then(
      () => false,
      () => true,
    ),
  ).toBe(fails);
  expect(vi.getTimerCount()).toBe(0);
  return written;
}

test('a short read shows no progress', async () => {
  expect(await reading(10)).toBe('');
  expect(await reading(10, { isTTY: true })).toBe('');
});

test('a long read prints a few plain lines without a terminal', async () => {
  expect((await reading(250)).split('\n')).toEqual([
    'reading, 24 of 300 MB, 8 items, about 23 s left',
    'reading, 84 of 300 MB, 28 items, about 18 s left',
    'reading, 168 of 300 MB, 56 items, about 11 s left',
    '',
  ]);
  expect(await reading(250, { isSized: false })).toMatch(/^reading, 24 MB, 8 items\n/);
});

test.each([false, true])(
  'on a terminal, a progress bar is drawn and then erased (fails: %s)',
  async (fails) => {
    const written = await reading(250, { isTTY: true, fails });
    expect(written).toContain(
      'reading  12.5 s, about 13 s left\n' +
        '  input     ████████████░░░░░░░░░░░░  150 of 300 MB, 50 items\n\x1b[2A\x1b[0J',
    );
    expect(written.endsWith('\x1b[2A\x1b[0J')).toBe(true);
  },
);

test('unchanged progress is not printed again', () => {
  const lines: unknown[] = [];
  const progress = startProgress({ write: (line) => lines.push(line) }, false);
  for (const [elapsedMs, share] of [
    [3e3, 0],
    [1e4, 0],
    [1e5, 0],
    [2e5, 0.5],
  ] as const) {
    const work = executionWork({ items: 10, inputBytes: 0, share, isSteady: false, elapsedMs });
    const nothing = { lanes: [], bound: null, guess: null, awaited: null };
    progress.show({
      state: 'running',
      elapsedMs,
      subtasks: { done: 0, total: 0 },
      work,
      ...nothing,
    });
  }
  expect(lines).toEqual(['running, 0 of 10 items\n', 'running, 5 of 10 items\n']);
});

test('an execution shows the remaining time only if its progress is steady', () => {
  const execution = {
    items: 2_000,
    inputBytes: 2.1e9,
    share: 0.25,
    isSteady: true,
    elapsedMs: 60_000,
  };
  const viewOf = (changes: Partial<typeof execution>) => ({
    ...{ state: 'running', elapsedMs: 61_000, lanes: [], subtasks: { done: 64, total: 256 } },
    ...{ bound: null, guess: null, awaited: null },
    work: executionWork({ ...execution, ...changes }),
  });
  expect(renderProgress(viewOf({}), 79)).toEqual([
    'running  61.0 s, about 3 min left',
    '  input     ██████░░░░░░░░░░░░░░░░░░  0.5 of 2.1 GB, 500 of 2000 items',
  ]);
  expect(progressLine(viewOf({ isSteady: false, inputBytes: 0 }))).toBe(
    'running, 500 of 2000 items',
  );
  expect(progressLine(viewOf({ share: 0 }))).toBe('running, 0 of 2.1 GB, 0 of 2000 items');
  expect(progressLine(viewOf({ elapsedMs: shortWorkMs - 1 }))).toBe('running, 64 of 256 subtasks');
});
