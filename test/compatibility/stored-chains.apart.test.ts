// Goal: the networks of releases 0.1 to 0.3 and of all frozen rules resume, with their jobs, machines, tables
// and data sets. A new node applies all blocks of the frozen rules, and their programs get the same results.
// Method: start the current code on the stored files, with the clock set to shortly after they were made, and
// replay the commands that were recorded with them. The tests of one network run in order.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createClient } from '../../node/client/http/http.ts';
import { freePort } from '../../node/validator/operator/dev-network.ts';
import { genesisCodec } from '../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { defaultRules } from '../../protocol/versions.ts';
import { createMachines } from '../support/nodes/in-process.ts';
import { type Answer, codeOf, dataOf, fixtures } from '../support/released/released.ts';
import { fixtureFolder, useFixture } from '../support/released/stored-fixture.ts';
import { until } from '../support/until.ts';

type Answers = Record<'offline' | 'online' | 'reruns' | 2 | 3, readonly Answer[]>;

describe('release-0.1', () => {
  const { run, resume } = useFixture('release-0.1');
  const { jobs } = JSON.parse(readFileSync(join(fixtures, 'answers.json'), 'utf8'));

  test('ended jobs stay as they are, and the switch refunds the open job', async () => {
    const { api } = await resume();
    const node = createClient({ url: api! });
    expect((await node.status()).rules, 'it is ready only after the switch').toBe(defaultRules);
    expect(await node.job(jobs.open)).toMatchObject({
      state: 'voided',
      reason: { code: 'JOB_RULES_CHANGED' },
    });
    for (const state of ['settled', 'failed'])
      expect(await run(`job show ${jobs[state]} --api {api}`)).toMatchObject({ state });
    const result = (id: string) => run(`job result ${id} --api {api} --trust trust.json`);
    expect(await result(jobs.settled)).toHaveProperty('result.text');
  });
});

describe.each([2, 3] as const)('release-0.2-first with rules %i', (rules) => {
  const { answers, run, replayAll, resume } = useFixture<Answers>('release-0.2-first');

  test('finishes its open job, and runs its stored programs', async () => {
    await resume(`net-${rules}`);
    // Some commands name a project's folder, which now needs a build of the current release.
    const withModule = (was: Answer): Answer => {
      const line = was.words.join(' ');
      const project = /(?<=^run |^machine upgrade counter |^machine create )(words|counter)/;
      return { ...was, words: line.replace(project, '$1/$1.wasm').split(' ') };
    };
    const [, result] = await replayAll(answers[rules].map(withModule));
    expect(dataOf(result!)).toMatchObject({ result: { text: '1270607' } });
    // 5 and 2 were added before the release, and 1 since.
    if (rules === 3)
      expect(await run('machine send counter tell --api {api}')).toMatchObject({ answer: 8 });
  });
});

describe('release-0.2-second', () => {
  const { answers, ask, run, replayAll, resume, path } = useFixture<Answers>('release-0.2-second');

  test('the data set and the collections open, and keep working', async () => {
    // A data set records the absolute paths and modification times of its files.
    const file = path('home/anwansi/data-sets/orders/set.json');
    const text = readFileSync(file, 'utf8');
    writeFileSync(file, text.replaceAll(JSON.parse(text).source, path('orders')));
    await run('data update orders');
    // An extracted store counts as a restored backup, which must take over before it can forget.
    const forget = 'collection forget plans --data-dir peer';
    expect(codeOf(await ask(forget))).toBe('COLLECTION_OTHER_STORE');
    await run(`${forget} --take-over`);
    expect((await replayAll(answers.offline)).map(dataOf)).toEqual(
      expect.arrayContaining([
        expect.objectContaining({ verdict: 'verified' }),
        expect.objectContaining({ key: 'yes', value: 3 }),
        expect.objectContaining({ key: 'trip', value: { to: 'Kumasi' } }),
      ]),
    );
  });

  test('the network resumes with its table and its machine, and a `--since` file continues', async () => {
    await resume();
    const data = (await replayAll(answers.online)).map(dataOf);
    expect(data[2]).toMatchObject({ root: dataOf(answers.online[2]!).root });
    expect(data[6]).toEqual({ answer: 7 });
    // The bundle's receipts are reused, so no job runs.
    expect(data.at(-1)).toMatchObject({ jobs: [], rows: [[510]] });
  });
});

describe('release-0.3', () => {
  const { answers, replayAll, resume } = useFixture<Answers>('release-0.3');

  test('the network resumes with the pages of its table', async () => {
    await resume();
    const [row, applied] = (await replayAll(answers.online)).map(dataOf);
    expect(row).toMatchObject({ value: { cents: 1_502 } });
    // This transition reads every stored page, and must give the root that the release computed.
    expect(applied).toMatchObject({ root: dataOf(answers.online[1]!).root });
  });
});

test('rules-2: the open job settles, and a new node applies all blocks', async () => {
  const folder = fixtureFolder('rules-2');
  const changes = genesisCodec.decode(new Uint8Array(readFileSync(join(folder, 'genesis.cbor'))));
  const machines = await createMachines(changes.seats.length, { changes });
  onTestFinished(machines.remove);
  execFileSync('tar', ['-xzf', join(folder, 'folders.tar.gz')], { cwd: machines.root });
  const [alone] = await machines.start([0]);
  const open = new StateCursor(alone!.state().final.map).open();
  expect(open).toHaveLength(1);
  await machines.stop();
  const [newcomer] = await machines.start([5, 0, 1, 2, 3]);
  const record = () => new StateCursor(newcomer!.state().final.map).job(open[0]!);
  await until('the job ends', () => record()?.ended != null);
  expect(record()!.state).toBe('settled');
});

const payments = [30, 5, 30, 5].map((cents) => ({ cents }));
const replies = [{ left: 35 }, { left: 15 }, { left: 80 }, payments].map((reply) => ({ reply }));

/** The first recorded command is the interrupted batch, which makes `version`. The second reads a row. */
describe.each([
  { name: 'rules-4', version: 4, later: { 1: { answer: 7 } } },
  { name: 'rules-6', version: 6, later: { 1: { version: 2, refused: 2, replies } } },
  {
    name: 'rules-7',
    version: 4,
    later: {
      // Of 1,201 sales, ten were refused.
      0: { value: 1_191 * 250 },
      1: { tableBytes: 1e12, issued: '1000000', leastFee: '2' },
      2: { transitions: [{ failure: { detail: 'JOB_OUT_OF_TIME' } }, {}, {}] },
    },
  },
  // The row had five units. One scheduled call added a unit before the network stopped, and one since.
  { name: 'rules-8', version: 2, later: { 0: { reply: { most: { few: '7' } } } } },
])('$name', ({ name, version, later }) => {
  const { answers, run, replayAll, serve, resume } = useFixture<Answers>(name);
  const { root } = dataOf(answers.online[0]!);
  let network: Readonly<Record<string, string>>;
  beforeAll(async () => {
    network = await resume();
  });

  test('the interrupted transition completes once, and the network has kept its state', async () => {
    const [batch, row, ...rest] = (await replayAll(answers.online)).map(dataOf);
    expect([batch, row]).toMatchObject([{ resumed: true, version, root }, { root }]);
    expect({ ...rest }).toMatchObject(later);
  });

  // Applying blocks runs no program, so only this shows that programs still get the same results.
  if (answers.reruns !== undefined)
    test('the recorded transitions have the same outcomes when they run again', async () => {
      const rerun = expect.objectContaining({ check: 'reexecution', status: 'ok' });
      // The group of `hinted.proof` has the same expensive calls.
      const reruns = answers.reruns.filter(({ words }) => !words.includes('sales.receipt'));
      for (const answer of await replayAll(reruns))
        expect(dataOf(answer)).toMatchObject({ findings: expect.arrayContaining([rerun]) });
    });

  test('a new node applies all blocks', async () => {
    const port = await freePort();
    const [init, follow] = network.join!.replaceAll('anwansi ', '').split(' && ');
    await run(init!);
    onTestFinished(
      (await serve(follow!.replace('--api-port 0', `--api-port ${port} --log-level error`))).close,
    );
    const heightAt = async (url: string) => (await createClient({ url }).status()).final.height;
    const url = `http://127.0.0.1:${port}`;
    const height = await heightAt(network.api!);
    await until('it has caught up', async () => (await heightAt(url).catch(() => 0)) >= height);
    // The new node's only peer may hold only some of the rows.
    const exported = (from: string) => run(`table export bank --out rows.jsonl --api ${from}`);
    const { rows } = await exported(network.api!);
    expect(await exported(url)).toMatchObject({ version, root, rows });
  });
});
