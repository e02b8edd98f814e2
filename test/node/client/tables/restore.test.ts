// Goal: restore finds each page in any export that has it, also among repeated keys, and offers no other.
// Method: a fake node that has lost all pages, and optionally their list, gets joined and shuffled exports.
import { expect, test } from 'vitest';
import { restoreTable } from '../../../../node/client/tables/admin/restore.ts';
import type { TableSession } from '../../../../node/client/tables/session.ts';
import type { TableRow } from '../../../../node/verifier/tables/batch.ts';
import { sameBytes } from '../../../../protocol/bytes.ts';
import { blobCid, formatCid, listBlob } from '../../../../protocol/merkle/blob.ts';
import { pageCodec } from '../../../../protocol/table/legacy/page.ts';
import { linesOfBytes } from '../../../../protocol/table/row.ts';
import { versionOfRows } from '../../../support/tables/paged-rows.ts';

/** The rows of the keys from `first` on, in the order of an export. */
async function exportOf(first: number, count: number, value: number): Promise<TableRow[]> {
  const { pages, page } = await versionOfRows(
    Array.from({ length: count }, (_, at) => ({ key: `k${first + at}`, value })),
  );
  const blobs = await Promise.all(pages.map((_, index) => page(index)));
  return blobs
    .flatMap((blob) => linesOfBytes(blob))
    .map((line) => ({ key: JSON.parse(line)[0], value }));
}

async function restore(current: TableRow[], given: TableRow[], isListLost = false) {
  const { pages } = await versionOfRows(current);
  const list = listBlob(pages.map(pageCodec.encode));
  const ask = {
    table: async () => ({ version: 1, root: formatCid(list.cid) }),
    list: async () => list.bytes,
    restoreList: async () => ({ state: isListLost ? 'lost' : 'available' }),
    restorePage: async (_: unknown, __: unknown, index: number, bytes: Uint8Array) => {
      const isRight = sameBytes(blobCid(bytes), pages[index]!.cid);
      expect(isRight || bytes.length === 0).toBe(true);
      return { state: isRight ? 'restored' : 'lost' };
    },
  };
  const { signal } = new AbortController();
  const session = { node: {}, ask, signal, retryPolicy: {} } as unknown as TableSession;
  const { restored } = await restoreTable(session, new Uint8Array(32), given);
  expect(restored).toBe(pages.length);
}

test.each([5, 1_500])('restores %i rows from joined exports', async (count) => {
  const current = await exportOf(1, count, 1);
  const larger = await exportOf(0, count + 2, 0);
  const smaller = await exportOf(0, count - 2, 0);
  for (const given of [
    current.toReversed(),
    current.flatMap((row) => [row, row]),
    [...current, ...larger],
    [...larger, ...current],
    [...smaller, ...current, ...smaller],
  ])
    await restore(current, given);
  await expect(restore(current, [...larger, ...smaller])).rejects.toMatchObject({
    code: 'TABLE_PAGES_LOST',
  });
});

test('restores a lost list from any of several joined exports', async () => {
  const current = await exportOf(0, 5, 1);
  const old = await exportOf(0, 5, 0);
  await restore(current, [...old, ...current], true);
  await restore(current, [...old, ...current, ...old], true);
  await expect(restore(current, [...old, ...old], true)).rejects.toThrow('list of pages is lost');
});
