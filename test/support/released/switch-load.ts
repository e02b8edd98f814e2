/** Keeps jobs and bulk batches running while a network switches its rules, and checks their results. */
import { expect, onTestFinished } from 'vitest';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { wait } from '../../../node/base/async.ts';
import { run, verify } from '../../../node/client/index.ts';
import { unhex } from '../../../protocol/bytes.ts';
import { signedMessage } from '../../../protocol/crypto/signature.ts';
import { jobCodec } from '../../../protocol/job/job.ts';
import { parseReceipt } from '../../../protocol/receipt/job/receipt.ts';
import { all } from '../nodes/client-answers.ts';
import { founders } from '../nodes/consortium.ts';
import type { LedgerNetwork } from '../tables/ledger-network.ts';
import { until } from '../until.ts';

const savers = { count: 200, cents: 10_000 };
/** Bounds the loops of `repeat`. */
const repeatCountMax = 10_000;
const openJobCountMax = 12;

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

/** Keeps the table `savings`, of format 1, busy with bulk batches, each of which pays interest to every row. */
export async function payInterest(network: LedgerNetwork) {
  const tables = await network.tablesAt('c');
  const rows = Array.from({ length: savers.count }, (_, at) => ({
    key: `s${at}`,
    value: { cents: savers.cents },
  }));
  await tables.create('savings', { program: await buildExample('bank'), rows, tableFormat: 1 });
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
export async function countPrimes(network: LedgerNetwork) {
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

/** Switches to rules 8 while a table runs a transition. Returns that, and the height of the first new block. */
export async function switchRules(network: LedgerNetwork, table: string) {
  const node = network.client('a');
  const tables = await network.tablesAt('a');
  const endWatch = repeat(1, () => wait(50).then(() => tables.status(table)));
  let { height } = (await node.status()).final;
  for (const name of founders) await network.cli(name, 'node rules --ready 8');
  await until('the rules change', async () => (await node.status()).rules === 8, 300_000);
  const views = await endWatch();
  while ((await node.header(height)).version === 7) height++;
  const { run, transitions } = views.findLast((view) => view.height < height)!;
  expect(run, `${table} runs a transition before the switch`).not.toBeNull();
  await until('it ends', async () => (await tables.status(table)).transitions > transitions);
  return { height, transition: (await tables.receipt(table, transitions)).transition };
}
