/** Offers the pages of an export to a node, for a table in format 1. */

import { sameBytes } from '../../../../protocol/bytes.ts';
import { blobCid, listBlob } from '../../../../protocol/merkle/blob.ts';
import { pathOf } from '../../../../protocol/table/holders.ts';
import { pageCodec } from '../../../../protocol/table/legacy/page.ts';
import { bytesOfLines, compareKeys } from '../../../../protocol/table/row.ts';
import { checkedLine, type Streamed, type TableRow } from '../../../verifier/tables/batch.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { versionOfLines } from '../../../verifier/tables/input.ts';
import { pagedLayout } from '../../../verifier/tables/legacy/paged-input.ts';
import type { RebuiltVersion } from '../../../verifier/tables/pages.ts';
import { copiesOf } from '../admin/export-copies.ts';
import type { PageTask } from '../admin/trie-restore.ts';
import { type OpenedPages, openVersion, type VersionName } from '../read/version.ts';
import type { TableSession } from '../session.ts';

type PageOffer = readonly [index: number, bytes: Uint8Array];
/** Offered for a page that the export does not have. The node still reports whether it is lost. */
const nothing = new Uint8Array(0);

/**
 * Yields each non-empty page once. An export is in page order, so few rows are in memory at a time.
 * The rows can be several exports, one after another, and each gets its chance to match a page.
 */
async function* pagesOfRows(
  { pages, find }: OpenedPages,
  rows: Streamed<TableRow>,
): AsyncGenerator<PageOffer> {
  /** For each page without a match, the lines of the keys that were read last, in that order. */
  const waiting = new Map<number, Map<string, string>>();
  for (const [index, page] of pages.entries()) if (page.rows > 0) waiting.set(index, new Map());
  function* offerIfMatching(index: number): Generator<PageOffer> {
    const lines = waiting.get(index);
    if (lines === undefined || lines.size < pages[index]!.rows) return;
    const bytes = bytesOfLines([...lines.keys()].sort(compareKeys).map((key) => lines.get(key)!));
    lines.clear();
    if (!sameBytes(blobCid(bytes), pages[index]!.cid)) return;
    waiting.delete(index);
    yield [index, bytes];
  }
  let last = { index: -1, key: '' };
  for await (const { key, value, line = null } of rows) {
    const text = checkedLine(key, value, line);
    const index = find(pathOf(key));
    // Within one export, the rows of a page are adjacent and sorted.
    const continuesPage = index === last.index && compareKeys(last.key, key) < 0;
    if (!continuesPage) yield* offerIfMatching(last.index);
    last = { index, key };
    const lines = waiting.get(index);
    if (lines === undefined) continue;
    lines.delete(key);
    lines.set(key, text);
    if (lines.size > pages[index]!.rows) lines.delete(lines.keys().next().value!);
  }
  yield* offerIfMatching(last.index);
  for (const index of waiting.keys()) yield [index, nothing];
}

async function rebuiltVersion(
  rows: Streamed<TableRow>,
  root: Uint8Array,
): Promise<RebuiltVersion | null> {
  for await (const lines of copiesOf(rows)) {
    const rebuilt = await versionOfLines(lines, pagedLayout);
    if (sameBytes(rebuilt.root, root)) return rebuilt;
  }
  return null;
}

/** Restores the list if it is lost, which takes all rows in memory. Then yields the pages. */
export async function* pagedTasks(
  { ask }: TableSession,
  table: Uint8Array,
  { version, root }: VersionName,
  rows: Streamed<TableRow>,
): AsyncGenerator<PageTask> {
  const offer = async (index: number, bytes: Uint8Array) =>
    (await ask.restorePage(table, version, index, bytes)).state;
  if ((await ask.restoreList(table, version, nothing)).state !== 'lost') {
    const opened = await openVersion({ ask }, table, { version, root });
    for await (const page of pagesOfRows(opened, rows)) yield () => offer(...page);
    return;
  }
  const rebuilt = await rebuiltVersion(rows, root);
  if (rebuilt === null)
    throw new TableError(
      'TABLE_PAGES_LOST',
      `the list of pages is lost, and only an export of version ${version} can restore it`,
    );
  await ask.restoreList(table, version, listBlob(rebuilt.pages.map(pageCodec.encode)).bytes);
  for (const [index, page] of rebuilt.pages.entries())
    if (page.rows > 0) yield async () => offer(index, await rebuilt.page(index));
}
