/** Damages rows of a closed database, as a failing disk would. */
import { ClassicLevel } from 'classic-level';
import { type Bucket, buckets } from '../../../node/base/interfaces.ts';
import { uint64 } from '../../../protocol/crypto/hash.ts';

export async function damageRows(
  directory: string,
  bucket: Bucket,
  heights: readonly number[],
): Promise<void> {
  const database = new ClassicLevel<Uint8Array, Uint8Array>(directory, {
    keyEncoding: 'view',
    valueEncoding: 'view',
  });
  for (const height of heights) {
    const key = Uint8Array.of(buckets[bucket], ...uint64(height));
    const value = (await database.get(key))!;
    await database.put(key, value.with(0, value[0]! ^ 1));
  }
  await database.close();
}
