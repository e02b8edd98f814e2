// Goal: the cost of one page does not depend on the length of the list.
// Method: run the real routes over indexes that repeat one real entry 10,000 times, and count the reads.
import { expect, test } from 'vitest';
import { serialOf } from '../../../../node/program/machine.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { builtIn, logging, MachineWorld } from '../../../support/machines/world.ts';
import { ask, testApi } from '../../../support/nodes/api.ts';
import { viewNode } from '../../../support/nodes/view-node.ts';
import { TableWorld } from '../../../support/tables/world.ts';

const tableWorld = new TableWorld();
const table = hex(tableWorld.create());
const world = new MachineWorld();
const machine = hex(world.create(logging).owner.to);
world.call(builtIn('clock'), 'unknown method');
const account = hex(world.address(0));
const { key } = world.entries(world.address(0)).find(({ envelope }) => envelope !== null)!;

test.each([
  'tables',
  'machines',
  `machines/${machine}/holders`,
  `accounts/${account}/entries`,
  `accounts/${account}/inbox`,
])('list %# reads only one entry more than the page size', async (path) => {
  let reads = 0;
  const repeating = <T>(member: T) =>
    function* (): Generator<T> {
      while (reads < 10_000) {
        reads++;
        yield member;
      }
    };
  const node = {
    ...viewNode({ rules: tableWorld.rules, chain: tableWorld.tip }),
    tables: { addresses: repeating(table), eviction: () => null },
    machines: {
      store: () => world.store,
      timeMs: () => 0,
      addresses: repeating(machine),
      holders: repeating(account + key),
      keys: repeating(key),
      received: repeating(serialOf(key)),
    },
  };
  const response = await ask(testApi({ node } as never).app, `/v1/${path}?limit=3`);
  expect(await response.json()).toMatchObject({ data: { length: 3 }, next: expect.any(String) });
  expect(reads).toBe(4);
});
