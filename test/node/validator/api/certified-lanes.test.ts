// Goal: the API says whom an open certificate lane waits for, although the chain names no seat yet.
// Method: a stub node shows a bare ledger whose seats are silent. The lane's order is the oracle.
import { expect, test } from 'vitest';
import type { JobView } from '../../../../node/api-schema/schemas.ts';
import type { Executor } from '../../../../node/base/interfaces.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { scriptedLanes } from '../../../support/ledger/certified-seats.ts';
import { ask, testApi } from '../../../support/nodes/api.ts';
import { viewNode } from '../../../support/nodes/view-node.ts';
import { TableWorld } from '../../../support/tables/world.ts';

test('an open lane lists the first validators of its draw', async () => {
  const world = new TableWorld(4, 1, { version: 7 });
  const table = world.create({ separator: '/' });
  for (const seat of world.rules.seats.keys()) world.roles.set(seat, 'silent');
  world.step([0, world.order(table, [['a', 'x']], { fuelMax: 2n ** 20n, entry: 'transact' })]);
  world.step();
  const { job, order } = scriptedLanes(world)[0]!.rules;
  const first = order.slice(0, 2);
  const node = {
    ...viewNode({ rules: world.rules, chain: world.tip }),
    tableJob: async () => null,
  };
  const { app } = testApi({ node, executor: {} as Executor, scratch: '' });
  const get = async (path: string) => (await ask(app, `/v1/jobs/${hex(job)}${path}`)).json();

  expect(await get('/lanes')).toMatchObject({
    state: 'running',
    lanes: [{ result: null, drawn: first.map((validator) => ({ validator, status: 'working' })) }],
  });
  expect(((await get('')) as JobView).awaits).toContain(
    `Awaits votes of seats ${first.toSorted().join(', ')} (or of others that take over) in lane 0`,
  );
});
