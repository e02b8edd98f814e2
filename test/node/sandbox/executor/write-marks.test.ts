// Goal: a reset that restores only marked memory leaves nothing of a call behind, and marks change no result or fuel.
// Method: programs with random writes of every kind, near the ends of cards and of the memory. The whole memory
// is compared after each reset, and each call with that of the unmarked program.

import fc from 'fast-check';
import { expect, test } from 'vitest';
import { memoryBytes, renewalOf } from '../../../../node/sandbox/executor/instance-reset.ts';
import {
  type OpenedProgram,
  openProgram,
  transact,
} from '../../../../node/sandbox/executor/program.ts';
import { withWriteMarks } from '../../../../node/sandbox/executor/write-marks.ts';
import { form, forms, pops, prefixed, pushes } from '../../../../protocol/wasm/opcodes.ts';
import { i32, op, unsigned } from '../../../fixtures/programs/assemble.ts';
import { read, returning, transactProgram } from '../../../fixtures/programs/transact.ts';
import { rounds } from '../../../support/effort.ts';

const pageBytes = 65_536;
const data = 'initial bytes '.repeat(100);
const ones = (count: number): number[] => new Array<number>(count).fill(0xee);
const vector = [0xfd, 0x0c, ...ones(16)];

/** The code of a store's value, its opcode, and its lane. */
const stores: readonly (readonly [number[], number[], number[]?])[] = [
  ...[0x36, 0x3a, 0x3b].map((code): [number[], number[]] => [op.i32(-1), [code]]),
  ...[0x37, 0x3c, 0x3d, 0x3e].map((code): [number[], number[]] => [op.i64(-1n), [code]]),
  [[0x43, ...ones(4)], [0x38]],
  [[0x44, ...ones(8)], [0x39]],
  [vector, [0xfd, 0x0b]],
  ...[0x58, 0x59, 0x5a, 0x5b].map(
    (code) => [vector, [0xfd, code], [1]] as [number[], number[], number[]],
  ),
];

const near = (base: fc.Arbitrary<number>) =>
  fc.tuple(base, fc.integer({ min: -17, max: 2 })).map(([at, by]) => Math.max(at + by, 0));
const cardEnd = fc.nat(255).map((card) => 256 * card);
const address = fc.oneof(
  { arbitrary: near(cardEnd), weight: 8 },
  { arbitrary: fc.nat(2_000), weight: 4 },
  near(fc.constant(pageBytes - 3)),
);
const length = fc.oneof(fc.nat(600), near(fc.constantFrom(2, 64, 256, 320, 512)));
const write = fc.oneof(
  {
    arbitrary: fc
      .tuple(fc.constantFrom(...stores), address, fc.oneof(length, near(fc.constant(63))))
      .map(([[value, code, lane = []], at, offset]) => [
        ...[...op.i32(at), ...value, ...code, 0, ...unsigned(offset), ...lane],
      ]),
    weight: 4,
  },
  fc.tuple(address, length).map(([at, count]) => [...[at, 9, count].flatMap(op.i32), 0xfc, 11, 0]),
  fc
    .tuple(address, length)
    .map(([at, count]) => [...[at, 3, count].flatMap(op.i32), 0xfc, 10, 0, 0]),
  fc.tuple(address, length).map(([at, room]) => [...read(0, room, at, room), ...op.drop]),
);

const called = (program: OpenedProgram, inputBytes = 0) =>
  transact(program, { input: new Uint8Array(inputBytes).fill(7), fuel: 2n ** 24n }, ({ length }) =>
    new Uint8Array(length).fill(5),
  );

/** Compares two calls with those of the unmarked program, and the memory after each with its initial bytes. */
function expectSame(bytes: Uint8Array, inputBytes = 0): boolean {
  const plain = openProgram(bytes);
  const marked = withWriteMarks(plain);
  expect(marked.module).not.toBe(plain.module);
  const expected = called(plain, inputBytes);
  const initial = Buffer.alloc(pageBytes);
  initial.write(data);
  for (let call = 0; call < 2; call++) {
    expect(called(marked, inputBytes)).toEqual(expected);
    const renewal = renewalOf(marked.module)!;
    const instance = renewal.take();
    if (instance === null) continue;
    expect(initial.equals(memoryBytes(instance))).toBe(true);
    renewal.keep(instance);
  }
  return expected.ok;
}

const programOf = (body: readonly number[]): Uint8Array =>
  transactProgram([...body, ...returning(0, 2_000)], { data });

test('the stores of this test are all that a program can have', () => {
  const isStore = (kind: number, code: number): boolean =>
    (kind === form.memory || kind === form.memoryLane) && pops[code] === 2 && pushes[code] === 0;
  const tested = stores.map(([, [first, second]]) => (second ? prefixed[0xfd] + second : first));
  expect([...forms.keys()].filter((code) => isStore(forms[code]!, code))).toEqual(
    tested.toSorted((a, b) => a! - b!),
  );
});

test('a reset undoes every write of the program and of its host', () => {
  let returnedCount = 0;
  fc.assert(
    fc.property(fc.array(write, { minLength: 1, maxLength: 4 }), length, (writes, inputBytes) => {
      if (expectSame(programOf(writes.flat()), inputBytes)) returnedCount++;
    }),
    { numRuns: rounds(3_000), seed: 7 },
  );
  expect(returnedCount).toBeGreaterThan(rounds(3_000) / 2);
});

test('each store is undone at every offset from the end of a card', () => {
  for (const [value, code, lane = []] of stores) {
    const writes = Array.from({ length: 80 }, (_, offset) => [
      ...[...op.i32(768 * offset + 255), ...value, ...code, 0, offset, ...lane],
    ]);
    expect(expectSame(programOf(writes.flat()))).toBe(true);
  }
});

const storeAt = (at: number, offset = 0) => [
  ...[...op.i32(at), ...op.i32(1), 0x3a, 0, ...unsigned(offset)],
];
const fill = (at: number, count: number) => [...[at, 1, count].flatMap(op.i32), 0xfc, 11, 0];
const growing = [...op.i32(15), ...op.grow, ...op.drop];

test.each([
  ['the last byte', storeAt(pageBytes - 1), true],
  ['no bytes at the end', fill(pageBytes, 0), true],
  ['the whole memory', fill(0, pageBytes), true],
  ['added pages', [...growing, ...storeAt(16 * pageBytes - 1)], true],
  ['the highest address', storeAt(-1), false],
  ['the highest offset', storeAt(0, 2 ** 32 - 1), false],
  ['a range that wraps around', fill(-1, 2), false],
])('a write to %s ends as it does without marks', (_, body, returns) => {
  expect(expectSame(programOf(body))).toBe(returns);
});

test('immediates that look like stores are skipped', () => {
  const body = [
    ...[0x02, 0x40, 0x02, i32, ...op.i32(0x36), ...op.i32(0), 0x0e, 2, 0, 0, 0, 0x0b, ...op.drop],
    ...[0x0b, 0x44, ...new Array<number>(8).fill(0x36), ...op.drop],
    ...[0xfd, 0x0c, ...new Array<number>(16).fill(0x3a), ...op.drop],
    ...[...op.i32(1), ...op.i32(2), ...op.i32(3), 0x1c, 1, i32, ...op.drop, ...storeAt(5_000)],
  ];
  expect(expectSame(programOf(body))).toBe(true);
});

test('a program cannot name the memory of the marks', () => {
  const bodies = [
    [...op.i32(0), ...op.i32(0), 0x3a, 0x40, 1, 0],
    [...[0, 0, 1].flatMap(op.i32), 0xfc, 11, 1],
    [...[0, 0, 1].flatMap(op.i32), 0xfc, 10, 1, 0],
    [...[0, 0, 1].flatMap(op.i32), 0xfc, 10, 0, 1],
  ];
  for (const body of bodies) expect(() => openProgram(programOf(body))).toThrow('not admitted');
});
