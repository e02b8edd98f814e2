// Goal: rewriter 2 admits programs exactly up to its limits, and a job or machine with rewriter 1 cannot
// use these higher limits or new exports.
// Method: assembled modules at and just above each limit, and the seat's check with an in-thread
// executor.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import type { Executor } from '../../../../node/base/interfaces.ts';
import {
  admittedProgram,
  machineProgram,
  rewriterFields,
} from '../../../../node/program/admitted.ts';
import { foldWork } from '../../../../node/program/audit-result.ts';
import { judgeProgram } from '../../../../node/sandbox/executor/program.ts';
import { threadExecutor } from '../../../../node/sandbox/executor/thread.ts';
import { bringProgram } from '../../../../node/validator/runtime/lanes/program.ts';
import { sameBytes } from '../../../../protocol/bytes.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { belowLargeCaps, refused } from '../../../fixtures/hostile/refused.ts';
import { i32, i64, op, program, unsigned } from '../../../fixtures/programs/assemble.ts';
import { programWith, repeated } from '../../../support/execution/large-programs.ts';

const folder = mkdtempSync(join(tmpdir(), 'anwansi-rewriter-'));
afterAll(() => rmSync(folder, { recursive: true }));
const { signal } = new AbortController();

const nested = (depth: number) =>
  programWith({
    locals: 1,
    code: Buffer.concat([repeated([0x02, 0x40], depth), repeated([0x0b], depth)]),
  });
function padded(bytes: number): Uint8Array {
  const module = new Uint8Array(bytes);
  module.set([...program(), 0, ...unsigned(bytes - program().length - 5)]);
  return module;
}
const coder = (name: string) => ({
  name,
  params: [i32, i32, i32, i32, i32],
  results: [i64],
  body: op.pack(2, 3),
});
const encoding = program({}, [coder('anw_encode'), coder('anw_decode')]);
const codeOf = (bytes: Uint8Array, rewriter: number) => {
  const judgement = judgeProgram(bytes, rewriter);
  return judgement.kind === 'ok' ? 'ok' : judgement.code;
};

const caps: [string, (size: number) => Uint8Array, number, number][] = [
  ['bytes', padded, 2 ** 22, 2 ** 25],
  ['nesting', nested, 256, 1_024],
  [
    'a body',
    (size) => programWith({ locals: 1, code: repeated([0x01], size - 4) }),
    2 ** 18,
    2 ** 20,
  ],
  [
    'constructs of 4,000 locals',
    (size) => programWith({ locals: 4_000, code: repeated([0x02, 0x40, 0x0b], size - 1) }),
    500,
    2_500,
  ],
  [
    'functions',
    (size) => programWith({ locals: 1, code: new Uint8Array() }, size - 4),
    20_000,
    100_000,
  ],
  [
    'table elements',
    (size) => program({}, [], { raw: [{ id: 4, content: [1, 0x70, 0, ...unsigned(size)] }] }),
    2 ** 16,
    2 ** 17,
  ],
];

test.each(caps)(
  'each rewriter enforces its exact limit on %s',
  { timeout: 60_000 },
  (name, make, first, second) => {
    const refusal = name === 'bytes' ? 'PROGRAM_TOO_LARGE' : 'PROGRAM_LIMIT';
    expect([first, first + 1].map((size) => codeOf(make(size), 1))).toEqual(['ok', refusal]);
    expect([second, second + 1].map((size) => codeOf(make(size), 2))).toEqual(['ok', refusal]);
  },
);

test('a large module cannot have many functions that are slow to compile', () => {
  const slow = { locals: 4_000, code: repeated([0x02, 0x40, 0x0b], 2_499) };
  const large = (count: number) =>
    Buffer.concat([
      programWith(slow, count),
      Uint8Array.of(0, ...unsigned(2 ** 22)),
      new Uint8Array(2 ** 22),
    ]);
  const modules = [large(49), large(50), programWith(slow, 50)];
  expect(modules.map((bytes) => codeOf(bytes, 2))).toEqual(['ok', 'PROGRAM_LIMIT', 'ok']);
});

test('rewriter 1 still rejects the hostile modules that are within the limits of rewriter 2', async () => {
  const { admit, files } = threadExecutor();
  for (const name of belowLargeCaps)
    expect(await admit!(await files.write(refused[name]!.bytes), 1, signal), name).toMatchObject({
      class: 'inadmissible',
    });
});

test('both rewriters write the same bytes', () => {
  for (const name of ['wordcount', 'matmul']) {
    const bytes = readFileSync(
      new URL(`../../../../programs/jobs/${name}/${name}.wasm`, import.meta.url),
    );
    const [first, second] = [1, 2].map((rewriter) => judgeProgram(bytes, rewriter));
    expect(
      first?.kind === 'ok' && second?.kind === 'ok' && sameBytes(first.rewritten, second.rewritten),
    ).toBe(true);
  }
});

test('only rewriter 2 accepts anw_encode and anw_decode, and only as a pair', () => {
  expect([1, 2].map((rewriter) => codeOf(encoding, rewriter))).toEqual([
    'PROGRAM_UNKNOWN_EXPORT',
    'ok',
  ]);
  for (const name of ['anw_encode', 'anw_decode'])
    expect(codeOf(program({}, [coder(name)]), 2)).toBe('PROGRAM_MISSING_EXPORT');
  const untyped = { ...coder('anw_decode'), params: [i32, i32, i32, i32] };
  expect(codeOf(program({}, [coder('anw_encode'), untyped]), 2)).toBe('PROGRAM_EXPORT_TYPE');
});

test("a seat runs a program only if it fits its job's rewriter and declared size", async () => {
  const thread = threadExecutor();
  const admit: Executor['admit'] = async (path, ...rest) =>
    thread.admit!(await thread.files.write(readFileSync(path)), ...rest);
  const outcome = (bytes: Uint8Array, programBytes?: number) => {
    const path = join(folder, 'program');
    writeFileSync(path, bytes);
    const terms = programBytes === undefined ? { rewriter: 1 } : { rewriter: 2, programBytes };
    const parts = { bring: async () => path, executor: { ...thread, admit } };
    return bringProgram({ program: blobCid(bytes), ...terms }, parts, signal, '').then(
      () => 'runs',
      ({ reason }) => reason,
    );
  };
  expect(await outcome(nested(256))).toBe('runs');
  for (const bytes of [nested(257), encoding, padded(2 ** 22 + 1)]) {
    expect(await outcome(bytes, bytes.length)).toBe('runs');
    expect(await outcome(bytes, bytes.length - 1)).toBe('inadmissible');
    expect(await outcome(bytes)).toBe('inadmissible');
  }
});

test('the audit of a rewriter 1 job does not run a program that needs rewriter 2', async () => {
  const executor = threadExecutor();
  const fuel = { combine: 10n ** 6n, fold: 10n ** 6n, render: 10n ** 6n };
  const work = {
    program: nested(257),
    parameters: new Uint8Array(),
    values: [Uint8Array.of(1)],
    fuel,
  };
  const folded = (rewriter: number) =>
    foldWork({ work: { ...work, rewriter } }, { executor, files: executor.files, signal });
  expect([(await folded(1)).kind, (await folded(2)).kind]).toEqual(['not-run', 'rendered']);
});

test('a client requests rewriter 2 only if needed', () => {
  const [small, deep] = [admittedProgram(nested(256)), admittedProgram(nested(257))];
  expect(rewriterFields(small)).toEqual({});
  expect(rewriterFields(deep)).toEqual({
    version: 2,
    rewriter: 2,
    programBytes: deep.bytes.length,
  });
  expect(machineProgram(small)).toBe(small.bytes);
  expect(() => machineProgram(deep)).toThrow(/257 deep.*not as a machine/);
});
