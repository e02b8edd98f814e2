// Goal: a check's output claims only what was compared. A refuted law is marked FAIL, failed items are
// not marked `ok`, and a check that got no values explains why. Shrinking a counterexample has a time
// limit and is announced to the user.
// Method: run programs with a known combine through the real command and sandbox, each with a correct
// program as a control. Progress is tested with a fake clock.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import {
  type ProgressView,
  progressLine,
  startProgress,
} from '../../../../node/cli/frame/output.ts';
import { unlookedLine, untestedLines } from '../../../../node/cli/job/print-laws.ts';
import { checkProgress, programCheck } from '../../../../node/cli/program/check.ts';
import { checkLaws, quickBounds } from '../../../../node/client/preflight/laws/check.ts';
import { readLawReport } from '../../../../node/client/preflight/laws/report.ts';
import { reportLines } from '../../../../node/client/preflight/laws/text.ts';
import { type ChildPool, createExecutor } from '../../../../node/sandbox/executor/pool.ts';
import { op, program } from '../../../fixtures/programs/assemble.ts';
import { type CombineName, eightByteProgram } from '../../../fixtures/programs/lawless.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { inputAt } from '../../../support/programs/inputs.ts';
import { floatItems, lawSubject } from '../../../support/programs/law-subject.ts';
import { passLaws } from '../../../support/programs/pass-laws.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-laws-words-'));
let executor: ChildPool;
beforeAll(async () => {
  executor = await createExecutor({ children: 1, readable: [directory] });
  writeFileSync(join(directory, 'numbers'), new Uint8Array(Float64Array.of(1, 2, 3, 4, 5).buffer));
});
afterAll(async () => {
  await executor.close();
  rmSync(directory, { recursive: true });
});

async function told(module: Uint8Array, ...options: string[]) {
  writeFileSync(join(directory, 'subject.wasm'), module);
  const words = ['program', 'check', './subject.wasm', '--seed', '7', '--runs', '64', ...options];
  const { exitCode, out, err } = await runWords([programCheck], words, { directory });
  return { exitCode, lines: out.trimEnd().split('\n'), err };
}

const input = ['--input', 'numbers'];
/** A program that fails on every item, and one that obeys the laws. */
const failing = program({ anw_map: op.unreachable });
const sound = eightByteProgram('sum');

describe('the output of a check', () => {
  test.each([[[]], [input]])('marks the refuted law as FAIL, with options %j', async (options) => {
    const { exitCode, lines } = await told(eightByteProgram('first'), ...options);
    expect(exitCode).toBe(4);
    const [, law] = /^REFUTED: (\w+)/.exec(lines.at(-1)!)!;
    expect(lines.filter((line) => line.startsWith(`FAIL  ${law}: `))).toHaveLength(1);
    // The law that was first found to be broken is not reported as ok.
    if (options.length > 0) expect(lines.some((line) => /^FAIL {2}order: /.test(line))).toBe(true);
    expect(lines.some((line) => /^ok {4}(order|commutative): /.test(line))).toBe(false);
    const kept = await told(sound, ...options);
    expect([kept.exitCode, kept.lines.some((line) => line.startsWith('FAIL'))]).toEqual([0, false]);
    if (options.length > 0)
      expect(kept.lines.some((line) => /^ok {4}order: /.test(line))).toBe(true);
  });

  test('has no ok line if all items failed, and says what was compared', async () => {
    const { exitCode, lines } = await told(failing, ...input);
    expect(exitCode).toBe(8);
    expect(lines.filter((line) => /^ok/.test(line))).toEqual([]);
    expect(lines).toContain(
      'none  replay: 1 of 1 items failed, in the same way each time; no values were compared (1 tried)',
    );
    expect(lines.some((line) => line.includes('Provide what the program needs'))).toBe(false);
  });

  test('explains why no item gave a value, and suggests the missing options', async () => {
    const { exitCode, lines } = await told(failing);
    expect(exitCode).toBe(5);
    expect(lines[0]).toMatch(
      /^none {2}no item that was tried gave a value; the first: map of .*: trap \(anw_map trapped: unreachable/,
    );
    expect(lines[1]).toMatch(/--params JSON; .*--input FILE/);
    const given = await told(failing, '--params', '{}');
    expect(given.lines[1]).not.toContain('--params');
    expect(given.lines[1]).toContain('--input FILE');
    expect((await told(sound)).lines[0]).toMatch(/^ok {4}/);
  });
});

describe('a check in which some items fail', () => {
  const map = [...op.ifItemStartsWith(0x74, op.unreachable), ...op.pack(2, 3)];
  test('reports order and replay as untested instead of ok', async () => {
    const packed = { ...floatItems([1, 2, 3], directory) };
    const folder = mkdtempSync(join(directory, 'mixed-'));
    const texts = ['sound...', 'traps...', 'sound too'.slice(0, 8)];
    for (const [index, text] of texts.entries()) writeFileSync(join(folder, `${index}`), text);
    const items = {
      ...packed,
      source: (index: number) => ({ kind: 'file', path: join(folder, `${index}`) }) as const,
      bytes: async (index: number) => new TextEncoder().encode(texts[index]!),
    };
    const bare = program({ anw_map: map });
    const options = { runs: 16, seed: '7', bounds: quickBounds };
    const lines = async (module: Uint8Array) =>
      reportLines(
        await checkLaws(lawSubject(module, directory, executor), items, options),
        () => null,
        '',
      );
    const some = await lines(bare);
    expect(some).toContain(
      'none  order: 1 of 3 items failed, in each order; no values were compared (2 tried)',
    );
    expect(some).toContain(
      'none  replay: 1 of 3 items failed, in the same way each time; only the values of earlier items were compared (3 tried)',
    );
    const all = await lines(sound);
    expect(all.filter((line) => /^ok {4}(order|replay): /.test(line))).toHaveLength(2);
  });
});

describe('a counterexample', () => {
  const checked = (name: CombineName, rest: object) =>
    checkLaws(
      lawSubject(eightByteProgram(name), directory, executor),
      floatItems([0.1, 2e300, -3.5, 7, 1e-9], directory),
      { runs: 64, seed: '7', bounds: quickBounds, ...rest },
    );

  test('is not shrunk if it is already small enough, and still refutes the program', async () => {
    const calls: string[] = [];
    const at = { broke: () => calls.push('broke'), isSmallEnough: () => calls.push('asked') > 0 };
    const large = await checked('first', at);
    expect(calls.slice(0, 2)).toEqual(['broke', 'asked']);
    expect(large.report.verdict).toBe('refuted');
    expect(readLawReport(large.blob!.bytes)).toEqual(large.report);
    const small = await checked('first', {});
    const operands = (check: typeof small) => check.report.example!.operands.length;
    expect([large.report.example!.law, small.report.example!.law]).toEqual([
      'order',
      'commutative',
    ]);
    expect(operands(large)).toBeGreaterThan(operands(small));
  });

  test('shows a printable value as text, including non-Latin scripts', async () => {
    const lines = async (text: string): Promise<string> => {
      const items = ['aaaaaaa\n', text].map((item) => new TextEncoder().encode(item));
      const folder = mkdtempSync(join(directory, 'texts-'));
      for (const [index, item] of items.entries()) writeFileSync(join(folder, `${index}`), item);
      const subject = lawSubject(eightByteProgram('first'), directory, executor);
      const given = {
        count: 2,
        source: (index: number) => ({ kind: 'file', path: join(folder, `${index}`) }) as const,
        bytes: async (index: number) => items[index]!,
      };
      // Disable shrinking, since a shrunk value may no longer match any item.
      const options = { runs: 16, seed: '7', bounds: { ...quickBounds, shrunk: 0 } };
      return reportLines(await checkLaws(subject, given, options), () => null, '').join('\n');
    };
    expect(await lines('株株0\n')).toContain('"株株0\\n" as a string');
    const broken = await lines('株株\u0000\n');
    expect(broken).not.toContain('株');
    expect(broken).toContain('"aaaaaaa\\n" as a string');
  });

  test('keeps the values already computed if the check is aborted while shrinking', async () => {
    const stop = new AbortController();
    let asked = 0;
    const isSmallEnough = (): boolean => {
      asked += 1;
      if (asked === 3) stop.abort();
      return asked >= 3;
    };
    const subject = lawSubject(eightByteProgram('first'), directory, executor);
    const { report, blob } = await checkLaws(
      { ...subject, signal: stop.signal },
      floatItems([0.1, 2e300, -3.5, 7, 1e-9], directory),
      { runs: 64, seed: '7', bounds: quickBounds, isSmallEnough },
    );
    expect(report.example!.operands).toHaveLength(2);
    const sides = [report.example!.leftValue, report.example!.rightValue];
    const values = report.example!.operands.map(({ value }) => value);
    for (const side of [...sides, ...values]) expect(side.kind).toBe('value');
    // An aborted check produces no report to store or share.
    expect(blob).toBeNull();
  });

  test('is shrunk before a job with a note that states the time limit', async () => {
    const notes: string[] = [];
    const context = {
      output: { note: (line: string) => notes.push(line), detail: () => {} },
      signal: new AbortController().signal,
      environment: { ANWANSI_DATA_DIR: join(directory, 'data') },
      resolvePath: (path: string) => path,
    };
    const passed = async (name: CombineName) => {
      const { program: subject, scratch } = lawSubject(eightByteProgram(name), directory, executor);
      const request = { program: { ...subject, name, bundled: false }, parameters: '' };
      const inputPath = join(directory, 'numbers');
      const job = { program: name, input: [inputPath], params: undefined };
      const ground = { executor, scratch };
      return passLaws(
        { ...request, input: await inputAt(inputPath) } as never,
        ground,
        job,
        context as never,
      );
    };
    await expect(passed('first')).rejects.toMatchObject({ code: expect.stringMatching(/^LAW_/) });
    expect(notes).toEqual(['a law is broken; shrinking the counterexample for about 3 s']);
    expect(await passed('sum')).toEqual([]);
    expect(notes).toHaveLength(1);
  });
});

describe('progress of a check', () => {
  const fixed = (terminal: boolean) => {
    let text = '';
    const stream = { write: (chunk: string | Uint8Array) => void (text += chunk), columns: 80 };
    return { output: { progress: () => startProgress(stream, terminal) }, text: () => text };
  };

  test.each([false, true])('appears after a delay, once per stage (terminal: %s)', (terminal) => {
    vi.useFakeTimers();
    try {
      const { output, text } = fixed(terminal);
      const progress = checkProgress(output, 1_000);
      progress.trying(160);
      vi.advanceTimersByTime(1_500);
      expect(text()).toBe('');
      vi.advanceTimersByTime(3_000);
      expect(text()).toContain('checking the laws');
      expect(text()).toContain('160 of 1000');
      progress.broke();
      vi.advanceTimersByTime(3_000);
      expect(text()).toContain('a law is broken: shrinking the counterexample');
      if (!terminal) expect(text().trimEnd().split('\n')).toHaveLength(2);
      progress.end();
      const after = text();
      vi.advanceTimersByTime(10_000);
      expect(text()).toBe(after);
    } finally {
      vi.useRealTimers();
    }
  });

  test('names what it counts', () => {
    const nothing = { lanes: [], bound: null, guess: null, awaited: null, elapsedMs: 0 };
    const subtasks = { done: 1, total: 2 };
    const view: ProgressView = { state: 'running', subtasks, ...nothing };
    expect(progressLine(view)).toBe('running, 1 of 2 subtasks');
    expect(progressLine({ ...view, subtasks: { ...subtasks, name: 'statements' } })).toBe(
      'running, 1 of 2 statements',
    );
  });
});

test('the warning for an untested program explains the effect of order and promises nothing', () => {
  const pool = { items: 3, made: 0, samples: 0, folds: 0, doubled: 0 };
  const tried = { commutative: 0, associative: 0, canonical: 0, identity: 0, order: 0, replay: 0 };
  const report = { bounds: quickBounds, tried, failedAlike: 0, pool };
  const job = { program: 'x', input: [], params: undefined };
  const lines = untestedLines({ report, check: null, timedOutMs: 3_000 } as never, job).join(' ');
  expect(lines).toContain('holds only for this split of the input');
  expect(lines).not.toContain('no result');
  expect(unlookedLine).toMatch(/^laws not checked \(--unchecked\)/);
  expect(unlookedLine).not.toContain('\n');
});
