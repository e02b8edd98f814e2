// Goal: the quoted fuel equals the fuel on the receipt and the fuel paid for. A limit that is one unit
// too low fails the job with a specific error, a valid receipt and the option that raises the limit.
// Method: run the real command line on one embedded network of four hosts. Run a program with uniform
// items with the default limit, with exactly an item's fuel, and with one unit less.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { jobResult, jobShow, jobWatch } from '../../../node/cli/job/job.ts';
import { quote } from '../../../node/cli/job/quote.ts';
import { runOn } from '../../../node/cli/job/run.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { endlessAbove, programs } from '../../fixtures/programs/hostile.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { writeOtherTrust } from '../../support/cli/other-trust.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';

/** Long windows avoid a second wave on a busy computer, and close early once all seats respond. */
const parameters = { commitWindowMs: 30_000, revealWindowMs: 20_000 };
const alike = ['montecarlo', '--params', '{"points":4194304,"seed":1}'];
const place = newPlace();
let shared: TestNetwork;

type SeatWord = { readonly wave: number; readonly verdict: string };

const commands = [runOn(async () => shared), quote, verify, jobShow, jobWatch, jobResult];
const here = (words: string[]) => runWords(commands, words, { directory: place.directory });
const there = (line: string) => here([...line.split(' '), '--api', shared.url]);
const run = (...words: string[]) => here(['run', ...words, '--json']);

beforeAll(async () => {
  shared = await startTestNetwork({ parameters, nonce: sha256(utf8('fuel.test')) });
});
afterAll(async () => {
  await shared?.stop();
  place.remove();
});

test('the quoted fuel matches the receipt and the payment', async () => {
  const quoted = (await here(['quote', ...alike, '--seats', '4', '--json'])).document.data;
  const { document, err } = await run(...alike, '-v');
  expect(document.success, err).toBe(true);
  const { fuel, work } = document.data;
  expect(BigInt(fuel.mapFuel)).toBe(BigInt(quoted.job.fuel) + BigInt(quoted.job.combines));
  expect(fuel.limits).toEqual(quoted.job.limits);
  expect(fuel.escrow).toBe(quoted.quotes[0].escrow);
  // Each lane has two seats, both of which are paid. Each lane rounds down.
  expect(work.lanes).toBe(2);
  const lane = BigInt(quoted.job.fuel) / 2n / 1_000_000n;
  expect(fuel.paid).toBe(String(2n * 2n * lane));
  expect(Number(quoted.quotes[0].price) - Number(fuel.paid)).toBeLessThanOrEqual(2);
  expect(err).toContain(`paid: ${fuel.total} tokens (${fuel.paid} for all executions, 1 as`);
  const shown = await here(['verify', document.data.receipt.file, '--trust', 'dev', '-v']);
  expect(shown.err).toContain(String(BigInt(fuel.mapFuel) / 2n));
});

test('exactly enough fuel settles; one unit less fails the job, and its receipt verifies as failed', async () => {
  const quoted = (await here(['quote', ...alike, '--seats', '4', '--json'])).document.data;
  const most = BigInt(quoted.job.measured.most);
  const [enough, less, refused] = await Promise.all([
    run(...alike, '--fuel', String(most)),
    run(...alike, '--fuel', String(most - 1n), '--unchecked'),
    run(...alike, '--fuel', String(most - 1n)),
  ]);
  expect(enough!.exitCode, enough!.err).toBe(0);
  expect(enough!.document.data).toMatchObject({ state: 'settled', failure: null });
  expect(less!.exitCode).toBe(8);
  const { data, errors, warnings } = less!.document;
  expect(data).toMatchObject({
    state: 'failed',
    result: null,
    failure: { class: 'out-of-fuel', subtask: 0, item: 0 },
  });
  expect(errors[0]).toMatchObject({ code: 'JOB_ITEM_FAILED' });
  expect(errors[0].message).toContain(
    'out-of-fuel in item 0 of the job, counted from 0, in subtask 0',
  );
  expect(errors[0].hint).toMatch(/--fuel 436M/);
  expect(warnings[0]).toMatch(/item 0 used up .* the job will fail/);
  expect(refused!.exitCode).toBe(8);
  expect(refused!.document.data).toMatchObject({ job: null, state: 'refused' });
  expect(refused!.document.errors).toMatchObject([{ code: 'ITEM_FAILED' }]);
  expect(refused!.document.errors[0].hint).toMatch(/--fuel 436M/);
  // Both lanes fail at their first item, and each of those items counts its full fuel limit.
  expect(BigInt(data.fuel.mapFuel)).toBeGreaterThanOrEqual(2n * (most - 1n));
  const { exitCode, out } = await here(['verify', data.receipt.file, '--trust', 'dev']);
  expect(exitCode).toBe(0);
  expect(out).toContain('out-of-fuel in item 0 of the job, counted from 0, in subtask 0');
  expect(out.trimEnd().split('\n').at(-1)).toBe(`VERIFIED: failed job ${data.job}`);
});

test('through a node, a job that ran out of fuel is shown with its item and the remedy', async () => {
  const count = 'run primes --params {"from":0,"to":1000000} --detach --json';
  const [settled, detached] = await Promise.all([
    there(count),
    there(`${count} --fuel 100k --unchecked`),
  ]);
  expect(settled.document.warnings).toEqual([]);
  expect(detached.document.warnings[0]).toContain('item 0 used up 100k');
  const [good, failed] = [settled, detached].map(({ document }) => document.data.job);
  expect((await there(`job watch ${good}`)).exitCode).toBe(0);
  expect((await there(`job watch ${failed}`)).exitCode).toBe(8);
  const { out, err } = await there(`job show ${failed}`);
  expect(out, err).toMatch(/^fuel +200k units in one execution of all items and folds$/m);
  expect(out).toMatch(
    /^failed +the job failed: out-of-fuel in item 0 of the job, counted from 0, in subtask 0: .* 100k /m,
  );
  expect(out).toMatch(/^remedy .*--fuel 1\.6M/m);
  const { data } = (await there(`job show ${failed} --json`)).document;
  expect(data).toMatchObject({ fuelItem: '100000', mapFuel: '200000', state: 'failed' });
  expect(data.failure).toMatchObject({ class: 'out-of-fuel', subtask: 0, item: 0 });
  expect((await there(`job show ${good} --json`)).document.data.failure).toBeNull();
  await writeOtherTrust(place.directory, shared.url);
  expect((await there(`job show ${failed} --trust other.json`)).err).toContain(
    'AUDIT_OTHER_NETWORK',
  );
  const result = await there(`job result ${failed}`);
  expect([result.exitCode, result.err]).toEqual([8, expect.stringContaining('--fuel 1.6M')]);
  const paid = (await there(`job result ${good} --json`)).document.data.fuel;
  // Two lanes of two seats each; each lane rounds down.
  expect(BigInt(paid.paid)).toBeLessThanOrEqual((2n * BigInt(paid.mapFuel)) / 1_000_000n);
  expect(BigInt(paid.paid)).toBeGreaterThan((2n * BigInt(paid.mapFuel)) / 1_000_000n - 4n);
});

test('under rules 2, an endless combine is reported promptly in a subtask, lane or final fold', async () => {
  const old = await startTestNetwork({ parameters, nonce: sha256(utf8('rules 2')), rules: 2 });
  onTestFinished(() => old.stop());
  // The fold's limit would last for minutes, so it is the combine limit that stops the job.
  const most = ['--fuel', '1M', '--fuel-combine', '1M', '--fuel-fold', '1.09T', '--unchecked'];
  const ended = async (longest: number, ...words: string[]) => {
    const file = join(place.directory, `above-${longest}.wasm`);
    writeFileSync(file, endlessAbove(longest));
    const line = ['run', file, ...most, ...words, '--json'];
    return runWords([runOn(async () => old)], line, { directory: place.directory });
  };
  // With two lanes of two items, the endless combine can occur in a subtask, in a lane or in the
  // submitter's fold.
  const [inSubtask, inLane, inResult, never] = await Promise.all([
    ended(2, '--subtasks', '1'),
    ended(1),
    ended(3),
    ended(4),
  ]);
  const failure = { class: 'combine-failed', subtask: 0, item: null };
  for (const [{ document, exitCode, err }, where] of [
    [inSubtask, failure],
    [inLane, { class: 'combine-failed', subtask: null, lane: 0 }],
  ] as const) {
    expect(exitCode, err).toBe(8);
    expect(document.data).toMatchObject({ state: 'failed', result: null, failure: where });
    // The failure counts as a result: all drawn seats agree, so no second wave is needed.
    const verdicts = document.data.work.seats.map((seat: SeatWord) => [seat.wave, seat.verdict]);
    expect(new Set(verdicts.map(String))).toEqual(new Set(['0,agreed']));
    expect(document.errors[0]).toMatchObject({ code: 'COMBINE_FAILED' });
    expect(document.errors[0].message).toContain('combine-failed');
    const receipt = document.data.receipt.file;
    const { exitCode: verified, out } = await here(['verify', receipt, '--trust', 'dev']);
    expect(verified).toBe(0);
    expect(out.trimEnd().split('\n').at(-1)).toBe(`VERIFIED: failed job ${document.data.job}`);
  }
  expect(inResult.exitCode, inResult.err).toBe(8);
  expect(inResult.document.data).toMatchObject({ state: 'settled', result: null });
  const [error] = inResult.document.errors;
  expect(error).toMatchObject({ code: 'RESULT_UNRENDERABLE' });
  expect(error.message).toContain('a combine used up the limit of 1M units');
  expect(error.hint).toContain('--fuel-combine (now 1M)');
  expect(error.hint).not.toContain('--fuel-fold');
  // The same program returns a result if no sum is too long.
  expect(never.exitCode, never.err).toBe(0);
  expect(never.document.data).toMatchObject({ state: 'settled', result: { bytes: 4 } });
});

test('a program that recurses without end fails as too-deep', async () => {
  const file = join(place.directory, 'deep.wasm');
  writeFileSync(file, programs['deep-recursion']);
  const { exitCode, document } = await run(file, '--fuel', '64M', '--unchecked');
  expect(exitCode).toBe(8);
  const [error] = document.errors;
  expect(error.message).toContain('too-deep in item 0');
  expect(error.hint).toContain('The call depth limit is fixed');
  expect(document.data.failure).toMatchObject({ class: 'too-deep', item: 0 });
});
