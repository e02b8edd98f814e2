// Goal: the commands and the explorer draw the parts of a heavy group, and the API copes with its lanes.
// Method: four validators under rules 7 run groups of slow transactions, a few of which share a row.
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { nativeKeys } from '../../../node/base/crypto.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { transact } from '../../../node/client/accounts/transaction.ts';
import { createClient, openTables } from '../../../node/client/index.ts';
import type { TransitionSplit } from '../../../node/client/split/shapes.ts';
import { transitionSplit } from '../../../node/client/split/transition.ts';
import type { TableSession } from '../../../node/client/tables/session.ts';
import { openSession } from '../../../node/client/tables/tables.ts';
import { links } from '../../../pages/explorer/links.ts';
import type { LimitChange } from '../../../protocol/account/limit-change.ts';
import { unhex } from '../../../protocol/bytes.ts';
import { devSeatSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { chromiumPath, startChromium } from '../../fixtures/browser/chromium.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { buildDefinition } from '../../support/definition/model.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';
import { expectAccessible } from '../../support/pages/accessibility.ts';
import { until } from '../../support/until.ts';

const shelf = '<b>\u202e';
let network: TestNetwork;
let session: TableSession;
let address: string;
let heavy: { readonly number: number; readonly version: number; readonly split: TransitionSplit };

const run = (line: string) =>
  runWords(
    tableCommands,
    `table ${line} --api ${network.url} --data-dir ${network.scratch}`.split(' '),
  );

beforeAll(async () => {
  network = await startTestNetwork({ rules: 7 });
  const node = createClient({ url: network.url });
  const tables = await openTables({ node });
  ({ address } = await tables.create('stock', { program: await buildDefinition('stock.ts') }));
  session = await openSession({ node });
  const messages = Array.from({ length: 48 }, (_, at) => ({
    key: 'count',
    message: { input: at % 16 === 0 ? shelf : `shelf${at}` },
  }));
  // The first group creates a row that all calls read. The second has the profile by which the third is split.
  await tables.apply(address, { messages });
  await tables.apply(address, { messages });
  const { number, version } = await tables.apply(address, { messages });
  heavy = { number, version, split: await transitionSplit(session, unhex(address)!, number) };
});
afterAll(() => network.stop());

test('a heavy group has its parts, its signers and its conflicts', async () => {
  expect(heavy.split).toMatchObject({ verified: true, caveat: null });
  const profile = { calls: 48, conflicts: 2, keys: [{ key: `stock:${shelf}`, count: 2 }] };
  expect(heavy.split.jobs).toMatchObject([{ step: 'group', groupParts: 6, profile }]);
  const { err } = await run(`log stock --at ${heavy.version} -v`);
  expect(err).toMatch(/ run +A, C, E .*\n.* run, merge +B, D, F +\d, \d.*…/);
  expect(err).toContain('2 of 48 calls');
  expect(err).toContain('"stock:<b>\\u202e" (2)');
});

test('the parts are unknown without the log, and another log is refused', async () => {
  const splitWith = (batch: TableSession['ask']['batch']) =>
    transitionSplit({ ...session, ask: { ...session.ask, batch } }, unhex(address)!, heavy.number);
  const { jobs } = await splitWith((table) => session.ask.batch(table, 999));
  expect(jobs).toEqual([{ ...heavy.split.jobs[0], groupParts: undefined }]);
  await expect(
    splitWith((table, number) => session.ask.batch(table, number - 1)),
  ).rejects.toMatchObject({ code: 'TABLE_ANSWER_WRONG' });
});

test('the job of the group has a view, and no receipt', async () => {
  const job = `${network.url}/v1/jobs/${heavy.split.jobs[0]!.job}`;
  expect(await (await fetch(job)).json()).toMatchObject({ state: 'settled', provisional: null });
  expect(await (await fetch(`${job}/receipt`)).text()).toContain('RECEIPT_OF_MACHINE');
});

test('`table call -v` draws the group of its transaction, with or without an id', async () => {
  for (const words of ['ping', `ping --id a --created-ms ${Date.now()}`]) {
    const { out, err } = await run(`call stock ${words} -v`);
    expect([out, err]).toEqual(['"pong"\n', expect.stringMatching(/group +all.*on one lane/s)]);
  }
  expect((await run('call stock ping --json -v')).document.data.split.verified).toBe(true);
  expect((await run('call stock ping --json')).document.data).not.toHaveProperty('split');
});

// It needs Debian's chromium.
test.skipIf(chromiumPath === null)('the explorer draws the parts, and keys stay text', async () => {
  await until(
    'the page is built',
    async () => (await fetch(network.url, { headers: { accept: 'text/html' } })).ok,
  );
  const browser = await startChromium(chromiumPath!);
  onTestFinished(() => browser.close());
  const page = await browser.context.newPage();
  const card = page.getByRole('region', { name: 'Who computed it' });
  await page.goto(`${network.url}/${links.version(address, heavy.version)}`);
  await expect
    .poll(() => card.innerText(), { timeout: 100_000 })
    .toMatch(
      /Verified.*Lane 1\s+3 parts.*Lane 0\s+3 parts, and the merge.*2 of 48 calls.*stock:<b>/s,
    );
  expect(await card.innerText()).not.toContain('\u202e');
  await expectAccessible(page, 'split-group');

  // Motions need rules 7 too, so their card is checked on this network.
  const vote = (seat: number, number: number, change: LimitChange) =>
    transact({
      node: createClient({ url: network.url }),
      keys: nativeKeys(devSeatSeed(seat)),
      actions: [{ kind: 'motion', number, change }],
    });
  await Promise.all([0, 1, 2].map((seat) => vote(seat, 1, { kind: 'space', bytes: 2 ** 40 })));
  await vote(3, 2, { kind: 'fee', tokens: 2n });
  await page.getByRole('link', { name: 'Validators' }).click();
  await expect
    .poll(() => page.getByRole('region', { name: 'Limits' }).innerText(), { timeout: 100_000 })
    .toMatch(/1 TiB.*2\s+set the minimum fee to 2 tokens\s+not yet: 1 of 3.*1\s+raise the space/s);
  await expectAccessible(page, 'limits');
});
