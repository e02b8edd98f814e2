// Goal: a call to a program cannot detect that its instance was used before.
// Method: programs that modify every kind of state, and random call sequences on the example programs,
// run once with reused instances and once with a new instance per call.

import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { engine } from '../../../../node/sandbox/executor/engine.ts';
import { type CallResult, callProgram } from '../../../../node/sandbox/executor/instance.ts';
import {
  renewable,
  renewalOf,
  renewInstances,
} from '../../../../node/sandbox/executor/instance-reset.ts';
import {
  judgeProgram,
  type OpenedProgram,
  openProgram,
} from '../../../../node/sandbox/executor/program.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { op, program } from '../../../fixtures/programs/assemble.ts';
import { rounds } from '../../../support/effort.ts';
import {
  exampleNames,
  exampleProgram,
  f64,
  i32,
  moduleOf,
  rewritten,
} from '../../../support/execution/modules.ts';

const fuel = 2n ** 33n;
const load = (address: number) => [...op.i32(address), 0x2d, 0, 0];
const store = (address: number, value: readonly number[]) => [
  ...[...op.i32(address), ...value],
  ...[0x3a, 0, 0],
];
const add = 0x6a;
/** Returns the byte at address 2,000 as the value. */
const answer = op.i64((2_000n << 32n) | 1n);
const data = { id: 11, content: [1, 0, ...op.i32(16), 0x0b, 1, 7] };

const called = (opened: OpenedProgram, name: string, ...given: Uint8Array[]): CallResult =>
  callProgram(opened, { name, arguments: given, valueBytesMax: 2 ** 20, fuel });
const mapped = (opened: OpenedProgram): CallResult =>
  called(opened, 'anw_map', Uint8Array.of(1), Uint8Array.of(2));
/** The same program with a new instance for each call. */
const unshared = (opened: OpenedProgram, bytes: Uint8Array): OpenedProgram => ({
  ...opened,
  module: new engine.Module(rewritten(bytes)),
});

describe('a reset instance', () => {
  const traces = program(
    {
      anw_map: [
        ...store(2_000, [...load(16), ...load(600), add, ...load(65_535), add, 0x23, 0, add]),
        ...[...store(16, op.i32(9)), ...store(600, op.i32(1)), ...store(65_535, op.i32(1))],
        ...[...op.i32(5), 0x24, 0, ...answer],
      ],
    },
    [],
    { raw: [data] },
  );

  test('keeps no changes to its memory, data or globals', () => {
    const opened = openProgram(traces);
    const first = mapped(opened);
    expect(first).toMatchObject({ ok: true, value: Uint8Array.of((7 + 1_024 + 2) % 256) });
    for (let call = 0; call < 3; call++) expect(mapped(opened)).toEqual(first);
    expect(mapped(unshared(opened, traces))).toEqual(first);
  });

  test('would leak state if a global were not reset', () => {
    const opened = openProgram(traces);
    const first = mapped(opened);
    renewInstances(opened.module, []);
    expect(mapped(opened)).toEqual(first);
    expect(mapped(opened)).not.toEqual(first);
  });

  test('keeps nothing of a call that has grown its memory or has trapped', () => {
    const grows = program({
      anw_map: [...op.i32(1), ...op.grow, ...op.drop, ...store(2_000, [0x3f, 0]), ...answer],
    });
    const growing = openProgram(grows);
    for (let call = 0; call < 3; call++)
      expect(mapped(growing)).toMatchObject({ ok: true, value: Uint8Array.of(2) });
    const traps = program({
      anw_map: [
        ...load(600),
        0x04,
        0x40,
        ...answer,
        ...op.return,
        0x0b,
        ...store(600, op.i32(1)),
        0,
      ],
    });
    const trapping = openProgram(traps);
    for (let call = 0; call < 3; call++)
      expect(mapped(trapping)).toMatchObject({ ok: false, class: 'trap' });
    expect(renewalOf(trapping.module)!.take()).not.toBeNull();
  });
});

describe('instances are reused', () => {
  const judged = (bytes: Uint8Array) => {
    const judgement = judgeProgram(bytes);
    if (judgement.kind === 'rejected') throw new Error(judgement.reason);
    return renewable(judgement.rewritten);
  };
  const module = (globals: readonly number[]) =>
    renewable(rewritten(moduleOf([{ name: 'run', body: [] }], { 6: globals })));

  test('only if everything that a call can change can be reset', () => {
    expect(judged(program())?.globals).toHaveLength(1);
    expect(judged(program({}, [], { memory: [1, 64, 100] }))).not.toBeNull();
    expect(judged(program({}, [], { memory: [1, 65, 100] }))).toBeNull();
    // A passive segment, which a call can drop.
    const passive = [
      { id: 12, content: [1] },
      { id: 11, content: [1, 1, 1, 7] },
    ];
    expect(judged(program({}, [], { raw: passive }))).toBeNull();
    const zero = [0x44, 0, 0, 0, 0, 0, 0, 0, 0, 0x0b];
    expect(module([1, f64, 0, ...zero])?.globals).toEqual([]);
    expect(module([1, f64, 1, ...zero])).toBeNull();
    expect(module([2, f64, 0, ...zero, i32, 1, 0x41, 3, 0x0b])?.globals).toHaveLength(1);
  });

  test.each(exampleNames)('and %s gives the same results as in new instances', (name) => {
    const bytes = exampleProgram(name);
    const shared = openProgram(bytes);
    const single = unshared(shared, bytes);
    expect([renewalOf(shared.module), renewalOf(single.module)]).toEqual([
      expect.anything(),
      undefined,
    ]);
    const given = fc.oneof(
      fc.string({ maxLength: 40 }).map(utf8),
      fc.uint8Array({ maxLength: 64 }),
      fc.constant(utf8('{"from":0,"to":100}')),
    );
    const call = fc.tuple(fc.constantFrom('anw_map', 'anw_combine', 'anw_render'), given, given);
    fc.assert(
      fc.property(fc.array(call, { maxLength: 12 }), (calls) => {
        for (const [export_, a, b] of calls)
          expect(called(shared, export_, a, b)).toEqual(called(single, export_, a, b));
      }),
      { numRuns: rounds(40), seed: 7 },
    );
  });
});
