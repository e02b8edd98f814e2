/** Rebuilds pages from an export, and offers them to a node in place of lost ones. */
import { sameBytes } from '../../../../protocol/bytes.ts';
import { blobCid, listBlob } from '../../../../protocol/merkle/blob.ts';
import { parseCid } from '../../../../protocol/merkle/cid.ts';
import { formatOf } from '../../../../protocol/table/encoding/format.ts';
import { pathOf } from '../../../../protocol/table/holders.ts';
import { pageCodec } from '../../../../protocol/table/legacy/page.ts';
import { bytesOfLines, compareKeys } from '../../../../protocol/table/row.ts';
import { boundedWork } from '../../../base/async.ts';
import {
  checkedKey,
  checkedValue,
  type Streamed,
  type TableRow,
} from '../../../verifier/tables/batch.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import {
  linesOfRows,
  type RebuiltVersion,
  versionOfLines,
} from '../../../verifier/tables/input.ts';
import { latestHead, wrongAnswer } from '../read/read.ts';
import { openVersion, type TableVersion, type VersionName } from '../read/version.ts';
import { liveTable, type TableSession } from '../session.ts';
import { howMany } from '../text.ts';
import { type PageTask, trieTasks } from './trie-restore.ts';

/** Number of pages that are offered concurrently. */
const offerCountMax = 4;

/** The numbers of non-empty pages that were still available and that were restored. */
export type RestoredTable = {
  readonly version: number;
  readonly available: number;
  readonly restored: number;
};

type PageOffer = readonly [index: number, bytes: Uint8Array];
/** Offered for a page that the export does not have. The node still reports whether it is lost. */
const nothing = new Uint8Array(0);

/**
 * Yields each non-empty page once. An export is in page order, so few rows are in memory at a time.
 * The rows can be several exports, one after another, and each gets its chance to match a page.
 */
async function* pagesOfRows(
  { pages, find }: TableVersion,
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
    const text = `[${checkedKey(key, line)},${checkedValue(value, key, line)}]`;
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

/** The number of joined exports that are tried for a lost list, or in format 2. */
const copyCountMax = 8;

/** The sorted lines of the first row of each key, then of the second, and so on. */
async function* copiesOf(rows: Streamed<TableRow>): AsyncGenerator<readonly string[]> {
  const copies = [new Map<string, TableRow>()];
  for await (const row of rows) {
    const copy = copies.find((one) => !one.has(row.key));
    if (copy !== undefined) copy.set(row.key, row);
    else if (copies.length < copyCountMax) copies.push(new Map([[row.key, row]]));
  }
  const chosen = copies[0]!;
  for (const copy of copies) {
    for (const [key, row] of copy) chosen.set(key, row);
    yield await linesOfRows(chosen.values());
  }
}

async function rebuiltVersion(
  rows: Streamed<TableRow>,
  root: Uint8Array,
): Promise<RebuiltVersion | null> {
  for await (const lines of copiesOf(rows)) {
    const rebuilt = await versionOfLines(lines);
    if (sameBytes(rebuilt.root, root)) return rebuilt;
  }
  return null;
}

/** Restores the list if it is lost, which takes all rows in memory. Then yields the pages. */
async function* offersFor(
  { ask }: TableSession,
  table: Uint8Array,
  { version, root }: VersionName,
  rows: Streamed<TableRow>,
): AsyncGenerator<PageOffer> {
  if ((await ask.restoreList(table, version, nothing)).state !== 'lost')
    return yield* pagesOfRows(await openVersion({ ask }, table, { version, root }), rows);
  const rebuilt = await rebuiltVersion(rows, root);
  if (rebuilt === null)
    throw new TableError(
      'TABLE_PAGES_LOST',
      `the list of pages is lost, and only an export of version ${version} can restore it`,
    );
  await ask.restoreList(table, version, listBlob(rebuilt.pages.map(pageCodec.encode)).bytes);
  for (const [index, page] of rebuilt.pages.entries())
    if (page.rows > 0) yield [index, await rebuilt.page(index)];
}

async function* pagedTasks(
  session: TableSession,
  table: Uint8Array,
  name: VersionName,
  rows: Streamed<TableRow>,
): AsyncGenerator<PageTask> {
  for await (const [index, bytes] of offersFor(session, table, name, rows))
    yield async () => (await session.ask.restorePage(table, name.version, index, bytes)).state;
}

/** @throws TableError TABLE_PAGES_LOST, after restoring all pages that the rows can replace */
export async function restoreTable(
  session: TableSession,
  table: Uint8Array,
  rows: Streamed<TableRow>,
): Promise<RestoredTable> {
  // The head of format 1 is not proved, because its proof contains a page that may be lost.
  const live = await liveTable(session, table);
  const root = parseCid(live.root);
  if (root === null) throw wrongAnswer('a root that is not a content id');
  const head = formatOf({ root }) === 2 ? await latestHead(session, table) : null;
  const { version } = head ?? live;
  const tasks =
    head === null
      ? pagedTasks(session, table, { version, root }, rows)
      : trieTasks(session.ask, table, head, copiesOf(rows));
  const counts = { available: 0, restored: 0, lost: 0 };
  const work = boundedWork(offerCountMax, new AbortController().signal);
  for await (const task of tasks) {
    await work.add(async () => {
      const state = await task();
      counts[state]++;
    });
  }
  await work.finish();
  const { lost, ...found } = counts;
  if (lost === 0) return { version, ...found };
  throw new TableError(
    'TABLE_PAGES_LOST',
    `restored ${howMany(found.restored, 'page')}, but the export does not match ${howMany(lost, 'lost page')} of version ${version}`,
  );
}
