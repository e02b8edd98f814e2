/** Makes the proofs of rows for a table of format 1. */

import { inclusionProof } from '../../../merkle/list.ts';
import type { TablePage } from '../../../table/encoding/page.ts';
import { pathOf } from '../../../table/holders.ts';
import { pageCodec, pageFinder } from '../../../table/legacy/page.ts';
import { issueTableProof, tableProofMagic } from '../proof.ts';
import { type RowsProof, rowsProofCodec, rowsProofVersion } from '../rows-proof.ts';

/**
 * The inputs of a row proof: a state proof of the head, the pages of that head, and the index and bytes
 * of the row's page.
 */
export type RowProofPieces = {
  readonly state: Uint8Array;
  readonly key: string;
  readonly pages: readonly TablePage[];
  readonly index: number;
  readonly lines: Uint8Array;
};

export function issueRowProof(
  { state, key, pages, index, lines }: RowProofPieces,
  path: readonly Uint8Array[] = inclusionProof(pages.map(pageCodec.encode), index),
): Uint8Array {
  return issueTableProof(state, { kind: 'row', key, page: pages[index]!, index, path, lines });
}

export type RowsProofPieces = Pick<RowsProof, 'state' | 'later' | 'tableVersion' | 'keys'> & {
  /** All pages of the version, and the bytes of those that {@link pagesOfKeys} names. */
  readonly pages: readonly TablePage[];
  readonly linesOf: (index: number) => Uint8Array;
};

export function pagesOfKeys(
  pages: readonly TablePage[],
  keys: readonly string[],
): readonly number[] {
  const find = pageFinder(pages);
  return [...new Set(keys.map((key) => find(pathOf(key))))];
}

export function issueRowsProof({ pages, linesOf, ...fields }: RowsProofPieces): Uint8Array {
  const entries = pages.map(pageCodec.encode);
  return rowsProofCodec.encode({
    magic: tableProofMagic,
    version: rowsProofVersion,
    ...fields,
    pageCount: pages.length,
    pages: pagesOfKeys(pages, fields.keys).map((index) => ({
      page: pages[index]!,
      index,
      path: inclusionProof(entries, index),
      lines: linesOf(index),
    })),
  });
}
