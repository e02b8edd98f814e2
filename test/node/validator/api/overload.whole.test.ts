// Goal: an overloaded node rejects only new work, and only from clients that retry by themselves.
// Requests from older clients are held instead, and no acknowledged job is lost.
// Method: four nodes that order nothing while their gossip is dropped, and in-process requests.
import { afterAll, expect, test } from 'vitest';
import { createClient } from '../../../../node/client/http/http.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { jobId, type SignedJob, signedJobCodec } from '../../../../protocol/job/job.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { ask, type Document, deviations, testApi } from '../../../support/nodes/api.ts';
import { createMachines, primesJob, signPrimes } from '../../../support/nodes/in-process.ts';
import { until } from '../../../support/until.ts';

let isCut = true;
const machines = await createMachines(4, { faults: { loses: () => isCut } });
afterAll(() => machines.remove());

test('new jobs wait until the backlog has drained', async () => {
  const node = (await machines.start([0, 1, 2, 3]))[0]!;
  const { app, events } = testApi({ node, executor: machines.executor, scratch: machines.root });
  const client = createClient({
    url: 'http://localhost',
    fetch: async (url, init) => app.request(url, init),
  });
  const { job: model } = await primesJob(machines, node, 100);
  const { final } = node.state();
  const signed = (timeMs = final.header.timeMs): SignedJob =>
    signPrimes({ ...model, items: 1, to: 100, anchor: { height: 0, hash: final.hash, timeMs } });
  const post = (one: SignedJob, headers: Record<string, string> = { prefer: 'wait=0' }) =>
    ask(app, '/v1/jobs', {
      method: 'POST',
      body: signedJobCodec.encode(one) as never,
      headers: { 'content-type': 'application/vnd.ipld.dag-cbor', ...headers },
    });
  const taken = Array.from({ length: 64 }, () => signed());
  await Promise.all(taken.map((one) => client.submit(one)));
  expect((await client.status()).backlogMs).toBe(2_000);

  const [refused, old, waiting] = [signed(), signed(), signed()];
  const answer = await post(refused, { prefer: 'wait=0', 'idempotency-key': 'a' });
  const document = (await (await ask(app, '/openapi.json')).json()) as Document;
  expect(await deviations(document, 'POST', '/v1/jobs', answer)).toEqual([]);
  expect([answer.status, answer.headers.get('retry-after')]).toEqual([503, '1']);
  expect(await answer.json()).toMatchObject({ code: 'API_OVERLOADED', retryable: true });
  expect(await node.submission(jobId(refused.job))).toBeNull();
  expect((await post(taken[0]!, { prefer: 'wait=0', 'idempotency-key': 'a' })).status).toBe(202);
  expect((await post(signed(final.header.timeMs - 60_000))).status, 'too late').toBe(422);

  const later = Promise.all([post(old, {}), client.submit(waiting)]);
  const refusals = () => events.filter((one) => 'code' in one && one.code === 'API_OVERLOADED');
  await until('the client asks again', () => refusals().length >= 3);
  expect(node.state().pool.jobs.size).toBe(64);
  isCut = false;
  const [held, accepted] = await later;
  expect([held.status, accepted.id]).toEqual([202, hex(jobId(waiting.job))]);
  const isOrdered = ({ job }: SignedJob) =>
    new StateCursor(node.state().final.map).usedNonce(job.submitter, job.nonce);
  await until('all are ordered', () => [...taken, old, waiting].every(isOrdered), 120_000);
});
