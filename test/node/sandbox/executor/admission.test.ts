// Goal: a program that exceeds our limits never reaches the WebAssembly engine, through any entry point.
// Method: spy on the engine's validation while files are loaded and judged. A module within the limits
// shows that the spy works.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { loadProgram } from '../../../../node/authoring/load-program.ts';
import { engine, hasSimd } from '../../../../node/sandbox/executor/engine.ts';
import { judgeProgram, openProgram } from '../../../../node/sandbox/executor/program.ts';
import { belowLargeCaps, refused } from '../../../fixtures/hostile/refused.ts';
import { program } from '../../../fixtures/programs/assemble.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-admission-'));
afterAll(() => rmSync(directory, { recursive: true }));
// This check runs once in a process, and must not be counted.
hasSimd();
const validate = vi.spyOn(engine, 'validate');
beforeEach(() => {
  validate.mockClear();
});

const file = (name: string, bytes: Uint8Array): string => {
  const path = join(directory, `${name.replaceAll(/[^a-z0-9]/g, '-')}.wasm`);
  writeFileSync(path, bytes);
  return path;
};
const load = (name: string, bytes: Uint8Array) => loadProgram(file(name, bytes), (path) => path);
const capped = Object.entries(refused).filter(([, { code }]) =>
  ['PROGRAM_LIMIT', 'PROGRAM_TOO_LARGE', 'PROGRAM_UNSUPPORTED'].includes(code),
);

describe('a program that exceeds the limits', () => {
  test('has more than 20 fixtures', () => {
    expect(capped.length).toBeGreaterThan(20);
  });

  test.each(capped)('%s: is rejected before the engine sees it', async (name, { bytes, code }) => {
    expect(judgeProgram(bytes)).toMatchObject({ kind: 'rejected', code });
    expect(validate).not.toHaveBeenCalled();
    if (belowLargeCaps.includes(name)) return;
    expect(() => openProgram(bytes)).toThrow(code);
    await expect(load(name, bytes)).rejects.toMatchObject({
      ...{ code: 'PROGRAM_REJECTED', detail: { rejection: code } },
    });
    expect(validate).not.toHaveBeenCalled();
  });
});

test('a program within the limits is validated by the engine, and rejected if invalid', async () => {
  await load('harmless', program());
  expect(validate).toHaveBeenCalledTimes(1);
  const { bytes } = refused['a body with a type error']!;
  expect(judgeProgram(bytes)).toMatchObject({ kind: 'rejected', code: 'PROGRAM_NOT_WASM' });
  expect(validate).toHaveBeenCalledTimes(2);
});
