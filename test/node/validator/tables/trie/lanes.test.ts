// Goal: a lane on a seat's store has the reference's result, even if chunks are lost or move meanwhile.
// The seat does not compute that update again, and no lane waits for relocation.
// Method: run groups and bulk batches on the real keeper, and on a host that has only witnesses.

import { expect, onTestFinished, test, vi } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../../../node/base/temporary.ts';
import { transactInSandbox } from '../../../../../node/program/transact-host.ts';
import { runTableTask } from '../../../../../node/validator/tables/lane.ts';
import { updateBuckets } from '../../../../../node/validator/tables/trie/store/versions.ts';
import { hex, utf8 } from '../../../../../protocol/bytes.ts';
import { pause, unpaced } from '../../../../../protocol/pace.ts';
import type { TableOutcomeSize } from '../../../../../protocol/table/encoding/rounds.ts';
import { runGroup } from '../../../../../protocol/table/group.ts';
import type { TableReply, TableRequest, TableWork } from '../../../../../protocol/table/host.ts';
import { runTransition } from '../../../../../protocol/table/table.ts';
import { applyChanges } from '../../../../../protocol/table/trie/changes.ts';
import { trieRoot } from '../../../../../protocol/table/trie/node.ts';
import { bucketIndexOf } from '../../../../../protocol/table/trie/path.ts';
import { LostSubtree, pathQuery } from '../../../../../protocol/table/trie/view.ts';
import { groupOf } from '../../../../support/spec/group-vectors.ts';
import {
  linesIn,
  loneKeeper,
  loneTable,
  TableHistory,
} from '../../../../support/tables/lone-keeper.ts';
import { TableHost } from '../../../../support/tables/model.ts';
import { inFormat2 } from '../../../../support/tables/tags.ts';
import { numberedRows } from '../../../../support/tables/trie-model.ts';

const account = { cents: 50, seen: 0 };
const rows = new Map([...numberedRows(150, account), ...numberedRows(250, account, 'p/')]);
const keys = [...rows.keys()];

function* asking(request: TableRequest): TableWork<TableReply> {
  return yield request;
}

/** A restarted seat, so that none of its chunks is cached. */
async function filledSeat() {
  const folder = temporaryFolder('trie-lanes');
  const history = new TableHistory('/');
  const first = await loneKeeper(folder, history, {});
  history.change(rows);
  await first.hold();
  await first.close();
  const seat = await loneKeeper(folder, history, {});
  onTestFinished(() => seat.close().then(() => removeTemporaryFolder(folder)));
  await seat.hold();
  const host = new TableHost();
  host.tries.add(history.view);
  const read = () => ({ ...seat.read(history), isLane: true }) as const;
  /** Runs work as a lane does. `isOwn` says whether the seat opens a new view, or some other host. */
  const runLane = async <T>(work: TableWork<T>, isOwn = () => true): Promise<T> => {
    for (let next = work.next(); ; ) {
      if (next.done) return next.value;
      const asked = next.value;
      if (asked.kind === 'update') next = work.next(await updateBuckets(asked, read().signal));
      else
        next = work.next(
          asked.kind === 'trie' && (asked.view ? asked.view.shortcuts !== null : isOwn())
            ? (await seat.keeper.open(read(), asked.queries, asked.view))!
            : host.run(asking(asked)),
        );
    }
  };
  const follow = async (size: TableOutcomeSize): Promise<void> => {
    host.follow(size);
    for (const [name, blob] of host.blobs) history.blobs.set(name, blob);
    history.view = host.tries.get(size.root)!;
    history.views.set(hex(size.root), history.view);
    const { root, rows, bytes, patch } = inFormat2(size);
    history.head = { ...history.head, root, rows, bytes, patch, version: 2 };
    expect(await seat.keeper.hold(seat.table, history.head)).toBe(true);
    expect(await seat.lines()).toEqual(linesIn(history.view));
  };
  return { history, seat, host, read, runLane, follow, versions: await seat.versions() };
}

/** Both add, change and delete rows. The parts of the batch end within buckets. */
const writes = {
  *group(root: Uint8Array): TableWork<TableOutcomeSize> {
    const lines = keys.slice(100, 200).map((key, at) => `["${key}0",${at % 3 ? at : null}]`);
    const { terms, orders } = groupOf('', utf8(''), [
      { lines: [...lines, '["p/1",null]', '["p/2",2]'] },
    ]);
    return yield* runGroup({ terms: { ...terms, root }, orders });
  },
  *batch(root: Uint8Array, host: TableHost): TableWork<TableOutcomeSize> {
    const senders = keys.filter((_, at) => at % 2 === 0);
    const batch = host.batch(senders.map((key) => [key, { kind: 'close', to: `${key}1` }]));
    const zero = new Uint8Array(32);
    const terms = { table: zero, writer: zero, timeMs: 0, each: null, isEdit: false, rounds: 2 };
    return (yield* runTransition({ ...terms, root, batch, fuel: 2n ** 26n })) as TableOutcomeSize;
  },
};
const kinds = ['group', 'batch'] as const;

test.each(kinds)(
  'a seat computes each change of a %s once, whichever parts it runs',
  async (kind) => {
    const totals = new Set<number>();
    let turn = 0;
    for (const isOwn of [() => true, () => turn++ % 7 < 5, () => false]) {
      const { history, host, runLane, follow, versions } = await filledSeat();
      const work = () => writes[kind](history.head.root, host);
      const updates = vi.spyOn(versions.threads, 'advance');
      const lineBytes = () =>
        updates.mock.calls
          .flatMap(([tasks]) => [...tasks.values()])
          .reduce((sum, task) => sum + ('lines' in task ? task.lines.length : 0), 0);
      const size = await runLane(work(), isOwn);
      expect(size).toEqual(host.run(work()));
      const laneBytes = lineBytes();
      await follow(size);
      if (totals.size === 0) expect(lineBytes()).toBe(laneBytes);
      totals.add(lineBytes());
      expect(history.witnessBytes).toBe(0);
    }
    expect(totals.size).toBe(1);
    expect(totals).not.toContain(0);
  },
);

test.each(kinds)('the lane of a %s fetches the rows that its disk has lost', async (kind) => {
  const { history, seat, host, runLane, versions } = await filledSeat();
  const { segments } = versions;
  const { end, read } = segments;
  segments.read = (extent, ...rest) =>
    (extent.offset >= end || extent.offset % 3 > 0) && read.call(segments, extent, ...rest);
  const work = () => writes[kind](history.head.root, host);
  expect(await runLane(work())).toEqual(host.run(work()));
  expect(seat.counts.damaged).toBeGreaterThan(0);
});

test.each([true, false])(
  'a chunk is lost after its row was read, in a lane: %s',
  async (isLane) => {
    const { history, seat, read, versions } = await filledSeat();
    const path = history.view.pathOf('p/1');
    const view = (await seat.keeper.open(isLane ? read() : seat.read(history), [pathQuery(path)]))!;
    versions.segments.read = () => false;
    expect(view.find(path).row!.line).toBe(history.view.find(path).row!.line);
    const change = () => unpaced(applyChanges(view, [{ path, line: '["p/1",1]' }]));
    if (isLane) expect(change).toThrow(LostSubtree);
    else expect(change).not.toThrow();
  },
);

test.each([false, true])(
  'a scan reads the rows of chunks, unless they are lost: %s',
  async (isLost) => {
    const { history, versions } = await filledSeat();
    const { top, shortcuts } = versions.laneView(versions.get(history.head.root)!);
    if (isLost) versions.segments.read = () => false;
    expect(shortcuts!.lines!(top!)).toEqual(isLost ? undefined : linesIn(history.view));
  },
);

test.each([
  [new LostSubtree(), 'unavailable'],
  [new TypeError(), undefined],
])('a seat abstains only for such a loss: %s', async (error, reason) => {
  const { head, map } = new TableHistory('/');
  const input = {
    format: 2,
    root: head.root,
    batch: null,
    isEach: false,
    values: [],
    fuel: 0n,
    patch: null,
  };
  const task = { kind: 'gather', table: loneTable, job: {}, input };
  const duty = { task: { map }, lane: 0, lanes: 1 };
  const parts = {
    tries: { open: () => Promise.reject(error) },
    keepings: { 2: { laneReader: () => ({}) } },
    running: new Set(),
    wrote: () => {},
  };
  const { signal } = new AbortController();
  const lane = runTableTask(duty as never, task as never, parts as never, signal);
  await expect(lane).rejects.toEqual(reason ? expect.objectContaining({ reason }) : error);
});

test('a loss during a range query is not reported as a fault of the sandbox', async () => {
  const rows = {
    *pacedRange() {
      yield pause;
      throw new LostSubtree();
    },
  };
  const executor = {
    transact: (run: { rows: { rangeInSlices: () => Promise<never> } }) =>
      run.rows.rangeInSlices().catch(() => ({ kind: 'local' })),
  };
  const outcome = transactInSandbox({ task: {}, rows } as never, { executor } as never, vi.fn());
  await expect(outcome).rejects.toThrow(LostSubtree);
});

test.each([true, false])(
  'an update of an empty bucket is reused only if its flush succeeded: %s',
  async (isFlushed) => {
    const { versions, read } = await filledSeat();
    const empty = versions.get(trieRoot('/', null))!;
    versions.renew(empty);
    const path = versions.view(empty).pathOf('k');
    const changes = new Map([[bucketIndexOf(path), [{ path, line: '["k",1]' }]]]);
    const top = (await versions.update(empty.root, changes, read().signal)).get(
      bucketIndexOf(path),
    )!;
    vi.spyOn(versions.segments, 'flush').mockResolvedValueOnce(isFlushed);
    await versions.flush();
    expect(versions.laneUpdates.takeByResult(null, top) !== null).toBe(isFlushed);
  },
);

test('a seat follows a patch that the kernel declines', async () => {
  const { history, seat } = await filledSeat();
  for (const row of [
    ['p/1', 'x'.repeat(40_000)],
    ['p/10', 1],
  ] as const) {
    history.change([row, ['k1', row[0]]]);
    expect(await seat.hold()).toBe(true);
  }
  expect([await seat.lines(), history.witnessBytes]).toEqual([linesIn(history.view), 0]);
});

test('a lane opens a version during its relocation, and outlasts the old segments', async () => {
  const { history, seat, read, versions } = await filledSeat();
  const { segments } = versions;
  const { end } = segments;
  segments.append(new Uint8Array(20 * end));
  // The first pin is for the patch, and the second for the relocation.
  const gate = Promise.withResolvers<void>();
  const pinned = versions.pinned.bind(versions);
  vi.spyOn(versions, 'pinned')
    .mockImplementationOnce(pinned)
    .mockImplementationOnce((work) => gate.promise.then(() => pinned(work)));
  history.change([['k0', 1]]);
  const view = (await seat.keeper.open(read(), []))!;
  gate.resolve();
  await seat.hold();
  await seat.versions();
  await seat.flush();
  expect(segments.start).toBeGreaterThan(end);
  expect([linesIn(view), seat.counts.damaged]).toEqual([linesIn(history.view), 0]);
});

test.each([true, false])(
  'the garbage of lanes is freed once they have failed: %s',
  async (ends) => {
    const { history, seat, host, runLane, versions } = await filledSeat();
    for (let count = 0; count < 4; count++) await runLane(writes.batch(history.head.root, host));
    history.head = { ...history.head, transitions: history.head.transitions + Number(ends) };
    await seat.hold();
    await seat.flush();
    expect(versions.segments.start > 0).toBe(ends);
  },
);
