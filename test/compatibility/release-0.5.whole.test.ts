// Goal: the network of release 0.5.0 (commit ee227384) continues with its page differences, journal, mirror,
// ids, tickets and ledger.
// Method: start the current code on the release's files, with the clock set to shortly after they were made,
// and replay the commands recorded with the release.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { tableCommands } from '../../node/cli/table/table.ts';
import { verify } from '../../node/cli/verify/verify.ts';
import { clockAfter } from '../fixtures/release-0.4/resumed.ts';
import { readMirror } from '../fixtures/release-0.5/files.ts';
import { type Resumed, resume } from '../fixtures/release-0.5/resumed.ts';
import { releasedAnswers, unpackRelease } from '../fixtures/release-0.5/unpack.ts';
import { newPlace, packageRoot } from '../support/cli/anwansi-process.ts';
import { commandLine } from '../support/released/command-line.ts';
import { type Answer, askInProcess, changed } from '../support/released/released.ts';

const { directory, remove } = newPlace();
const { stoppedMs, resumed: was, history } = releasedAnswers(directory);
const ask = askInProcess([...tableCommands, verify], '', { directory });
let is: Resumed;
let api: string;
let close: (() => Promise<void>) | undefined;
beforeAll(async () => {
  unpackRelease(directory);
  const current = commandLine(packageRoot, directory, clockAfter(stoppedMs));
  ({ api, close } = await current.dev('net'));
  is = await resume(current, api);
});
afterAll(async () => {
  await close?.();
  remove();
});

const dataOf = ({ documents }: Answer) => documents.at(-1)!.data as Record<string, unknown>;
const codeOf = ({ documents }: Answer) => documents.at(-1)!.errors?.[0]?.code;

/** Checks that a command reports the same version and root as with the release, and these fields. */
function expectAsReleased(name: keyof Resumed, fields: object): void {
  const { version, root } = dataOf(was[name]);
  expect(is[name].documents.at(-1), name).toMatchObject({ data: { version, root, ...fields } });
}

test('returns the outcome of a write with an id, and refuses that id for other messages', () => {
  expectAsReleased('sameId', { repeated: true });
  expect(codeOf(is.reusedId)).toBe('TABLE_ID_REUSED');
});

test('finds the ticket of each interrupted batch, and treats a later command as a new request', () => {
  expectAsReleased('order', { resumed: true });
  expectAsReleased('expecting', { resumed: true });
  expect(codeOf(is.outdated)).toBe('TABLE_VERSION');
});

test('serves the feed of the versions that the release made', () => {
  const eventsOf = ({ documents }: Answer) => documents.slice(0, -1);
  const events = eventsOf(was.journal);
  expect(changed(events, eventsOf(is.journal))).toEqual([]);
  expect(eventsOf(is.journal)).toHaveLength(events.length);
  expect(changed(events, eventsOf(is.journal).slice(1))).not.toEqual([]);
});

test('continues the SQLite mirror, which then proves every version', async () => {
  expect(dataOf(is.mirror)).toMatchObject({ version: history.length });
  for (const [at, released] of history.entries())
    expect(changed(released, await ask(readMirror('bank.db', at + 1)))).toEqual([]);
});

test('reads and changes the pages that are stored as differences', () => {
  expectAsReleased('wideBefore', { rows: 2_000 });
  expectAsReleased('wideChange', { rows: 2_000 });
});

test('runs the built ledger, which ignores a repeated transfer and settles a new one', () => {
  expectAsReleased('transfers', { refused: 0 });
  expectAsReleased('balance', { value: { balance: 2_530 } });
});
