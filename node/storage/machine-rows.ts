/** The stored part of the machine index: rows under keys of the state, and the block that they are of. */
import { concatBytes, sameBytes } from '../../protocol/brand.ts';
import type { MapChange } from '../../protocol/merkle/map.ts';
import type { Store, StoreChange } from '../ports.ts';
import { pages } from './records.ts';

/** The key of the block's hash, and the first byte of the key of each row. */
const front = Uint8Array.of(1);
const end = Uint8Array.of(2);
/** Rows of one batch when all are replaced. */
const batchRowCount = 4_096;

const rowChange = ({ key, value }: MapChange): StoreChange => ({
  bucket: 'meta',
  key: concatBytes(front, key),
  value,
});

/** What the batch of a final block holds of the index. */
export function rowChanges(rows: readonly MapChange[], block: Uint8Array): readonly StoreChange[] {
  return [...rows.map(rowChange), { bucket: 'meta', key: front, value: block }];
}

/**
 * Reads all rows, if they are those of a block. They are not where a version that keeps none has
 * made the block final.
 */
export async function readRows(
  store: Store,
  block: Uint8Array,
  take: (key: Uint8Array, row: Uint8Array) => void,
): Promise<boolean> {
  const found = await store.get('meta', front);
  if (found === null || !sameBytes(found, block)) return false;
  for await (const page of pages(store, 'meta', concatBytes(front, Uint8Array.of(0)), end))
    for (const [key, row] of page) take(key.subarray(front.length), row);
  return true;
}

/** Replaces all rows. The block's hash goes first and comes last: after a crash it is done again. */
export async function replaceRows(
  store: Store,
  block: Uint8Array,
  rows: readonly MapChange[],
): Promise<void> {
  const write = (changes: readonly StoreChange[]) => store.batch(changes, { durable: false });
  for await (const page of pages(store, 'meta', front, end))
    if (page.length > 0) await write(page.map(([key]) => ({ bucket: 'meta', key, value: null })));
  for (let at = 0; at < rows.length; at += batchRowCount)
    await write(rows.slice(at, at + batchRowCount).map(rowChange));
  await write(rowChanges([], block));
}
