// Goal: a node that skipped blocks never says that a job did not run, and its clients never assume so.
// Method: the real API and client over a stub node, with a whole and with a partial history.
import { expect, test, vi } from 'vitest';
import { findJob } from '../../../../node/cli/job/find-job.ts';
import { createClient } from '../../../../node/client/http/http.ts';
import { remoteGateway } from '../../../../node/client/jobs/gateway.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { jobId } from '../../../../protocol/job/job.ts';
import { fakeWorld, smallProgram } from '../../../support/ledger/world.ts';
import { testApi } from '../../../support/nodes/api.ts';
import { viewNode } from '../../../support/nodes/view-node.ts';

const signal = new AbortController().signal;
const notKept = { code: 'HISTORY_NOT_KEPT' };
const world = fakeWorld(4, 1);
world.block();
const signed = world.job(smallProgram, { input: { kind: 'generated', items: 8 }, subtasks: 3 });
while (world.tip.header.timeMs <= signed.job.includeByMs) world.block([], { stepMs: 4_000 });

function nodeFrom(historyStart: number) {
  const submissions = [{ signed, state: 'pending' }] as never;
  const stub = viewNode({ rules: world.rules, chain: world.tip, submissions });
  const cancel = vi.fn(async () => 'cancelled' as const);
  const node = { ...stub, cancel, history: { ...stub.history, start: () => historyStart } };
  const { app } = testApi({ node } as never);
  const client = createClient({
    url: 'http://localhost',
    fetch: async (url, init) => app.request(url, init),
  });
  return { cancel, client: { ...client, jobs: async () => ({ data: [], next: null }) } };
}
const whole = nodeFrom(1);
const partial = nodeFrom(world.tip.header.height);

test('a job that may have run in skipped blocks is not recorded as cancelled', async () => {
  const id = hex(jobId(signed.job));
  await expect(partial.client.cancel(id)).rejects.toMatchObject(notKept);
  expect(partial.cancel).not.toHaveBeenCalled();
  await whole.client.cancel(id);
  expect(whole.cancel).toHaveBeenCalledOnce();
});

test('only a node with the whole history can tell a submitter that a job is unknown', async () => {
  const look = async ({ client }: typeof whole) =>
    (await remoteGateway(client, { signal } as never)).look(new Uint8Array(32), signal);
  expect(await look(whole)).toBeNull();
  await expect(look(partial)).rejects.toMatchObject(notKept);
});

test('a search by prefix says when the history is partial', async () => {
  await expect(findJob(whole.client, 'ab', signal)).rejects.toMatchObject({
    code: 'JOB_NOT_FOUND',
  });
  await expect(findJob(partial.client, 'ab', signal)).rejects.toMatchObject(notKept);
});
