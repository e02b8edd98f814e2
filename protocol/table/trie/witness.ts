/** Witnesses: parts of a table's trie that anybody can check against its root. */
import { mark } from '../../assert.ts';
import { byteText, lineFeed, sameBytes } from '../../bytes.ts';
import { type Codec, codec, tryDecode } from '../../codec/codec.ts';
import { bytesUpTo, list, nullable, type Shape, struct, uint } from '../../codec/schema.ts';
import { isDue, mapPaced, type Paced, pause, unpaced } from '../../pace.ts';
import { decodeLines } from '../lines.ts';
import { bytesOfLines, InvalidRow, keyText, textAt } from '../row.ts';
import { hashedTrieOf, nodeWork, stubsOf, summariesOf, summaryLength, TrieNode } from './node.ts';
import { pathBytes, pathBytesMax, separatorShape, triePathOf } from './path.ts';
import {
  type NodeOpener,
  selectPaced,
  type TrieGap,
  type TrieQuery,
  type TrieSelection,
  TrieView,
} from './view.ts';

/** Enough for the pages of a table of 100 GB. */
export const witnessBytesMax = 128 * 1024 * 1024;
/** An answer to queries ends at about this size, and leaves the rest as stubs. The deepest row fits. */
export const answerBytes = 1024 * 1024;
export const answerBytesMax = 2 * answerBytes;
export const queryCountMax = 2_048;

const witnessCodec = /* @__PURE__ */ codec(
  'table witness',
  witnessBytesMax,
  struct({
    separator: separatorShape,
    stubs: bytesUpTo(witnessBytesMax),
    lines: bytesUpTo(witnessBytesMax),
  }),
);

const pathBytesShape = bytesUpTo(pathBytesMax);
export const pathShape: Shape<string> = {
  form: { kind: 'bytes', min: 0, max: pathBytesMax },
  write: (path) => pathBytesShape.write(pathBytes(path)),
  read: (wire, at) => byteText(pathBytesShape.read(wire, at)),
};
export const spanFields = { from: pathShape, to: nullable(pathShape) };

const countShape = uint(2 ** 48);
const grainShape = struct({ rows: countShape, bytes: countShape, bits: uint(8 * pathBytesMax) });
export const queriesShape: Shape<readonly TrieQuery[]> = list(
  struct({ ...spanFields, grain: grainShape, count: countShape }),
  queryCountMax,
);
export const queriesCodec: Codec<readonly TrieQuery[]> = /* @__PURE__ */ codec(
  'trie queries',
  queryCountMax * (2 * pathBytesMax + 48),
  queriesShape,
  16 * queryCountMax,
);

/** Only rows show their contents. Any other piece becomes a stub. */
export function encodeWitness(separator: string | null, pieces: readonly TrieNode[]): Uint8Array {
  return witnessCodec.encode({
    separator,
    stubs: summariesOf(pieces.filter(({ line }) => line === null)),
    lines: bytesOfLines(pieces.flatMap(({ line }) => line ?? [])),
  });
}

/** The witness that answers queries, as far as the view can open its stubs. */
export function witnessOf(
  view: TrieView,
  queries: readonly TrieQuery[],
  bytesMax: number = witnessBytesMax / 2,
): Uint8Array {
  return unpaced(pacedWitness(view, queries, bytesMax));
}

/** The same with pauses. */
export function* pacedWitness(
  view: TrieView,
  queries: readonly TrieQuery[],
  bytesMax: number,
): Paced<Uint8Array> {
  return yield* (yield* answerQueries(view, queries, bytesMax)).witness();
}

/** `gaps` are those that the view could not open before the answer was full. */
export type QueryAnswer = {
  readonly witness: () => Paced<Uint8Array>;
  readonly gaps: readonly TrieGap[];
};

/** @param bytesMax - Also bounds the work, however the queries overlap. */
export function* answerQueries(
  view: TrieView,
  queries: readonly TrieQuery[],
  bytesMax: number,
): Paced<QueryAnswer> {
  const shown = new Map<TrieNode, TrieNode>();
  const found: TrieSelection = { pieces: [], gaps: [] };
  let gapCount = Infinity;
  let bytes = 0;
  const open: NodeOpener = (node) => {
    if (++bytes >= bytesMax) gapCount = Math.min(gapCount, found.gaps.length);
    const opened = bytes < bytesMax ? view.tryOpen(node) : null;
    if (opened === null || shown.has(node)) return opened;
    shown.set(node, opened);
    bytes += opened.line === null ? summaryLength(opened.right!) : opened.bytes;
    return opened;
  };
  for (const query of queries) yield* selectPaced(view.top, query, open, found);
  return { witness: () => shownWitness(view, shown), gaps: found.gaps.slice(0, gapCount) };
}

function* shownWitness(view: TrieView, shown: ReadonlyMap<TrieNode, TrieNode>): Paced<Uint8Array> {
  const pieces: TrieNode[] = [];
  for (const waiting = view.top === null ? [] : [view.top]; waiting.length > 0; ) {
    const node = waiting.pop()!;
    const opened = shown.get(node);
    if (opened === undefined) pieces.push(TrieNode.stub(node));
    else if (opened.line !== null) pieces.push(opened);
    else waiting.push(opened.right!, opened.left!);
    if (isDue(nodeWork(node))) yield pause;
  }
  return encodeWitness(view.separator, pieces);
}

/** @throws InvalidRow */
export function rowOfLine(line: string, separator: string | null): TrieNode {
  const key = textAt(line);
  if (!line.startsWith(`[${keyText(key)},`)) throw new InvalidRow('a line has no key');
  return TrieNode.row(triePathOf(key, separator), line);
}

/** Merges two lists that are sorted by prefix. */
export function mergedPieces(a: readonly TrieNode[], b: readonly TrieNode[]): TrieNode[] {
  const merged: TrieNode[] = [];
  let next = 0;
  for (const node of a) {
    while (next < b.length && b[next]!.prefix < node.prefix) merged.push(b[next++]!);
    merged.push(node);
  }
  return merged.concat(b.slice(next));
}

/** Counts the rows of a witness without hashing them. 0 if it is malformed. */
export function witnessRowCount(bytes: Uint8Array): number {
  const lines = tryDecode(witnessCodec, bytes)?.lines;
  return lines?.reduce((count, byte) => count + Number(byte === lineFeed), 0) ?? 0;
}

/** The stubs of a witness. The caller must check them against a root. @throws InvalidRow */
export function witnessStubs(bytes: Uint8Array): readonly TrieNode[] {
  return stubsOf(tryDecode(witnessCodec, bytes)?.stubs ?? new Uint8Array());
}

/** Null if the witness is malformed. The caller must compare its root. */
export function* readWitness(bytes: Uint8Array): Paced<TrieView | null> {
  const witness = tryDecode(witnessCodec, bytes);
  if (witness === null) return null;
  const { separator, stubs, lines } = witness;
  try {
    const texts = yield* decodeLines(lines, lines.length);
    const rows = yield* mapPaced(texts, (line) => rowOfLine(line, separator));
    return new TrieView(separator, yield* hashedTrieOf(mergedPieces(stubsOf(stubs), rows)));
  } catch (error) {
    if (error instanceof InvalidRow) return null;
    throw error;
  }
}

/** Null unless the witness matches the root. @see spec/protocol/trie.md Z104 */
export function viewOfWitness(root: Uint8Array, bytes: Uint8Array): TrieView | null {
  return unpaced(checkWitness(root, bytes));
}

/** The same with pauses. */
export function* checkWitness(root: Uint8Array, bytes: Uint8Array): Paced<TrieView | null> {
  mark('Z104');
  const view = yield* readWitness(bytes);
  return view !== null && sameBytes(view.root, root) ? view : null;
}
