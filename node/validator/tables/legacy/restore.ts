/** Accepts a lost page or list from a client, and keeps it until its holders have fetched it. */
import { mark } from '../../../../protocol/assert.ts';
import { hex, sameBytes } from '../../../../protocol/bytes.ts';
import { blobCid, listBlobBytesMax, readListStretches } from '../../../../protocol/merkle/blob.ts';
import type { RestoreState } from '../../../api-schema/table-views.ts';
import { runInSlices } from '../../../base/async.ts';
import type { Blobs } from '../../storage/blobs/blobs.ts';
import type { ShareParts } from '../share.ts';
import { retiredMs } from '../shelf/shelf.ts';
import type { HeldTable, WantedPage } from '../supply.ts';

/** The id must come from the table's state or list. A null prefix means the list itself. */
export type OfferedPage = WantedPage & { readonly bytes: Uint8Array };

type PageRestoreParts = Pick<ShareParts, 'shelf' | 'supply' | 'final'> & { readonly blobs: Blobs };

/**
 * Stores only what no peer has, so that clients cannot fill the disk with other seats' pages.
 * @see spec/protocol/storage.md B32
 */
export async function restorePage(
  { shelf, supply, blobs, final }: PageRestoreParts,
  of: HeldTable,
  offered: OfferedPage,
  signal: AbortSignal,
): Promise<RestoreState> {
  mark('B32');
  const { cid, prefix, bytes } = offered;
  const limits = { signal, fetchTimeoutMs: 0 };
  if (prefix === null) {
    if ((await supply.blob(cid, listBlobBytesMax, limits)) !== null) return 'available';
    if ((await runInSlices(readListStretches(cid, bytes), signal)) === null) return 'lost';
    const untilMs = final().chain.header.timeMs + retiredMs;
    await shelf.pin(of.table, cid, bytes.length, { untilMs });
    await blobs.putAs(cid, bytes);
    return 'restored';
  }
  const [page] = await supply.pages(of, [offered], limits);
  if (page !== null) return 'available';
  if (!sameBytes(blobCid(bytes), cid)) return 'lost';
  await shelf.put(of.table, [offered], { isHeld: true });
  await shelf.hold(of.table, [hex(cid)]);
  return 'restored';
}
