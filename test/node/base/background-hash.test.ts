// Goal: hashing on another thread gives the same ids as the protocol's own functions.
// Method: views at odd offsets, with lengths around the threshold and the block size.
import { expect, test } from 'vitest';
import { backgroundCid, backgroundSha256 } from '../../../node/base/background-hash.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';

test.each([0, 1, 131_071, 131_072, 262_144, 262_145, 700_000])('%i bytes', async (length) => {
  const bytes = new Uint8Array(length + 5).map((_, at) => at % 251).subarray(3, -2);
  expect(await backgroundSha256(bytes)).toEqual(sha256(bytes));
  expect(await backgroundCid(bytes)).toEqual(blobCid(bytes));
});
