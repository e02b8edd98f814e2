// Goal: simulated machines follow the batching rules in every schedule, and continue identically from a
// snapshot in another process. The manual's page about the simulator is accurate.
// Method: machines record their schedules, which a verifier checks; the manual's script is run as a user
// would run it.
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  loadMachine,
  noFaults,
  type SimulatedProgram,
  type SimulatedWorld,
  simulate,
} from '../../../../node/extras/simulate/index.ts';
import { packageRoot } from '../../../support/cli/anwansi-process.ts';
import {
  brokenRules,
  loadProbe,
  type Order,
  probesIn,
  recordedSchedule,
} from '../../../support/machines/batching.ts';
import { codeBlock } from '../../../support/manual/page.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-simulate-'));
afterAll(() => rmSync(directory, { recursive: true }));
let probe: SimulatedProgram;
beforeAll(async () => {
  probe = await loadProbe(join(directory, 'probe'));
  mkdirSync(join(directory, 'node_modules'));
  symlinkSync(packageRoot, join(directory, 'node_modules/anwansi'));
});

const node = async (...words: string[]): Promise<string> =>
  (await promisify(execFile)(process.execPath, words, { cwd: directory })).stdout;
const script = (text: string): Promise<string> => node('--input-type=module', '--eval', text);
const support = JSON.stringify(join(packageRoot, 'test/support/machines/batching.ts'));

describe('the batching rules', () => {
  test('hold in every schedule, even when turns fail', async () => {
    let count = 0;
    for (let seed = 0; seed < 8; seed++) {
      const schedule = await recordedSchedule(probe, seed, seed % 2 === 0 ? 0 : 0.3);
      expect(brokenRules(schedule, seed % 2 === 1), `seed ${seed}`).toEqual([]);
      count += Object.values(schedule.kept).flat().length;
    }
    expect(count).toBeGreaterThan(250);
  });

  const order = (id: number, to: string, sends: Order[] = [], throws = false): Order => {
    return { id, to, sends, throws };
  };
  const roots = [
    order(1, 'a', [order(2, 'b'), order(3, 'c'), order(4, 'b'), order(5, 'c', [], true)]),
    order(6, 'a', [order(7, 'b')]),
    order(8, 'b'),
    order(9, 'a', [order(10, 'c')], true),
  ];
  test.each([
    [[], [2, 4, 8, 7], []],
    [['atomic'], [2, 4, 8, 7], [3]],
    [['atomic'], [2, 4, 8, 7], [10]],
    [['in order within a batch'], [4, 2, 8, 7], []],
    [['one batch for each destination'], [8, 7], []],
    [['in order between two machines'], [7, 2, 4, 8], []],
    [['not interleaved'], [2, 8, 4, 7], []],
  ])('the verifier finds %j in %j and %j', (rules, b, c) => {
    expect(brokenRules({ roots, kept: { a: [1, 6], b, c } })).toEqual(rules);
  });

  test('a ledger that takes the newest batch first is detected', async () => {
    const said = await script(`
      import { registerHooks } from 'node:module';
      registerHooks({ load(url, context, next) {
        const loaded = next(url, context);
        if (!url.endsWith('/machines/inbox.ts')) return loaded;
        return { ...loaded, source: String(loaded.source).replace('a.rank - b.rank', 'b.rank - a.rank') };
      } });
      const { brokenRules, loadProbe, recordedSchedule } = await import(${support});
      console.log(brokenRules(await recordedSchedule(await loadProbe('probe'), 0)).join());`);
    expect(said).toBe('in order between two machines\n');
  });
});

describe('a snapshot', () => {
  /**
   * Takes a snapshot every second. Everything that the host sends before the first one has reached the
   * ledger by then.
   */
  const scenario = `(program, from, snapshots) => ({
    from, durationMs: from ? 2000 : 3000, settleMs: 3000, faults: { ...noFaults, failedTurns: 0.2 },
    setup(world) {
      probesIn(world, program);
      world.host('x', (x) => {
        if (!from) x.send('a', 'wait', { timeMs: 2500 });
        x.sometimes('orders', () => world.nowMs === 1000 || x.send('a', 'do', orderIn(world), { budget: 1000000n }), 10);
        x.after(50, () => x.every(1000, () => snapshots.push(world.snapshot())));
      });
    },
  })`;
  const run = (from: string, seed: number) =>
    script(`
      import { readFileSync, writeFileSync } from 'node:fs';
      import { createHash } from 'node:crypto';
      import { noFaults, simulate } from 'anwansi/simulate';
      import { loadProbe, orderIn, probesIn } from ${support};
      const [program, snapshots] = [await loadProbe('probe'), []];
      const from = '${from}' ? readFileSync('${from}', 'utf8') : undefined;
      for (const seed of from ? [${seed}, ${seed + 1}] : [${seed}]) {
        const { log } = await simulate((${scenario})(program, from, snapshots), { seed });
        if (!from) writeFileSync('first.json', snapshots[0]);
        const digest = createHash('sha256').update(snapshots.at(-1)).digest('hex');
        console.log(JSON.stringify({ digest, log: log.filter((line) => parseFloat(line) > 1) }));
      }`).then((said) =>
      said
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line)),
    );

  test('continues identically in another process, with its open turns and timers', async () => {
    const [whole] = await run('', 1);
    const [same, other] = await run('first.json', 1);
    expect(JSON.parse(readFileSync(join(directory, 'first.json'), 'utf8')).due).not.toEqual({});
    expect(whole.log.join('\n')).toMatch(/a runs answer 3000/);
    expect(same).toEqual(whole);
    expect(other.digest).not.toBe(whole.digest);
  });

  test('is rejected if it is damaged or belongs to another program', async () => {
    let from = '';
    const setup = (world: SimulatedWorld): void => {
      probesIn(world, probe);
      world.eventually('saved', () => (from = world.snapshot()));
    };
    await simulate({ setup, durationMs: 0, settleMs: 0 });
    const damaged = from.replace('"value":"', '"value":"00');
    await expect(simulate({ setup, from: damaged })).rejects.toThrow('damaged');
    const another = (world: SimulatedWorld) => void probesIn(world, { ...probe, id: 'other' });
    await expect(simulate({ setup: another, from })).rejects.toThrow('another program');
  });
});

test('reports a failing setup message, and a program that is not a machine', async () => {
  const setup = (world: SimulatedWorld) =>
    world.machine('a', probe).prepare('do', { throws: true });
  await expect(simulate({ setup })).rejects.toThrow('do of a failed during setup: STEP_REFUSED');
  await expect(loadMachine(join(packageRoot, 'programs/machines/sensor-mean'))).rejects.toThrow(
    'not the program of a machine',
  );
  await expect(loadMachine(join(directory, 'nothing'))).rejects.toMatchObject({
    code: 'PROGRAM_NOT_FOUND',
  });
});

test('ask returns an answer or throws, and changes no state', async () => {
  const setup = (world: SimulatedWorld): void => {
    const a = world.machine('a', probe);
    world.eventually('asked', () => {
      expect([a.ask('do', { id: 1 }), a.get('kept')]).toEqual([null, undefined]);
      a.ask('do', { throws: true });
    });
  };
  expect((await simulate({ setup })).violation).toMatchObject({ detail: 'as ordered' });
});

test("a machine's message waits for a crashed host, which can then answer it", async () => {
  const heard: unknown[] = [];
  const setup = (world: SimulatedWorld): void => {
    const a = world.machine('a', probe);
    a.prepare('know', { clock: { $capability: 'x' } });
    a.prepare('wait', 7);
    world.host('x', (x) =>
      x.on('wake', ({ from, value, reply }) => {
        heard.push([world.nowMs, from, value]);
        x.send(reply!, 'answer', { id: 8 });
      }),
    );
    world.host('y', (y) => y.after(200, () => y.send('a', 'wait', 9)));
    world.eventually('answered', () => expect(a.get('kept')).toEqual([8, 8]));
  };
  const steps = [{ atMs: 100, kind: 'crash', subject: 'x', occasion: 0, ms: 1_000 }] as const;
  expect((await simulate({ setup, faults: noFaults }, { steps })).violation).toBeNull();
  expect(heard).toEqual([
    [10, 'a', 7],
    [1_520, 'a', 9],
  ]);
});

test('the script in the manual prints the documented output', async () => {
  await node(
    join(packageRoot, 'node/anwansi.mjs'),
    'program',
    'new',
    'counter',
    '--template',
    'machine',
  );
  const page = 'docs/extras/simulator.md';
  writeFileSync(join(directory, 'visits.mjs'), codeBlock(page, 'js'));
  expect(await node('visits.mjs')).toBe(codeBlock(page, 'text'));
});
