/** Counts how many earlier versions of a large table a checkout's page store keeps in a given space. */
import { createHash, randomInt } from 'node:crypto';
import { removeTemporaryFolder, temporaryFolder } from '../../node/base/temporary.ts';
import type { NamedPage, PageStore } from '../../node/validator/tables/page-store/page-store.ts';
import { hex, utf8 } from '../../protocol/bytes.ts';
import { rawCid } from '../../protocol/merkle/blob.ts';
import { importFrom } from '../support/import-from.ts';

/** A million rows. Each version changes as many as a group of 256 transfers does. */
const shape = { pageCount: 1_024, rowCount: 977, changedCount: 512, versionCount: 400 };
const retiredBytesMax = 256 * 1024 * 1024;
const lineBytes = 30;

export async function keptVersions(checkout: string): Promise<number> {
  const module = await importFrom(checkout, 'node/validator/tables/page-store/page-store.ts');
  // Up to release 0.7, the function has the second name.
  const openPageStore = module.openPageStore ?? module.openTableShelf;
  const directory = temporaryFolder('versions');
  const blobs = { claim: () => {}, release: () => {} };
  const pageStore: PageStore = await openPageStore({
    directory,
    blobs,
    retiredBytesMax,
    damaged: () => {},
  });
  const table = new Uint8Array(32);
  const pageOf = (at: number, bytes: Uint8Array): NamedPage => {
    const digest = new Uint8Array(createHash('sha256').update(bytes).digest());
    return { cid: rawCid(digest), bytes, prefix: at.toString(2).padStart(10, '0') };
  };
  const line = (row: number, cents: number): string => `["a${1e5 + row}",{"cents":${cents}}]\n`;
  const pages = Array.from({ length: shape.pageCount }, (_, at) =>
    pageOf(
      at,
      utf8(Array.from({ length: shape.rowCount }, (_, row) => line(row, 1e6 + at)).join('')),
    ),
  );
  const versions: (readonly Uint8Array[])[] = [];
  try {
    await pageStore.put(table, pages, { isHeld: true });
    for (let version = 1; version <= shape.versionCount; version++) {
      versions.push(pages.map(({ cid }) => cid));
      const changed = new Map<number, Uint8Array>();
      for (let count = 0; count < shape.changedCount; count++) {
        const at = randomInt(shape.pageCount);
        const row = randomInt(shape.rowCount);
        const bytes = changed.get(at) ?? pages[at]!.bytes.slice();
        bytes.set(utf8(line(row, 2e6 + version)), row * lineBytes);
        changed.set(at, bytes);
      }
      const added = [...changed].map(([at, bytes]) => (pages[at] = pageOf(at, bytes)));
      await pageStore.put(table, added, { isHeld: true });
      const own = new Set(pages.map(({ cid }) => hex(cid)));
      await pageStore.settle(table, {
        versions: { own, all: own },
        runMs: version,
        epoch: 0,
        timeMs: version,
      });
      await pageStore.expire(version);
    }
    const lost = versions.findLastIndex((cids) => cids.some((cid) => !pageStore.has(table, cid)));
    return versions.length - 1 - lost;
  } finally {
    await pageStore.close();
    await removeTemporaryFolder(directory);
  }
}
