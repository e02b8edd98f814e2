// Goal: everything that the third release (commit 6aac2c4) wrote and offered keeps working: a network
// with rules 4, tables and a machine, a data set, collections, every kind of receipt and proof, and
// every export, flag, code, route and field.
// Method: replay the commands recorded with that commit against the current command line, on the files
// that the commit left.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { verify } from '../../node/cli/verify/verify.ts';
import { releasedAnswers, unpackRelease } from '../fixtures/release-0.2-second/unpack.ts';
import { newPlace, packageRoot } from '../support/cli/anwansi-process.ts';
import { runWords } from '../support/cli/command-line.ts';
import { commandLine } from '../support/released/command-line.ts';
import { type Answer, broken, changed } from '../support/released/released.ts';

const { directory, remove } = newPlace();
const answers = releasedAnswers(directory);
const { ask, run, dev } = commandLine(packageRoot, directory);

beforeAll(async () => {
  unpackRelease(directory);
  // A data set records the absolute paths and modification times of its files.
  const file = join(directory, 'home/anwansi/data-sets/orders/set.json');
  const text = readFileSync(file, 'utf8');
  writeFileSync(file, text.replaceAll(JSON.parse(text).source, join(directory, 'orders')));
  await run(['data', 'update', 'orders']);
});
afterAll(remove);

/** Replays each recorded command, checks its answer and returns the answers' data. */
async function askAgain(asked: readonly Answer[], api?: string): Promise<unknown[]> {
  const data: unknown[] = [];
  for (const was of asked) {
    const is = await ask(was.words, api);
    expect(broken(was, is)).toEqual([]);
    data.push(is.documents.at(-1)!.data);
  }
  return data;
}

/**
 * Sentences that have changed: a table's bound does not cover the time before a `delete`, and
 * comparisons have their own field.
 */
const reworded = /in the table's life|^Your program ran|^Its batch has the messages/;
const withoutReworded = (document: unknown): unknown =>
  JSON.parse(JSON.stringify(document), (name, value) =>
    name === 'certainty' ? value.filter((sentence: string) => !reworded.test(sentence)) : value,
  );

describe('verify reports the same values', () => {
  test.each(answers.verify.map((was) => [was.words.slice(1).join(' '), was] as const))(
    '%s',
    async (_line, was) => {
      const { exitCode, document } = await runWords([verify], [...was.words, '--json'], {
        directory,
      });
      // That release hid that former keys signed the first job of this bundle.
      const isCorrected =
        was.words.includes('orders.receipts') && was.words.includes('renewed.json');
      expect(changed(withoutReworded(was.documents[0]), document)).toEqual(
        isCorrected ? ['it.data.signers.lastEpoch was null, is 1'] : [],
      );
      expect(exitCode).toBe(was.exitCode);
    },
  );

  test('a field that is gone or different is reported; an additional one is not', () => {
    const was = { code: null, list: [{ a: 1, because: 'old' }, 2] };
    expect(changed(was, { code: null, list: [0, { a: 1, because: 'new' }, 2], b: 1 })).toEqual([]);
    expect(changed(was, { code: 'X', list: [{ a: 3, because: 'old' }, 2] })).toEqual([
      'it.code was null, is "X"',
      'it.list[0].a was 1, is 3',
    ]);
    expect(changed(was, { list: was.list.toReversed() })).toEqual([
      'it.code is gone',
      'it.list[1] is gone',
    ]);
  });
});

test('the data set and the collections open, and keep working', async () => {
  // An unpacked store counts as a restored backup, which must take over before it can forget.
  const forget = ['collection', 'forget', 'plans', '--data-dir', 'peer'];
  expect((await ask(forget)).documents).toMatchObject([
    { errors: [{ code: 'COLLECTION_OTHER_STORE' }] },
  ]);
  await run([...forget, '--take-over']);
  expect(await askAgain(answers.offline)).toEqual(
    expect.arrayContaining([
      expect.objectContaining({ verdict: 'verified' }),
      expect.objectContaining({ key: 'yes', value: 3 }),
      expect.objectContaining({ key: 'trip', value: { to: 'Kumasi' } }),
    ]),
  );
});

test('the network resumes, and still offers everything that it did', async () => {
  const { api, close } = await dev('net');
  onTestFinished(close);
  const data = await askAgain(answers.online, api);
  const released = answers.online.map(({ documents }) => documents.at(-1)!.data);
  const { root } = released[2] as { root: string };
  expect(data[2]).toMatchObject({ root });
  expect(data[6]).toEqual({ answer: 7 });
  // The bundle's receipts are reused, so no job runs.
  expect(data.at(-1)).toMatchObject({ jobs: [], rows: [[510]] });
});
