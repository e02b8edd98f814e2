// Goal: a running network switches from rules 6 to 8 in the middle of a transition, and then takes writes without
// waiting for a validator that is down.
// Method: run four nodes with real disks and sandboxes, and hold a round's program until the switch. The commit
// window is longer than the test, so no timeout replaces the stopped seat. Compare the root with that of a twin table.
import { expect, test } from 'vitest';
import type { Executor } from '../../../node/base/interfaces.ts';
import { memoryNetworks } from '../../../node/validator/network/memory.ts';
import type { NodeOptions } from '../../../node/validator/runtime/node.ts';
import { hex } from '../../../protocol/bytes.ts';
import type { EndedJob } from '../../../protocol/ledger/jobs/end.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import {
  accountsBatch,
  applyAt,
  changeTableAt,
  createTableAt,
  recordAt,
  tablesAt,
  transfersBatch,
  untilHeld,
} from '../../support/tables/owner.ts';
import { bank, seatsOf } from '../../support/tables/seats.ts';
import { until } from '../../support/until.ts';

const rows = 200;
const victim = 3;
/** The victim is among the first two seats of half of all lanes. */
const orderCountMax = 40;

test('a transition spans the switch from rules 6 to 8, and writes then pass over a stopped seat', async () => {
  const changes = { version: 6, epochMs: 3_000 };
  const { nodes, start, stop } = await seatsOf(4, changes, 600_000);
  const networks = memoryNetworks(4);
  const holdingRounds = (options: NodeOptions): NodeOptions => {
    const render: Executor['render'] = async (...call) => {
      for (const node of nodes) if (node.rules.version === 6) node.readyFor(8);
      await until('the rules have changed', () => nodes[0]!.rules.version === 8);
      return options.executor.render(...call);
    };
    const network = networks[options.seat!]!;
    return { ...options, network, executor: { ...options.executor, render } };
  };
  await start([0, 1, 2, victim], holdingRounds);
  const node = nodes[0]!;
  const filled = async (name: string): Promise<Uint8Array> => {
    const table = await createTableAt(node, name, bank, 9, { separator: null });
    await applyAt(node, table, { batch: accountsBatch(rows), isEdit: true });
    return table;
  };
  const table = await filled('bank');

  const ended: EndedJob[] = [];
  node.watch((event) => event.kind === 'final' && ended.push(...event.ended));
  const batch = transfersBatch(50, rows);
  const { outcome } = await applyAt(node, table, { batch });
  // The first gather and the first round have hidden lanes.
  const isCertified = ended.map((job) => job.certified !== undefined);
  expect(isCertified).toEqual(isCertified.map((_, at) => at >= 2));
  expect(isCertified).toContain(true);
  expect((await applyAt(node, await filled('twin'), { batch })).outcome).toMatchObject({
    root: outcome.kind === 'done' && outcome.root,
  });

  await stop(victim);
  const victimKey = hex(node.rules.seats[victim]!.publicKey);
  await until('the break is known', () => node.state().disconnected.has(victimKey));
  ended.length = 0;
  const isPassedOver = (): boolean =>
    ended.some((job) => job.certified![0]!.slots.some(({ seat }) => seat === victim));
  for (let count = 0; count < 3 || !isPassedOver(); count++) {
    expect(count).toBeLessThan(orderCountMax);
    const { transitions } = tablesAt(node).head(table).existing();
    const terms = { fuel: 2n ** 20n, rounds: 2, expected: null, budget: 10n ** 6n };
    const order = { table, tag: BigInt(transitions), lines: transfersBatch(2, rows, count) };
    changeTableAt(node, { kind: 'order', ...order, program: blobCid(bank), ...terms });
    expect((await recordAt(node, table, transitions)).outcome.kind).toBe('done');
  }

  await start([victim], holdingRounds);
  await until('the seat is connected again', () => node.state().disconnected.size === 0);
  await untilHeld(nodes, table);
});
