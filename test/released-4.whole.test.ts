// Goal: the data directories of release 0.3.0 (commit a4aa3fdc) open with their table pages, their chain
// continues, and a node still offers every route and field of that release.
// Method: start the current network on the release's files, and replay the commands recorded with it.
import { expect, onTestFinished, test } from 'vitest';
import { commandLine } from './fixtures/released-2/checkout.ts';
import { releasedAnswers, releasedSurface, unpackRelease } from './fixtures/released-4/unpack.ts';
import { newPlace, packageRoot } from './support/cli/anwansi-process.ts';
import { type Answer, broken } from './support/released/released.ts';
import { surfaceFaults, surfaceOf } from './support/released/surface.ts';

test('the network resumes with its table, and still offers everything that it did', async () => {
  const { directory, remove } = newPlace();
  onTestFinished(remove);
  unpackRelease(directory);
  const { ask, dev } = commandLine(packageRoot, directory);
  const { api, close } = await dev('net');
  onTestFinished(close);

  const { online } = releasedAnswers(directory);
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

  const surface = await surfaceOf(packageRoot, api);
  expect(surfaceFaults(releasedSurface(), surface)).toEqual([]);
  const { 'route get /v1/status 200': _, ...rest } = surface;
  expect(surfaceFaults(releasedSurface(), rest)).toEqual(['route get /v1/status 200 is gone']);
});
