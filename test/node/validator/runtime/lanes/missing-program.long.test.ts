// Goal: seats abstain from a job whose program no peer has, and the job ends with that reason.
// Method: four real nodes, and a job that names a program which was never stored anywhere.
import { afterAll, expect, test } from 'vitest';
import { jobView } from '../../../../../node/validator/api/job-view.ts';
import { jobId } from '../../../../../protocol/job/job.ts';
import { headerHash } from '../../../../../protocol/ledger/header.ts';
import { blobCid } from '../../../../../protocol/merkle/blob.ts';
import { createMachines, signPrimes } from '../../../../support/nodes/in-process.ts';
import { until } from '../../../../support/until.ts';

const machines = await createMachines(4);
afterAll(() => machines.remove());

test('a job whose program nobody has is voided as INPUT_UNAVAILABLE', async () => {
  const [node] = await machines.start([0, 1, 2, 3]);
  await until('a block is final', () => node!.state().final.header.height > 0);
  const { header } = node!.state().final;
  const anchor = { height: header.height, timeMs: header.timeMs, hash: headerHash(header) };
  const program = blobCid(Uint8Array.of(1, 2, 3));
  const signed = signPrimes({ network: node!.rules.network, program, items: 4, to: 10, anchor });
  await node!.submit(signed);
  const ended = async () => (await jobView(node!, jobId(signed.job)))?.endedHeight ?? null;
  await expect.poll(ended, { timeout: 90_000 }).not.toBeNull();
  expect(await jobView(node!, jobId(signed.job))).toMatchObject({
    state: 'voided',
    reason: { code: 'INPUT_UNAVAILABLE' },
  });
}, 120_000);
