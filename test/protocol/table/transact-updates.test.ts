// Goal: the host applies, rejects and prices the updates of an output as the specification says (Z173 to Z177).
// Method: functions in place of programs, on rows in an object, because the runtime never sends most of these.
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { utf8 } from '../../../protocol/bytes.ts';
import { runMessage, type TransactCall } from '../../../protocol/table/transact/message.ts';
import { invalidOutput } from '../../support/tables/transactions.ts';

const allowance = { fuel: 2n ** 33n, bytes: 2 ** 24 };
const terms = { input: '{}', separator: '/', appliesUpdates: true, fuel: 1_000n, allowance };
const safeMax = Number.MAX_SAFE_INTEGER;

/** The lines of an output are separated by spaces. */
function run(output: string, stored: Record<string, unknown> = {}, changes = {}, asked = '') {
  const lookedUp: string[] = [];
  const row = (key: string) => {
    lookedUp.push(key);
    return [JSON.stringify(stored[key] ?? null), 0] as const;
  };
  const call: TransactCall = (_input, _fuel, read) => {
    if (asked !== '') read(utf8(`"${asked}"`));
    return { kind: 'ok', value: utf8(`${output.replaceAll(' ', '\n')}\n`), fuel: 0n };
  };
  const range = () => ({ lines: [], depth: 0 });
  const { outcome, writes, cost } = runMessage({ ...terms, ...changes }, { row, range }, call);
  const written = Object.fromEntries([...writes].map(([key, value]) => [key, JSON.parse(value)]));
  return { outcome: JSON.parse(outcome!), written, cost, lookedUp };
}

const done = ['done', 1];
const entry = (number: number): string => `s/${`${number}`.padStart(16, '0')}`;

describe('an output with updates', () => {
  const adding = (fields: string): string => `+[${fields}] <1 !"no"`;

  test.each([
    [adding('"a",1,null,null,0'), adding('"a",1,null,null')],
    [adding('"a",1,null,null,0'), adding('"",1,null,null,0')],
    [adding('"a",1.0,null,null,0'), adding('"a",1.5,null,null,0')],
    [adding('"a",1,null,null,0'), adding('"a",null,null,null,0')],
    [adding(`"a",${safeMax},null,null,0`), adding(`"a",${safeMax + 1},null,null,0`)],
    [adding('"a",1,0,1,0'), adding('"a",1,"0",1,0')],
    [adding('"a",1,0,1,0'), adding('"a",1,0,1e16,0')],
    [adding('"a",1,0,1,0'), adding('"a",1,0,1,1')],
    ['+["a",1,0,1,0] <1 ?"no"', '+["a",1,0,1,0] <1'],
    ['+["a",1,0,1,0] <1 =["b",1] <2', '+["a",1,0,1,0] <1 =["b",1] !"no"'],
    ['+["a",1,0,1,0] <1 =["b",1] <2', '+["a",1,0,1,0] <1 =["b",1]'],
    ['+["a",1,0,1,0] <1 <2', '+["a",1,0,1,0] !"no" <2'],
    ['+["a",1,0,1,0] <1 <2', '+["a",1,0,1,0] <1 >["s",1] <2'],
    ['>["s",1] <1', '>["s",1] <1 <2'],
    ['>["s",1] <1', '>["s",1]'],
    ['>["s",1] <1', '>["s",1] =["a",1]'],
    ['>["s",1] =["a",1] <1', '=["a",1] >["s",1] <1'],
    ['>["s",1] <1', '>["s",1e16] <1'],
    [`>["${'s'.repeat(183)}",1] <1`, `>["${'s'.repeat(184)}",1] <1`],
    ['-["s",0,1] <1', '-["",0,1] <1'],
    ['-["s",0,1] <1', '-["s",-1,1] <1'],
    ['-["s",0,1] <1', '-["s",0,0] <1'],
    ['-["s",0,1] -["t",0,1] <1', '-["s",0,1] -["s",0,1] <1'],
  ])('is allowed, and its twin is not (%#)', (allowed, twin) => {
    expect(run(allowed).outcome).toEqual(done);
    const { outcome, lookedUp } = run(twin);
    expect([outcome, lookedUp]).toEqual([['invalid', invalidOutput], []]);
    expect(run(allowed, {}, { appliesUpdates: false }).outcome).toEqual(['invalid', invalidOutput]);
  });

  test.each<[string, (count: number) => string, number]>([
    ['a trim', (count) => `-["s",0,${count}] <1`, 1_023],
    ['a trim, with a write of its stream', (count) => `-["s",0,${count}] =["s",1] <1`, 1_023],
    ['appends', (count) => `${'>["s",1] '.repeat(count)}<1`, 1_023],
    ['a fallback', (count) => `-["s",0,${count}] +["a",1,0,1,0] <1 =["b",1] <2`, 1_021],
    ['lines', (count) => `${'+["a",0,0,0,0] '.repeat(count)}<1 <2`, 4_094],
  ])('stays within its limit, with %s', (_, outputOf, countMax) => {
    expect(run(outputOf(countMax)).outcome).toEqual(done);
    expect(run(outputOf(countMax + 1)).outcome[1]).toMatch('at most 1024 keys');
  });

  test('counts the keys that its call has read', () => {
    const outcomes = ['s', 'a'].map((asked) => run('-["s",0,1023] <1', {}, {}, asked).outcome[0]);
    expect(outcomes).toEqual(['done', 'invalid']);
  });
});

describe('an addition', () => {
  test('gives the exact sum within its bounds, and otherwise its fallback', () => {
    const number = fc.oneof(
      fc.integer({ min: -3, max: 3 }),
      fc.constantFrom(safeMax, safeMax - 1, -safeMax),
    );
    const bound = fc.option(number);
    fc.assert(
      fc.property(number, number, bound, bound, (stored, amount, min, max) => {
        const line = `+${JSON.stringify(['a', amount, min, max, 0])}`;
        const sum = BigInt(stored) + BigInt(amount);
        const isWithin = sum >= (min ?? -safeMax) && sum <= (max ?? safeMax);
        const { outcome, written } = run(`${line} <1 !"no"`, { a: stored || null });
        expect([outcome, written]).toEqual(
          isWithin ? [done, { a: Number(sum) || null }] : [['refused', 'no'], {}],
        );
      }),
      { numRuns: 500 },
    );
  });

  test.each([['1'], [1.5], [1e-7], [true], [[]], [{}]])('fails on the value %j', (a) => {
    expect(run('+["a",0,null,null,0] <1 !"no"', { a }).outcome).toEqual(['refused', 'no']);
  });

  test('sees the writes of the main section, and earlier additions', () => {
    const output = '+["a",1,0,6,0] +["a",-6,0,6,0] =["a",5] <1 !"no"';
    expect(run(output, { a: 'text' }).written).toEqual({ a: null });
  });

  test('that fails undoes everything, and only its own fallback applies', () => {
    const output =
      '>["s",1] +["a",1,0,1,0] +["b",1,0,0,1] +["c",1,0,0,0] =["d",1] <1 <2 =["e",1] <3';
    const { outcome, written } = run(output);
    expect([outcome, written]).toEqual([['done', 3], { e: 1 }]);
  });
});

describe('a stream', () => {
  test('numbers its entries after the last one', () => {
    expect(run('>["s","a"] >["s","b"] <1', { s: { first: 3, last: 7, x: 1 } }).written).toEqual({
      s: { first: 3, last: 9 },
      [entry(8)]: 'a',
      [entry(9)]: 'b',
    });
  });

  test('finds no time in an entry that is not an object', () => {
    const stored = { s: { first: 1, last: 1 }, [entry(1)]: [{ time: 99 }] };
    expect(run('-["s",10,3] <1', stored).written[entry(1)]).toBe(null);
  });

  test.each([1, 10 ** 15 - 1])('can begin at 1 and end at %i', (last) => {
    const { written } = run('>["s","a"] <1', { s: { first: 1, last } });
    expect(written.s).toEqual({ first: 1, last: last + 1 });
  });

  test.each([
    [null],
    [5],
    [{ first: 0, last: 3 }],
    [{ first: 1, last: -1 }],
    [{ first: 1, last: 1.5 }],
    [{ first: 1, last: 10 ** 15 }],
  ])('is empty if its row is %j', (s) => {
    const { written } = run('-["s",9,9] >["s","a"] <1', { s });
    expect(written).toEqual({ s: { first: 1, last: 1 }, [entry(1)]: 'a' });
  });

  test.each<[string, (number | null)[], number]>([
    ['nothing without entries', [], 0],
    ['nothing if the oldest entry is kept', [10, 10], 0],
    ['its only entry', [1], 1],
    ['no more than its limit', [1, 2, 9, 9], 3],
    ['no more than the stream has', [1, 9], 2],
    ['one entry if the third is kept', [1, 2, 10], 1],
    ['one entry if the third is missing', [1, 10, null], 1],
    ['an entry that is missing', [null, 10], 1],
  ])('a trim removes %s', (_, times, removedCount) => {
    const last = 4 + times.length;
    const entries = times.map((time, at) => [entry(5 + at), time && { 'a"': time, b: 99 }]);
    const stored = { s: { first: 5, last }, ...Object.fromEntries(entries) };
    expect(run('-["s",10,3] <1', stored).written).toEqual({
      ...Object.fromEntries(entries.slice(0, removedCount).map(([key]) => [key, null])),
      ...(removedCount > 0 && { s: { first: 5 + removedCount, last } }),
    });
  });
});

describe('a message', () => {
  /** Its cost without the bytes of its output. */
  function costOf(output: string, asked = '') {
    const { fuel, bytes } = run(output, { a: 7 }, {}, asked).cost;
    return [fuel - 16n * BigInt(output.length), bytes];
  }

  test('pays for an update as for the same reads and writes', () => {
    expect(costOf('+["a",3,null,null,0] <1 =["b",1] <2')).toEqual(costOf('=["a",10] <1'));
    const writes = `=["s",{"first":1,"last":1}] =["${entry(1)}",5] <1`;
    expect(costOf('>["s",5] <1')).toEqual(costOf(writes));
  });

  test('pays for reading the row of an addition that fails', () => {
    const failing = costOf('+["a",3,0,0,0] =["c",1] <1 =["b",1] <2');
    expect(failing).toEqual(costOf('=["b",1] <2', 'a'));
    expect(failing).not.toEqual(costOf('=["b",1] <2'));
  });

  test('applies no further update once its order has exceeded a limit', () => {
    const small = { allowance: { ...allowance, bytes: 100 } };
    const { outcome, lookedUp } = run('>["s",1] >["t",1] >["u",1] <1', {}, small);
    expect([outcome, lookedUp]).toEqual([null, ['s', 't']]);
  });
});
