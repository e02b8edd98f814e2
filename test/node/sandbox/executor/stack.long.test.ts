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
import { running } from '../../../fixtures/hostile/running.ts';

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
