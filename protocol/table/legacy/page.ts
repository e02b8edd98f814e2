/** Reads, splits and joins the pages of a table of format 1. A table's rows alone determine its pages. */
import { mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { type Codec, codec } from '../../codec/codec.ts';
import { blobCid, listBlob, listBlobBytesMax, readListStretches } from '../../merkle/blob.ts';
import { isDue, mapPaced, type Paced, pacedSteps, pause, unpaced } from '../../pace.ts';
import {
  type PageLimits,
  pageLimits,
  pageShape,
  pathBits,
  type TablePage,
} from '../encoding/page.ts';
import { pathOf } from '../holders.ts';
import { blobsOf, type TableWork } from '../host.ts';
import { encodeLines } from '../lines.ts';
import {
  bytesOfLines,
  compareKeys,
  InvalidRow,
  linesOfBytes,
  type PageText,
  pageText,
  textAt,
} from '../row.ts';

export const pageCodec: Codec<TablePage> = codec('table page', 320, pageShape);

const emptyPage: TablePage = { prefix: '', cid: blobCid(new Uint8Array(0)), rows: 0, bytes: 0 };
/** The page list of an empty table, which no seat has to store. */
export const emptyTableList = /* @__PURE__ */ listBlob([
  /* @__PURE__ */ pageCodec.encode(emptyPage),
]);

export function bitOf(path: Uint8Array, depth: number): number {
  return (path[depth >> 3]! >> (7 - (depth & 7))) & 1;
}

export function isUnder(path: Uint8Array, prefix: string): boolean {
  return [...prefix].every((bit, depth) => Number(bit) === bitOf(path, depth));
}

/** Verifies a page list against its root and decodes it. @throws InvalidRow, CodecError */
export function pagesOfList(root: Uint8Array, bytes: Uint8Array): readonly TablePage[] {
  return unpaced(decodePageList(root, bytes));
}

/** The same with pauses. */
export function* decodePageList(root: Uint8Array, bytes: Uint8Array): Paced<readonly TablePage[]> {
  const list = yield* pacedSteps(readListStretches(root, bytes));
  if (list === null) throw new InvalidRow('it is no list');
  return yield* mapPaced(new Array(list.count).keys(), (at) => pageCodec.decode(list.entry(at)));
}

export function* readPageList(root: Uint8Array): TableWork<readonly TablePage[]> {
  if (sameBytes(root, emptyTableList.cid)) return [emptyPage];
  const [bytes] = yield* blobsOf({
    kind: 'read',
    of: 'list',
    cids: [root],
    bytesMax: listBlobBytesMax,
  });
  return yield* decodePageList(root, bytes!);
}

/** Returns the root. @see spec/protocol/table.md Z5 */
export function* writePageList(pages: readonly TablePage[]): TableWork<Uint8Array> {
  mark('Z5');
  const entries = yield* mapPaced(pages, pageCodec.encode);
  return (yield* blobsOf({ kind: 'write-list', entries }))[0]!;
}

/** The lines of each page. */
export function* readPages(pages: readonly TablePage[]): TableWork<string[][]> {
  const blobs = yield* readPageBytes(pages);
  return yield* mapPaced(
    blobs,
    (blob) => linesOfBytes(blob),
    ({ length }) => length,
  );
}

export function* readPageTexts(pages: readonly TablePage[]): TableWork<PageText[]> {
  return yield* mapPaced(yield* readPageBytes(pages), pageText, ({ length }) => length);
}

function* readPageBytes(pages: readonly TablePage[]): TableWork<Uint8Array[]> {
  const filled = pages.filter(({ rows }) => rows > 0);
  const cids = filled.map(({ cid }) => cid);
  const prefixes = filled.map(({ prefix }) => prefix);
  const blobs = yield* blobsOf({
    kind: 'read',
    of: 'page',
    cids,
    prefixes,
    bytesMax: pageLimits.bytes,
  });
  let at = 0;
  return pages.map(({ rows }) => (rows > 0 ? blobs[at++]! : new Uint8Array(0)));
}

/** A binary tree whose leaves are indexes into the page list. */
type PageTree = number | readonly [PageTree, PageTree];

/**
 * Returns a function that finds the index of the page that contains a path.
 * @throws InvalidRow if the pages leave a gap or overlap
 */
export function pageFinder(pages: readonly TablePage[]): (path: Uint8Array) => number {
  return unpaced(indexPages(pages));
}

/** The same with pauses. */
export function* indexPages(pages: readonly TablePage[]): Paced<(path: Uint8Array) => number> {
  let next = 0;
  function* treeOf(prefix: string): Paced<PageTree> {
    if (isDue()) yield pause;
    if (!pages[next]?.prefix.startsWith(prefix)) throw new InvalidRow('its pages leave a gap');
    return pages[next]!.prefix === prefix
      ? next++
      : [yield* treeOf(`${prefix}0`), yield* treeOf(`${prefix}1`)];
  }
  const root = yield* treeOf('');
  if (next < pages.length) throw new InvalidRow('its pages overlap');
  return (path) => {
    let tree = root;
    for (let depth = 0; typeof tree !== 'number'; depth++) tree = tree[bitOf(path, depth)]!;
    return tree;
  };
}

/** The value of a key as JSON; null if the page has no such row. @throws InvalidRow */
export function rowInPage(page: Uint8Array, key: string): string | null {
  const front = `[${JSON.stringify(key)},`;
  return (
    linesOfBytes(page)
      .find((line) => line.startsWith(front))
      ?.slice(front.length, -1) ?? null
  );
}

/** A page that is not stored yet. */
export type DraftPage = Pick<TablePage, 'prefix' | 'rows'> & { readonly blob: Uint8Array };

/**
 * Splits the sorted lines of a prefix into pages. Keys are hashed only if the lines do not fit in one.
 * @see spec/protocol/table.md Z4
 */
export function* splitPage(
  prefix: string,
  lines: readonly string[],
  limits: PageLimits,
  known?: readonly Uint8Array[],
): TableWork<readonly DraftPage[]> {
  mark('Z4');
  const blob = lines.length <= limits.rows ? yield* encodeLines(lines) : null;
  if (blob !== null && blob.length <= limits.bytes) return [{ prefix, rows: lines.length, blob }];
  if (prefix.length === pathBits) throw new InvalidRow('it has a key twice');
  const halves = [0, 1].map(() => ({ lines: [] as string[], paths: [] as Uint8Array[] }));
  for (const [at, line] of lines.entries()) {
    const path = known?.[at] ?? pathOf(textAt(line));
    const half = halves[bitOf(path, prefix.length)]!;
    half.lines.push(line);
    half.paths.push(path);
    if (isDue(line.length)) yield pause;
  }
  const pages: (readonly DraftPage[])[] = [];
  for (const [bit, half] of halves.entries())
    pages.push(yield* splitPage(`${prefix}${bit}`, half.lines, limits, half.paths));
  return pages.flat();
}

export function* writePages(drafts: readonly DraftPage[]): TableWork<readonly TablePage[]> {
  const filled = drafts.filter(({ rows }) => rows > 0);
  const blobs = filled.map(({ blob }) => blob);
  const prefixes = filled.map(({ prefix }) => prefix);
  const cids = yield* blobsOf({ kind: 'write', of: 'page', blobs, prefixes });
  let at = 0;
  return drafts.map(({ prefix, rows, blob }) => ({
    prefix,
    cid: rows > 0 ? cids[at++]! : emptyPage.cid,
    rows,
    bytes: blob.length,
  }));
}

/** Either several pages that are merged into one, or a single page that is unchanged. */
export type JoinedPages = Omit<TablePage, 'cid'> & { readonly parts: readonly TablePage[] };

/** Repeatedly joins sibling pages that fit into their parent. @see spec/protocol/table.md Z6 */
export function planJoins(pages: readonly TablePage[], limits: PageLimits): readonly JoinedPages[] {
  mark('Z6');
  const stack: JoinedPages[] = [];
  for (const page of pages) {
    let top: JoinedPages = { ...page, parts: [page] };
    for (let left = stack.at(-1); left !== undefined; left = stack.at(-1)) {
      const prefix = top.prefix.slice(0, -1);
      const rows = left.rows + top.rows;
      const bytes = left.bytes + top.bytes;
      if (left.prefix !== `${prefix}0` || rows > limits.rows || bytes > limits.bytes) break;
      top = { prefix, rows, bytes, parts: [...stack.pop()!.parts, ...top.parts] };
    }
    stack.push(top);
  }
  return stack;
}

/** Reads only the pages that it joins. */
export function* joinPages(joins: readonly JoinedPages[]): TableWork<readonly TablePage[]> {
  const joined = joins.filter(({ parts }) => parts.length > 1);
  const read = yield* readPages(joined.flatMap(({ parts }) => parts));
  const drafts: DraftPage[] = [];
  let at = 0;
  for (const { prefix, parts } of joined) {
    const lines = read.slice(at, (at += parts.length)).flat();
    const sorted = lines
      .map((line) => ({ key: textAt(line), line }))
      .sort((a, b) => compareKeys(a.key, b.key));
    drafts.push({ prefix, rows: lines.length, blob: bytesOfLines(sorted.map(({ line }) => line)) });
    yield pause;
  }
  const made = yield* writePages(drafts);
  at = 0;
  return joins.map(({ parts }) => (parts.length > 1 ? made[at++]! : parts[0]!));
}
