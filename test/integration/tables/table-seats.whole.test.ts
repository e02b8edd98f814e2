// Goal: real seats compute a table's transitions correctly and keep its pages, whatever K of them do.
// Method: run nodes with real disks and sandboxes, some of which lie, stop, are partitioned, lose their
// disks or leave. Compare each root with that of the same transitions run in memory. Each control case
// exceeds the number of faulty seats that is tolerated.

import { expect, test } from 'vitest';
import { wait } from '../../../node/base/async.ts';
import { nativeKeys } from '../../../node/base/crypto.ts';
import type { Executor } from '../../../node/base/interfaces.ts';
import type { AnwansiNode, NodeOptions } from '../../../node/validator/runtime/node.ts';
import { requestedPageCount } from '../../../node/validator/tables/page-store/requests.ts';
import { concatBytes, hex, utf8 } from '../../../protocol/bytes.ts';
import { laneEntry } from '../../../protocol/ledger/jobs/lane-entry.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import type { TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import { tableHolders } from '../../../protocol/ledger/tables/storing.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { devGenesis, devSeatSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { bucketOf } from '../../../protocol/table/holders.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { isLong } from '../../support/effort.ts';
import { signedTransfer } from '../../support/ledger/transactions.ts';
import {
  accountsBatch,
  applyAt,
  changeTableAt,
  createTableAt,
  pagesAt,
  readBlobAt,
  recordAt,
  sendBatch,
  tablesAt,
  transfersBatch,
  untilHeld,
} from '../../support/tables/owner.ts';
import { bank, fetchTimeoutMs, seatsOf } from '../../support/tables/seats.ts';
import { until } from '../../support/until.ts';

const rows = 6_000;
const accounts = accountsBatch(rows);
const transfers = concatBytes(transfersBatch(500, rows), utf8('["a1",{"to":"a2","cents":5000}]\n'));

const range = (count: number): number[] => [...Array(count).keys()];
const rootOf = ({ outcome }: TransitionRecord): string =>
  outcome.kind === 'done' ? hex(outcome.root) : outcome.failure.code;
const lying = (options: NodeOptions): NodeOptions => ({ ...options, fault: 'wrong-result' });

/** The prefixes of a version's pages that a node cannot read. */
async function lostPages(
  node: AnwansiNode,
  table: Uint8Array,
  root?: Uint8Array,
): Promise<string[]> {
  const pages = await pagesAt(node, table, root);
  expect(pages.length).toBeGreaterThan(4);
  const read = await Promise.all(pages.map((page) => readBlobAt(node, table, page)));
  return pages
    .filter(({ cid }, at) => !read[at] || hex(blobCid(read[at])) !== hex(cid))
    .map(({ prefix }) => prefix);
}

test('a lying or stopped seat changes no root and catches up, and deletion removes the pages', async () => {
  const { nodes, start, stop, rootInMemory } = await seatsOf(4);
  await Promise.all([start([0, 1, 2]), start([3], lying)]);
  const node = nodes[0]!;
  const table = await createTableAt(node, 'bank', bank);
  expect(node.tables.list().map(({ name }) => name)).toEqual(['bank']);
  const edit = await applyAt(node, table, { batch: accounts, isEdit: true });
  expect(rootOf(edit)).toBe(await rootInMemory(table, edit, accounts));
  const first = await applyAt(node, table, { batch: transfers });
  expect(rootOf(first)).toBe(await rootInMemory(table, first, transfers));
  const refusals = await readBlobAt(nodes[3]!, table, { cid: first.refusals! });
  expect(Buffer.from(refusals!).toString()).toBe('["a1",501,"not enough money"]\n');

  await stop(3);
  const second = await applyAt(node, table, { batch: transfers });
  expect(rootOf(second)).toBe(await rootInMemory(table, second, transfers));
  const holdings = await node.tables.holdings(table, AbortSignal.timeout(fetchTimeoutMs));
  expect(holdings![3]!.held).toBeNull();
  await start([3]);
  await untilHeld(nodes, table);
  expect(nodes[3]!.tables.list()).toEqual(node.tables.list());
  const { bytes } = tablesAt(node).head(table).get()!;
  const sum = (of: 'held' | 'all') =>
    nodes.reduce((all, one) => all + one.tables.bytes(table)[of], 0);
  await until('each page is held by 2 K + 1 seats, and no more', () => sum('held') === 3 * bytes);
  expect(await lostPages(nodes[3]!, table, first.root)).toEqual([]);

  changeTableAt(node, { kind: 'delete', table });
  await until('its pages are gone', () => sum('all') === 0);
  expect(node.tables.list()).toEqual([]);
});

test('with two liars among seven, a partition in each stage of a transition changes no root', async () => {
  const { nodes, start, rootInMemory, apart } = await seatsOf(7);
  await Promise.all([start(range(5)), start([5, 6], lying)]);
  const node = nodes[0]!;
  const table = await createTableAt(node, 'bank', bank);
  const edit = await applyAt(node, table, { batch: accounts, isEdit: true }, fetchTimeoutMs);
  expect(rootOf(edit)).toBe(await rootInMemory(table, edit, accounts));
  const cuts: string[] = [];
  let healed = Promise.resolve();
  node.watch(({ kind }) => {
    const run = tablesAt(node).run(table).get();
    const stage = `${run?.stage.kind} ${run?.round}`;
    if (kind !== 'final' || run === null || cuts.includes(stage)) return;
    // Alternate between a split where neither side has a quorum and one that cuts off two honest
    // seats.
    apart.clear();
    for (const seat of cuts.push(stage) % 2 === 0 ? [1, 3, 5] : [2, 4]) apart.add(seat);
    const count = cuts.length;
    healed = wait(2_500).then(() => void (cuts.length === count && apart.clear()));
  });
  const record = await applyAt(node, table, { batch: transfers }, fetchTimeoutMs);
  await healed;
  expect(cuts).toEqual(['computing 0', 'computing 1', 'computing 2', 'storing 2']);
  expect(rootOf(record)).toBe(await rootInMemory(table, record, transfers));
  await untilHeld(nodes, table);
  expect(await lostPages(nodes[2]!, table)).toEqual([]);
});

test('control: if all seats lie, the transition fails and the head does not move', async () => {
  const { nodes, start } = await seatsOf(4);
  await start(range(4), lying);
  const table = await createTableAt(nodes[0]!, 'bank', null);
  const number = await sendBatch(nodes[0]!, table, { batch: accounts, isEdit: true });
  expect(rootOf(await recordAt(nodes[0]!, table, number))).toBe('TABLE_DAMAGED');
  expect(tablesAt(nodes[0]!).head(table).get()!.version).toBe(0);
});

test.runIf(isLong)(
  'seats that are several waves late continue their work and do not repeat it',
  async () => {
    const { nodes, start } = await seatsOf(4);
    const calls = [0, 0, 0, 0];
    const isLate = (): boolean => {
      const cursor = new StateCursor(nodes[0]!.state().final.map);
      return cursor.open().some((job) => (laneEntry(cursor, job, 0).get()?.waves.length ?? 0) >= 3);
    };
    const late = (options: NodeOptions): NodeOptions => {
      const render: Executor['render'] = async (...call) => {
        calls[options.seat!]! += 1;
        await until('all seats are drawn anew', isLate);
        return options.executor.render(...call);
      };
      return { ...options, executor: { ...options.executor, render } };
    };
    await start(range(4), late);
    const table = await createTableAt(nodes[0]!, 'bank', bank);
    await applyAt(nodes[0]!, table, { batch: utf8('["a",{"kind":"work","turns":1}]\n') });
    expect(calls).toEqual([1, 1, 1, 1]);
  },
);

test('no page is lost with any K disks, but a page is lost with the disks of all its holders', async () => {
  const { nodes, start, stop, losePages } = await seatsOf(4);
  await start(range(4));
  const table = await createTableAt(nodes[0]!, 'bank', null);
  await applyAt(nodes[0]!, table, { batch: accounts, isEdit: true });
  await recordAt(nodes[1]!, table, 0);
  // The first seat loses its pages right after the head moves. Each seat recovers before the next
  // loss.
  for (const seat of range(4)) {
    await stop(seat);
    await losePages(seat);
    expect(await lostPages(nodes[(seat + 1) % 4]!, table)).toEqual([]);
    await start([seat]);
    await untilHeld(nodes, table);
  }
  const [page] = await pagesAt(nodes[0]!, table);
  const holders = tableHolders({ adversary: 'max' }, nodes[0]!.rules)[
    bucketOf(table, page!.prefix)
  ]!;
  await stop(...range(4));
  await losePages(...holders);
  await start(range(4));
  expect(await lostPages(nodes[0]!, table)).toContain(page!.prefix);
});

test.each([
  { title: 'a transition outlasts a restart of all seats in each of its stages', isLost: false },
  { title: 'twin: it fails if all lose their pages meanwhile', isLost: true },
])('$title', async ({ isLost }) => {
  const { nodes, start, stop, rootInMemory, losePages } = await seatsOf(4);
  await start(range(4));
  const table = await createTableAt(nodes[0]!, 'bank', bank);
  const edit = await applyAt(nodes[0]!, table, { batch: accounts, isEdit: true });
  await rootInMemory(table, edit, accounts);
  const number = await sendBatch(nodes[0]!, table, { batch: transfers });
  const stageNow = (): string | null => {
    const run = tablesAt(nodes[0]!).run(table).get();
    return run && (run.stage.kind === 'storing' ? 'storing' : hex(run.stage.job));
  };
  const isOver = () => tablesAt(nodes[0]!).transition(table, number).get() !== null;
  const seen = new Set<string | null>([null]);
  while (seen.size < (isLost ? 2 : 7)) {
    await until('another stage', () => isOver() || !seen.has(stageNow()), 60_000);
    if (isOver()) break;
    seen.add(stageNow());
    await stop(...range(4));
    if (isLost) await losePages(...range(4));
    await start(range(4));
  }
  if (isLost) {
    expect(rootOf(await recordAt(nodes[0]!, table, number))).toBe('TABLE_JOB_FAILED');
    return;
  }
  const record = await recordAt(nodes[0]!, table, number);
  expect(rootOf(record)).toBe(await rootInMemory(table, record, transfers));
  expect(seen.size).toBeGreaterThan(3);
  expect(await lostPages(nodes[1]!, table)).toEqual([]);
});

test('when a seat leaves, it keeps its pages until all their new holders have them', async () => {
  const leaver = nativeKeys(devSeatSeed(4));
  const { accounts: funded } = devGenesis({
    seats: 5,
    nonce: new Uint8Array(32),
    timeMs: 0,
    version: defaultRules,
  });
  const { nodes, start, stop, rootInMemory } = await seatsOf(5, {
    epochMs: 3_000,
    accounts: [{ key: leaver.publicKey, tokens: 1_000_000n }, ...funded],
  });
  let isServing = true;
  const counting = (options: NodeOptions): NodeOptions => {
    const { network } = options;
    const request: typeof network.request = (peer, protocol, body, signal) =>
      !isServing && protocol === 'blob' && requestedPageCount(body) > 0
        ? Promise.reject(new Error('no pages'))
        : network.request(peer, protocol, body, signal);
    return { ...options, network: { ...network, request }, scrubIntervalMs: 500 };
  };
  await start(range(5), counting);
  const node = nodes[0]!;
  const table = await createTableAt(node, 'bank', bank);
  const many = accountsBatch(5 * rows);
  await rootInMemory(table, await applyAt(node, table, { batch: many, isEdit: true }), many);
  await untilHeld(nodes, table);
  const heldBy = (seats: number[]) =>
    seats.reduce((all, seat) => all + nodes[seat]!.tables.bytes(table).held, 0);
  const { bytes } = tablesAt(node).head(table).get()!;
  // A seat serves the pages that it computed before it has recorded them as its share.
  await until('each page is held by three seats', () => heldBy(range(5)) === 3 * bytes);
  // Control: while the seat is still active, the others do not hold its share.
  expect(heldBy(range(4))).toBeLessThan(3 * bytes);

  const share = heldBy([4]);
  isServing = false;
  const leave = signedTransfer(leaver, leaver.publicKey, node.state().final, {
    price: 1n,
    priceMax: 10_000n,
    actions: [{ kind: 'leave', key: leaver.publicKey }],
  });
  expect(node.submitTransaction(leave).verdict).toBe('accept');
  await until('it has left', () => nodes[4]!.seat === null);
  const { epoch } = nodes[4]!.rules;
  await until('three epochs have passed', () => nodes[4]!.rules.epoch >= epoch + 3);
  expect(heldBy([4])).toBe(share);
  expect(nodes[4]!.tables.health().handingOver).toBeGreaterThan(0);
  isServing = true;
  await until('the others have its share', () => heldBy(range(4)) === 3 * bytes);
  await until('it has let go', () => heldBy([4]) === 0);
  await stop(4);
  const record = await applyAt(node, table, { batch: transfers });
  expect(rootOf(record)).toBe(await rootInMemory(table, record, transfers));
});

test.each([1, 0])(
  'the pages of a group outlive its voters, if %i of them keeps its disk',
  async (survivors) => {
    const { nodes, start, stop, losePages } = await seatsOf(7);
    /** While this is set, seats can fetch only these pages, so only the voters have the new ones. */
    let allowed: Set<string> | null = null;
    const withholding = (options: NodeOptions): NodeOptions => {
      const request: NodeOptions['network']['request'] = async (peer, protocol, body, ...rest) => {
        const digests =
          protocol === 'blob' && requestedPageCount(body) > 0 ? hex(body.subarray(33)) : '';
        if (
          digests
            .match(/.{64}/g)
            ?.some((digest) => /[^0]/.test(digest) && allowed?.has(digest) === false)
        )
          throw new Error('withheld');
        return options.network.request(peer, protocol, body, ...rest);
      };
      return { ...options, network: { ...options.network, request } };
    };
    await start(range(7), withholding);
    const table = await createTableAt(nodes[0]!, 'bank', bank);
    await applyAt(nodes[0]!, table, { batch: accounts, isEdit: true });
    await untilHeld(nodes, table);
    allowed = new Set((await pagesAt(nodes[0]!, table)).map(({ cid }) => hex(cid).slice(-64)));
    const terms = { fuel: 2n ** 20n, rounds: 2, expected: null, budget: 10n ** 6n };
    changeTableAt(nodes[0]!, {
      kind: 'order',
      table,
      tag: 1n,
      lines: transfersBatch(16, rows),
      program: blobCid(bank),
      ...terms,
    });
    for (const node of nodes) expect((await recordAt(node, table, 1)).outcome.kind).toBe('done');
    await stop(...range(7));

    await start(range(7), withholding);
    const lost = await Promise.all(nodes.map((node) => lostPages(node, table)));
    const voters = range(7).filter((seat) => lost[seat]!.length === 0);
    expect(voters.length).toBeGreaterThanOrEqual(3);
    const wiped = voters.slice(survivors);
    await stop(...wiped);
    await losePages(...wiped);
    allowed = null;
    await start(wiped);
    if (survivors > 0) await untilHeld(nodes, table);
    expect((await lostPages(nodes[wiped[0]!]!, table)).length === 0).toBe(survivors > 0);
  },
);
