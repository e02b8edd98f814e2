// Goal: the outcomes and costs of runs and calls are pinned in a file that can check any
// implementation. An engine that differs is reported with the name of the vector.
// Method: recompute the vectors and compare them with the file. Count some manually, and corrupt each
// vector once. `UPDATE_VECTORS=1` rewrites the file, which must be a deliberate decision.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import { examineEngine } from '../../../node/sandbox/executor/engine-vectors.ts';
import {
  engineError,
  engineReport,
  readVectors,
  testEngine,
} from '../../../node/sandbox/executor/self-test.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { guardPicosecondsPerFuel } from '../../../protocol/params.ts';
import { makeVectors } from '../../support/spec/execution-vectors.ts';

const file = new URL('../../../spec/vectors/execution.json', import.meta.url);

test('the vectors match this implementation', async () => {
  const found = makeVectors();
  if (process.env.UPDATE_VECTORS === '1')
    writeFileSync(file, `${JSON.stringify(found, null, 2)}\n`);
  expect(await readVectors()).toEqual(found);
  const names = [...found.runs, ...found.calls].map(({ name }) => name);
  expect(names.length).toBeGreaterThan(50);
});

describe('manually counted costs', () => {
  test('runs', async () => {
    const { runs } = await readVectors();
    const of = (name: string) => runs.find((run) => run.name === name)!;
    // Loop, subtraction, branch.
    expect(of('a loop of a thousand turns').used).toBe('3000');
    expect(of('a loop that has just enough')).toMatchObject({ outcome: 'ok', used: '3000' });
    expect(of('a loop that lacks one unit')).toMatchObject({ outcome: 'out-of-fuel', left: '-1' });
    // Loop and branch, repeated until the fuel runs out. -2 is the first value below 0.
    expect(of('an endless loop')).toMatchObject({ outcome: 'out-of-fuel', left: '-2' });
    expect(of('an indirect call').used).toBe('17');
    expect(of('a reference of a function').used).toBe(`${8 + 1}`);
    // A global is written, then read.
    expect(of('an export behind a start function')).toMatchObject({ used: '2', value: 'i32:7' });
    expect(of('a start function that leaves just enough').outcome).toBe('ok');
    for (const name of ['leaves too little', 'runs out behind its end'])
      expect(of(`a start function that ${name}`)).toMatchObject({
        ...{ outcome: 'out-of-fuel', left: '-1' },
      });
    expect(of('memory.fill of 999 bytes').used).toBe(`${300 + 124}`);
    expect(of('memory.grow by 15 pages')).toMatchObject({ used: '1015000', value: 'i32:1' });
    expect(of('memory.grow beyond the maximum')).toMatchObject({ value: 'i32:-1' });
    expect(of('a factorial').value).toBe('i64:2432902008176640000');
    for (const name of ['recursion without end', 'recursion without end, of large frames'])
      expect(of(name).outcome).toBe('too-deep');
    const canonical = `i64:${0x7ff8n << 48n}`;
    for (const name of ['f64.add of two NaNs', 'f64.div of zeros', 'f64.promote of a NaN'])
      expect(of(name).value, name).toBe(canonical);
    expect(of('f64.neg of a made NaN').value).toBe(`i64:${BigInt.asIntN(64, 0xfff8n << 48n)}`);
    expect(of('f64.abs keeps a payload').value).toBe(`i64:${(0x7ff0n << 48n) + 1n}`);
    expect(of('f32.demote of a NaN').value).toBe(`i32:${0x7fc0_0000}`);
  });

  test('calls', async () => {
    const { calls } = await readVectors();
    const of = (name: string) => calls.find((call) => call.name === name)!;
    // Two allocations of 3 (global.get twice, addition, global.set): 4 each, called by the host;
    // `map` packs its result: two conversions, a shift, an or.
    const run = 2 * 4 + 4;
    // Globals of 7 bytes, exports of 59 bytes at 4 each, a page of memory.
    const setup = 7 + 4 * 59 + 2_000;
    const arguments_ = Math.ceil(9 / 8);
    expect(of('an item')).toMatchObject({ used: `${16_384 + arguments_ + setup + run}` });
    const empty = of('an empty item, no parameters');
    expect(empty).toMatchObject({ used: `${16_384 + setup + 4}`, value: '' });
    // Eleven bytes more of data.
    const data = Number(of('an item of a program with data').used) - Number(of('an item').used);
    expect(data).toBe(11);
    expect(of('a limit that does not pay for the instance').outcome).toBe('out-of-fuel');
    expect(of('data that lies outside of the memory').outcome).toBe('trap');
    expect(of('a fold of one value')).toMatchObject({ outcome: 'ok', used: '0' });
    expect(of('a check that holds').value).toBe('01');
    expect(of('a check that refutes').value).toBe('00');
  });
});

describe('the vectors of transactions', () => {
  test('have the costs and requests that Z141 gives', async () => {
    const { transactions } = await readVectors();
    const of = (name: string) => transactions!.find((one) => one.name === name)!;
    const used = (name: string) => Number(of(name).used);
    const end = (name: string) => [of(name).outcome, of(name).requests.length];
    // Both reads have a request of 3 bytes. The program makes the same call, or skips it.
    expect(used('a read') - used('a read that is skipped')).toBe(110 + 4_096 + 16 * 3 + 2);
    expect(used('an indirect read') - used('an indirect read that is skipped')).toBe(
      16 + 4_096 + 16 * 3 + 2,
    );
    expect(used('an answer of 24 bytes') - used('an answer of 23 bytes')).toBe(1);
    expect(used('an answer of 23 bytes')).toBe(used('a read'));
    expect(used('an answer that does not fit')).toBe(used('an answer that just fits'));
    // Each value is the answer's length in 4 bytes, and then the room and the byte behind it.
    expect(of('an answer that just fits').value).toBe(`08000000${hex(utf8('"123456"'))}00`);
    expect(of('an answer that does not fit').value).toBe(`09000000${'00'.repeat(9)}`);
    const ends = {
      'a read that lacks one unit for its request': ['out-of-fuel', 0],
      'a read that can pay only for its request': ['out-of-fuel', 1],
      'a read that lacks one unit for its answer': ['out-of-fuel', 1],
      'a read that has just enough': ['ok', 1],
      'a trap after a read that leaves no fuel': ['trap', 1],
      'a loop that can pay for three reads': ['out-of-fuel', 3],
      'a loop that lacks one unit for its third read': ['out-of-fuel', 2],
      'a request that ends with the memory': ['ok', 1],
      'a request beyond the memory': ['trap', 0],
      'a request at a negative address': ['trap', 0],
      'a request of negative length': ['trap', 0],
      'the same without fuel for its length': ['out-of-fuel', 0],
      'room that ends with the memory': ['ok', 1],
      'room beyond the memory': ['trap', 0],
      'negative room': ['trap', 0],
      'room in memory that has grown': ['ok', 1],
      'an invalid request': ['trap', 1],
      'two reads before a trap': ['trap', 2],
      'two reads before an endless loop': ['out-of-fuel', 2],
      'two reads before endless recursion': ['too-deep', 2],
      'a read in a start function': ['ok', 1],
      'a read in an allocation': ['ok', 1],
      'a read in a render': ['trap', 0],
      'a read in the start function of a render': ['trap', 0],
      'a render without a read': ['ok', 0],
    };
    expect(Object.fromEntries(Object.keys(ends).map((name) => [name, end(name)]))).toEqual(ends);
  });

  test.each(['--liftoff-only', '--no-liftoff'])('pass on the engine with %s', (flag) => {
    const script = fileURLToPath(new URL('../../engines/vectors.ts', import.meta.url));
    const words = ['--no-warnings', '--stack-size=3900', flag, script];
    expect(execFileSync(process.execPath, words, { encoding: 'utf8' })).toMatch(
      /^[1-9]\d+ null\n$/,
    );
  });

  test('fail the self-test if an engine makes another request', async () => {
    for (const vector of (await readVectors()).transactions!) {
      const spoiled = { ...vector, requests: [...vector.requests, ''] };
      const { fault } = examineEngine({ runs: [], calls: [], transactions: [spoiled] });
      expect(fault).toMatchObject({ vector: vector.name });
    }
  });
});

describe('the engine self-test', () => {
  test('passes here, well within the guard', async () => {
    const report = examineEngine(await readVectors());
    expect(report.fault).toBe(null);
    expect(report.picosecondsPerFuel).toBeGreaterThan(0);
    expect(engineError({ ...report, picosecondsPerFuel: 1 })).toBe(null);
  });

  test('names the vector that an engine fails', async () => {
    const { runs, calls } = await readVectors();
    const quick = runs.filter(({ timed }) => timed !== true);
    for (const vector of quick) {
      const spoiled = { ...vector, outcome: vector.outcome === 'ok' ? 'trap' : 'ok' };
      const { fault } = examineEngine({ runs: [spoiled], calls: [] });
      expect(fault).toMatchObject({ vector: vector.name });
    }
    for (const vector of calls) {
      const spoiled = {
        ...vector,
        used: vector.used === null ? '1' : `${BigInt(vector.used) + 1n}`,
      };
      const { fault } = examineEngine({ runs: [], calls: [spoiled] });
      expect(fault, vector.name).toMatchObject({ vector: vector.name });
    }
    const unknown = { ...quick[0]!, export: 'nothing' };
    const { fault } = examineEngine({ runs: [unknown], calls: [] });
    expect(fault!.found).toMatch(/TypeError/);
  });

  test('rejects an engine that differs or is slower than the guard', () => {
    const report = { fault: null, picosecondsPerFuel: 1, dearest: 'memory.fill of nothing' };
    const fault = { vector: 'a loop', expected: 'ok, 3 used', found: 'ok, 4 used' };
    expect(engineError({ ...report, fault })).toMatchObject({
      code: 'EXECUTOR_ENGINE',
      detail: fault,
      message: expect.stringContaining('fails "a loop": expected ok, 3 used, found ok, 4 used'),
    });
    const most = Number(guardPicosecondsPerFuel);
    expect(engineError({ ...report, picosecondsPerFuel: most })).toBe(null);
    expect(engineError({ ...report, picosecondsPerFuel: most + 1 })).toMatchObject({
      code: 'EXECUTOR_ENGINE',
      detail: { vector: report.dearest, found: `${most + 1} ps` },
    });
  });

  test('runs once per process, and again only after a failed or lost run', async () => {
    const report = { fault: null, picosecondsPerFuel: 7, dearest: 'a loop' };
    const fault = { vector: 'a loop', expected: 'ok', found: 'trap' };
    const examined =
      (of: typeof report | { fault: typeof fault }) => async (task: { kind: string }) => {
        expect(task.kind).toBe('examine');
        return { kind: 'examined', report: { ...report, ...of } } as const;
      };
    await expect(testEngine(examined({ fault }))).rejects.toMatchObject({
      code: 'EXECUTOR_ENGINE',
    });
    const lost = { kind: 'local', class: 'killed', reason: 'it was lost' } as const;
    await expect(testEngine(async () => lost)).rejects.toMatchObject({
      ...{ code: 'EXECUTOR_START', message: expect.stringContaining('it was lost') },
    });
    expect(engineReport()).toBe(null);
    expect(await testEngine(examined(report))).toEqual(report);
    expect(await testEngine(async () => lost), 'not asked again').toEqual(report);
    expect(await engineReport()).toEqual(report);
  });
});
