// Goal: nodes and clients handle a job that was voided by a bug, even before it had a plan.
// Method: run an embedded network in which every draw, or every job end, fails an
// assertion.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { jobResult, jobShow, jobWatch } from '../../../node/cli/job/job.ts';
import { runOn } from '../../../node/cli/job/run.ts';
import { AssertionError, observeMarks } from '../../../protocol/assert.ts';
import { unhex, utf8 } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';

/** Long windows avoid a second wave on a busy computer. */
const parameters = { commitWindowMs: 30_000, revealWindowMs: 20_000 };
const place = newPlace();
let shared: TestNetwork;
const commands = [runOn(async () => shared), jobShow, jobWatch, jobResult];
const here = (...words: string[]) => runWords(commands, words, { directory: place.directory });
const run = () => here('run', 'primes', '--params', '{"from":0,"to":1000}', '--json');

beforeAll(async () => {
  const nonce = sha256(utf8('job-fault.test'));
  shared = await startTestNetwork({ nonce, parameters });
});
afterAll(async () => {
  await shared?.stop();
  place.remove();
});

test.each([
  ['its draw', 'L43', 0],
  ['its end', 'L46', 2],
])('a job is voided by a bug in %s', async (_, planted, dutyCount) => {
  observeMarks((line) => {
    if (line === planted) throw new AssertionError('planted');
  });
  const { document } = await run();
  expect(document).toMatchObject({ data: { state: 'voided' }, errors: [{ code: 'JOB_FAULT' }] });
  const { job } = document!.data as { job: string };
  for (const command of ['show', 'watch', 'result']) {
    const { out, err } = await here('job', command, job, '--api', shared.url);
    expect(out + err).toContain('JOB_FAULT');
  }
  const { nodes } = shared;
  await expect(nodes[0]!.receipt(unhex(job)!)).rejects.toThrow('the job is voided');
  const duties = async () =>
    (await Promise.all(nodes.map((node) => node.duties(null, 50))))
      .flatMap(({ data }) => data)
      .filter((duty) => duty.job === job && duty.why.includes('ran into a bug'));
  await expect.poll(duties, { timeout: 20_000 }).toHaveLength(dutyCount);
  expect((await nodes[0]!.dutySummary()).laterSlots).toBeGreaterThanOrEqual(0);
});

test('the network keeps running jobs afterward', async () => {
  observeMarks(null);
  expect((await run()).exitCode).toBe(0);
  expect(shared.nodes.map((node) => node.failure())).toEqual([null, null, null, null]);
});
