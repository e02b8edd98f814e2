// Goal: a submitted job is listed once, whenever it is ordered, even in the same millisecond.
// Method: the rows of a submission and of a block with the same job, at different time offsets.
import { expect, test } from 'vitest';
import {
  orderedChanges,
  readJobs,
  submissionChanges,
} from '../../../../node/validator/storage/chain/jobs.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { jobId } from '../../../../protocol/job/job.ts';
import { type BlockItem, blockItemCodec } from '../../../../protocol/ledger/block.ts';
import { fakeWorld, smallProgram } from '../../../support/ledger/world.ts';
import { openMemoryStore } from '../../../support/storage/memory-store.ts';

test.each([-1, 0, 1])('a job ordered %i ms after its submission is listed once', async (after) => {
  const world = fakeWorld(4, 3);
  const signed = world.job(smallProgram);
  const item: BlockItem = { kind: 'job', signed };
  const { header } = world.tip;
  const at = 1_000_000;
  const block = { header: { ...header, timeMs: at + after }, items: [blockItemCodec.encode(item)] };
  const store = openMemoryStore();
  const rows = submissionChanges({ signed, state: 'pending', at });
  const ordered = orderedChanges([{ ...block, signature: new Uint8Array(64) }]);
  await store.batch([...rows, ...ordered], { durable: false });
  const page = await readJobs(store, null, 10);
  expect(page).toEqual({ ids: [jobId(signed.job)], next: null });
  // Pages of one row each give the same result.
  const seen: string[] = [];
  for (let cursor: string | null = null; ; ) {
    const { ids, next } = await readJobs(store, cursor, 1);
    seen.push(...ids.map(hex));
    if (next === null) break;
    cursor = next;
  }
  expect(seen).toEqual([hex(jobId(signed.job))]);
});
