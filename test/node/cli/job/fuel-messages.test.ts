// Goal: an out-of-fuel message names the option that raises the limit, if any, and bills add up
// correctly.
// Method: each kind of failure, with limits below and at the maximum for a job.
import { describe, expect, test } from 'vitest';
import {
  billOf,
  billText,
  failureWords,
  unrenderableWords,
} from '../../../../node/cli/job/print-fuel.ts';
import type { Measured } from '../../../../node/program/measure.ts';
import type { Job } from '../../../../protocol/job/job.ts';
import { fuelCallMax, fuelFoldMax } from '../../../../protocol/params.ts';

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const had = 2n ** 33n;
const said = { class: null, said: null, place: null, lines: null, memoryBytes: 0 };
const measured = (fuels: readonly bigint[]): Measured => ({
  limits: { item: had, combine: had, fold: had, render: had },
  items: fuels.map((fuel, index) => ({ ...said, index, bytes: null, fuel, ms: 1 })),
  ...{ combine: null, combineMs: 0, render: null, unrun: null },
});

describe('failure messages', () => {
  const limits = { fuelItem: 2n ** 20n, fuelCombine: 2n ** 34n, fuelFold: 2n ** 38n };
  const input = { kind: 'list', root: new Uint8Array(32), items: 20 } as never;
  const given = { input, parameters: bytes('{"top":3}') };
  const job = { ...limits, ...given, fuelRender: 2n ** 34n } as unknown as Job;
  const failure = { class: 'out-of-fuel', subtask: 2, item: 7 } as const;

  test('name the item, the limit, the measured fuel and the option that raises the limit', () => {
    const told = failureWords(failure, job, measured([70_000n, 90_000n]));
    expect(told.message).toBe(
      'the job failed: out-of-fuel in item 7 of the job, counted from 0, in subtask 2: it used up its limit of 1.04M units ' +
        'of fuel; in a sample of 2, item 1 used the most (90k)',
    );
    expect(told.hint).toContain('--fuel 16.7M');
    expect(failureWords(failure, { ...job, fuelItem: fuelCallMax }, null).hint).toContain(
      'cannot be raised',
    );
    expect(failureWords({ ...failure, class: 'too-deep' }, job, null).hint).toContain('recursion');
    const combined = { class: 'combine-failed', subtask: null, lane: 0 } as const;
    expect(failureWords(combined, job, null).hint).toMatch(/--fuel-combine.*--fuel-fold/);
    expect(failureWords({ ...failure, class: 'trap' }, job, null).hint).not.toContain('--fuel');
    const spent = { kind: 'unrenderable', class: 'out-of-fuel' } as const;
    const dear = { ...spent, step: 'render', limit: job.fuelRender } as const;
    expect(unrenderableWords(dear, job).hint).toContain('--fuel-render 68.7G');
    expect(unrenderableWords({ ...dear, class: 'trap' }, job).hint).not.toContain('--fuel');
  });

  test('include a complete command that reproduces the failure locally', () => {
    const named = { program: 'my prog', input: ['/a file'], params: '{"a":1}' };
    const closer = (terms: Job, as: typeof named | null, what: object = { class: 'trap' }) =>
      failureWords({ ...failure, ...what }, terms, null, as)
        .hint.split('\n')
        .find((line) => line.startsWith('To investigate'));
    const options = `--input '/a file' --params '{"a":1}'`;
    for (const kind of ['trap', 'bad-value', 'out-of-fuel', 'too-deep'])
      expect(closer(job, named, { class: kind })).toBe(
        `To investigate locally: anwansi program bench 'my prog' --item 7 ${options}`,
      );
    const combined = { class: 'combine-failed', item: null };
    expect(closer(job, named, combined)).toBe(
      `To investigate locally: anwansi program check 'my prog' ${options}`,
    );
    // If only the job record is known, its parameters are shown, provided that they are safe to print.
    const mine = closer(job, null)!;
    expect(mine).toContain('(fill in the uppercase placeholders): ');
    expect(mine).toContain(`bench PROGRAM --item 7 --input INPUT --params '{"top":3}'`);
    const made = { ...job, input: { kind: 'generated', items: 20 }, parameters: bytes('') } as Job;
    expect(closer(made, null)).toMatch(/bench PROGRAM --item 7$/);
    for (const evil of ['"\u001b[31m"', '"\u202e"', '1\n', ' '.repeat(201)])
      expect(closer({ ...job, parameters: bytes(evil) } as Job, null)).toMatch(
        /--params PARAMETERS$/,
      );
  });

  test('distinguish the combine and fold limits, and suggest only limits that can be raised', () => {
    const inSubtask = { class: 'combine-failed', subtask: 3, item: null } as const;
    const inLane = { class: 'combine-failed', subtask: null, lane: 0 } as const;
    const most = { ...job, fuelCombine: fuelCallMax };
    const hint = (failed: typeof inSubtask | typeof inLane, terms: Job) =>
      failureWords(failed, terms, null).hint;
    expect(hint(inSubtask, job)).toContain('raise --fuel-combine (now 17.1G),');
    expect(hint(inSubtask, job)).not.toContain('--fuel-fold');
    expect(hint(inSubtask, most)).toContain('the maximum of 68.7G units of fuel');
    expect(hint(inSubtask, most)).not.toContain('--fuel');
    expect(hint(inLane, most)).not.toContain('--fuel-combine');
    expect(hint(inLane, most)).toContain('raise --fuel-fold (now 274G),');
    expect(hint(inLane, { ...most, fuelFold: fuelFoldMax })).not.toContain('--fuel');
    const spent = { kind: 'unrenderable', class: 'out-of-fuel', step: 'fold' } as const;
    const told = (limit: bigint, terms = job) => unrenderableWords({ ...spent, limit }, terms);
    const one = told(job.fuelCombine);
    expect(one.message).toMatch(/where a combine used up the limit of 17\.1G units of fuel$/);
    expect(one.hint).toContain('--fuel-combine');
    expect(one.hint).not.toContain('--fuel-fold');
    expect(told(fuelCallMax, most).hint).not.toContain('--fuel');
    // This combine had less than its own limit left, because earlier combines used up the fold limit.
    const all = told(job.fuelCombine - 1n);
    expect(all.message).toMatch(/where all combines together used up the limit of 274G/);
    expect(all.hint).toMatch(/--fuel-fold 1\.09T/);
    expect(all.hint).not.toContain('--fuel-combine');
  });

  test('a bill counts each agreeing seat once per lane, and rounds down', () => {
    const seat = (number: number, verdict: string) => ({ seat: number, wave: 0, verdict });
    const seats = [seat(1, 'agreed'), seat(1, 'agreed'), seat(2, 'agreed'), seat(3, 'silent')];
    const lane = { claim: { mapFuel: 1_999_999n }, seats };
    const bill = (fee: bigint, contracts: string, leastFee?: bigint) =>
      billOf(
        { lanes: [lane, lane], record: { fee, items: 100 } } as never,
        { contracts, leastFee } as never,
      )!;
    expect(bill(3n, 'fees')).toMatchObject({ mapFuel: 3_999_998n, paid: 20n, total: 20n });
    expect(bill(3n, 'none')).toMatchObject({ mapFuel: 3_999_998n, paid: 0n, total: 0n });
    expect(billText(bill(3n, 'fees'))).toBe(
      'fuel: one execution of all items used 3.99M units; paid: 20 tokens for all executions',
    );
    // 100 items at 16,384 units each are 1.6 million units.
    expect(billText(bill(1n, 'fees', 1n))).toContain(
      'paid: 6 tokens (4 for all executions, 2 as entry fee)',
    );
    expect(billText(bill(3n, 'fees', 1n))).toContain('paid: at most 24 tokens (20 for all');
  });
});
