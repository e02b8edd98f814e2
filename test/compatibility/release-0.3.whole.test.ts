// Goal: the data directories of release 0.3.0 (commit a4aa3fdc) open with their table pages, their chain
// continues, and a node still offers every route and field of that release.
// Method: start the current network on the release's files, and replay the commands recorded with it.
// Also verify the receipts that release-0.3-files.whole.test.ts leaves out.
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { sampledReceipts, sqlReceipts } from '../fixtures/release-0.3/receipts.ts';
import { releasedAnswers, unpackRelease } from '../fixtures/release-0.3/unpack.ts';
import { newPlace, packageRoot } from '../support/cli/anwansi-process.ts';
import { describeFiles } from '../support/released/checks.ts';
import { commandLine } from '../support/released/command-line.ts';
import { type Answer, broken } from '../support/released/released.ts';

const { directory, remove } = newPlace();
const { online, reports } = releasedAnswers(directory);
beforeAll(() => unpackRelease(directory));
afterAll(remove);

describeFiles(
  directory,
  sqlReceipts.filter((one) => !sampledReceipts.includes(one)),
  reports,
);

test('the network resumes with its table, and still offers everything that it did', async () => {
  const { ask, dev } = commandLine(packageRoot, directory);
  const { api, close } = await dev('net');
  onTestFinished(close);

  const answers: Answer[] = [];
  for (const was of online) answers.push(await ask(was.words, api));
  expect(online.flatMap((was, at) => broken(was, answers[at]!))).toEqual([]);
  const dataOf = ({ documents }: Answer) => documents.at(-1)!.data as Record<string, unknown>;
  expect(dataOf(answers[0]!).value).toEqual({ cents: 1_502 });
  // This transition reads every stored page, and must give the root that the release computed.
  expect(dataOf(answers[1]!)).toMatchObject({ root: dataOf(online[1]!).root });
  // Twin: a table that the directories do not have does not pass for the recorded one.
  const other = await ask(online[0]!.words.with(2, 'other'), api);
  expect(broken(online[0]!, other)).not.toEqual([]);
});
