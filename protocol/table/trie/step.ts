/** Steps on a table of format 2: apply the messages of one span of paths, a slice at a time. */

import { mark } from '../../assert.ts';
import { isDue, mapPaced, type Paced, pause, sortedBy, sumPaced } from '../../pace.ts';
import type { AddressedRow } from '../call.ts';
import { type InFormat, partBytesMax, type RoundInput } from '../encoding/rounds.ts';
import {
  partChangesCodec,
  rowWorkBytes,
  type SteppedTriePart,
  type TriePart,
  triePartCodec,
} from '../encoding/trie-rounds.ts';
import { blobsOf, type TableWork } from '../host.ts';
import { levelFuel } from '../limits.ts';
import { decodeLines } from '../lines.ts';
import { sortedBySender, withoutKey } from '../messages.ts';
import { allowWork, checkSize, type PartTally, stepRows, writeOutput } from '../part.ts';
import { InvalidRow, quoted, textAt, utf8Length } from '../row.ts';
import { applyByShortcuts, applyChanges, changeQueries, type RowChange } from './changes.ts';
import { hashedTrieOf, nodeWork, summariesOf, TrieNode } from './node.ts';
import { valueOfLine } from './overlay.ts';
import { type ChangeList, ChangeWriter, openTrie, readChanges, segmentsOf } from './patch.ts';
import { inPathOrder, isBefore, type PathSpan, spanOf, triePathOf } from './path.ts';
import {
  type FoundTrieRow,
  grains,
  levelWork,
  pathQuery,
  selectPaced,
  spanQuery,
  type TrieQuery,
  TrieView,
} from './view.ts';

/** The number of rows that are in memory at once. A call never includes rows from two slices. */
const sliceRowCount = 1_024;

/** The depth that the fixed charge for a row covers. Only chosen keys go beyond it. */
const coveredDepthMax = 128;

/** The messages of one row, as `[from, message]`. `found` is set if the row exists and gets `each`. */
type RowInbox = {
  readonly path: string;
  readonly key: string;
  readonly messages: string[];
  readonly found?: FoundTrieRow;
};

type TrieStep = {
  readonly round: InFormat<RoundInput, 2>;
  readonly separator: string | null;
  readonly hasShortcuts: boolean;
  readonly tally: PartTally;
  readonly writer: ChangeWriter;
};

export type TriePartOutput = Omit<Extract<SteppedTriePart, { kind: 'done' }>, 'kind' | 'part'>;

/** @see spec/protocol/trie.md Z110 */
export function* stepTriePart(
  cid: Uint8Array,
  round: InFormat<RoundInput, 2>,
  tally: PartTally,
): TableWork<TriePartOutput> {
  mark('Z110');
  const [blob] = yield* blobsOf({ kind: 'read', of: 'other', cids: [cid], bytesMax: partBytesMax });
  const part = triePartCodec.decode(blob!);
  const { separator, shortcuts } = yield* openTrie(round.root, []);
  const step = {
    round,
    separator,
    hasShortcuts: shortcuts !== null,
    tally,
    writer: new ChangeWriter(),
  };
  const takeInboxes = pathReader(yield* inboxesOf(part, step));
  if (round.each !== null) yield* stepEachRow(step, part, takeInboxes);
  else
    for (const segment of segmentsOf(part, part.lists)) {
      const { rows = 0, bytes = 0 } = segment.list ?? {};
      allowWork(tally, round, { bytes: bytes + rowWorkBytes * rows, messages: 0, eachRows: 0 });
      const inboxes = yield* takeInboxes(segment.to);
      yield* stepSegment(step, inboxes, yield* readChanges(segment, separator));
    }
  const lists = yield* step.writer.finish();
  const pieces = tally.sent.length === 0 ? yield* piecesAfter(step, part, lists) : null;
  const blobs = [partChangesCodec.encode({ lists, pieces })];
  const [changes] = yield* blobsOf({ kind: 'write', of: 'other', blobs });
  return { changes: changes!, ...(yield* writeOutput(tally)) };
}

/** Returns a function that takes the next entries of a sorted list, up to a path. */
function pathReader<T extends { readonly path: string }>(
  all: readonly T[],
): (end: string | null) => Paced<T[]> {
  let next = 0;
  return function* (end) {
    const first = next;
    for (; next < all.length && isBefore(all[next]!.path, end); next++) if (isDue()) yield pause;
    return all.slice(first, next);
  };
}

function* byPath<T extends { readonly path: string }>(all: readonly T[]): Paced<Map<string, T>> {
  const found = new Map<string, T>();
  for (const one of all) {
    found.set(one.path, one);
    if (isDue()) yield pause;
  }
  return found;
}

function* inboxesOf(part: TriePart, { round, separator }: TrieStep): TableWork<RowInbox[]> {
  const inboxes: RowInbox[] = [];
  for (const line of yield* decodeLines(part.messages)) {
    const key = textAt(line);
    const last = inboxes.at(-1);
    if (key !== last?.key) {
      const path = triePathOf(key, separator);
      const isInOrder = last === undefined ? path >= part.from : path > last.path;
      if (!isInOrder || !isBefore(path, part.to)) throw new InvalidRow('a message is out of place');
      inboxes.push({ path, key, messages: [] });
    }
    inboxes.at(-1)!.messages.push(withoutKey(line));
    if (isDue(line.length)) yield pause;
  }
  if (round.round === 1) return inboxes;
  for (const [at, inbox] of inboxes.entries()) {
    if (inbox.messages.length > 1)
      inboxes[at] = { ...inbox, messages: yield* sortedBySender(inbox.messages) };
    if (isDue()) yield pause;
  }
  return inboxes;
}

/** Only the first round has `each`, so there are no earlier changes. */
function* stepEachRow(
  step: TrieStep,
  span: PathSpan,
  takeInboxes: (end: string | null) => Paced<RowInbox[]>,
): TableWork<void> {
  const { root, each } = step.round;
  const forEach = [`[0,${each}]`];
  for (let from: string | null = span.from; from !== null; ) {
    const query = spanQuery(grains.rows, { from, to: span.to }, sliceRowCount);
    const view: TrieView = yield* openTrie(root, [query]);
    const rows: TrieNode[] = yield* view.pacedPieces(query);
    from = rows.length < sliceRowCount ? null : spanOf(rows.at(-1)!).to;
    const inboxes = yield* byPath(yield* takeInboxes(from ?? span.to));
    for (const { prefix: path, line } of rows) {
      const messages = forEach.concat(inboxes.get(path)?.messages ?? []);
      const found = view.find(path);
      inboxes.set(path, { path, key: textAt(line!), messages, found });
      if (isDue(levelWork * found.depth + messages.length)) yield pause;
    }
    yield* stepSegment(step, yield* sortedBy([...inboxes.values()], inPathOrder), []);
  }
}

/** Writes the earlier changes of a segment again, together with those of this round. */
function* stepSegment(
  step: TrieStep,
  inboxes: readonly RowInbox[],
  earlier: readonly RowChange[],
): TableWork<void> {
  const takeEarlier = pathReader(earlier);
  for (let first = 0; first < inboxes.length; first += sliceRowCount) {
    const end = inboxes[first + sliceRowCount]?.path ?? null;
    const changes = yield* byPath(yield* takeEarlier(end));
    const slice = inboxes.slice(first, first + sliceRowCount);
    for (const change of yield* stepSlice(step, slice, changes)) changes.set(change.path, change);
    yield* step.writer.add(yield* sortedBy([...changes.values()], inPathOrder));
  }
  yield* step.writer.add(yield* takeEarlier(null));
}

/** Returns the rows that the slice has changed. */
function* stepSlice(
  { round, tally }: TrieStep,
  inboxes: readonly RowInbox[],
  earlier: ReadonlyMap<string, RowChange>,
): TableWork<readonly RowChange[]> {
  const isUnread = ({ path, found }: RowInbox): boolean =>
    !round.isEdit && found === undefined && !earlier.has(path);
  const unknown = inboxes.filter(isUnread);
  const queries = unknown.map(({ path }) => pathQuery(path));
  const view = queries.length === 0 ? null : yield* openTrie(round.root, queries);
  const work = { bytes: rowWorkBytes * inboxes.length, messages: 0, eachRows: 0 };
  const rows: AddressedRow[] = [];
  for (const inbox of inboxes) {
    const { key, path, messages } = inbox;
    const name = quoted(key);
    const found = isUnread(inbox) ? view!.find(path) : inbox.found;
    const line = round.isEdit ? null : (earlier.get(path) ?? found?.row)?.line;
    if (found !== undefined && found.depth > coveredDepthMax)
      tally.fuel += BigInt(levelFuel * (found.depth - coveredDepthMax));
    const value = valueOfLine(line, name);
    if (value !== 'null') work.bytes += utf8Length(line!) + 1;
    work.bytes += yield* sumPaced(messages, utf8Length);
    work.messages += messages.length;
    work.eachRows += Number(inbox.found !== undefined);
    rows.push({ key, name, value, messages });
    if (isDue(value.length + levelWork * (found?.depth ?? 0))) yield pause;
  }
  const before = rows.map(({ value }) => value);
  allowWork(tally, round, work);
  tally.made = 0;
  yield* stepRows(rows, round, tally);
  checkSize(tally);
  return rows.flatMap(({ name, value }, at) =>
    round.isEdit || value !== before[at]
      ? { path: inboxes[at]!.path, line: `[${name},${value}]` }
      : [],
  );
}

/** The trie with only these changes, which can be opened as far as the outline needs. */
function* trieAfter(
  { round: { root }, hasShortcuts }: TrieStep,
  changes: readonly RowChange[],
  outline: TrieQuery,
): TableWork<Pick<TrieView, 'top' | 'open'>> {
  // Any other host would have to fetch a view twice.
  const own = hasShortcuts ? yield* openTrie(root, []) : null;
  const stored = own && (yield* applyByShortcuts(own, changes));
  const rest = stored?.rest ?? changes;
  const queries = [outline, ...(yield* changeQueries(rest))];
  const view = yield* openTrie(root, queries, own === null ? {} : { view: own });
  const { open } = view;
  return { top: yield* applyChanges({ top: (stored ?? view).top, open }, rest), open };
}

/** The summaries of the span in the trie that the lists make. Only one list is in memory at a time. */
function* piecesAfter(
  step: TrieStep,
  span: PathSpan,
  lists: readonly ChangeList[],
): TableWork<Uint8Array> {
  const { separator } = step;
  const stubs: TrieNode[] = [];
  for (const segment of segmentsOf(span, lists)) {
    const changes = yield* readChanges(segment, separator);
    const outline = spanQuery(grains.buckets, segment);
    const { top, open } = yield* trieAfter(step, changes, outline);
    const { pieces } = yield* selectPaced(top, outline, open);
    stubs.push(...(yield* mapPaced(pieces, (piece) => TrieNode.stub(piece), nodeWork)));
  }
  const joined = new TrieView(separator, yield* hashedTrieOf(stubs));
  return summariesOf(joined.pieces(spanQuery(grains.buckets, span)));
}
