// Goal: the summary of a prefix and the tail give the content id of the whole, wherever they meet.
// Method: compare with `blobCid` around the boundaries of blocks and of the chunks of SHA-256.
import { expect, test } from 'vitest';
import { contentIdOf, summarizePrefix } from '../../../../node/engines/python/receipt/prefix.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { blobBlockBytes as block } from '../../../../protocol/params.ts';

const bytes = new Uint8Array(3 * block).map((_, at) => at % 251);

test.each([
  [0, 1],
  [63, 65],
  [64, block],
  [block - 1, block + 1],
  [block, 2 * block],
  [block + 65, 3 * block - 1],
])('a prefix of %i of %i bytes', (cut, length) => {
  const summary = summarizePrefix(bytes.subarray(0, cut));
  const tail = bytes.slice(cut, length);
  const id = blobCid(bytes.subarray(0, length));
  expect(contentIdOf(summary, tail)).toEqual(id);
  expect(contentIdOf(summary, tail.with(0, tail[0]! ^ 1))).not.toEqual(id);
});
