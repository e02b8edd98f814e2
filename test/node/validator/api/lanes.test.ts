// Goal: the API lists the lanes of a running job and what their validators have done.
// Method: run a job on a bare ledger, and ask a node that has each of its states.
import { expect, test } from 'vitest';
import type { JobLanesView } from '../../../../node/api-schema/lane-views.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { jobId } from '../../../../protocol/job/job.ts';
import { fakeWorld, smallProgram } from '../../../support/ledger/world.ts';
import { ask, testApi } from '../../../support/nodes/api.ts';
import { viewNode } from '../../../support/nodes/view-node.ts';

test('shows each lane from its draw to the end of its job', async () => {
  const world = fakeWorld(4);
  const signed = world.job(smallProgram, { input: { kind: 'generated', items: 8 }, subtasks: 2 });
  const id = jobId(signed.job);
  const lanes = async (): Promise<readonly unknown[]> => {
    const node = {
      ...viewNode({ rules: world.rules, chain: world.tip }),
      tableJob: async () => null,
    };
    const response = await ask(testApi({ node } as never).app, `/v1/jobs/${hex(id)}/lanes`);
    const view = (await response.json()) as JobLanesView;
    return view.lanes.map(({ result, drawn }) => [
      result !== null,
      ...drawn.map(({ status }) => status),
    ]);
  };
  const answer = (lane: number, kind?: string): void => {
    const due = world
      .due()
      .filter(
        ({ statement }) => statement.lane === lane && (kind ?? statement.kind) === statement.kind,
      );
    world.block(due.map((said) => ({ kind: 'statement', signed: said })));
  };
  const working = [false, 'working', 'working'];
  world.block([{ kind: 'job', signed }]);
  expect(await lanes()).toEqual([]);
  world.block();
  expect(await lanes()).toEqual([working, working]);
  answer(0, 'commit');
  expect(await lanes()).toEqual([[false, 'answered', 'answered'], working]);
  for (let block = 0; block < 3; block++) answer(0);
  expect(await lanes()).toEqual([[true, 'agreed', 'agreed'], working]);
  for (let block = 0; block < 4; block++) answer(1);
  expect(world.record(id)!.state).toBe('settled');
  expect(await lanes()).toEqual([]);
});
