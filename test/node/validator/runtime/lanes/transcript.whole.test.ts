// Goal: a validator commits to a transcript under rules 1, whose seats may have to open it, and hashes none
// under later rules.
// Method: run a job on an embedded network, and observe which lines of the specification its nodes reach.
import { expect, onTestFinished, test } from 'vitest';
import { observeMarks } from '../../../../../protocol/assert.ts';
import { jobId } from '../../../../../protocol/job/job.ts';
import { StateCursor } from '../../../../../protocol/ledger/state.ts';
import { primesJob } from '../../../../support/nodes/in-process.ts';
import { startTestNetwork } from '../../../../support/nodes/test-network.ts';
import { until } from '../../../../support/until.ts';

/** These lines hash a leaf of tree A, a leaf of tree B and the transcript. */
const transcriptLines = ['N12', 'N15', 'N18'];

test.each([
  { rules: 1, expected: transcriptLines },
  { rules: 2, expected: [] },
  { rules: 6, expected: [] },
])('a job under rules $rules settles and reaches $expected', async ({ rules, expected }) => {
  const network = await startTestNetwork({ rules });
  onTestFinished(network.stop);
  const reached = new Set<string>();
  observeMarks((line) => reached.add(line));
  onTestFinished(() => observeMarks(null));
  const node = network.nodes[0]!;
  const signed = await primesJob(network, node);
  expect(await node.submit(signed)).toMatchObject({ verdict: 'accept' });
  const record = () => new StateCursor(node.state().final.map).job(jobId(signed.job));
  await until('the job ends', () => record()?.ended != null);
  expect(record()!.state).toBe('settled');
  expect(transcriptLines.filter((line) => reached.has(line))).toEqual(expected);
});
