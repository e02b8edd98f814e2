// Goal: a job that its node could not broadcast is resubmitted once and settles.
// Method: four real nodes, with the submitter's node disconnected while the clock jumps past the job's deadline.
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { loadProgram } from '../../../../node/authoring/load-program.ts';
import { nativeKeys } from '../../../../node/base/crypto.ts';
import { followJob, submitRenewing } from '../../../../node/client/jobs/follow.ts';
import { remoteGateway } from '../../../../node/client/jobs/gateway.ts';
import { type PreparedJob, prepareJob, renewJob } from '../../../../node/client/jobs/prepare.ts';
import { localNode } from '../../../../node/embedded/local-node.ts';
import { folderFiles } from '../../../../node/program/files.ts';
import { jobView } from '../../../../node/validator/api/job-view.ts';
import { blobDirectoryOf } from '../../../../node/validator/runtime/resources.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { devAccountSeed } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { createMachines } from '../../../support/nodes/in-process.ts';
import { until } from '../../../support/until.ts';

const keys = nativeKeys(devAccountSeed(0));

describe('with a disconnected node', async () => {
  let cut = false;
  const linked = (a: string, b: string): boolean => !cut || (a !== 'seat 0' && b !== 'seat 0');
  const machines = await createMachines(4, { faults: { linked } });
  afterAll(() => machines.remove());

  test('a job that its node could not broadcast settles under a new id', async () => {
    const nodes = await machines.start([0, 1, 2, 3]);
    const [node, other] = nodes as [(typeof nodes)[number], (typeof nodes)[number]];
    await until('a block is final', () => node.state().final.header.height > 0);
    const program = await loadProgram('primes', (path) => path);
    const request = {
      ...{ program, parameters: '{"from":0,"to":1000}', input: null, subtasks: null },
      ...{ lossExponent: 9, adversary: 'max' as const, fee: 1n },
    };
    const signal = AbortSignal.timeout(100_000);
    const { executor, root } = machines;
    // The sandbox can only read the blob directory.
    const files = folderFiles(blobDirectoryOf(machines.directoryOf(0)));
    const client = localNode({ nodes, executor, scratch: root }).node;
    const gateway = await remoteGateway(client, { files, signal });
    const submitter = { gateway, executor, files, keys };
    const first = await prepareJob(request, submitter, signal);
    cut = true;
    // The disconnected node cannot extend the chain by itself, so the jobs it receives stay pending.
    const anchored = await renewJob(first, gateway, keys, signal);
    const prepared = { ...anchored, renewals: 0 };
    const renewals: string[] = [];
    const options = {
      ...{ gateway, keys, signal, show: () => undefined, pulseMs: 100 },
      renewing: (one: { before: PreparedJob; prepared: PreparedJob }) =>
        void renewals.push(hex(one.before.id), hex(one.prepared.id)),
    };
    expect(hex((await submitRenewing(prepared, options)).id)).toBe(hex(prepared.id));
    const following = followJob({ ...options, prepared, renewal: options });
    following.catch(() => undefined);
    const { now } = Date;
    const later = vi.spyOn(Date, 'now').mockImplementation(() => now() + 300_000);
    onTestFinished(() => later.mockRestore());
    const { includeByMs } = prepared.signed.job;
    const timeOf = (of: typeof node): number => of.state().final.header.timeMs;
    await until('the others are past its time', () => timeOf(other) > includeByMs, 60_000);
    expect(renewals, 'it may still be ordered, as far as its node knows').toEqual([]);
    expect((await jobView(node, prepared.id))?.state).toBe('pending');
    cut = false;
    const ending = await following;
    expect(ending.record.state).toBe('settled');
    expect(renewals.slice(0, 2)).toEqual([hex(prepared.id), hex(ending.prepared.id)]);
    expect(ending.prepared.signed.job.includeByMs).toBeGreaterThan(includeByMs);
    // The node still knows the first job by its id, and why it ended.
    expect(await jobView(node, prepared.id)).toMatchObject({
      state: 'expired',
      includedHeight: null,
      reason: { code: 'NOT_INCLUDED' },
    });
  }, 120_000);
});
