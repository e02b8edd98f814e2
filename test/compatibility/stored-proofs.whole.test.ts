// Goal: the receipts, proofs, attestations and snapshots of every release and of all frozen rules still verify,
// with the same results.
// Method: give the stored files to the current code, and compare with what the release reported. Files are
// also tried with a changed byte, a changed copy or the wrong trust file. No network runs.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { earlierBuildsOf } from '../../node/authoring/load-program.ts';
import { openAttestation, verify } from '../../node/client/index.ts';
import { attestationCodec } from '../../protocol/attest/formats.ts';
import type { Answers } from '../fixtures/release-0.8/answers.ts';
import { flipped, type RecordedFile, verifyRecorded } from '../support/released/recorded-files.ts';
import { readAnswers } from '../support/released/recording.ts';
import { type Answer, changed, dataOf, fixtures } from '../support/released/released.ts';
import {
  fixtureFolder,
  useFixture,
  useWorkspace,
  type Workspace,
} from '../support/released/stored-fixture.ts';

const databases = ['node-*', 'closed', 'home'];
const otherTrust = join(fixtures, 'trust.json');
const isVerify = ({ words }: Answer): boolean => words[0] === 'verify';
const titled = (answers: readonly Answer[]) =>
  answers.filter(isVerify).map((was) => [was.words.slice(1).join(' '), was] as const);

/** Repeats a recorded `verify`. If that succeeded, a changed byte in its file must make it fail. */
async function expectVerdict({ replay, ask, path }: Workspace, was: Answer): Promise<void> {
  const is = await replay(was);
  if (was.exitCode !== 0 && was.exitCode !== 8) return;
  expect(dataOf(is)).toMatchObject({ verdict: was.exitCode === 0 ? 'verified' : 'failure-proved' });
  const bytes = readFileSync(path(was.words[1]!));
  writeFileSync(path('flipped'), flipped(bytes, bytes.length >> 1));
  expect((await ask(was.words.with(1, 'flipped'))).exitCode).toBeOneOf([4, 5]);
}

describe('release-0.1', () => {
  const fixture = useFixture<Answer[]>('release-0.1');
  test.each(titled(fixture.answers))('%s', (_, was) => expectVerdict(fixture, was));
});

describe.each(['release-0.2-first', 'rules-4', 'rules-6', 'rules-7', 'rules-8'])('%s', (name) => {
  const fixture = useFixture<{ offline: Answer[] }>(name, ...databases);
  test.each(titled(fixture.answers.offline))('%s', (_, was) => expectVerdict(fixture, was));
});

describe('rules-2', () => {
  const { ask } = useWorkspace();
  const folder = fixtureFolder('rules-2');
  test.each(['early.receipt', 'late.receipt', 'members.proof'])('%s', async (file) => {
    const exitWith = async (trust: string): Promise<number> =>
      (await ask(['verify', join(folder, file), '--trust', trust])).exitCode;
    expect(await exitWith(join(folder, 'trust.json'))).toBe(0);
    expect(await exitWith(otherTrust)).toBe(5);
  });
});

describe('release-0.2-first: a receipt', () => {
  const { ask, run, path } = useFixture('release-0.2-first', ...databases);

  test('matches only its own input, and names its example', async () => {
    expect(await run('verify mean.receipt --trust dev --input readings.csv')).toMatchObject({
      question: { program: { bundled: 'mean 2.0.0' }, input: { comparison: 'same' } },
    });
    const other = await ask('verify mean.receipt --trust dev --input hamlet.txt');
    expect(dataOf(other)).toMatchObject({ code: 'AUDIT_OTHER_INPUT' });
  });

  test('shows the source of its JavaScript program', async () => {
    await run('verify words.receipt --trust dev --source words.js');
    expect(readFileSync(path('words.js'), 'utf8')).toMatch(
      /^function combine\(a,b\)\{.*\}\nfunction map\(text\)\{.*\}$/,
    );
  });
});

describe('release-0.2-second', () => {
  const fixture = useFixture<{ verify: Answer[] }>('release-0.2-second', ...databases);
  /**
   * Sentences that have changed: a table's bound does not cover the time before a `delete`, and
   * comparisons have their own field.
   */
  const reworded = /in the table's life|^Your program ran|^Its batch has the messages/;
  const withoutReworded = (document: unknown): unknown =>
    JSON.parse(JSON.stringify(document), (name, value) =>
      name === 'certainty' ? value.filter((sentence: string) => !reworded.test(sentence)) : value,
    );

  test.each(titled(fixture.answers.verify))('%s', async (line, was) => {
    const is = await fixture.replay(was);
    // That release hid that former keys signed the first job of this bundle.
    const isCorrected = line.startsWith('orders.receipts --trust renewed.json');
    expect(changed(withoutReworded(was.documents[0]), is.documents[0])).toEqual(
      isCorrected ? ['it.data.signers.lastEpoch was null, is 1'] : [],
    );
  });
});

const sales = { input: ['sales.csv'] };
const salesAndPlaces = { input: ['sales.csv', 'places.csv'] };

/** The copies with which each release compared its files. It verified the other files alone. */
const copies: Record<string, Record<string, Omit<RecordedFile, 'file'>>> = {
  'release-0.3': {
    'groups.receipt': sales,
    'rows.receipt': { input: ['places.csv'] },
    'join.receipt': salesAndPlaces,
    'window.receipt': salesAndPlaces,
    'subquery.receipt': { input: ['sales.csv', 'returns.jsonl'] },
    'python.receipt': sales,
    'transition.receipt': { input: ['day.jsonl'] },
  },
  'release-0.4': {
    'payout.receipt': sales,
    'rollup.receipt': salesAndPlaces,
    'lists.receipt': { input: ['tags.jsonl'] },
    'script.receipt': { ...sales, program: 'count.py' },
    'program.receipt': { ...sales, program: 'zips.py' },
  },
  'release-0.5': { 'transfer.receipt': { program: 'ledger.wasm' } },
  'release-0.6': {},
  'release-0.7': { 'bonus.receipt': { program: 'projects/shop/shop.wasm' } },
  'release-0.8': {
    'lines.receipt': { input: ['logs/monday.log'], program: 'projects/lines/lines.wasm' },
    'tips.receipt': { program: 'first.wasm' },
  },
};

describe.each(Object.keys(copies))('%s', (name) => {
  const { directory, answers } = useFixture<{ reports: object }>(name, ...databases);

  test.each(Object.entries(answers.reports))('%s', async (file, released) => {
    const { input = [], program } = copies[name]![file] ?? {};
    const verifyWith = (
      given: object,
      target = '',
      change = (bytes: Buffer): Uint8Array => bytes,
    ) =>
      verifyRecorded(verify, directory, { file, ...given }, (bytes, one) =>
        one === target ? change(bytes) : bytes,
      );
    const report = await verifyWith({ ...copies[name]![file] });
    expect(report).toMatchObject({ verdict: released.verdict, code: null });
    expect(changed(released, report)).toEqual([]);

    const damaged = await verifyWith({}, file, (bytes) => flipped(bytes, bytes.length >> 1));
    expect(damaged).not.toMatchObject({ verdict: expect.stringMatching(/verified|proved/) });
    for (const copy of input)
      expect(
        await verifyWith({ input }, copy, (bytes) => flipped(bytes, bytes.lastIndexOf('3'))),
      ).toMatchObject({ code: 'AUDIT_OTHER_INPUT' });
    // One twin is enough, because each comparison compiles Python.
    if (program === 'count.py')
      expect(
        await verifyWith({ program }, program, (bytes) =>
          Buffer.from(`${bytes}`.replace('"a"', '"b"')),
        ),
      ).toMatchObject({ verdict: 'cannot-tell', code: 'AUDIT_OTHER_PROGRAM' });
  });
});

describe.each(['release-0.3', 'release-0.4'])('the snapshot of %s', (name) => {
  const { answers, ask, run, path } = useFixture<{ snapshot: unknown }>(name, ...databases);
  const importing = (file: string): string =>
    `node import ${file}.snapshot --genesis net/genesis.cbor --data-dir ${file}`;

  test('is imported with its height, hash and state root, but not with a changed byte', async () => {
    expect(changed(answers.snapshot, await run(importing('chain')))).toEqual([]);
    writeFileSync(path('changed.snapshot'), flipped(readFileSync(path('chain.snapshot')), -1));
    expect((await ask(importing('changed'))).documents).toMatchObject([
      { errors: [{ code: 'SNAPSHOT_INVALID' }] },
    ]);
  });
});

describe('the attestations of release-0.4', () => {
  const { answers, path } = useFixture<{ attested: object }>('release-0.4', ...databases);

  test.each(Object.entries(answers.attested))(
    '%s gives a contract the same ids, signatures and row proofs',
    async (file, released) => {
      const bytes = new Uint8Array(readFileSync(path(file)));
      const { result, signatures, envelope, rows, proof } = await openAttestation(bytes);
      const proved = rows.map((row, index) => ({ row: row.map(String), proof: proof(index) }));
      expect(JSON.parse(JSON.stringify({ result, signatures, envelope, proved }))).toEqual(
        released,
      );
      // Twin: the ids are derived again, not copied from the file.
      const stored = attestationCodec.decode(bytes);
      const statement = { ...stored.statement, question: flipped(stored.statement.question, 0) };
      await expect(
        openAttestation(attestationCodec.encode({ ...stored, statement })),
      ).rejects.toMatchObject({ code: 'ATTEST_WRONG' });
    },
  );
});

test.each(['release-0.6', 'release-0.7', 'release-0.8'])(
  'the name of each example table stands for its build in %s, and for no other example',
  (release) => {
    const { examples } = readAnswers<Pick<Answers, 'examples'>>(fixtureFolder(release), '');
    for (const name of ['bank', 'deals', 'ledger2']) {
      const builds = earlierBuildsOf({ name, bundled: true });
      expect(builds, name).toContain(examples[name]);
      expect(builds, name).not.toContain(examples.ledger);
    }
  },
);

test('the comparison reports a field that is gone or different, but not an additional one', () => {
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
