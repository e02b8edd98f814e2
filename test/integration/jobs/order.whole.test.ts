// Goal: the docs are right about order. A program that keeps the first of two values settles if each
// item is its own subtask, with the result for that split, and its receipt verifies. If many items
// share a subtask, the seats get different results.
// Method: submit the job as a user would, on a network of four real hosts that skip the law checks. Run
// the fold plans of four seats in the sandbox.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runOn } from '../../../node/cli/job/run.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { foldPlan, noiseSeed } from '../../../protocol/algebra/execution-order.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { eightByteProgram } from '../../fixtures/programs/lawless.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { openSandbox } from '../../support/execution/sandbox.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';

const place = newPlace();
const itemCount = 64;
const sandbox = openSandbox();
let shared: TestNetwork;

beforeAll(async () => {
  const parameters = { commitWindowMs: 1_000, revealWindowMs: 500, openingWindowMs: 500 };
  const nonce = sha256(utf8('order.test'));
  shared = await startTestNetwork({ nonce, unchecked: true, parameters });
  writeFileSync(join(place.directory, 'first.wasm'), eightByteProgram('first'));
  const numbers = Float64Array.from({ length: itemCount }, (_, index) => index + 1);
  writeFileSync(join(place.directory, 'numbers'), new Uint8Array(numbers.buffer));
});

afterAll(async () => {
  await shared?.stop();
  place.remove();
});

function run(...rest: string[]) {
  const words = ['run', './first.wasm', '--input', 'numbers', '--receipt', 'a.receipt', ...rest];
  const environment = { ANWANSI_DATA_DIR: join(place.directory, 'data') };
  const world = { directory: place.directory, environment };
  return runWords([runOn(async () => shared), verify], words, world);
}

test('an order-dependent job settles and verifies if each item is its own subtask', async () => {
  const { exitCode, err } = await run('--unchecked', '--out', 'result', '-v');
  expect(exitCode, err).toBe(0);
  expect(err).toContain('laws not checked (--unchecked)');
  expect(err).not.toContain('dissenting');
  const result = readFileSync(join(place.directory, 'result'));
  expect(result.readDoubleLE()).toBe(1);
  const words = ['verify', 'a.receipt', '--trust', 'dev', '--json'];
  const verified = await runWords([verify], words, { directory: place.directory });
  expect(verified.exitCode, verified.err).toBe(0);
  expect(verified.document.success).toBe(true);
  // Without --unchecked, the job is refused.
  const looked = await run();
  expect([looked.exitCode, looked.err]).toEqual([4, expect.stringContaining('LAW_COMMUTATIVE')]);
});

test('seats get different results only if several items share a subtask', async () => {
  const items = Array.from({ length: itemCount }, (_, index) => `item ${index}`.padEnd(8));
  const beacon = sha256(utf8('a beacon'));
  const values = async (some: readonly string[]): Promise<number> => {
    const seen = new Set<string>();
    for (const seat of [0, 1, 2, 3]) {
      const seed = noiseSeed({ beacon, job: beacon, subtask: 0, wave: 0, seat });
      const plan = [...foldPlan(seed, some.length)];
      const outcome = await sandbox.run(eightByteProgram('first'), some, { plan });
      if (outcome.kind !== 'done') throw new Error(outcome.reason);
      seen.add(Buffer.from(outcome.value!).toString());
    }
    return seen.size;
  };
  expect(await values(items)).toBeGreaterThan(1);
  expect(await values(items.slice(0, 1))).toBe(1);
});
