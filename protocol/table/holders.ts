/** Which seats store a page: each of 64 buckets is held by the seats whose keys rank highest for it. */
import { mark } from '../assert.ts';
import { compareBytes, hex } from '../bytes.ts';
import { hash } from '../crypto/hash.ts';
import { recent } from '../lru.ts';

export const bucketBits = 6;
export const bucketCount = 2 ** bucketBits;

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

const rankings = recent<readonly (readonly number[])[]>(8);

/**
 * For each bucket, the indexes of the 2 K + 1 seats that hold it. A new seat takes over its share of
 * the buckets, and no other bucket moves.
 * @see spec/protocol/table.md Z21
 */
export function holdersOf(
  { seats, seatSet }: HolderSeats,
  adversarial: number,
): readonly (readonly number[])[] {
  mark('Z21');
  const ranking =
    rankings.get(hex(seatSet)) ??
    Array.from({ length: bucketCount }, (_, bucket) =>
      seats
        .map(({ publicKey }, seat) => ({ seat, rank: hash('table-holder', publicKey, bucket) }))
        .sort((a, b) => compareBytes(b.rank, a.rank) || a.seat - b.seat)
        .map(({ seat }) => seat),
    );
  rankings.set(hex(seatSet), ranking);
  return ranking.map((order) => order.slice(0, 2 * adversarial + 1));
}
