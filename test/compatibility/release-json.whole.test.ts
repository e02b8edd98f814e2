// Goal: no field that the manual's commands printed with `--json` in a release since 0.5.0
// disappears or changes its type, and their exit codes and error codes stay.
// Method: run the recorded commands in this process, on a new network, and compare the documents.
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { allCommands } from '../../node/cli/commands.ts';
import { releasedAnswers as answersOf05 } from '../fixtures/release-0.5/unpack.ts';
import { releasedAnswers as answersOf06 } from '../fixtures/release-0.6/unpack.ts';
import { followManual } from '../fixtures/release-0.7/manual.ts';
import { releasedAnswers as answersOf07 } from '../fixtures/release-0.7/unpack.ts';
import { newPlace } from '../support/cli/anwansi-process.ts';
import { type Answer, askInProcess, broken, startDev } from '../support/released/released.ts';

const { directory, temporary, remove } = newPlace();
/** The commands of each release begin with those of the previous one. */
const releases = [
  ['0.5', answersOf05(directory).manual],
  ['0.6', answersOf06(directory).manual],
  ['0.7', answersOf07(directory).manual],
] as const;
let is: readonly Answer[];
beforeAll(async () => {
  // Commands keep their tickets and the names of jobs in the user's folders.
  const environment = { HOME: temporary, XDG_DATA_HOME: temporary, XDG_STATE_HOME: temporary };
  for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value);
  const { ready, ended, stop } = startDev(directory);
  try {
    const api = await ready;
    if (api === null) throw new Error((await ended).err);
    const ask = askInProcess(await allCommands(), api, { directory, environment });
    is = await followManual(directory, ask);
  } finally {
    stop();
    await ended;
    vi.unstubAllEnvs();
  }
});
afterAll(remove);

test.each(releases)('each command has the fields, types and codes of %s', (_name, was) => {
  expect(is.slice(0, was.length).map(({ words }) => words)).toEqual(was.map(({ words }) => words));
  expect(was.flatMap((released, at) => broken(released, is[at]!))).toEqual([]);
});

test.each(releases)('a missing field and a changed type of %s are reported', (_name, was) => {
  const at = was.findIndex(({ words }) => words.includes('day1.receipt'));
  const [document] = is[at]!.documents;
  const { root: _, ...rest } = document!.data as Record<string, unknown>;
  const documents = [{ ...document, data: { ...rest, version: '2' } }];
  const command = was[at]!.words.join(' ');
  expect(broken(was[at]!, { ...is[at]!, documents })).toEqual([
    `${command}: it[0].data.version was number, is string`,
    `${command}: it[0].data.root is gone`,
  ]);
});
