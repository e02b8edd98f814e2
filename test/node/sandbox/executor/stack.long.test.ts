// Goal: a program whose optimized code overflows the native stack still has the same depth limit.
// Method: run such a program in real children that only use the optimizing compiler. A control program
// keeps all its values in locals.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { startProcess } from '../../../../node/sandbox/executor/process.ts';
import { childCommand, probeHardening } from '../../../../node/sandbox/executor/sandbox.ts';
import { placeStates } from '../../../../protocol/execution/evaluate.ts';
import { livingOn, running } from '../../../fixtures/hostile/running.ts';
import { op } from '../../../fixtures/programs/assemble.ts';
import { read, transactProgram } from '../../../fixtures/programs/transact.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-stack-'));
afterAll(() => rmSync(directory, { recursive: true }));
const parameters = new TextEncoder().encode('{}');
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
let fileCount = 0;
function file(content: Uint8Array): string {
  const path = join(directory, `file-${fileCount++}`);
  writeFileSync(path, content);
  return path;
}

test('if optimized code overflows the stack, the child retries the call in baseline code', async () => {
  const hardening = await probeHardening();
  const engineFlags = [...hardening.engineFlags, '--no-liftoff'];
  const among = async (name: keyof typeof running) => {
    const { bytes: code, fuel } = running[name]!;
    const child = startProcess(childCommand({ ...hardening, engineFlags }, [directory]));
    await child.ready;
    const result = await child.run(
      {
        ...{ kind: 'subtasks', programPath: file(code), parameters },
        ...{ items: [{ kind: 'file', path: file(bytes('item')) }], plans: [Int32Array.of(0)] },
        fuel: { item: fuel, combine: fuel },
      },
      { wallMs: 20_000, each: 'task' },
    );
    const worn = child.worn();
    child.kill();
    await child.exited;
    return { states: result.kind === 'subtasks' ? [...result.results[0]!.states] : result, worn };
  };
  const tooDeep = [placeStates.indexOf('too-deep')];
  expect(await among('recursion over four thousand values that stay alive')).toEqual({
    states: tooDeep,
    worn: true,
  });
  expect(await among('a start function over four thousand values that stay alive')).toEqual({
    states: tooDeep,
    worn: true,
  });
  // The control's whole frame is in locals, which count toward the depth limit.
  expect(await among('recursion with four thousand locals')).toEqual({
    states: tooDeep,
    worn: false,
  });
});

test('a transaction that is retried has the same reads and price as in baseline code', async () => {
  const hardening = await probeHardening();
  const recursion = livingOn(4);
  // Each level of the recursion reads a key of two letters, which come from 8 bits of its parameter.
  const letter = (at: number, shift: number): number[] => [
    ...[...op.i32(at), ...op.get(0), 0xa7, ...op.i32(shift), 0x76, ...op.i32(15), 0x71],
    ...[...op.i32(97), 0x6a, 0x3a, 0, 0],
  ];
  const body = [
    ...letter(1, 0),
    ...letter(2, 4),
    ...read(0, 4, 8, 8),
    ...op.drop,
    ...recursion.body,
  ];
  const code = transactProgram([...op.i64(0n), ...op.call(4)], {
    data: '"aa"',
    functions: [{ ...recursion, body }],
  });
  const task = {
    context: '"a":1',
    separator: null,
    lines: ['["k",1,0]'],
    fuel: 2n ** 30n,
    limit: 2n ** 33n,
    spare: { fuel: 0n, bytes: 0 },
  };
  const rows = {
    rows: (keys: readonly string[]) => keys.map(() => ['null', 0] as const),
    range: () => null,
    rangeInSlices: async () => null,
    write: () => undefined,
    load: async () => false,
  };
  const runWith = async (flag: string) => {
    const engineFlags = [...hardening.engineFlags, flag];
    const child = startProcess(childCommand({ ...hardening, engineFlags }, [directory]));
    await child.ready;
    const result = await child.run(
      { kind: 'transact', programPath: file(code), task, rows, explains: false },
      { wallMs: 20_000, each: 'task' },
    );
    child.kill();
    await child.exited;
    return { result, worn: child.worn() };
  };
  const baseline = await runWith('--liftoff-only');
  const end = {
    outcomes: ['["trapped","too-deep"]'],
    used: { bytes: 256 * (64 + '"aa"null'.length) },
  };
  expect(baseline).toMatchObject({ result: { result: end }, worn: false });
  expect(await runWith('--no-liftoff')).toEqual({ ...baseline, worn: true });
});
