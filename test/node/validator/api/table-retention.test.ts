// Goal: a node reports when a table's earlier versions last less than a day, and only then.
// Method: exceed the space of a real page store, and stub a table whose ring of records has wrapped.
import { expect, onTestFinished, test } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import { retentionOf } from '../../../../node/validator/api/table-pages.ts';
import { openTableShelf, retiredMs } from '../../../../node/validator/storage/page-store.ts';
import { type TableStore, transitionCountMax } from '../../../../protocol/ledger/tables/store.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';

const table = new Uint8Array(32);

test('the store notes pages that it removes early, but not those that expire', async () => {
  const directory = temporaryFolder('retention');
  const ignore = () => undefined;
  const blobs = { claim: ignore, release: ignore };
  const shelf = await openTableShelf({ directory, blobs, retiredBytesMax: 8_192, damaged: ignore });
  onTestFinished(() => shelf.close().then(() => removeTemporaryFolder(directory)));
  const noted: number[] = [];
  for (const timeMs of [1, 2, 3, 4]) {
    const bytes = Uint8Array.of(timeMs);
    await shelf.put(table, [{ cid: blobCid(bytes), bytes }], { untilMs: timeMs + retiredMs });
    await shelf.expire(timeMs);
    noted.push(shelf.evictedMs(table));
  }
  await shelf.expire(2 * retiredMs);
  expect([...noted, shelf.evictedMs(table)]).toEqual([0, 0, 1, 2, 2]);
});

test.each([
  [0, 0, 100, undefined],
  [0, 20, 100, { sinceMs: 20, limit: 'space' }],
  [1, 20, 100, { sinceMs: 50, limit: 'records' }],
  [1, 70, 100, { sinceMs: 70, limit: 'space' }],
  [1, 70, 70 + retiredMs, undefined],
])('%i records overwritten, pages lost up to %i, at %i', (lost, evictedMs, timeMs, expected) => {
  const store = {
    head: () => ({ get: () => ({ transitions: transitionCountMax + lost }) }),
    transition: () => ({ get: () => ({ timeMs: 50 }) }),
  } as unknown as TableStore;
  expect(retentionOf(store, table, timeMs, evictedMs)).toEqual(expected);
});
