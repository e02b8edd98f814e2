// Goal: modules designed to break a host are rejected at the right stage with the right code. All
// others are rewritten to count their work, even if a host catches traps along the way.
// Method: admit and rewrite the hostile fixtures in this process. Count free instructions, reentrant
// calls and vectors manually.
import { describe, expect, test } from 'vitest';
import { validateModule } from '../../../node/sandbox/executor/engine.ts';
import { admitProgram } from '../../../protocol/wasm/admit.ts';
import { instrument } from '../../../protocol/wasm/instrument.ts';
import { depthLimit } from '../../../protocol/wasm/outcome.ts';
import { refused } from '../../fixtures/hostile/refused.ts';
import { running } from '../../fixtures/hostile/running.ts';
import { op } from '../../fixtures/programs/assemble.ts';
import {
  fuelOf,
  i32,
  i64,
  type Metered,
  meter,
  moduleOf,
  rewritten,
  type Source,
  v128,
} from '../../support/execution/modules.ts';
import { linesBut } from '../../support/spec/execution-lines.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine('execution', linesBut(91, 92));

const admit = (bytes: Uint8Array) => admitProgram(bytes, { validate: validateModule });
const repeat = (count: number, ...code: number[]): number[] =>
  new Array<readonly number[]>(count).fill(code).flat();

describe('the hostile corpus', () => {
  test('has at least 100 modules', () => {
    expect(Object.keys(refused).length + Object.keys(running).length).toBeGreaterThanOrEqual(100);
  });

  test.each(Object.entries(refused))('%s is rejected', (_, { bytes, code, late }) => {
    const admission = admit(bytes);
    if (late === undefined) expect(admission).toMatchObject({ kind: 'rejected', code });
    else expect(admission.kind).toBe('ok');
    // The rewriter must handle all of them, admitted or not.
    const made = instrument(bytes);
    if (late !== undefined) expect(made).toMatchObject({ kind: 'rejected', code });
    if (made.kind === 'rejected') expect(made.offset).toBeLessThanOrEqual(bytes.length);
  });

  test.each(Object.entries(running))('%s is rewritten', (_, { bytes }) => {
    expect(admit(bytes).kind).toBe('ok');
    expect(validateModule(rewritten(bytes))).toBe(true);
  });
});

describe('instructions that cost nothing', () => {
  const used = (body: readonly number[], locals: readonly number[] = [i32]): bigint =>
    fuelOf(rewritten(moduleOf([{ name: 'run', params: [i32], locals, body }])), (it) =>
      it.call('run', 3),
    );

  test('cost 1 for every eighth one beyond 32, unless the slot already costs more', () => {
    // A declared local counts as one.
    expect(used(repeat(16, 0x20, 0, 0x1a), [])).toBe(0n);
    expect(used(repeat(19, 0x20, 0, 0x1a), [])).toBe(0n);
    expect(used(repeat(20, 0x20, 0, 0x1a), [])).toBe(1n);
    expect(used(repeat(20, 0x41, 0, 0x21, 0), [])).toBe(1n);
    expect(used(repeat(40, 0x02, 0x40, 0x0b), [])).toBe(1n);
    expect(used([], repeat(40, i64))).toBe(1n);
    expect(used([], repeat(20, v128))).toBe(1n);
    expect(used(repeat(1_016, 0x20, 0, 0x1a), [])).toBe(250n);
    const sums = repeat(2, 0x20, 0, 0x45, 0x1a);
    expect(used([...sums, ...repeat(18, 0x20, 0, 0x1a)], [])).toBe(2n);
    expect(used([...sums, ...repeat(30, 0x20, 0, 0x1a)], [])).toBe(4n);
  });

  test('are charged per iteration in a loop, and with the outer code if it never repeats', () => {
    const idle = repeat(100, 0x20, 0, 0x1a);
    const down = [0x20, 0, 0x41, 1, 0x6b, 0x22, 0, 0x0d, 0];
    // The loop's slot has 205 free instructions up to its branch. That costs 21 in each of 3
    // iterations.
    expect(used([0x03, 0x40, ...idle, ...down, 0x0b])).toBe(3n * 21n);
    expect(used([0x03, 0x40, ...idle, 0x0b], [])).toBe(21n);
  });
});

describe('reentrant calls', () => {
  // The import is function 0, has the type of the first one here, and shifts the others by one.
  const [trap, deep] = [2, 3];
  const down = [0x20, 0, 0x41, 1, 0x6b];
  const module = moduleOf(
    [
      { body: [] },
      { params: [i32], body: [0x20, 0, 0x45, 0x04, 0x40, 0x00, 0x0b, ...down, ...op.call(trap)] },
      { params: [i32], body: [0x20, 0, 0x04, 0x40, 0x10, 0, ...down, ...op.call(deep), 0x0b] },
      { params: [i32], body: [...repeat(3, 0x10, 0), 0x20, 0, ...op.call(deep)] },
      { params: [i32], body: [...repeat(3, 0x41, 0, 0x11, 0, 0), 0x20, 0, ...op.call(deep)] },
    ],
    {
      2: [1, 1, 0x65, 1, 0x66, 0, 0],
      4: [1, 0x70, 0, 1],
      7: [4, 1, 0x74, 0, trap, 1, 0x64, 0, deep, 1, 0x72, 0, 4, 1, 0x62, 0, 5],
      9: [1, 0, 0x41, 0, 0x0b, 1, 0],
    },
  );

  test.each(['d', 'r', 'b'])('a trap that the host catches costs no depth: %s', (name) => {
    const link: { it?: Metered } = {};
    let caught = 0;
    const f = (): void => {
      if (caught++ < 4) expect(link.it!.call('t', 5).outcome).toBe('trap');
    };
    link.it = meter(rewritten(module, { imports: 'any' }), 10n ** 9n, depthLimit, { e: { f } });
    expect(link.it.call(name, 5)).toMatchObject({ outcome: 'ok', depth: depthLimit });
    expect(caught).toBeGreaterThan(4);
  });
});

describe('vectors', () => {
  test('operands count twice in the frame of a function that may hold vectors', () => {
    const zero = [0xfd, 12, ...repeat(16, 0)];
    const recursion = (type: number, one: readonly number[]): Source => ({
      name: 'run',
      params: [i32],
      body: [...repeat(20, ...one), 0x20, 0, 0x10, 0, ...repeat(20, 0x1a)],
      locals: [type],
    });
    const calls = (source: Source): number => {
      const run = meter(rewritten(moduleOf([source])), 10n ** 9n, 10_000).call('run', 1);
      expect(run.outcome).toBe('too-deep');
      return 10_000 - run.depth;
    };
    expect(calls(recursion(i64, [0x42, 0]))).toBe(31 * Math.ceil(10_001 / 31));
    expect(calls(recursion(v128, zero))).toBe(53 * Math.ceil(10_001 / 53));
  });
});
