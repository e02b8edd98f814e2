// Goal: the index of administrative changes is complete from the first height that it reports, across
// restarts, gaps and pruning.
// Method: feed it blocks with events for two subjects, on a store in memory.
import { expect, test } from 'vitest';
import {
  type AdminLog,
  createAdminLog,
} from '../../../../node/validator/storage/chain/admin-log.ts';
import { openMemoryStore } from '../../../support/storage/memory-store.ts';

const own = new Uint8Array(32).fill(1);
const other = new Uint8Array(32).fill(2);

function indexedNode() {
  const store = openMemoryStore();
  /** Starts at a final height, and applies the blocks up to `last`. */
  const run = async (finalHeight: number, last = finalHeight): Promise<AdminLog> => {
    const log = createAdminLog(store);
    await log.restore(finalHeight);
    for (let height = finalHeight + 1; height <= last; height++) {
      const events = [own, other, own].map(
        (subject, index) =>
          ({
            kind: 'admin',
            subject,
            actor: other,
            action: `${height}.${index}`,
            details: {},
          }) as const,
      );
      await store.batch(log.changes({ height, timeMs: 0 }, events), { durable: false });
    }
    return log;
  };
  return { store, run };
}

async function listed(log: AdminLog, cursor?: string) {
  const { data, next, firstHeight } = await log.read(own, { cursor, limit: 3 });
  return { actions: data.map(({ action }) => action).join(' '), next, firstHeight };
}

test('continues after a restart, and pages within a block', async () => {
  const { run } = indexedNode();
  await run(0, 2);
  const log = await run(2, 3);
  const first = await listed(log);
  expect(first.actions).toBe('3.2 3.0 2.2');
  expect(await listed(log, first.next!)).toEqual({
    actions: '2.0 1.2 1.0',
    next: null,
    firstHeight: 1,
  });
});

test('starts over after blocks that it has not seen', async () => {
  const { run } = indexedNode();
  await run(0, 2);
  expect(await listed(await run(7))).toMatchObject({ actions: '', firstHeight: 8 });
  await run(7, 8);
  expect(await listed(await run(8))).toMatchObject({ actions: '8.2 8.0', firstHeight: 8 });
});

test('pruning deletes entries and moves the first height', async () => {
  const { run, store } = indexedNode();
  await (await run(0, 5)).prune(5);
  expect(await listed(await run(5))).toMatchObject({ actions: '5.2 5.0', firstHeight: 5 });
  // The indexed range, and two keys for each event of the last block.
  expect(await store.range('admin', {})).toHaveLength(7);
});
