/** The pages of a version in format 1, from the list in a side file or from the rows of an export. */

import { listBlob, verifyListBlob } from '../../../../protocol/merkle/blob.ts';
import { pageLimits } from '../../../../protocol/table/encoding/page.ts';
import {
  pageCodec,
  pagesOfList,
  splitPage,
  writePages,
} from '../../../../protocol/table/legacy/page.ts';
import { driveTable, TableBlobs } from '../../../program/local-table.ts';
import type { InputFormat, TableLayout } from '../pages.ts';

export const pagedLayout: TableLayout = { format: 1, separator: null };

export const pagedInput: InputFormat = {
  encodeList: ({ pages }) => listBlob(pages.map(pageCodec.encode)).bytes,
  readList: (root, list) =>
    verifyListBlob(root, list) === null
      ? null
      : { pages: pagesOfList(root, list), layout: pagedLayout },
  rebuild: async (sorted) => {
    const host = { blobs: new TableBlobs(), sandbox: null };
    const drafts = await driveTable(splitPage('', sorted, pageLimits), host);
    const pages = await driveTable(writePages(drafts), host);
    const page = async (index: number) => drafts[index]!.blob;
    return { root: listBlob(pages.map(pageCodec.encode)).cid, pages, page };
  },
};
