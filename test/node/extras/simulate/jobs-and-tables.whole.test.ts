// Goal: the simulator runs the jobs of `compute` and the transitions of tables, also under faults.
// Method: simulate the example programs, and compare their results with values computed by the test.
import { describe, expect, test } from 'vitest';
import {
  explore,
  loadJob,
  loadMachine,
  loadTable,
  type MachineAnswer,
  noFaults,
  type Scenario,
  type SimulatedTable,
  type SimulatedWorld,
  simulate,
} from '../../../../node/extras/simulate/index.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { emptyMap, mapRoot } from '../../../../protocol/merkle/map.ts';
import { latestRules } from '../../../../protocol/versions.ts';

const example = (path: string): URL => new URL(`../../../../programs/${path}`, import.meta.url);
const sensors = await loadMachine(example('machines/sensors'));
const mean = await loadJob(example('machines/sensor-mean'));
const bank = await loadTable(example('tables/bank'));

/** Sends one message without faults, and returns its answer. */
async function answerTo(call: (world: SimulatedWorld) => [string, string, unknown]) {
  const answers: MachineAnswer[] = [];
  const setup = (world: SimulatedWorld): void => {
    const message = call(world);
    world.host('ann', (ann) => ann.send(...message, { answered: (one) => void answers.push(one) }));
  };
  await simulate({ faults: noFaults, setup }, { seed: 1 });
  return answers[0];
}

describe('compute', () => {
  const collection = 'c'.repeat(64);
  const author = 'a'.repeat(64);
  const items = ['21', '12'].map((json) =>
    [
      { collection, cut: 1 },
      { author, json },
    ]
      .map((line) => JSON.stringify(line))
      .join('\n'),
  );

  test('the sensors example computes the mean and pays its sensor', async () => {
    const payments: unknown[] = [];
    let paid = (): unknown => undefined;
    const setup = (world: SimulatedWorld): void => {
      const machine = world.machine('sensors', sensors);
      paid = () => machine.get('paid/1');
      world.host('kitchen', (host) => host.on('pay', ({ value }) => void payments.push(value)));
      world.host('owner', (owner) => {
        const answered = ({ value }: MachineAnswer): void => {
          const [witness] = value as [{ $capability: string }];
          owner.send('sensors', 'enrol', { [author]: { $capability: 'kitchen' } });
          owner.send(witness.$capability, 'cut', { collection, cut: 1, ...world.input(items) });
        };
        const job = { compute: { $capability: 'compute' }, program: world.program(mean) };
        const terms = { collection, pay: 100, budget: 10_000, witnesses: 1 };
        owner.send('sensors', 'setup', { ...job, ...terms }, { answered, tokens: 100_000n });
      });
    };
    const { log } = await simulate({ faults: noFaults, setup }, { seed: 1 });
    expect(paid(), log.join('\n')).toMatchObject({ mean: 16.5, count: 2, paid: 1 });
    expect(payments).toEqual([{ cut: 1 }]);
  });

  test.each([
    [{}, null],
    [{ parameters: '{}' }, expect.stringMatching(/^COMPUTE_FAILED: .*the program failed/)],
    [{ fuel: 100 }, expect.stringMatching(/^COMPUTE_FAILED: .*the program failed/)],
    [{ items: 3 }, 'COMPUTE_FAILED: JOB_OUT_OF_WAVES'],
    [{ program: bank.id }, 'COMPUTE_FAILED: JOB_OUT_OF_WAVES'],
  ])('the outcome of a job with %j', async (change, failure) => {
    const parameters = JSON.stringify({ collection, cut: 1, sensors: [author] });
    const answer = await answerTo((world) => [
      'compute',
      'run',
      { program: world.program(mean), ...world.input(items), parameters, ...change },
    ]);
    expect(answer?.failure).toEqual(failure);
  });
});

describe('tables', () => {
  type BankRow = { cents: number };
  const rows = [{ key: 'a', value: { cents: 100 } }];
  const transfer = (cents: number) => ({ key: 'a', message: { to: 'b', cents } });

  test('a batch is answered with its version and refusals, and a malformed one is an error', async () => {
    let table!: SimulatedTable;
    const send = (method: string, value: unknown) =>
      answerTo((world) => {
        table = world.table('bank', bank, rows);
        return ['bank', method, value];
      });
    expect((await send('apply', [transfer(70), transfer(70)]))?.value).toEqual({
      version: 2,
      refusals: [{ key: 'a', line: 2, reason: 'not enough money' }],
    });
    expect(['a', 'b', 'c'].map(table.get)).toEqual([{ cents: 30 }, { cents: 70 }, undefined]);
    await send('each', { kind: 'interest' });
    expect(table.rows()).toEqual([{ key: 'a', value: { cents: 101 } }]);
    for (const batch of [[], [null], [{ key: '', message: 1 }]])
      await expect(send('apply', batch)).rejects.toMatchObject({ code: 'SIMULATION_INVALID' });
    await expect(send('edit', rows)).rejects.toThrow('accepts apply and each');
  });

  test('batches are atomic under faults, and a search finds a retry that pays twice', async () => {
    const failures = new Set<string | undefined>();
    const paying = (centsMax: number): Scenario => ({
      faults: { loss: 0.3, crashes: 0, delays: 0 },
      setup: (world) => {
        const table = world.table('bank', bank, rows);
        world.host('ann', (ann) => {
          let isPaid = false;
          const answered = ({ failure }: MachineAnswer): void => {
            failures.add(failure?.split(':')[0]);
            isPaid ||= failure === null;
          };
          ann.every(2_000, () => isPaid || ann.send('bank', 'apply', [transfer(1)], { answered }));
        });
        const total = () => table.rows<BankRow>().reduce((sum, { value }) => sum + value.cents, 0);
        world.always('money is conserved', () => total() === 100);
        world.always('no overpayment', () => (table.get<BankRow>('b')?.cents ?? 0) <= centsMax);
      },
    });
    expect(await explore(paying(100), { seeds: 10 })).toBeNull();
    expect(failures).toEqual(new Set([undefined, 'TABLE_JOB_FAILED']));
    expect((await explore(paying(1), { seeds: 20 }))?.report).toContain('no overpayment');
  });

  test('a transition continues from a snapshot, unless its rows are damaged', async () => {
    let table!: SimulatedTable;
    let from = '';
    const setup = (world: SimulatedWorld): void => {
      table = world.table('bank', bank, rows);
      if (from !== '') return;
      world.host('ann', (ann) => {
        ann.send('bank', 'apply', [transfer(5)]);
        ann.after(650, () => (from = world.snapshot()));
      });
    };
    await simulate({ faults: noFaults, setup, durationMs: 700, settleMs: 0 }, { seed: 1 });
    expect(table.version).toBe(1);
    await simulate({ faults: noFaults, setup, from }, { seed: 1 });
    expect([table.version, table.get('b')]).toEqual([2, { cents: 5 }]);
    const damaged = from.replace(/"}}$/, '00"}}');
    await expect(simulate({ setup, from: damaged }, { seed: 1 })).rejects.toThrow('damaged');
    const lacking = JSON.stringify({ ...JSON.parse(from), patches: [] });
    await expect(simulate({ setup, from: lacking }, { seed: 1 })).rejects.toThrow('damaged');
  });

  test('a snapshot continues under its own rules, unless they are unknown', async () => {
    const empty = { height: 0, timeMs: 0, due: {}, root: hex(mapRoot(emptyMap)), entries: [] };
    let table!: SimulatedTable;
    let from = JSON.stringify({ ...empty, rules: 5 });
    const setup = (world: SimulatedWorld): void => {
      table = world.table('bank', bank, rows);
      world.host('ann', (ann) => {
        ann.send('bank', 'apply', [transfer(5)], {
          answered: () => void (from = world.snapshot()),
        });
      });
    };
    for (const cents of [5, 10]) {
      await simulate({ faults: noFaults, setup, from }, { seed: 1 });
      expect([JSON.parse(from).rules, table.get('b')]).toEqual([5, { cents }]);
    }
    const later = JSON.stringify({ ...empty, rules: latestRules() + 1 });
    await expect(simulate({ setup, from: later })).rejects.toThrow('cannot simulate');
  });
});

test('a program of the wrong kind is refused', async () => {
  await expect(loadJob(example('machines/sensors'))).rejects.toThrow('not the program of a job');
  await expect(loadTable(example('machines/sensor-mean'))).rejects.toMatchObject({
    code: 'PROGRAM_KIND',
  });
});
