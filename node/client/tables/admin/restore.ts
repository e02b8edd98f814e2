/** Rebuilds pages from an export, and offers them to a node in place of lost ones. */

import { parseCid } from '../../../../protocol/merkle/cid.ts';
import { formatOf } from '../../../../protocol/table/encoding/format.ts';
import { boundedWork } from '../../../base/async.ts';
import type { Streamed, TableRow } from '../../../verifier/tables/batch.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { pagedTasks } from '../legacy/paged-restore.ts';
import { latestHead, wrongAnswer } from '../read/read.ts';
import { liveTable, type TableSession } from '../session.ts';
import { howMany } from '../text.ts';
import { copiesOf } from './export-copies.ts';
import { trieTasks } from './trie-restore.ts';

/** Number of pages that are offered concurrently. */
const offerCountMax = 4;

/** The numbers of non-empty pages that were still available and that were restored. */
export type RestoredTable = {
  readonly version: number;
  readonly available: number;
  readonly restored: number;
};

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
