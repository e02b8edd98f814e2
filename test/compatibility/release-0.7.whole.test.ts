// Goal: the network of release 0.7.0 (commit 63ef2038) continues with its definitions' rows, indexes, ids,
// events, cursors, signed requests, lanes, ticket and mirror, also after its table installs a program of
// runtime 3. The release's interface still exists.
// Method: start the current code on the release's files, with the clock set to shortly after they were made,
// and replay the commands and the back end that were recorded with the release. The tests run in order.
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { tableCommands } from '../../node/cli/table/table.ts';
import type { TransitionSplit } from '../../node/client/split/shapes.ts';
import { clockAfter } from '../fixtures/release-0.4/resumed.ts';
import { readMirror } from '../fixtures/release-0.7/files.ts';
import { type Resumed, resume, runBackEnd, splitVersion } from '../fixtures/release-0.7/resumed.ts';
import { releasedAnswers, unpackRelease } from '../fixtures/release-0.7/unpack.ts';
import { newPlace, packageRoot } from '../support/cli/anwansi-process.ts';
import { type CommandLine, commandLine } from '../support/released/command-line.ts';
import { online } from '../support/released/recording.ts';
import { askInProcess, broken, changed, codeOf, dataOf } from '../support/released/released.ts';

const { directory, remove } = newPlace();
const {
  createdMs,
  stoppedMs,
  resumed: was,
  rounds,
  history,
  programs,
} = releasedAnswers(directory);
const backEnd = fileURLToPath(new URL('../fixtures/release-0.7/shop/back-end.ts', import.meta.url));
const ask = askInProcess(tableCommands, '', { directory });
let clock: readonly string[];
let current: CommandLine;
let is: Resumed;
let api: string;
let close: (() => Promise<void>) | undefined;
beforeAll(async () => {
  unpackRelease(directory);
  clock = clockAfter(stoppedMs);
  current = commandLine(packageRoot, directory, clock);
  ({ api, close } = await current.dev('net'));
  is = await resume(current, api, createdMs);
});
afterAll(async () => {
  await close?.();
  remove();
});

const run = (line: string) => current.run(online(line), api);

/** The verdict on all versions of `shop`, or the error's code. */
async function audit(...allowed: readonly string[]): Promise<unknown> {
  const flags = allowed.map((program) => `--program ${program}`).join(' ');
  const line = `table audit shop --since 0 --trust net/trust.json ${flags}`;
  const answer = await current.ask(online(line), api);
  return dataOf(answer)?.verdict ?? codeOf(answer);
}

/** Checks that the back end sees exactly what it saw with the release. */
async function expectRound(number: number): Promise<void> {
  const round = (await runBackEnd([...clock, backEnd], directory, api, number))!;
  expect(round).toEqual(rounds[number]);
  expect(round.retries).toEqual([
    { repeated: true, reply: { left: 70 } },
    { repeated: false, refusal: 'id-reused' },
    { repeated: true, reply: { left: 93 } },
    { repeated: true, refusal: 'not-enough-money' },
  ]);
  expect(round.afterRetries).toEqual(round.before);
  expect(round.before.eventsAfterCursor).toEqual(round.before.events.slice(1));
  expect(round.after.events).toHaveLength(round.before.events.length + 2);
}

test('`table call` has the fields, types and codes of the release', () => {
  const names = Object.keys(was) as (keyof Resumed)[];
  expect(names.flatMap((name) => broken(was[name], is[name]))).toEqual([]);
});

test('finds the ticket of the interrupted bulk operation, and the id of a payment', () => {
  expect(dataOf(is.interrupted)).toMatchObject({ version: 13, batches: [{ resumed: true }] });
  expect(dataOf(is.sameId)).toMatchObject({ reply: dataOf(was.sameId).reply, repeated: true });
  expect(dataOf(is.query).value).toBe(dataOf(was.query).value);
});

test('runs the definition with Zod on its released rows', () => {
  expect(dataOf(is.zod).reply).toEqual(dataOf(was.zod).reply);
});

test('proves who computed each lane of the split transition', () => {
  const split = dataOf(is.lanes).split as TransitionSplit;
  expect(split.jobs[1]).toMatchObject({ step: 'run', verified: true, parts: 4, lanes: [{}, {}] });
  expect(changed(dataOf(was.lanes), dataOf(is.lanes))).toEqual([]);
  expect(changed(dataOf(was.lanes).split, { ...split, jobs: split.jobs.slice(1) })).not.toEqual([]);
});

test('the back end continues from its cursors, and no retry runs again', () => expectRound(0));

test('the table installs its project rebuilt with runtime 3, and keeps everything', async () => {
  cpSync(join(directory, 'projects/shop'), join(directory, 'upgraded'), { recursive: true });
  const file = join(directory, 'upgraded/program.json');
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), runtime: 3 }));
  await current.run(['program', 'build', 'upgraded']);
  await run('table configure shop --program upgraded');
  await expectRound(1);
  expect(await audit(programs.shop!, 'upgraded')).toBe('verified');
  // The round has really run another program.
  expect(await audit(programs.shop!)).toBe('refuted');
});

test('continues the mirror, which then proves released versions and the latest one', async () => {
  const { version } = await run('table mirror shop shop.db --once');
  for (const released of [2, splitVersion - 1, splitVersion])
    expect(changed(history[released - 1], await ask(readMirror(released)))).toEqual([]);
  const { value } = rounds[1]!.after.lists.byBranch.find(({ id }) => id === 'ama')!;
  expect(dataOf(await ask(readMirror(version))).value).toEqual(value);
  expect(codeOf(await ask(readMirror(version + 1)))).toBe('TABLE_VERSION_UNKNOWN');
});
