// Goal: a page that matches its root, but has no readable rows, gives TABLE_DAMAGED and not a crash.
// Method: a version of one page, served by a fake node.
import { expect, test } from 'vitest';
import { openVersion } from '../../../../node/client/tables/read/read.ts';
import type { TableSession } from '../../../../node/client/tables/session.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { blobCid, listBlob } from '../../../../protocol/merkle/blob.ts';
import { pageCodec } from '../../../../protocol/table/legacy/page.ts';

async function read(page: Uint8Array) {
  const entry = { prefix: '', rows: 1, bytes: page.length, cid: blobCid(page) };
  const list = listBlob([pageCodec.encode(entry)]);
  const ask = { list: async () => list.bytes, page: async () => page };
  const head = { version: 1, root: list.cid };
  return (await openVersion({ ask } as unknown as TableSession, new Uint8Array(32), head)).page(0);
}

test('only a page with the listed number of lines is read', async () => {
  const intact = utf8('["a",1]\n');
  expect(await read(intact)).toEqual(intact);
  for (const page of [utf8('["a",1]'), utf8('x\nx\n'), intact.with(2, 0xff)])
    await expect(read(page)).rejects.toMatchObject({ code: 'TABLE_DAMAGED' });
});
