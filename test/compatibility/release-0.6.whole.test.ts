import { afterAll, beforeAll, expect, test } from 'vitest';
import { tableCommands } from '../../node/cli/table/table.ts';
import { clockAfter } from '../fixtures/release-0.4/resumed.ts';
import { readMirror } from '../fixtures/release-0.5/files.ts';
import { type Resumed, resume } from '../fixtures/release-0.6/resumed.ts';
import { releasedAnswers, unpackRelease } from '../fixtures/release-0.6/unpack.ts';
import { newPlace, packageRoot } from '../support/cli/anwansi-process.ts';
import { type CommandLine, commandLine } from '../support/released/command-line.ts';
import { askInProcess, changed, codeOf, dataOf } from '../support/released/released.ts';

const { directory, remove } = newPlace();
const { stoppedMs, resumed: was, history } = releasedAnswers(directory);
const ask = askInProcess(tableCommands, '', { directory });
let current: CommandLine;
let is: Resumed;
let api: string;
let close: (() => Promise<void>) | undefined;
beforeAll(async () => {
  unpackRelease(directory);
  current = commandLine(packageRoot, directory, clockAfter(stoppedMs));
  ({ api, close } = await current.dev('net'));
  is = await resume(current, api);
});
afterAll(async () => {
  await close?.();
  remove();
});

/** Checks that a command reports the same version and root as with the release, and these fields. */
function expectAsReleased(name: keyof Resumed, fields: object): void {
  const { version, root } = dataOf(was[name]);
  expect(is[name].documents.at(-1), name).toMatchObject({ data: { version, root, ...fields } });
}

test('recognizes the retry of a hidden field, and refuses its id for another variant', () => {
  expectAsReleased('sameId', { repeated: true });
  expect(codeOf(is.reusedId)).toBe('TABLE_ID_REUSED');
});

test('finds the ticket of the interrupted batch, and treats a later command as a new request', () => {
  expectAsReleased('interrupted', { version: 5, resumed: true });
  expectAsReleased('again', { version: 6 });
});

test('reads an earlier version of the converted table', () => {
  expectAsReleased('earlier', { version: 4, value: { cents: 3_002 } });
});

test('serves the feed of the versions that the release made', () => {
  // The last version is new, and the last document is the summary.
  const events = was.journal.documents.filter((one) => 'version' in one && Number(one.version) < 6);
  expect(changed(events, is.journal.documents)).toEqual([]);
  expect(changed(events, is.journal.documents.slice(1))).not.toEqual([]);
});

test('continues the mirror, which then proves every version and no later one', async () => {
  expect(dataOf(is.mirror)).toMatchObject({ version: history.length });
  for (const [at, released] of history.entries())
    expect(changed(released, await ask(readMirror('bank.db', at + 1)))).toEqual([]);
  expect(codeOf(await ask(readMirror('bank.db', history.length + 1)))).toBe(
    'TABLE_VERSION_UNKNOWN',
  );
});

test('runs each request that the release signed once, and refuses an altered one', () => {
  const counted = { reply: { reply: 'counted' } };
  const replies = [{ reply: { repeated: true } }, counted, counted];
  const refusals = [{ line: 2, reason: expect.stringContaining('the signature is wrong') }];
  expectAsReleased('votes', { replies, refusals });
});
