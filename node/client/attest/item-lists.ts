/** Finds the items of a staged query's tables, of which its receipt has only padded roots. */
import { AttestError } from '../../../protocol/attest/error.ts';
import type { AttestSubject } from '../../../protocol/attest/formats.ts';
import { sameBytes } from '../../../protocol/bytes.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { listCid } from '../../../protocol/merkle/cid.ts';
import { listBlobCodec } from '../../../protocol/merkle/list-blob.ts';
import { wholeOf } from '../../base/async.ts';
import { oneLine } from '../../base/text.ts';
import type { ScannedInput } from '../../engines/sql/stages/check.ts';
import { fillerItem } from '../../engines/sql/stages/exchange.ts';
import type { VerifyReport } from '../../verifier/any-report.ts';
import { ApiError } from '../http/error.ts';
import type { SignersOptions } from './signers.ts';

/** Takes them from the copies that were compared, or else from the node. @throws AttestError ATTEST_ITEMS */
export async function itemLists(
  report: VerifyReport,
  options: SignersOptions,
): Promise<AttestSubject['items']> {
  if (report.kind !== 'staged' || report.staged === undefined) return [];
  const { tables, scans, items } = report.staged;
  const lists: (readonly Uint8Array[])[] = [];
  for (const { name } of tables) {
    const scanned = scans.get(name);
    try {
      lists.push(
        scanned === undefined ? [] : (items.get(name) ?? (await storedItems(scanned, options))),
      );
    } catch (error) {
      if (!(error instanceof ApiError) || error.code !== 'API_BLOB_UNKNOWN') throw error;
      throw new AttestError(
        'ATTEST_ITEMS',
        oneLine(
          `the network has deleted the data of ${name}, so your copies of the tables are needed`,
        ),
      );
    }
  }
  return lists;
}

async function storedItems(
  scans: readonly ScannedInput[],
  { node, signal }: SignersOptions,
): Promise<readonly Uint8Array[]> {
  const lists: (readonly Uint8Array[])[] = [];
  for (const { root } of scans) {
    const list = await wholeOf(node.getBlob(listCid(root), { signal }));
    lists.push(listBlobCodec.decode(list));
  }
  const filler = blobCid(fillerItem);
  return lists.flat().filter((cid) => !sameBytes(cid, filler));
}
