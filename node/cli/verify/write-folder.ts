/** Writes the files of a verified receipt to the folder that `verify --out` names. */
import { deliver } from '../../client/jobs/fetch-outputs.ts';
import { digestOf, filesFor, unwritten } from '../../outputs/files.ts';
import { folderSink } from '../../outputs/folder.ts';

/** The file that is written when a result contains only the hashes of its files. */
const sumsName = 'SHA256SUMS';

/**
 * Writes the files contained in a receipt or, if it has only their hashes, a checksum file.
 * @returns The number of files written.
 * @throws JobError OUTPUT_UNWRITABLE
 */
export async function writeFolder(
  folder: string,
  result: Uint8Array,
  replaces: boolean,
): Promise<number> {
  const named = filesFor(folder, result);
  const files = named.some(({ bytes }) => bytes === null)
    ? [{ path: sumsName, place: sumsName, digest: digestOf(result), bytes: result }]
    : named;
  const { refusals } = await deliver(files, await folderSink(folder, replaces), null);
  if (refusals.length > 0) throw unwritten(folder, refusals);
  return files.length;
}
