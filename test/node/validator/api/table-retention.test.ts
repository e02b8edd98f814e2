// Goal: a node reports when a table's earlier versions last less than a day, and only then.
// Method: exceed each limit of a real page store, and stub a table whose ring of records has wrapped.
import { expect, onTestFinished, test } from 'vitest';
import { retentionText } from '../../../../node/api-schema/table-views.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import { retentionOf } from '../../../../node/validator/api/table-pages.ts';
import {
  openPageStore,
  retiredMs,
} from '../../../../node/validator/tables/page-store/page-store.ts';
import { type TableStore, transitionCountMax } from '../../../../protocol/ledger/tables/store.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';

const table = new Uint8Array(32);

const storeAfter = (overwrittenCount: number) =>
  ({
    head: () => ({ existing: () => ({ transitions: transitionCountMax + overwrittenCount }) }),
    transition: () => ({ existing: () => ({ timeMs: 50 }) }),
  }) as unknown as TableStore;

test.each([
  [{ retiredBytesMax: 8_192 }, undefined, 'quota_bytes'],
  [{ retiredBytesMax: 2 ** 30, retiredCountMax: 2 }, 2, 'at most 2 replaced pages'],
])(
  'with %j, the store notes pages that it removes early, but not those that expire',
  async (limits, pageCountMax, reason) => {
    const directory = temporaryFolder('retention');
    const ignore = () => undefined;
    const blobs = { claim: ignore, release: ignore };
    const pageStore = await openPageStore({ directory, blobs, ...limits, damaged: ignore });
    onTestFinished(() => pageStore.close().then(() => removeTemporaryFolder(directory)));
    const held = { cid: blobCid(table), bytes: table };
    await pageStore.put(table, [held], { isHeld: true });
    const noted: number[] = [];
    for (const timeMs of [1, 2, 3, 4]) {
      const bytes = Uint8Array.of(timeMs);
      await pageStore.put(table, [{ cid: blobCid(bytes), bytes }], { untilMs: timeMs + retiredMs });
      await pageStore.expire(timeMs);
      noted.push(pageStore.eviction(table)?.timeMs ?? 0);
    }
    const kept = [1, 2, 3, 4].filter((timeMs) =>
      pageStore.has(table, blobCid(Uint8Array.of(timeMs))),
    );
    expect([kept, pageStore.has(table, held.cid)]).toEqual([[3, 4], true]);
    await pageStore.expire(2 * retiredMs);
    expect([...noted, pageStore.eviction(table)?.timeMs]).toEqual([0, 0, 1, 2, 2]);
    const retention = retentionOf(storeAfter(0), table, 100, pageStore.eviction(table));
    expect(retention).toEqual({ sinceMs: 2, limit: 'space', pageCountMax });
    expect(retentionText(retention!, 100)).toContain(reason);
  },
);

test.each([
  [0, 0, 100, undefined],
  [0, 20, 100, { sinceMs: 20, limit: 'space' }],
  [1, 20, 100, { sinceMs: 50, limit: 'records' }],
  [1, 70, 100, { sinceMs: 70, limit: 'space' }],
  [1, 70, 70 + retiredMs, undefined],
])('%i records overwritten, pages lost up to %i, at %i', (lost, evictedMs, timeMs, expected) => {
  expect(retentionOf(storeAfter(lost), table, timeMs, { timeMs: evictedMs })).toEqual(expected);
});
