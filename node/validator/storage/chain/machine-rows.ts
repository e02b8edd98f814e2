/** The persistent part of the machine index: rows under state keys, and the block that they belong to. */
import { concatBytes, sameBytes } from '../../../../protocol/bytes.ts';
import type { MapChange } from '../../../../protocol/merkle/map.ts';
import type { Store, StoreChange } from '../../../base/interfaces.ts';
import { pages } from './records.ts';

/** The key of the block's hash, which is also the prefix of each row's key. */
const prefix = Uint8Array.of(1);
const end = Uint8Array.of(2);
/** Rows per batch when all rows are replaced. */
const batchRowCount = 4_096;

const rowChange = ({ key, value }: MapChange): StoreChange => ({
  bucket: 'meta',
  key: concatBytes(prefix, key),
  value,
});

/** The index changes to write in the batch of a final block. */
export function rowChanges(rows: readonly MapChange[], block: Uint8Array): readonly StoreChange[] {
  return [...rows.map(rowChange), { bucket: 'meta', key: prefix, value: block }];
}

/**
 * Reads all rows if they belong to the given block, and otherwise returns false. That happens if the
 * block was finalized by a software version that does not store rows.
 */
export async function readRows(
  store: Store,
  block: Uint8Array,
  take: (key: Uint8Array, row: Uint8Array) => void,
): Promise<boolean> {
  const found = await store.get('meta', prefix);
  if (found === null || !sameBytes(found, block)) return false;
  for await (const page of pages(store, 'meta', concatBytes(prefix, Uint8Array.of(0)), end))
    for (const [key, row] of page) take(key.subarray(prefix.length), row);
  return true;
}

/**
 * Replaces all rows. The block's hash is deleted first and written last, so an interrupted replacement
 * is redone.
 */
export async function replaceRows(
  store: Store,
  block: Uint8Array,
  rows: readonly MapChange[],
): Promise<void> {
  const write = (changes: readonly StoreChange[]) => store.batch(changes, { durable: false });
  for await (const page of pages(store, 'meta', prefix, end))
    if (page.length > 0) await write(page.map(([key]) => ({ bucket: 'meta', key, value: null })));
  for (let at = 0; at < rows.length; at += batchRowCount)
    await write(rows.slice(at, at + batchRowCount).map(rowChange));
  await write(rowChanges([], block));
}
