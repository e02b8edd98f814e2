/**
 * A trie of table format 2 that takes about as much memory as its rows.
 *
 * Every node is a stub with a *slot*. The slot of a small subtree has its lines, that of a larger one has
 * its branch, and an empty slot must be fetched. Versions share their unchanged stubs, and thus also
 * whatever is fetched for them later.
 *
 * The lines are followed by the summaries of their *pieces*, which are subtrees of a few rows. A read or a
 * change then decodes and hashes the rows of only one piece.
 */
import { assert } from '../../../protocol/assert.ts';
import { concatBytes } from '../../../protocol/bytes.ts';
import { bytesOfLines, linesOfBytes, textAt } from '../../../protocol/table/row.ts';
import {
  isSameTrie,
  readSummary,
  summariesOf,
  summaryLength,
  TrieNode,
  trieOf,
} from '../../../protocol/table/trie/node.ts';
import { bitAt, sideOf, triePathOf } from '../../../protocol/table/trie/path.ts';
import { type NodeOpener, TrieView } from '../../../protocol/table/trie/view.ts';
import { byFirstByte, type LineChunks } from './format-replica.ts';

/** A change copies its small subtree, and each subtree costs about 1 kB of objects. */
const smallLimits = { rows: 16, bytes: 8_192 };
const pieceRowCountMax = 4;

type Slot = { content: Uint8Array | TrieNode | null };
export type PackedTrie = Pick<TrieView, 'separator' | 'top'>;

const slotOf = (stub: TrieNode): Slot => stub.place as Slot;

export const isSmall = ({ rows, bytes }: TrieNode): boolean =>
  rows === 1 || (rows <= smallLimits.rows && bytes <= smallLimits.bytes);

function rowOf(line: string, separator: string | null): TrieNode {
  return TrieNode.row(triePathOf(textAt(line), separator), line);
}

const lineBytesOf = (stub: TrieNode): Uint8Array =>
  (slotOf(stub).content as Uint8Array).subarray(0, stub.bytes);

/** The pieces of a small subtree as stubs, or its rows if it has only one piece. */
function unpack(stub: TrieNode, pack: Uint8Array, separator: string | null): TrieNode[] {
  if (pack.length === stub.bytes) return linesOfBytes(pack).map((line) => rowOf(line, separator));
  const pieces: TrieNode[] = [];
  let linesAt = 0;
  for (let at = stub.bytes; at < pack.length; ) {
    const summary = readSummary(pack, at);
    const content = pack.subarray(linesAt, linesAt + summary.bytes);
    pieces.push(TrieNode.stub(summary, { content }));
    linesAt += summary.bytes;
    at += summaryLength(summary);
  }
  return pieces;
}

function piecesOf(node: TrieNode): TrieNode[] {
  if (node.isStub || node.rows <= pieceRowCountMax) return [node];
  return [...piecesOf(node.left!), ...piecesOf(node.right!)];
}

function packOf(node: TrieNode, lines: readonly string[]): Uint8Array {
  const pieces = piecesOf(node);
  const bytes = bytesOfLines(lines);
  assert(bytes.length === node.bytes, 'the summaries begin at the size of their subtree');
  return pieces.length === 1 ? bytes : concatBytes(bytes, summariesOf(pieces));
}

/** Keeps every subtree that it has decoded, so it should not live long. */
export class UnpackingView extends TrieView {
  readonly unpacked: Map<TrieNode, TrieNode> = new Map();

  constructor({ separator, top }: PackedTrie) {
    super(separator, top);
  }

  override readonly tryOpen: NodeOpener = (node) => {
    const content = node.isStub ? slotOf(node).content : node;
    if (!(content instanceof Uint8Array)) return content;
    if (!this.unpacked.has(node))
      this.unpacked.set(node, trieOf(unpack(node, content, this.separator))!);
    return this.unpacked.get(node)!;
  };
}

/** Returns false if some of the lines are not at hand. */
function addLines(node: TrieNode, lines: string[]): boolean {
  const content = node.isStub ? ((node.place as Slot | null)?.content ?? null) : node;
  if (content === null) return false;
  if (content instanceof Uint8Array) lines.push(...linesOfBytes(lineBytesOf(node)));
  else if (content.line !== null) lines.push(content.line);
  else return addLines(content.left!, lines) && addLines(content.right!, lines);
  return true;
}

/**
 * Visits only the nodes that are not packed yet.
 * @param isFetched - Drops the known rows of an incomplete small subtree, so that it is fetched as a whole.
 */
export function packed(node: TrieNode, isFetched = false): TrieNode {
  if (node.place !== null) return node;
  const stub = (content: Slot['content']): TrieNode => TrieNode.stub(node, { content });
  const lines: string[] = [];
  if (isSmall(node) && addLines(node, lines)) return stub(packOf(node, lines));
  if (node.isStub || (isFetched && isSmall(node))) return stub(null);
  return stub(TrieNode.branch(packed(node.left!, isFetched), packed(node.right!, isFetched)));
}

/** @throws InvalidRow if a key is repeated */
export async function packedTrieOf(
  chunks: LineChunks,
  separator: string | null,
): Promise<TrieView> {
  const pieces: TrieNode[] = [];
  const firstByteOf = (key: string): number => triePathOf(key, separator).charCodeAt(0);
  for await (const [, lines] of byFirstByte(chunks, firstByteOf)) {
    const rows = lines.map((line) => rowOf(line, separator));
    const piece = trieOf(rows.sort((a, b) => (a.prefix < b.prefix ? -1 : 1)));
    if (piece !== null) pieces.push(packed(piece));
  }
  const top = trieOf(pieces);
  return new UnpackingView({ separator, top: top && packed(top) });
}

/** Fills the slot of a stub from a witness of a version that has this stub. Returns whether it is filled. */
export function fillSlot(stub: TrieNode, witness: TrieView): boolean {
  let node = witness.top!;
  while (node.bits < stub.bits && node.left !== null)
    node = bitAt(stub.prefix, node.bits) === 0 ? node.left : node.right!;
  if (isSameTrie(node, stub)) slotOf(stub).content ??= slotOf(packed(node, true)).content;
  return slotOf(stub).content !== null;
}

/** The stubs without a branch, in order. */
function endsOf(top: TrieNode | null): TrieNode[] {
  const ends: TrieNode[] = [];
  const visit = (stub: TrieNode): void => {
    const { content } = slotOf(stub);
    if (content instanceof TrieNode) [content.left!, content.right!].forEach(visit);
    else ends.push(stub);
  };
  if (top !== null) visit(top);
  return ends;
}

export const missingIn = (top: TrieNode | null): TrieNode[] =>
  endsOf(top).filter((stub) => slotOf(stub).content === null);

/** The lines of a subtree in which nothing is missing. */
export const packsOf = (top: TrieNode | null): Uint8Array[] => endsOf(top).map(lineBytesOf);

export type TriePair = readonly [old: TrieNode | null, next: TrieNode | null];

/** Divides a subtree that is not small at a bit of its prefix, or just after it. Null if it is missing. */
function halvesOf(stub: TrieNode, bit: number): readonly [TrieNode | null, TrieNode | null] | null {
  if (stub.bits > bit) return bitAt(stub.prefix, bit) === 0 ? [stub, null] : [null, stub];
  const branch = slotOf(stub).content as TrieNode | null;
  return branch && [branch.left, branch.right];
}

/**
 * Finds the subtrees whose rows have to be compared. One side of each pair is small or empty. Where the
 * two are equal, `next` takes over what is known of `old`.
 * @returns Also, for each side, the stubs that must be opened to find further pairs.
 */
export function differingPairs(...tops: TriePair) {
  const pairs: TriePair[] = [];
  const closed: readonly [TrieNode[], TrieNode[]] = [[], []];
  const visit = (old: TrieNode | null, next: TrieNode | null): void => {
    if (old === next) return;
    if (old === null || next === null) return void pairs.push([old, next]);
    if (isSameTrie(old, next)) {
      slotOf(next).content = slotOf(old).content ?? slotOf(next).content;
      return;
    }
    if (isSmall(old) || isSmall(next)) return void pairs.push([old, next]);
    const [wide, narrow] = old.bits <= next.bits ? [old, next] : [next, old];
    if (sideOf(narrow.prefix, wide) !== 0) return void pairs.push([old, null], [null, next]);
    const olds = halvesOf(old, wide.bits);
    const nexts = halvesOf(next, wide.bits);
    if (olds === null) closed[0].push(old);
    if (nexts === null) closed[1].push(next);
    if (olds && nexts) for (const half of [0, 1] as const) visit(olds[half], nexts[half]);
  };
  visit(...tops);
  return { pairs, closed };
}
