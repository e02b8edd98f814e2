/** A cut as the input of a job that a machine starts: a list of items that every peer computes identically. */
import { mark } from '../../../protocol/assert.ts';
import { joinBytes, utf8 } from '../../../protocol/bytes.ts';
import type { CollectionCut } from '../../../protocol/collections/cut.ts';
import { keyOfAuthor } from '../../../protocol/collections/entry.ts';
import { CollectionError } from '../../../protocol/collections/error.ts';
import { blobCid, formatCid, listBlob } from '../../../protocol/merkle/blob.ts';
import type { Client } from '../../client/http/http.ts';
import type { Collection } from './collection.ts';
import { readBase, readCuts, type Sequencer } from './cuts.ts';

/**
 * An item ends with the line that reaches this size, so a JavaScript program needs less than 2^26 fuel.
 */
const itemBytes = 16_384;

/**
 * The job input for one cut of a collection.
 * `input` and `items` are in the format that the built-in `compute` machine expects.
 */
export type NamedCut = {
  readonly collection: string;
  readonly cut: number;
  readonly input: string;
  readonly items: number;
};

/** The options of {@link cutInput}. */
export type CutInputOptions = {
  /** Default: the latest. */
  readonly cut?: number | undefined;
  /**
   * The node to upload the items and their list to, so validators can find them. If omitted, nothing is
   * sent.
   */
  readonly node?: Pick<Client, 'putBlob' | 'putList'> | undefined;
  readonly sequencer?: Sequencer | undefined;
  readonly signal?: AbortSignal;
};

/**
 * Items of JSON lines. Each item starts with a line that identifies its cut, so that one cut's list
 * cannot pass for another's.
 */
export function cutItems(collection: string, { number, id, entries }: CollectionCut): Uint8Array[] {
  mark('P20');
  const line = (fields: object): Uint8Array => utf8(`${JSON.stringify(fields)}\n`);
  const head = line({ collection, cut: number, id });
  const items = [[head]];
  let bytes = 0;
  for (const { author, key, value } of entries) {
    if (bytes >= itemBytes) {
      items.push([head]);
      bytes = 0;
    }
    const json = typeof value === 'string' ? value : null;
    const next = line({ author: keyOfAuthor(author), key, json });
    items.at(-1)!.push(next);
    bytes += next.length;
  }
  return items.map((lines) => joinBytes(lines));
}

/**
 * Builds the job input for the entries that one cut added, after verifying their signatures locally.
 * @throws CollectionError COLLECTION_CUT_MISSING, COLLECTION_CUT_INVALID; any error of the node's client
 */
export async function cutInput(
  collection: Collection,
  { cut: requested, node, sequencer, signal = new AbortController().signal }: CutInputOptions = {},
): Promise<NamedCut> {
  const cuts = await readCuts(collection, sequencer);
  const cut =
    requested === undefined ? cuts.at(-1) : cuts.find(({ number }) => number === requested);
  if (cut === undefined)
    throw new CollectionError(
      'COLLECTION_CUT_MISSING',
      `this peer has no cut ${requested ?? 1} of ${collection.definition.name}`,
    );
  // Only part of a forgotten cut remains.
  if (cut.number <= (await readBase(collection)).batches.length)
    throw new CollectionError('COLLECTION_CUT_MISSING', `cut ${cut.number} was forgotten`);
  const items = cutItems(collection.id, cut);
  const ids = items.map(blobCid);
  for (const item of items) await node?.putBlob(item, { signal });
  await node?.putList(ids, { signal });
  const input = formatCid(listBlob(ids).cid);
  return { collection: collection.id, cut: cut.number, input, items: items.length };
}
