// Goal: the repaired buffers of libp2p keep their content, and drop many pieces in one step.
// Method: consume random amounts from lists of tiny pieces, and compare the rest with a plain array.
import { streamPair } from '@libp2p/utils';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { repairByteLists } from '../../../../node/validator/network/patches/byte-lists.ts';

type List = {
  readonly bufs: Uint8Array[];
  readonly byteLength: number;
  readonly append: (piece: Uint8Array) => void;
  readonly consume: (bytes: number) => void;
  readonly subarray: () => Uint8Array;
  readonly sublist: (from: number, to: number) => List;
};

test('consuming many pieces does not shift them one by one', async () => {
  const streams = await streamPair();
  const { readBuffer } = streams[0] as unknown as { readonly readBuffer: List };
  for (const stream of streams) stream.abort(new Error('done'));
  repairByteLists(readBuffer);
  const data = Uint8Array.from({ length: 6_000 }, (_, at) => at % 251);
  fc.assert(
    fc.property(fc.integer({ min: 1, max: 5 }), fc.nat(data.length + 10), (pieceBytes, bytes) => {
      const list = readBuffer.sublist(0, 0);
      for (let at = 0; at < data.length; at += pieceBytes)
        list.append(data.subarray(at, at + pieceBytes));
      list.bufs.shift = () => expect.unreachable();
      list.consume(bytes);
      expect(list.byteLength).toBe(data.subarray(bytes).length);
      expect(Buffer.compare(list.subarray(), data.subarray(bytes))).toBe(0);
    }),
  );
});
