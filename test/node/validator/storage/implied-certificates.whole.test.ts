// Goal: nodes that have deleted implied certificates restart, and bring a new node up to date.
// Method: three of four nodes make a chain of rules 7. The fourth then starts with an empty store.
import { expect, onTestFinished, test } from 'vitest';
import type { AnwansiNode } from '../../../../node/validator/runtime/node.ts';
import { quickParameters } from '../../../../protocol/ledger/genesis.ts';
import { createMachines } from '../../../support/nodes/in-process.ts';
import { until } from '../../../support/until.ts';

const heightOf = (node: AnwansiNode): number => node.state().final.header.height;

test('a new node syncs from archives that lack most old certificates', async () => {
  const parameters = { ...quickParameters, stepMinMs: 10, heartbeatMs: 10, viewTimeoutMs: 100 };
  const machines = await createMachines(4, { changes: { version: 7, parameters } });
  onTestFinished(() => machines.remove());
  const [first] = await machines.start([0, 1, 2]);
  const isThinned = async (): Promise<boolean> => {
    const blocks = await Promise.all(Array.from({ length: 10 }, (_, at) => first!.block(at + 1)));
    return heightOf(first!) > 50 && blocks.every((block) => block?.certificate === null);
  };
  await until('the first ten certificates are deleted', isThinned);
  await machines.stop();
  const [archive, , , fresh] = await machines.start([0, 1, 2, 3]);
  const top = heightOf(first!);
  await until('the new node has caught up', async () => (await fresh!.block(top)) !== null);
  expect((await fresh!.block(5))!.block).toEqual((await archive!.block(5))!.block);
});
