/** Where a row is stored: its path selects one of 64 buckets, and each is held by the seats whose keys rank highest for it. */
import { mark } from '../assert.ts';
import { byteText, compareBytes } from '../bytes.ts';
import { type Digest, hash } from '../crypto/hash.ts';
import { recent } from '../lru.ts';

export const bucketBits = 6;
export const bucketCount = 2 ** bucketBits;

/** The path of a row, which determines its page. @see spec/protocol/table.md Z3 */
export function pathOf(key: string): Digest {
  mark('Z3');
  return hash('table-key', key);
}

/**
 * Buckets are rotated by the table's address; otherwise all small tables would have the same holders.
 * @see spec/protocol/table.md Z20
 */
export function bucketOf(table: Uint8Array, prefix: string): number {
  mark('Z20');
  return (
    (Number.parseInt(prefix.padEnd(bucketBits, '0').slice(0, bucketBits), 2) + table[0]!) %
    bucketCount
  );
}

/** The seats of an epoch, and their digest. */
export type HolderSeats = {
  readonly seats: readonly { readonly publicKey: Uint8Array }[];
  readonly seatSet: Uint8Array;
};

/** For each seat set: all seats of each bucket in their order, and the first ones by their count. */
const rankings = recent<Map<number, readonly (readonly number[])[]>>(8);

/**
 * For each bucket, the indexes of the `count` seats that hold it. A new seat takes over its share of
 * the buckets, and no other bucket moves.
 * @see spec/protocol/table.md Z21
 */
export function holdersOf(
  { seats, seatSet }: HolderSeats,
  count: number,
): readonly (readonly number[])[] {
  mark('Z21');
  const name = byteText(seatSet);
  const known = rankings.get(name) ?? new Map([[Infinity, rankSeats(seats)]]);
  rankings.set(name, known);
  const holders = known.get(count) ?? known.get(Infinity)!.map((all) => all.slice(0, count));
  known.set(count, holders);
  return holders;
}

function rankSeats(seats: HolderSeats['seats']): readonly (readonly number[])[] {
  return Array.from({ length: bucketCount }, (_, bucket) =>
    seats
      .map(({ publicKey }, seat) => ({ seat, rank: hash('table-holder', publicKey, bucket) }))
      .sort((a, b) => compareBytes(b.rank, a.rank) || a.seat - b.seat)
      .map(({ seat }) => seat),
  );
}
