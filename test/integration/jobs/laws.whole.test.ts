// Goal: a program that breaks the laws is refused before it costs anything. If it is submitted anyway,
// its seats refuse it with a specific error. A fault that no check finds does no harm.
// A program that depends on order settles only if each item is its own subtask.
// Method: call `run` as a user would, on four real hosts, and on four that skip the law checks. Corrupt the
// cached law reports between runs. Run the fold plans of four seats in the sandbox.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { nameBlob } from '../../../node/base/name-blob.ts';
import { runOn } from '../../../node/cli/job/run.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { readLawReport } from '../../../node/client/preflight/laws/report.ts';
import { foldPlan, noiseSeed } from '../../../protocol/algebra/execution-order.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { formatCid } from '../../../protocol/merkle/cid.ts';
import { eightByteProgram } from '../../fixtures/programs/lawless.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { openSandbox } from '../../support/execution/sandbox.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';
import { until } from '../../support/until.ts';

// A wave with a missing seat lasts its full window, so keep the windows short. Later waves are longer,
// which helps on a slow computer.
const parameters = { commitWindowMs: 1_000, revealWindowMs: 500, openingWindowMs: 500 };
const place = newPlace();
const data = join(place.directory, 'data');
const files = {
  averages: eightByteProgram('average'),
  first: eightByteProgram('first'),
  'rare-fault': eightByteProgram('sum but for one'),
} as const;
const sandbox = openSandbox();
let shared: TestNetwork;

beforeAll(async () => {
  const nonce = sha256(utf8('laws.test'));
  shared = await startTestNetwork({ nonce, parameters });
  for (const [name, bytes] of Object.entries(files))
    writeFileSync(join(place.directory, `${name}.wasm`), bytes);
  // Each subtask has one item, so all seats fold identically and the job itself reveals no fault.
  const numbers = Float64Array.of(1, 2, 3, 4, 5, 6, 7, 8);
  writeFileSync(join(place.directory, 'numbers'), new Uint8Array(numbers.buffer));
});

afterAll(async () => {
  await shared?.stop();
  place.remove();
});

function run(name: keyof typeof files, ...rest: string[]) {
  const words = ['run', `./${name}.wasm`, '--input', 'numbers', ...rest, '--json'];
  const environment = { ANWANSI_DATA_DIR: data };
  const world = { directory: place.directory, environment };
  return runWords([runOn(async () => shared)], words, world);
}

const cidOf = (name: keyof typeof files) => nameBlob(files[name]).cid;
const jobCount = async (): Promise<number> => (await shared.nodes[0]!.jobs(null, 100)).ids.length;

describe('a program that breaks the laws', () => {
  test('is refused before submission every time, with a counterexample', async () => {
    const first = await run('averages');
    expect(first.exitCode, first.err).toBe(4);
    const [error] = first.document.errors;
    expect(error.code).toBe('LAW_ASSOCIATIVE');
    expect(error.message).toMatch(/ {2}a = .*\n.*\n {2}b = /);
    expect(error.hint).toContain('--unchecked');
    // The cached report repeats the same seed. Without the cache, a new seed is drawn.
    const again = await run('averages');
    expect(again.document.errors).toEqual(first.document.errors);
    const folder = join(data, 'cache', 'laws');
    const [name] = readdirSync(folder);
    expect(name).toMatch(new RegExp(`^${formatCid(cidOf('averages'))}-[0-9a-f]{16}\\.law$`));
    expect(readLawReport(readFileSync(join(folder, name!)))).toMatchObject({ verdict: 'refuted' });
    writeFileSync(join(folder, name!), 'spoiled');
    const anew = await run('averages');
    expect(anew.exitCode).toBe(4);
    expect(anew.document.errors).not.toEqual(first.document.errors);
    expect(await jobCount()).toBe(0);
  });

  test('is refused by its seats with PROGRAM_LAWLESS if submitted anyway', async () => {
    const before = await jobCount();
    // A seat's order is random, but always starts with another value, so every seat finds this fault.
    const { exitCode, document } = await run('first', '--unchecked');
    expect(exitCode).toBe(8);
    expect(document.errors).toMatchObject([{ code: 'PROGRAM_LAWLESS' }]);
    expect(document.data).toMatchObject({ state: 'voided', result: null });
    expect(await jobCount()).toBe(before + 1);
    const refused = async () =>
      (await Promise.all(shared.nodes.map((node) => node.duties(null, 10))))
        .flatMap(({ data }) => data)
        .filter(({ state }) => state === 'abstained');
    // Each node records its duty when the block is final there.
    await until('two seats have abstained', async () => (await refused()).length > 1);
    expect((await refused())[0]!.why).toContain('its own folds of the values differ');
  });

  test('settles normally if no check finds its fault', async () => {
    const { exitCode, err } = await run('rare-fault');
    expect(exitCode, err).toBe(0);
    const next = await run('rare-fault', '--unchecked');
    expect(next.exitCode, next.err).toBe(0);
  });

  test('settles on single-item subtasks if both the submitter and the seats skip the checks', async () => {
    const nonce = sha256(utf8('laws.test, unchecked'));
    const network = await startTestNetwork({ nonce, parameters, unchecked: true });
    onTestFinished(network.stop);
    const numbers = Float64Array.from({ length: 64 }, (_, index) => index + 1);
    writeFileSync(join(place.directory, 'many'), new Uint8Array(numbers.buffer));
    const world = { directory: place.directory, environment: { ANWANSI_DATA_DIR: data } };
    const command = (line: string) =>
      runWords([runOn(async () => network), verify], line.split(' '), world);
    for (let time = 0; time < 2; time++) {
      const { exitCode, err } = await command(
        'run ./averages.wasm --input numbers --unchecked --json',
      );
      expect(exitCode, err).toBe(0);
    }
    const first = 'run ./first.wasm --input many --receipt a.receipt';
    const { exitCode, err } = await command(`${first} --unchecked --out result -v`);
    expect(exitCode, err).toBe(0);
    expect(err).toContain('laws not checked (--unchecked)');
    expect(err).not.toContain('dissenting');
    const result = readFileSync(join(place.directory, 'result'));
    expect(result.readDoubleLE()).toBe(1);
    const verified = await command('verify a.receipt --trust dev --json');
    expect(verified.exitCode, verified.err).toBe(0);
    expect(verified.document.success).toBe(true);
    // Without --unchecked, the job is refused.
    const looked = await command(first);
    expect([looked.exitCode, looked.err]).toEqual([4, expect.stringContaining('LAW_COMMUTATIVE')]);
  });
});

test('seats get different results only if several items share a subtask', async () => {
  const items = Array.from({ length: 64 }, (_, index) => `item ${index}`.padEnd(8));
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
