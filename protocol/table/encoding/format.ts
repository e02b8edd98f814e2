/** The formats of tables, and how a root tells them apart. */
import { type Cid, cidCodec, rawCodec } from '../../merkle/cid.ts';

/** Format 1 keeps the rows in a list of pages, and format 2 in a Merkle trie. */
export type TableFormat = 1 | 2;

/**
 * The format of a version of a table. The root of a page list is the content id of a list, and that of a
 * trie is a raw content id.
 */
export function formatOf({ root }: { readonly root: Uint8Array }): TableFormat {
  return cidCodec(root as Cid) === rawCodec ? 2 : 1;
}
