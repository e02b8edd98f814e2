/**
 * A version of a table in format 2, of which only a part may be at hand.
 *
 * - `path.ts` gives each key a path, and `node.ts` builds and hashes the trie over the paths.
 * - This file finds and selects rows. A *query* says which part of the trie some work needs. The host
 *   answers with a view that can open that part, from its disk or from witnesses (`witness.ts`).
 * - `changes.ts` applies changed rows, and `patch.ts` publishes them for the other nodes.
 * - `overlay.ts` runs groups on a trie. `gather.ts` and `step.ts` run bulk batches and conversions.
 *
 * The rules are in spec/protocol/trie.md.
 */
import { assert } from '../../assert.ts';
import { isDue, type Paced, pause, unpaced } from '../../pace.ts';
import { bucketBits } from '../holders.ts';
import { nodeWork, type TrieNode, trieRoot } from './node.ts';
import {
  allPaths,
  bitAt,
  commonSpan,
  type PathSpan,
  sideOf,
  spanOf,
  triePathOf,
  trimmedPath,
} from './path.ts';

/** A subtree stays closed if it has at most these rows and bytes, and a prefix of at least these bits. */
export type TrieGrain = { readonly rows: number; readonly bytes: number; readonly bits: number };

const anyCount = 2 ** 48;
export const grains = {
  rows: { rows: 0, bytes: 0, bits: 0 },
  pages: { rows: 1_024, bytes: 65_536, bits: 0 },
  buckets: { rows: anyCount, bytes: anyCount, bits: bucketBits },
  whole: { rows: anyCount, bytes: anyCount, bits: 0 },
} as const satisfies Record<string, TrieGrain>;

/** Asks for the largest closed subtrees in a span, until they have `count` rows. */
export type TrieQuery = PathSpan & {
  readonly grain: TrieGrain;
  readonly count: number;
  /** Set if the span has only the path `from`. It only saves work, and is not sent. */
  readonly isPath?: true;
};

export function spanQuery(grain: TrieGrain, { from, to } = allPaths, count = anyCount): TrieQuery {
  return { from, to, grain, count };
}

/** With the grain `whole`, it opens the way to the row, but not the row. That is enough to replace it. */
export function pathQuery(path: string, grain: TrieGrain = grains.rows): TrieQuery {
  return { from: path, to: `${path.slice(0, -1)}\x01`, grain, count: 1, isPath: true };
}

/** A stub that a view cannot open, and what a query needs of it. */
export type TrieGap = { readonly stub: TrieNode; readonly query: TrieQuery };

export type TrieSelection = { readonly pieces: TrieNode[]; readonly gaps: TrieGap[] };

/** Returns a node that is not a stub, or null if it is not at hand. */
export type NodeOpener = (node: TrieNode) => TrieNode | null;

/** A node to visit. A bound is null once the node is known to be on its inner side. */
type TrieVisit = {
  readonly node: TrieNode;
  readonly low: string | null;
  readonly high: string | null;
  readonly known: number;
};

/** The pieces that a query asks for, in order, and the gaps among them. */
export function select(top: TrieNode | null, query: TrieQuery, open: NodeOpener): TrieSelection {
  return unpaced(selectPaced(top, query, open));
}

/** The same with pauses. It adds to `found`. */
export function* selectPaced(
  top: TrieNode | null,
  query: TrieQuery,
  open: NodeOpener,
  found: TrieSelection = { pieces: [], gaps: [] },
): Paced<TrieSelection> {
  const { grain } = query;
  const from = trimmedPath(query.from);
  const to = query.to === null ? null : trimmedPath(query.to);
  let { count } = query;
  const waiting: TrieVisit[] = top === null ? [] : [{ node: top, low: from, high: to, known: 0 }];
  while (count > 0 && waiting.length > 0) {
    const { node, low, high, known } = waiting.pop()!;
    const { prefix, bits, rows, bytes } = node;
    const lowSide = low === null ? -1 : sideOf(low, node, known);
    const highSide = high === null ? 1 : sideOf(high, node, known);
    if (lowSide > 0 || highSide < 0 || (highSide === 0 && prefix >= high!)) continue;
    const isInside = highSide > 0 && (lowSide < 0 || prefix >= low!);
    const fits = rows <= grain.rows && (rows === 1 || bytes <= grain.bytes) && bits >= grain.bits;
    const opened = isInside && fits ? node : open(node);
    if (opened === null) {
      const span = commonSpan({ from, to }, spanOf(node));
      found.gaps.push({ stub: node, query: { ...span, grain, count } });
      if (isInside) count -= rows;
    } else if ((isInside && fits) || opened.line !== null) {
      found.pieces.push(opened);
      count -= rows;
    } else {
      const nextLow = lowSide === 0 ? low : null;
      const nextHigh = highSide === 0 ? high : null;
      waiting.push(
        { node: opened.right!, low: nextLow, high: nextHigh, known: bits },
        { node: opened.left!, low: nextLow, high: nextHigh, known: bits },
      );
    }
    if (isDue(opened === node ? 0 : nodeWork(node))) yield pause;
  }
  return found;
}

export type FoundTrieRow = { readonly row: TrieNode | null; readonly depth: number };

/** The work of passing one branch on the way to a row, for `isDue`. */
export const levelWork = 16;

/** `line` is `[key,value]`, where null deletes the row. */
export type RowChange = { readonly path: string; readonly line: string };

/** A host's faster way to the same results. If it returns undefined, the stubs are opened as usual. */
export type TrieShortcuts = {
  /** For a stub with a place, whose prefix begins the path. The depth counts from the stub. */
  readonly find: (stub: TrieNode, path: string) => FoundTrieRow | undefined;
  /** The rows of a small subtree, in order. */
  readonly lines?: (node: TrieNode) => readonly string[] | undefined;
};

/** A host has lost a stub that it had passed by a shortcut. The host must abstain. */
export class LostSubtree extends Error {
  override readonly name = 'LostSubtree';
}

export class TrieView {
  readonly separator: string | null;
  readonly top: TrieNode | null;
  readonly shortcuts: TrieShortcuts | null;
  readonly #load: NodeOpener;
  /** The rows of path queries. A shortcut opens nothing, so `find` would have to read them again. */
  readonly #found = new Map<string, FoundTrieRow>();
  /** Each stub is opened once, so the nodes under it keep their identities. */
  readonly #opened = new Map<TrieNode, TrieNode>();

  /** @param load - Opens the stubs that the host stores itself. */
  constructor(
    separator: string | null,
    top: TrieNode | null,
    load: NodeOpener = () => null,
    shortcuts: TrieShortcuts | null = null,
  ) {
    this.separator = separator;
    this.top = top;
    this.shortcuts = shortcuts;
    this.#load = load;
  }

  get root(): Uint8Array {
    return trieRoot(this.separator, this.top);
  }

  pathOf(key: string): string {
    return triePathOf(key, this.separator);
  }

  readonly tryOpen: NodeOpener = (node) => {
    if (!node.isStub) return node;
    const known = this.#opened.get(node);
    if (known !== undefined) return known;
    const loaded = this.#load(node);
    if (loaded !== null) this.#opened.set(node, loaded);
    return loaded;
  };

  /** Only for nodes that a query without gaps has opened. */
  readonly open = (node: TrieNode): TrieNode => {
    const opened = this.tryOpen(node);
    if (opened === null && this.shortcuts !== null) throw new LostSubtree();
    assert(opened !== null, 'the host has provided the part of the trie that was asked for');
    return opened;
  };

  /** What is missing to answer the queries. */
  gaps(queries: readonly TrieQuery[]): TrieGap[] {
    return unpaced(this.pacedGaps(queries));
  }

  *pacedGaps(queries: readonly TrieQuery[]): Paced<TrieGap[]> {
    const found: TrieSelection = { pieces: [], gaps: [] };
    for (const query of queries) {
      // Any other grain asks for the branches on the way.
      const shortcuts = query.grain === grains.rows ? this.shortcuts : null;
      const end = query.isPath ? this.#descend(query.from, this.tryOpen, shortcuts) : null;
      if (end !== null && shortcuts !== null) this.#found.set(query.from, end);
      if (end === null) yield* selectPaced(this.top, query, this.tryOpen, found);
      else if (isDue(levelWork * end.depth)) yield pause;
    }
    return found.gaps;
  }

  /** The query must have no gaps. */
  pieces(query: TrieQuery): TrieNode[] {
    return unpaced(this.pacedPieces(query));
  }

  *pacedPieces(query: TrieQuery): Paced<TrieNode[]> {
    return (yield* selectPaced(this.top, query, this.open)).pieces;
  }

  /** The row with a path, or null, and the number of branches on the way. Its query must have no gaps. */
  find(path: string): FoundTrieRow {
    return this.#descend(path, this.open)!;
  }

  /** Like `find`, but null if that part of the trie is not at hand. */
  tryFind(path: string): FoundTrieRow | null {
    return this.#descend(path, this.tryOpen);
  }

  /** Null if a stub on the way stays closed. */
  #descend(path: string, open: NodeOpener, shortcuts = this.shortcuts): FoundTrieRow | null {
    const found = shortcuts && this.#found.get(path);
    if (found) return found;
    let untried = shortcuts;
    let depth = 0;
    let known = 0;
    for (let node = this.top; node !== null && sideOf(path, node, known) === 0; depth++) {
      if (untried !== null && node.place !== null && !this.#opened.has(node)) {
        const below = untried.find(node, path);
        if (below !== undefined) return { row: below.row, depth: depth + below.depth };
        untried = null;
      }
      const opened = open(node);
      if (opened === null) return null;
      if (opened.line !== null) return { row: opened, depth };
      known = node.bits;
      node = bitAt(path, known) === 0 ? opened.left : opened.right;
    }
    return { row: null, depth };
  }

  /**
   * Takes over what another view of the same root has opened.
   * @returns Whether this has opened any stub.
   */
  graft(other: TrieView): boolean {
    let isNew = false;
    const visit = (own: TrieNode, given: TrieNode): void => {
      if (given.isStub) return;
      const opened = this.tryOpen(own);
      if (opened === null) {
        this.#opened.set(own, given);
        isNew = true;
      } else if (opened.line === null) {
        visit(opened.left!, given.left!);
        visit(opened.right!, given.right!);
      }
    };
    if (this.top !== null) visit(this.top, other.top!);
    return isNew;
  }
}
