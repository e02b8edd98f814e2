// Goal: the validators of release 0.5.0 are upgraded one at a time while payments continue. One of them can
// return to that release. Or the network switches to rules 6 with jobs, a group and a bulk batch under way,
// and converts its tables while a mirror follows. Nothing is lost or repeated.
// Method: four validator processes. Afterward, compare the tables and the mirror with what was sent, and
// the validators' databases with each other. ROWS sets the size of the table that is converted.
import { expect, onTestFinished, test } from 'vitest';
import { buildExample } from '../../node/authoring/load-program.ts';
import { wait } from '../../node/base/async.ts';
import { run, verify } from '../../node/client/index.ts';
import { unhex } from '../../protocol/bytes.ts';
import { signedMessage } from '../../protocol/crypto/signature.ts';
import { jobCodec } from '../../protocol/job/job.ts';
import { parseReceipt } from '../../protocol/receipt/job/receipt.ts';
import { isLong, rounds } from '../support/effort.ts';
import { all } from '../support/nodes/client-answers.ts';
import { founders } from '../support/nodes/consortium.ts';
import { hasCommit } from '../support/released/commit-sources.ts';
import { commit, startReleasedLedger } from '../support/released/ledger-of-release.ts';
import { type LedgerNetwork, table, timed } from '../support/tables/ledger-network.ts';
import { until } from '../support/until.ts';

const rowCount = Number(process.env.ROWS ?? rounds(1_000_000, 20_000));
const savers = { count: 200, cents: 10_000 };
/** Bounds the loops of `repeat`. */
const repeatCountMax = 10_000;
const openJobCountMax = 12;

// A shallow clone lacks the release.
const withRelease = test.skipIf(!hasCommit(commit));

withRelease('payments continue through upgrades and downgrades', async () => {
  // This table is large enough to be stored as differences.
  const { install, expectEveryPayment } = await startReleasedLedger(20_000);
  for (const name of founders) await install(name, 'current');
  // Each installation takes most of a minute.
  if (isLong) for (const release of ['old', 'current'] as const) await install('d', release);
  await install('d', 'old', { losesStore: true });
  await install('d', 'current');
  await expectEveryPayment();
});

/** Runs `act` in concurrent loops, until the returned function is called. That resolves to all results. */
function repeat<T>(loopCount: number, act: () => Promise<T>): () => Promise<readonly T[]> {
  const results: T[] = [];
  let isOver = false;
  const loop = async (): Promise<void> => {
    while (!isOver && results.length < repeatCountMax) results.push(await act());
  };
  const ended = Promise.all(Array.from({ length: loopCount }, loop));
  ended.catch(() => undefined);
  onTestFinished(() => void (isOver = true));
  return () => {
    isOver = true;
    return ended.then(() => results);
  };
}

/** Keeps a second table busy with bulk batches, each of which pays interest to every row. */
async function payInterest(network: LedgerNetwork) {
  const tables = await network.tablesAt('c');
  const rows = Array.from({ length: savers.count }, (_, at) => ({
    key: `s${at}`,
    value: { cents: savers.cents },
  }));
  await tables.create('savings', { program: await buildExample('bank'), rows });
  const limits = { fuel: 10_000_000n, budget: 1_000_000n };
  const end = repeat(3, () => tables.apply('savings', { each: { kind: 'interest' }, ...limits }));
  return async (): Promise<void> => {
    const batches = await end();
    const cents = batches.reduce((sum) => sum + Math.floor(sum / 100), savers.cents);
    const found = await all(await tables.rows('savings'));
    expect(found.map(({ value }) => value)).toEqual(rows.map(() => ({ cents })));
    console.log(`${batches.length} bulk batches are checked`);
  };
}

/**
 * Submits a job after each block. A job takes several blocks, so some are always open. The returned function
 * checks that all have settled, and verifies the results of those that were open at the switch.
 */
async function countPrimes(network: LedgerNetwork) {
  const account = network.accountAt('d');
  const { node, keys, trust } = account;
  const first = await run('primes', { ...account, params: { from: 0, to: 1_000 }, subtasks: 1 });
  const template = parseReceipt(first.receipt).job.job;
  let anchorHeight = 0;
  const sent: string[] = [];
  const settles = (id: string) =>
    expect.poll(() => node.job(id), { timeout: 150_000 }).toMatchObject({ state: 'settled' });
  const end = repeat(1, async () => {
    // On a slow computer, the jobs would otherwise pile up.
    if (sent.length >= openJobCountMax) await settles(sent.at(-openJobCountMax)!);
    await until('a block', async () => (await node.status()).final.height > anchorHeight);
    const { height, hash, timeMs } = (await node.status()).final;
    anchorHeight = height;
    const anchor = { anchorHeight, anchorHash: unhex(hash)!, includeByMs: timeMs + 60_000 };
    const job = { ...template, ...anchor, nonce: BigInt(height) };
    const signature = keys.sign(signedMessage('job', job.network, jobCodec.encode(job)));
    sent.push((await node.submit({ job, signature })).id);
  });
  return async (switchHeight: number): Promise<void> => {
    await end();
    let openCount = 0;
    for (const id of sent) {
      await settles(id);
      const { includedHeight, endedHeight } = await node.job(id);
      if (includedHeight! >= switchHeight || endedHeight! < switchHeight) continue;
      openCount++;
      expect((await verify(await node.receipt(id), { trust })).verdict).toBe('verified');
      expect(await node.result(id)).toEqual(first.result);
    }
    console.log(`${sent.length} jobs have settled, of which ${openCount} were open at the switch`);
    expect(openCount).toBeGreaterThan(0);
  };
}

/** Switches the rules. Returns the height of the first new block, and what each table ran before it. */
async function switchRules(network: LedgerNetwork, names: readonly string[]) {
  const node = network.client('a');
  const tables = await network.tablesAt('a');
  const watchers = names.map((name) => repeat(1, () => wait(50).then(() => tables.status(name))));
  let { height } = (await node.status()).final;
  for (const name of founders) await network.cli(name, 'node rules --ready 6');
  await until('the rules change', async () => (await node.status()).rules === 6, 300_000);
  const views = await Promise.all(watchers.map((end) => end()));
  while ((await node.header(height)).version === 5) height++;
  const running = views.map(async (seen, at) => {
    const { run, transitions } = seen.findLast((view) => view.height < height)!;
    expect(run, `${names[at]} runs a transition before the switch`).not.toBeNull();
    await until('it ends', async () => (await tables.status(names[at]!)).transitions > transitions);
    return (await tables.receipt(names[at]!, transitions)).transition;
  });
  return { height, transitions: await Promise.all(running) };
}

withRelease('an upgraded network switches under load, and converts its tables', async () => {
  const ledger = await startReleasedLedger(rowCount, '--epoch 20s');
  const { network, stream } = ledger;
  for (const name of founders) await ledger.install(name, 'current');
  await ledger.awaitMirror();

  const expectInterest = await payInterest(network);
  const expectJobs = await countPrimes(network);
  const { height, transitions } = await timed('the rules change', () =>
    switchRules(network, [table, 'savings']),
  );
  await expectJobs(height);
  const across = { endedHeight: expect.toSatisfy((at) => at >= height), failure: null };
  expect(transitions).toMatchObject([
    { ...across, group: true },
    { ...across, each: '{"kind":"interest"}' },
  ]);

  await timed('payments continue under rules 6', () => stream.progress(100));
  for (const name of ['savings', table]) {
    const convert = `table convert ${name} --key-file jobs.key --trust trust.json`;
    await timed(`${name} is converted`, () => network.cli('a', convert));
    expect(await (await network.tablesAt('b')).status(name)).toMatchObject({ tableFormat: 2 });
  }
  await timed('payments continue in format 2', () => stream.progress(300));
  await ledger.expectStatement('b');
  await expectInterest();
  await ledger.expectEveryPayment();
});
