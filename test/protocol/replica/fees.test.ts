// Goal: a higher fee is served first, and gets into a pool that others have filled.
// Method: fill a pool with cheap jobs, and distinguish jobs only by their fees.
import { expect, test } from 'vitest';
import { genesisChain } from '../../../protocol/ledger/chain.ts';
import { offeredItems } from '../../../protocol/replica/block-content.ts';
import {
  emptyPool,
  insertJob,
  type Pool,
  pooledJobCountMax,
} from '../../../protocol/replica/mempool.ts';
import { simulatedJob, simulatedNetwork } from '../../simulation/network.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine('replica', linesElsewhere('replica', [[79, 79]]));

const network = simulatedNetwork(4, 1);
const chain = genesisChain(network.rules);
let nonce = 0n;
const job = (fee: bigint, submitter: number) =>
  simulatedJob(network, chain.header, { fee, nonce: nonce++ }, submitter);

const offered = (pool: Pool): readonly bigint[] =>
  offeredItems(pool, chain).flatMap((item) => (item.kind === 'job' ? [item.signed.job.fee] : []));

test('the highest fee is offered first, and the oldest job wins a tie', () => {
  const pool = emptyPool();
  const jobs = [2n, 1n, 3n, 2n].map((fee, at) => job(fee, at));
  for (const signed of jobs) insertJob(pool, signed, false);
  expect(offered(pool)).toEqual([3n, 2n, 2n, 1n]);
  const [, first, second] = offeredItems(pool, chain);
  expect([first, second]).toMatchObject([{ signed: jobs[0] }, { signed: jobs[3] }]);
});

test('a full pool evicts for a higher fee but not an equal one, and keeps its own jobs', () => {
  const pool = emptyPool();
  for (let at = 0; at < pooledJobCountMax; at++)
    expect(insertJob(pool, job(at === 7 ? 1n : 2n, at), at === 7)).toBe('new');
  expect(insertJob(pool, job(2n, 90_000), false)).toBe('full');
  expect(insertJob(pool, job(3n, 90_001), false)).toBe('new');
  expect(pool.jobs.size).toBe(pooledJobCountMax);
  const fees = [...pool.jobs.values()].map(({ signed }) => signed.job.fee);
  expect(fees.filter((fee) => fee === 1n)).toHaveLength(1);
  expect(offered(pool)[0]).toBe(3n);
});
