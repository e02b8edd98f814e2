// Goal: run, verify and show also work under rules 2. A job without checks says so, and its receipt is
// not reported as verified.
// Method: run the commands as a user would, on one network of four real nodes.

import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runOn } from '../../../node/cli/job/run.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { jobView } from '../../../node/validator/api/job-view.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';
import { until } from '../../support/until.ts';

const place = newPlace();
let shared: TestNetwork;

beforeAll(async () => {
  shared = await startTestNetwork({ rules: 2, nonce: sha256(utf8('rules 2')) });
});

afterAll(async () => {
  await shared?.stop();
  place.remove();
});

const words = (...more: string[]) =>
  runWords([runOn(async () => shared), verify], more, {
    directory: place.directory,
    environment: { ANWANSI_DATA_DIR: join(place.directory, 'data') },
  });
const primes = ['run', 'primes', '--params', '{"from":0,"to":100}', '--json'];

test('a job settles, its receipt verifies, and the node reports it', async () => {
  const ran = await words(...primes, '--receipt', 'a.receipt');
  expect(ran.exitCode, ran.err).toBe(0);
  expect(ran.document.data).toMatchObject({ state: 'settled' });
  const verified = await words('verify', 'a.receipt', '--trust', 'dev');
  expect([verified.exitCode, verified.out + verified.err]).toEqual([
    0,
    expect.stringMatching(/^VERIFIED /m),
  ]);
  const [node] = shared.nodes;
  const { ids } = await node!.jobs(null, 9);
  expect(await jobView(node!, ids[0]!)).toMatchObject({ state: 'settled', provisional: null });
  await until('a seat has recorded its duty', async () => {
    const duties = await Promise.all(shared.nodes.map((one) => one.duties(null, 9)));
    return duties.some(({ data }) => data.some(({ state }) => state === 'counted'));
  });
});

test('with --loss none, the command warns and the receipt does not verify', async () => {
  const ran = await words(...primes, '--receipt', 'b.receipt', '--loss', 'none');
  expect(ran.exitCode, ran.err).toBe(0);
  expect(ran.err).toContain('nothing is checked');
  expect(ran.err).not.toContain('verified');
  const read = await words('verify', 'b.receipt', '--trust', 'dev');
  expect(read.exitCode).not.toBe(0);
  expect(read.out + read.err).toMatch(/CANNOT TELL/);
  expect(read.out + read.err).toContain('tier none');
});

test.each([
  ['1', 3],
  ['16', 4],
])('with --spare %s a lane has %i seats', async (spare, perLane) => {
  const ran = await words(...primes, '--receipt', 'c.receipt', '--spare', spare);
  expect(ran.exitCode, ran.err).toBe(0);
  expect(ran.document.data.loss).toMatchObject({
    perLane,
    condition: 'more than 1 of 4 collude',
  });
});
