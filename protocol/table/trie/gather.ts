/** Gathers on a table of format 2: divide a round's work by paths, or build the trie after the last round. */
import { mark } from '../../assert.ts';
import { isDue, mapPaced, type Paced, pause, sortedBy } from '../../pace.ts';
import { formatOf } from '../encoding/format.ts';
import {
  type Gathered,
  type GatherInput,
  type InFormat,
  listEntryCost,
  partBytesMax,
  partCountMax,
  roundBytesMax,
} from '../encoding/rounds.ts';
import {
  type PartChanges,
  partChangesCodec,
  rowWorkBytes,
  steppedTrieCodec,
  triePartCodec,
} from '../encoding/trie-rounds.ts';
import { blobsOf, type TableWork } from '../host.ts';
import { readPageList } from '../legacy/page.ts';
import { byteFuel } from '../limits.ts';
import { encodeLines } from '../lines.ts';
import {
  type GatherMeter,
  gatherRefusals,
  readMessages,
  readRound,
  sum,
  tooLarge,
} from '../messages.ts';
import { InvalidRow, textAt, utf8Length } from '../row.ts';
import { hashedTrieOf, stubsOf, type TrieNode, trieBytesMax } from './node.ts';
import {
  type ChangeList,
  checkListCount,
  emptyTrieRoot,
  openTrie,
  publishVersion,
  segmentsOf,
  trieSize,
} from './patch.ts';
import { inPathOrder, prefixOfBitText, trimmedPath } from './path.ts';
import { grains, spanQuery, TrieView } from './view.ts';

/** What a row costs a step apart from its program, in fuel. It only serves to balance the parts. */
export const rowCost = 2n ** 17n;
/** Less work than this is not worth a lane. */
export const partCostMin = 2n ** 30n;
/** `each` divides a table into at least this many items, if it has that many rows. */
const eachItemCount = 1_024;

/** A message, which has a line, or else a change list or a subtree. */
type WorkItem = {
  readonly path: string;
  readonly line: string | null;
  readonly cost: bigint;
};

export type TrieGatherInput = InFormat<GatherInput, 2>;

/** @see spec/protocol/trie.md Z109, Z113 */
export function* gatherTrie(input: TrieGatherInput, meter: GatherMeter): TableWork<Gathered> {
  const done = yield* readRound(input.values, steppedTrieCodec);
  const isConversion = formatOf(input) === 1;
  const root = isConversion ? emptyTrieRoot : input.root;
  const changes = yield* readPartChanges(done.map((part) => part.changes));
  const lists = isConversion
    ? yield* pagesAsLists(input.root)
    : changes.flatMap((one) => one.lists);
  meter.bytes +=
    listEntryCost * lists.length + (input.batch?.bytes ?? 0) + sum(done, ({ bytes }) => bytes);
  // `flat` takes many times as long.
  const messages = ([] as string[]).concat(...(yield* readMessages(input.batch, done)));
  const { separator, top } = yield* openTrie(root, []);
  const isLast = done.length > 0 && messages.length === 0;
  const size = isLast
    ? yield* publishParts(separator, changes, { base: root, previous: input.patch, lists })
    : trieSize(separator, top);
  const round = isLast
    ? { parts: [], messages: 0, partBytes: 0 }
    : yield* divideRound({ ...input, root }, messages, lists, meter);
  return { kind: 'done', ...size, ...round, ...(yield* gatherRefusals(done)) };
}

function* readPartChanges(cids: readonly Uint8Array[]): TableWork<readonly PartChanges[]> {
  const { bytesMax } = partChangesCodec;
  const all: PartChanges[] = [];
  for (const blob of yield* blobsOf({ kind: 'read', of: 'other', cids, bytesMax })) {
    all.push(partChangesCodec.decode(blob));
    checkListCount(sum(all, ({ lists }) => lists.length));
    yield pause;
  }
  return all;
}

function* pagesAsLists(root: Uint8Array): TableWork<readonly ChangeList[]> {
  mark('Z113');
  const pages = (yield* readPageList(root)).filter(({ rows, bytes }) => rows > 0 && bytes > 0);
  return yield* mapPaced(pages, (page) => ({
    ...page,
    first: trimmedPath(prefixOfBitText(page.prefix).prefix),
  }));
}

/** @see spec/protocol/trie.md Z111 */
function* publishParts(
  separator: string | null,
  parts: readonly PartChanges[],
  changes: Parameters<typeof publishVersion>[1],
): ReturnType<typeof publishVersion> {
  mark('Z111');
  const pieces: TrieNode[] = [];
  for (const part of parts) {
    if (part.pieces === null) throw new InvalidRow('a part has no pieces');
    for (const stub of stubsOf(part.pieces)) pieces.push(stub);
    yield pause;
  }
  const view = new TrieView(separator, yield* hashedTrieOf(pieces));
  if (view.gaps([spanQuery(grains.buckets)]).length > 0)
    throw new InvalidRow('a piece is in several buckets');
  if ((view.top?.bytes ?? 0) > trieBytesMax)
    throw tooLarge(`a table has at most ${trieBytesMax} bytes`);
  return yield* publishVersion(view, changes);
}

function* divideRound(
  { root, isEach, fuel }: TrieGatherInput,
  lines: readonly string[],
  lists: readonly ChangeList[],
  meter: GatherMeter,
): TableWork<Pick<Extract<Gathered, { kind: 'done' }>, 'parts' | 'messages' | 'partBytes'>> {
  mark('Z109');
  const view = yield* openTrie(root, []);
  const { rows = 0, bytes = 0 } = view.top ?? {};
  const eachGrain = { ...grains.whole, rows: Math.max(1, Math.floor(rows / eachItemCount)) };
  const query = spanQuery(eachGrain);
  const subtrees = isEach ? yield* (yield* openTrie(root, [query])).pacedPieces(query) : [];
  meter.bytes += listEntryCost * subtrees.length;
  const messageCost = rowCost + fuel;
  const itemOf = (path: string, size: Omit<ChangeList, 'first' | 'cid'>, cost: bigint) => ({
    path,
    line: null,
    cost: cost * BigInt(size.rows) + byteFuel * BigInt(size.bytes),
  });
  const items: WorkItem[] = [
    ...(yield* mapPaced(subtrees, (one) => itemOf(trimmedPath(one.prefix), one, messageCost))),
    ...(yield* mapPaced(lists, (list) => itemOf(list.first, list, rowCost))),
  ];
  let lineBytes = 0;
  for (const line of lines) {
    lineBytes += utf8Length(line) + 1;
    items.push({ path: view.pathOf(textAt(line)), line, cost: messageCost });
    if (isDue(line.length)) yield pause;
  }
  if (lineBytes > partBytesMax - 2 * roundBytesMax)
    throw tooLarge('the messages of the batch are too long');
  const blobs = yield* encodeParts(yield* sortedBy(items, inPathOrder), lists);
  const averageRow = rows === 0 ? 0 : Math.floor(bytes / rows);
  const stored = sum([...subtrees, ...lists], (one) => one.bytes + rowWorkBytes * one.rows);
  return {
    parts: yield* blobsOf({ kind: 'write', of: 'other', blobs }),
    messages: lines.length + sum(subtrees, (one) => one.rows),
    partBytes: Math.min(stored + lineBytes + (rowWorkBytes + averageRow) * lines.length, 2 ** 48),
  };
}

/** Cuts all paths into spans with about equal work. The messages of one row stay together. */
function* encodeParts(
  items: readonly WorkItem[],
  lists: readonly ChangeList[],
): Paced<Uint8Array[]> {
  let total = 0n;
  for (const { cost } of items) {
    total += cost;
    if (isDue()) yield pause;
  }
  const even = total / BigInt(partCountMax) + 1n;
  const share = even > partCostMin ? even : partCostMin;
  const blobs: Uint8Array[] = [];
  function* addPart(from: string, to: string | null, lines: readonly string[]): Paced<void> {
    const own = segmentsOf({ from, to }, lists).flatMap(({ list }) => list ?? []);
    blobs.push(triePartCodec.encode({ from, to, messages: yield* encodeLines(lines), lists: own }));
    yield pause;
  }
  const lines: string[] = [];
  let from = '';
  let before = 0n;
  let nextRun = share;
  for (const [at, { path, line, cost }] of items.entries()) {
    if (before >= nextRun && trimmedPath(path) > trimmedPath(items[at - 1]!.path)) {
      yield* addPart(from, path, lines.splice(0));
      from = path;
      nextRun = (before / share + 1n) * share;
    }
    if (line !== null) lines.push(line);
    before += cost;
    if (isDue()) yield pause;
  }
  if (items.length > 0) yield* addPart(from, null, lines);
  return blobs;
}
