// Goal: a node answers the probe by which a node of release 0.8 decides whether its peers keep outputs.
// Method: ask the blobs that a node without any outputs serves, for the probe's key and for another one.
import { expect, test } from 'vitest';
import { servedBlobs } from '../../../../node/validator/runtime/outputs.ts';
import { outputKey } from '../../../../node/validator/storage/blobs/kept-outputs.ts';
import { rawCid } from '../../../../protocol/merkle/cid.ts';

test('only the key of the probe is answered without a stored output', async () => {
  const deps = { blobs: {}, outputs: { find: () => null } };
  const { manifest } = servedBlobs(deps as unknown as Parameters<typeof servedBlobs>[0]);
  const keyOf = (byte: number) =>
    rawCid(outputKey(new Uint8Array(32).fill(byte), new Uint8Array(32)));
  expect(await manifest(keyOf(0))).toEqual(keyOf(0));
  expect(await manifest(keyOf(1))).toBeNull();
});
