/** Copies a bucket of a version from its holders. Pages that this node already has intact are reused. */
import { mark } from '../../../../protocol/assert.ts';
import {
  hashedTrieOf,
  isSameTrie,
  TrieNode,
  trieOf,
} from '../../../../protocol/table/trie/node.ts';
import { spanOf } from '../../../../protocol/table/trie/path.ts';
import {
  grains,
  select,
  spanQuery,
  type TrieQuery,
  TrieView,
} from '../../../../protocol/table/trie/view.ts';
import { mapLimit, runInSlices } from '../../../base/async.ts';
import {
  type Chunks,
  LostChunk,
  unlessLost,
  unlessLostPaced,
} from '../../../sandbox/trie/chunks.ts';
import type { TrieReader, TrieSource } from './reader.ts';
import type { StoredTrie, TrieVersions } from './store/versions.ts';

const concurrentPageCount = 4;

/** A subtree that the view has completely opened, without stubs. */
function openedTree(view: TrieView, node: TrieNode): TrieNode {
  return trieOf(select(node, spanQuery(grains.rows), view.open).pieces)!;
}

function* isReadable(chunks: Chunks, node: TrieNode): Generator<void, boolean> {
  try {
    for (const _ of chunks.verify(node)) yield;
    return true;
  } catch (error) {
    if (error instanceof LostChunk) return false;
    throw error;
  }
}

/**
 * Returns false if no peer provides some page.
 * @see spec/protocol/storage.md B43
 */
export async function copyBucket(
  reader: TrieReader,
  source: TrieSource,
  versions: TrieVersions,
  version: StoredTrie,
  bucket: number,
): Promise<boolean> {
  mark('B43');
  const { chunks, separator } = versions;
  const stub = version.buckets[bucket]!;
  const copy = versions.copies[bucket]!;
  const outline = versions.view(version);
  const pagesQuery = spanQuery(grains.pages, spanOf(stub));
  if (!(await reader.fill(source, outline, [pagesQuery]))) return false;

  const ownPage = async (page: TrieNode, query: TrieQuery): Promise<TrieNode | null> => {
    const whole = { ...query, grain: grains.whole };
    const [own = null] = unlessLost(() => select(copy, whole, chunks.open).pieces) ?? [];
    if (!isSameTrie(own, page)) return null;
    return (await runInSlices(isReadable(chunks, own!), source.signal)) ? chunks.save(own!) : null;
  };
  let isLacking = false;
  const pages = await runInSlices(outline.pacedPieces(pagesQuery), source.signal);
  const saved = await mapLimit(pages, concurrentPageCount, async (page) => {
    const query = spanQuery(grains.rows, spanOf(page));
    const own = isLacking ? null : await ownPage(page, query);
    if (own !== null || isLacking) return own;
    // A view of its own, so that only a few pages are in memory.
    const view = new TrieView(separator, version.top);
    if (await reader.fill(source, view, [query]))
      return chunks.save(openedTree(view, view.pieces({ ...query, grain: grains.whole })[0]!));
    isLacking = true;
    return null;
  });
  if (isLacking) return false;
  const joined = await runInSlices(hashedTrieOf(saved as TrieNode[]), source.signal);
  // A copy is trusted by the offset of its first chunk, so that one is always new.
  const opened = unlessLost(() => chunks.open(joined!));
  const top =
    opened && (await runInSlices(unlessLostPaced(chunks.savePaced(opened)), source.signal));
  if (top === undefined || !versions.isIntact(top)) return false;
  const buckets = version.buckets.map((one) => one && TrieNode.stub(one));
  versions.put(version.root, buckets.with(bucket, top));
  return true;
}
