/** A follower's copy of a table of format 2, in memory. It fetches what it lacks as witnesses. */

import { hex } from '../../../protocol/bytes.ts';
import { patchOf } from '../../../protocol/table/encoding/rounds.ts';
import type { TableWork } from '../../../protocol/table/host.ts';
import { linesOfBytes } from '../../../protocol/table/row.ts';
import { withChanges } from '../../../protocol/table/trie/changes.ts';
import { type TrieNode, trieRoot } from '../../../protocol/table/trie/node.ts';
import { changesIn, patchCodec } from '../../../protocol/table/trie/patch.ts';
import { allPaths, spanOf } from '../../../protocol/table/trie/path.ts';
import {
  grains,
  pathQuery,
  spanQuery,
  type TrieGap,
  type TrieQuery,
  type TrieView,
} from '../../../protocol/table/trie/view.ts';
import { queryCountMax } from '../../../protocol/table/trie/witness.ts';
import { driveTable, type TableBlobs, type TableSandbox } from '../../program/local-table.ts';
import { LocalTries } from '../../program/local-tries.ts';
import { wrongAnswer } from '../tables/read/read.ts';
import type { VersionName } from '../tables/read/version.ts';
import {
  changesBetween,
  type LineChunks,
  type RunEnd,
  type TextChange,
  type TrieFormatReplica,
} from './format-replica.ts';
import {
  differingPairs,
  fillSlot,
  isSmall,
  missingIn,
  type PackedTrie,
  packed,
  packedTrieOf,
  packsOf,
  type TriePair,
  UnpackingView,
} from './packed-trie.ts';
import { type FeedSource, fetchTop, gapError } from './source.ts';

/** Work gets a new view once it has decoded this many subtrees, which frees them. */
const unpackedCountMax = 4_096;
/** A comparison asks for about this many pieces of a subtree that differs. */
const pieceCount = 16;

const allRowsOf = (stub: TrieNode): TrieGap => ({
  stub,
  query: spanQuery(grains.rows, spanOf(stub)),
});

function piecesOf(stub: TrieNode): TrieGap {
  const rows = Math.ceil(stub.rows / pieceCount);
  return { stub, query: spanQuery({ ...grains.whole, rows }, spanOf(stub)) };
}

/** Work on a complete trie need not look for gaps. Later versions inherit that without another pass. */
type KeptTrie = PackedTrie & { isComplete: boolean | undefined };

export class TrieReplica implements TrieFormatReplica {
  readonly #source: FeedSource;
  readonly #blobs: TableBlobs;
  /** The versions, by their roots. */
  readonly #tries = new Map<string, KeptTrie>();

  constructor(source: FeedSource, blobs: TableBlobs, known?: PackedTrie) {
    this.#source = source;
    this.#blobs = blobs;
    if (known !== undefined) this.#keep(known);
  }

  /** Returns its root. */
  #keep({ separator, top }: PackedTrie, isComplete?: boolean): Uint8Array {
    const root = trieRoot(separator, top);
    this.#tries.set(hex(root), { separator, top: top && packed(top), isComplete });
    return root;
  }

  async trieAt(at: VersionName): Promise<KeptTrie> {
    if (!this.#tries.has(hex(at.root))) this.#keep(await fetchTop(this.#source, at));
    return this.#tries.get(hex(at.root))!;
  }

  /** Fills at least one of the first gaps, so a node cannot keep a caller's loop going. */
  async #fetch({ version, root }: VersionName, gaps: readonly TrieGap[]): Promise<void> {
    const asked = gaps.slice(0, queryCountMax);
    const queries = asked.map(({ query }) => query);
    const witness = await this.#source.witness(version, root, queries);
    if (witness === null) throw gapError(`the rows of version ${version}`);
    const filled = asked.filter(({ stub }) => fillSlot(stub, witness));
    if (filled.length === 0) throw wrongAnswer('a witness without the requested rows');
  }

  async #fetchRows(at: VersionName, tops: readonly (TrieNode | null)[]): Promise<void> {
    for (const waiting = tops.flatMap(missingIn); waiting.length > 0; ) {
      const asked = waiting.splice(0, queryCountMax);
      await this.#fetch(at, asked.map(allRowsOf));
      waiting.unshift(...asked.flatMap(missingIn));
    }
  }

  async #fill(at: VersionName, view: TrieView, queries: readonly TrieQuery[]): Promise<TrieView> {
    for (let gaps = view.gaps(queries); gaps.length > 0; gaps = view.gaps(queries))
      await this.#fetch(
        at,
        gaps.map((gap) => (isSmall(gap.stub) ? allRowsOf(gap.stub) : gap)),
      );
    return view;
  }

  /** @param tries - Receives the trie that the work makes. */
  async read<T>(
    at: VersionName,
    work: TableWork<T>,
    sandbox: TableSandbox | null,
    tries = new LocalTries(),
  ): Promise<T> {
    const base = await this.trieAt(at);
    const isComplete = (base.isComplete ??= missingIn(base.top).length === 0);
    let view = new UnpackingView(base);
    const openTrie = async (queries: readonly TrieQuery[], kept?: TrieView): Promise<TrieView> => {
      if (kept === undefined && view.unpacked.size > unpackedCountMax)
        view = new UnpackingView(base);
      return isComplete ? (kept ?? view) : this.#fill(at, kept ?? view, queries);
    };
    return driveTable(work, { blobs: this.#blobs, sandbox, tries, openTrie });
  }

  async run<T extends RunEnd>(
    at: VersionName,
    work: TableWork<T>,
    sandbox: TableSandbox | null,
  ): Promise<T> {
    const tries = new LocalTries();
    const end = await this.read(at, work, sandbox, tries);
    const made: RunEnd = end;
    // A group leaves its trie, and a bulk batch only its patch.
    if ('failure' in made) return end;
    const patch = patchOf(made);
    const base = await this.trieAt(at);
    if (patch !== null)
      this.#keep(tries.get(made.root) ?? (await this.#patched(at, base, patch)), base.isComplete);
    return end;
  }

  async #patched(at: VersionName, base: PackedTrie, patch: Uint8Array): Promise<PackedTrie> {
    const blobs = this.#blobs;
    let { separator, top } = base;
    for (const { cid } of patchCodec.decode(blobs.get(patch)!).lists) {
      const reading = changesIn(blobs.get(cid)!, separator, allPaths);
      const changes = await driveTable(reading, { blobs, sandbox: null });
      const queries = changes.map(({ path }) => pathQuery(path, grains.whole));
      const { open } = await this.#fill(at, new UnpackingView(base), queries);
      top = withChanges(top, changes, open);
      top &&= packed(top);
    }
    return { separator, top };
  }

  /** Both versions must have the same separator. */
  async compare(from: VersionName, to: VersionName): Promise<Iterable<TextChange>> {
    const tops: TriePair = [(await this.trieAt(from)).top, (await this.trieAt(to)).top];
    let found = differingPairs(...tops);
    for (; found.closed.some(({ length }) => length > 0); found = differingPairs(...tops))
      for (const [side, at] of [from, to].entries())
        if (found.closed[side]!.length > 0)
          await this.#fetch(at, found.closed[side]!.map(piecesOf));
    const { pairs } = found;
    for (const [side, at] of [from, to].entries())
      await this.#fetchRows(
        at,
        pairs.map((pair) => pair[side]!),
      );
    return {
      *[Symbol.iterator]() {
        for (const [old, next] of pairs)
          yield* (old?.rows ?? 0) <= (next?.rows ?? 0)
            ? changesBetween(packsOf(old), packsOf(next), true)
            : changesBetween(packsOf(next), packsOf(old), false);
      },
    };
  }

  async *lines(at: VersionName): AsyncGenerator<readonly string[]> {
    const { top } = await this.trieAt(at);
    await this.#fetchRows(at, [top]);
    for (const pack of packsOf(top)) yield linesOfBytes(pack);
  }

  async add(chunks: LineChunks, separator: string | null): Promise<Uint8Array> {
    return this.#keep(await packedTrieOf(chunks, separator));
  }

  async keepOnly({ root }: VersionName): Promise<void> {
    for (const name of this.#tries.keys()) if (name !== hex(root)) this.#tries.delete(name);
  }
}
