// Goal: the network of release 0.8.0 (commit c1689eb6) continues with its motions, lanes, ticket, mirror and
// `--since` file. Its project builds unchanged, deploys over its own table, finishes the migration, and keeps
// the rows, ids, events, counters and unique indexes.
// Method: start the current code on the stored files, with the clock set to shortly after they were made, and
// replay the commands and the back end that were recorded with the release. The tests run in order.
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { createClient, devAccount, openTable } from '../../node/client/index.ts';
import type { Answers } from '../fixtures/release-0.8/answers.ts';
import { runRound, type Shop } from '../fixtures/release-0.8/back-end.ts';
import definition from '../fixtures/release-0.8/definition.ts';
import { type Answer, changed, codeOf, dataOf } from '../support/released/released.ts';
import { useFixture } from '../support/released/stored-fixture.ts';

const fixture = useFixture<Answers>('release-0.8');
const { answers, ask, run, path } = fixture;
const { resumed: was, rounds, history } = answers;
const trust = '--trust net/trust.json';
let is: Readonly<Record<string, Answer>>;
let api: string;
beforeAll(async () => {
  cpSync(path('projects/shop/shop.wasm'), path('second.wasm'));
  cpSync(path('projects/lines/lines.wasm'), path('lines.wasm'));
  api = (await fixture.resume()).api!;
  is = await fixture.replayAll(was);
});

async function openShop(): Promise<Shop> {
  const shop = await openTable(definition, {
    node: createClient({ url: api }),
    trust: readFileSync(path('net/trust.json'), 'utf8'),
    table: 'shop',
    keys: devAccount(0),
  });
  onTestFinished(() => shop.$close());
  return shop;
}

/** Checks that the back end sees exactly what it saw with the release. */
async function expectRound(shop: Shop, number: number): Promise<void> {
  const round = await runRound(shop, JSON.parse(readFileSync(path('saved.json'), 'utf8')), number);
  expect(round).toEqual(rounds[number]);
  expect(round.withoutEffect).toMatchObject([
    { repeated: true, reply: { invoice: expect.any(String) } },
    { repeated: false, refusal: 'id-reused' },
    { repeated: true, reply: null },
    { repeated: false, refusal: 'row-exists' },
    { repeated: false, refusal: 'sold-out' },
  ]);
  expect(round.between).toEqual(round.before);
  expect(round.after.counters).toEqual([104 - 2 * number, 1, 1_250 + 250 * number, 800]);
}

const verdictOf = async (line: string): Promise<unknown> => {
  const answer = await ask(line);
  return dataOf(answer)?.verdict ?? codeOf(answer);
};
const audit = (flags: string) => verdictOf(`table audit shop ${flags} ${trust} --api {api}`);

test('finds the ticket of the interrupted call', () => {
  expect(dataOf(is.interrupted!)).toMatchObject({ ...dataOf(was.interrupted!), repeated: true });
});

test('keeps the motion that has passed, and counts the votes for the open one', () => {
  expect(dataOf(is.lastVote!)).toMatchObject({ number: 2, passed: true });
  expect(dataOf(is.limits!)).toMatchObject({ leastFee: '2', tableBytes: 1e12 });
});

test('proves who computed each part of the split group', () => {
  const lanes = dataOf(is.lanes!);
  expect(lanes).toHaveProperty('split.jobs.0.lanes.1');
  expect(changed(dataOf(was.lanes!), lanes)).toEqual([]);
});

test('finds the migration unfinished, and reads an old row in its new form', async () => {
  expect(dataOf(is.plan!)).toMatchObject({ isInstalled: false, steps: dataOf(was.plan!).steps });
  expect(dataOf(is.oldRow!).value).toEqual({ email: 'ama@example.org', town: 'Accra' });
  expect(dataOf(is.query!).value).toEqual({ email: 'ama@example.org', city: 'Accra' });
  const byCity = (await openShop()).$rows.customers.list('byCity', { group: 'Accra' });
  await expect(byCity).rejects.toMatchObject({ refusal: 'index-incomplete' });
});

test('the back end continues with the installed program, and no retry runs again', async () =>
  expectRound(await openShop(), 0));

test('a stored module passes `verify` and the audit, and its source folder cannot tell', async () => {
  const since = `--since ${answers.splitVersion + 1}`;
  for (const [line, module, folder] of [
    ['verify lines.receipt', 'lines.wasm', 'projects/lines'],
    [`table audit shop ${since} --api {api}`, 'second.wasm', 'projects/shop'],
  ]) {
    expect(await verdictOf(`${line} --program ${module} ${trust}`)).toBe('verified');
    const rebuilt = dataOf(await ask(`${line} --program ${folder} ${trust}`));
    expect(rebuilt).toMatchObject({ verdict: 'cannot-tell', code: 'AUDIT_OTHER_BUILD' });
    expect(JSON.stringify(rebuilt), 'the release to try').toMatch(/(release|Anwansi) 0\.8/);
  }
  expect(await audit(`${since} --program first.wasm`)).toBe('refuted');
});

test('the unchanged project deploys over its own table, and keeps everything', async () => {
  const deploy = 'table deploy shop --program projects/shop --api {api}';
  expect(await run(deploy)).toMatchObject({ isInstalled: true });
  expect(await run(`${deploy} --dry-run`)).toMatchObject({ isInstalled: false, steps: [] });
  expect((await run(was.oldRow!.words)).value).toEqual(dataOf(was.query!).value);
  const shop = await openShop();
  const { rows } = await shop.$rows.customers.list('byCity', { group: 'Accra' });
  expect(rows.map(({ id }) => id)).toEqual(['ama', 'mei', 'round-0']);
  await expectRound(shop, 1);
});

test('the saved audit continues through all three programs', async () => {
  const released = '--program first.wasm --program second.wasm';
  expect(await audit(`--since 0 ${released}`)).toBe('refuted');
  expect(await audit(`--save shop.audit ${released} --program projects/shop`)).toBe('verified');
});

test('the mirror continues, and proves released versions and the latest one', async () => {
  const { version, callsSince } = await run('table mirror shop shop.db --once --api {api}');
  expect(callsSince).toBe(Number(dataOf(history.at(-1)!).version) + 1);
  const proved = await ask(
    `table prove shop --at ${version} --position 1.1 --mirror shop.db ${trust}`,
  );
  expect(dataOf(proved)).toMatchObject({ version, order: 1 });
  for (const read of history) expect(changed(read, await ask(read.words))).toEqual([]);
  const readAt = (at: number) =>
    ask(`table get shop customers:ama --mirror shop.db --at ${at} ${trust}`);
  expect(dataOf(await readAt(Number(version))).value).toEqual(dataOf(was.query!).value);
  expect(codeOf(await readAt(Number(version) + 1))).toBe('TABLE_VERSION_UNKNOWN');
});

test('the `--since` file continues after its project is built again', async () => {
  // A data set records the absolute paths and modification times of its files.
  const file = path('home/anwansi/data-sets/logs/set.json');
  const text = readFileSync(file, 'utf8');
  writeFileSync(file, text.replaceAll(JSON.parse(text).source, path('logs')));
  writeFileSync(path('logs/tuesday.log'), 'host - - [day zone] "GET / HTTP/1.1" 500 3\n');
  await run('data update logs');
  await run('program build projects/lines');
  const continued = await run('run projects/lines --data logs --since logs.receipts --api {api}');
  const { jobs, result } = continued as { jobs: string[]; result: { text: string } };
  expect([jobs.length, JSON.parse(result.text)]).toEqual([1, { 200: 2, 404: 1, 500: 1 }]);
  const stored = `verify logs.receipts --data logs --program lines.wasm ${trust}`;
  expect(await verdictOf(stored)).toBe('verified');
});
