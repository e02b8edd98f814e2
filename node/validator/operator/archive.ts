/** Decides whether a node is an archive, which keeps the journals of tables forever. */
import { existsSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { makeFolder } from '../../base/folders.ts';
import type { NodeOptions } from '../runtime/resources.ts';
import type { Config } from './config.ts';

/**
 * An archive stays one until its operator sets `history.keep_days`, so that a lost configuration, or one start
 * from a snapshot, deletes nothing. Nor does the default retention time of a closed network apply to it.
 */
export async function settleArchive(
  { history, blobs }: Config,
  dataDirectory: string,
): Promise<NodeOptions['archive']> {
  const journal = join(dataDirectory, 'journal');
  const mark = join(journal, 'archive');
  if (history.keep_days !== undefined) await rm(mark, { force: true });
  else if (!history.snapshots && !existsSync(mark)) {
    await makeFolder(journal, 0o700);
    await writeFile(mark, '');
  }
  if (!existsSync(mark)) return undefined;
  return { batchKeepMs: blobs.keep_days && blobs.keep_days * 24 * 3_600_000 };
}
