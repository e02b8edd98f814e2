/** Rebuilds pages from an export, and offers them to a node in place of lost ones. */
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { listBlob } from '../../../protocol/merkle/blob.ts';
import { parseCid } from '../../../protocol/merkle/cid.ts';
import { pageCodec } from '../../../protocol/table/page.ts';
import { boundedWork } from '../../async.ts';
import { checkedKey, checkedValue, type Streamed, type TableRow } from './batch.ts';
import { TableError } from './error.ts';
import { versionOfRows } from './input.ts';
import { openVersion, wrongAnswer } from './read.ts';
import { liveTable, type TableSession } from './session.ts';
import { howMany } from './text.ts';

/** Number of pages that are offered concurrently. */
const offerCountMax = 4;

/** The numbers of non-empty pages that were still available and that were restored. */
export type RestoredTable = {
  readonly version: number;
  readonly available: number;
  readonly restored: number;
};

async function* exportLines(rows: Streamed<TableRow>): AsyncGenerator<string> {
  for await (const { key, value, line = null } of rows)
    yield `{"key":${checkedKey(key, line)},"value":${checkedValue(value, key, line)}}`;
}

/** @throws TableError TABLE_PAGES_LOST, after restoring all pages that the rows can replace */
export async function restoreTable(
  session: TableSession,
  table: Uint8Array,
  rows: Streamed<TableRow>,
): Promise<RestoredTable> {
  const { ask } = session;
  // The head is not proved, because its proof contains a page that may be lost.
  const { version, root: rootText } = await liveTable(session, table);
  const root = parseCid(rootText);
  if (root === null) throw wrongAnswer('a root that is not a content id');
  const rebuilt = await versionOfRows(exportLines(rows));
  const nothing = new Uint8Array(0);
  const isSame = sameBytes(rebuilt.root, root);
  const list = isSame ? listBlob(rebuilt.pages.map(pageCodec.encode)).bytes : nothing;
  if ((await ask.restoreList(table, version, list)).state === 'lost')
    throw new TableError(
      'TABLE_PAGES_LOST',
      `the list of pages is lost, and only an export of version ${version} can restore it`,
    );
  const { pages } = await openVersion(session, table, { version, root });
  const sources = new Map(rebuilt.pages.map(({ cid }, index) => [hex(cid), index]));
  const counts = { available: 0, restored: 0, lost: 0 };
  const work = boundedWork(offerCountMax, new AbortController().signal);
  for (const [index, page] of pages.entries()) {
    if (page.rows === 0) continue;
    await work.add(async () => {
      const source = sources.get(hex(page.cid));
      const bytes = source === undefined ? nothing : await rebuilt.page(source);
      const { state } = await ask.restorePage(table, version, index, bytes);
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
