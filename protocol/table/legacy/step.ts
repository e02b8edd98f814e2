/** Steps on a table of format 1: apply the messages of one part to its pages. */

import { mark } from '../../assert.ts';
import { utf8 } from '../../bytes.ts';
import { isDue, type Paced, pause, sortedBy, sumPaced } from '../../pace.ts';
import type { AddressedRow } from '../call.ts';
import type { PageLimits, TablePage } from '../encoding/page.ts';
import { type PartOutput, partBytesMax, type RoundInput } from '../encoding/rounds.ts';
import { blobsOf, type TableWork } from '../host.ts';
import { decodeLines } from '../lines.ts';
import { sortedBySender, withoutKey } from '../messages.ts';
import { allowWork, checkSize, type PartTally, stepRows, writeOutput } from '../part.ts';
import { compareKeys, lineAt, type PageText, placeOf, quoted, textAt } from '../row.ts';
import { type DraftPage, readPageTexts, splitPage, writePages } from './page.ts';
import { type RoundPart, roundPartCodec } from './rounds.ts';

/** The number of pages held in memory at once. A call never includes rows from two such groups. */
const groupPageCount = 64;

export type PagedPartOutput = PartOutput & { readonly pages: readonly TablePage[] };

export function* stepPagedPart(
  cid: Uint8Array,
  round: RoundInput,
  tally: PartTally,
  limits: PageLimits,
): TableWork<PagedPartOutput> {
  const [blob] = yield* blobsOf({ kind: 'read', of: 'other', cids: [cid], bytesMax: partBytesMax });
  const part = roundPartCodec.decode(blob!);
  const pages: (readonly TablePage[])[] = [];
  for (let first = 0; first < part.length; first += groupPageCount)
    pages.push(yield* stepGroup(part.slice(first, first + groupPageCount), round, limits, tally));
  return { pages: pages.flat(), ...(yield* writeOutput(tally)) };
}

/** A row with messages, and the lines of its page that it replaces. */
export type PlacedRow = AddressedRow & { readonly first: number; readonly end: number };

/** @see spec/protocol/table.md Z14, Z17 */
function* stepGroup(
  group: RoundPart,
  round: RoundInput,
  limits: PageLimits,
  tally: PartTally,
): TableWork<readonly TablePage[]> {
  const read = yield* readPageTexts(group.map(({ page }) => page));
  const rows: (readonly PlacedRow[])[] = [];
  for (const [at, { page, messages }] of group.entries()) {
    const waiting = yield* decodeLines(messages);
    const count = waiting.length + (round.each === null ? 0 : page.rows);
    allowWork(tally, round, {
      bytes: page.bytes + messages.length,
      messages: count,
      eachRows: page.rows,
    });
    rows.push(yield* addressedRows(read[at]!, waiting, round));
  }
  // `flat` takes many times as long.
  yield* stepRows(([] as PlacedRow[]).concat(...rows), round, tally);
  checkSize(tally);
  mark('Z17');
  const drafts: (readonly DraftPage[])[] = [];
  for (const [at, { page }] of group.entries())
    drafts.push(yield* withRows(page.prefix, read[at]!, rows[at]!, limits));
  return yield* writePages(drafts.flat());
}

/** The rows of a page that have messages, in the order of their keys. No other line is parsed. */
function* addressedRows(
  page: PageText,
  waiting: readonly string[],
  { round, each }: RoundInput,
): TableWork<readonly PlacedRow[]> {
  mark('Z14');
  const inbox = new Map<string, string[]>();
  const count = page.starts.length - 1;
  if (each !== null)
    for (let at = 0; at < count; at++) inbox.set(textAt(lineAt(page, at)), [`[0,${each}]`]);
  for (const line of waiting) {
    const key = textAt(line);
    const message = withoutKey(line);
    if (inbox.get(key)?.push(message) === undefined) inbox.set(key, [message]);
    if (isDue(line.length)) yield pause;
  }
  let end = 0;
  const rows: PlacedRow[] = [];
  // Successive searches visit many of the same lines.
  const keys = new Array<string | undefined>(count);
  const keyAt = (index: number): string => (keys[index] ??= textAt(lineAt(page, index)));
  for (const key of yield* sortedBy([...inbox.keys()], compareKeys)) {
    let messages = inbox.get(key)!;
    if (round > 1 && messages.length > 1) messages = yield* sortedBySender(messages);
    const first = placeOf(keyAt, key, end, count);
    const name = quoted(key);
    const exists = first < count && keyAt(first) === key;
    end = exists ? first + 1 : first;
    const value = exists ? lineAt(page, first).slice(name.length + 2, -1) : 'null';
    rows.push({ key, name, value, messages, first, end });
    if (isDue(name.length)) yield pause;
  }
  return rows;
}

/** The pages that replace a page once its changed rows are written into it. */
export function* withRows(
  prefix: string,
  { text, starts }: PageText,
  changed: readonly PlacedRow[],
  limits: PageLimits,
): TableWork<readonly DraftPage[]> {
  const pieces: string[] = [];
  let rows = starts.length - 1;
  let copied = 0;
  for (const { name, value, first, end } of changed) {
    if (copied < first) pieces.push(text.slice(starts[copied], starts[first]));
    if (value !== 'null') pieces.push(`[${name},${value}]\n`);
    rows += Number(value !== 'null') - (end - first);
    copied = end;
    if (isDue()) yield pause;
  }
  pieces.push(text.slice(starts[copied]));
  const mayFit =
    rows <= limits.rows && (yield* sumPaced(pieces, ({ length }) => length)) <= limits.bytes;
  const blob = mayFit ? utf8(pieces.join('')) : null;
  if (blob !== null && blob.length <= limits.bytes) return [{ prefix, rows, blob }];
  return yield* splitPage(prefix, yield* changedLines({ text, starts }, changed), limits);
}

/** Not derived from the new text: the `each` value of an edit is one row even if it has line breaks. */
function* changedLines(page: PageText, rows: readonly PlacedRow[]): Paced<readonly string[]> {
  const next: string[] = [];
  let copied = 0;
  for (const { name, value, first, end } of rows) {
    while (copied < first) next.push(lineAt(page, copied++));
    if (value !== 'null') next.push(`[${name},${value}]`);
    copied = end;
    if (isDue()) yield pause;
  }
  while (copied < page.starts.length - 1) next.push(lineAt(page, copied++));
  return next;
}
