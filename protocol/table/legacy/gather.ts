/** Gathers on a table of format 1: merge a round's new pages into the page list, and sort the next round's messages by page. */

import { mark } from '../../assert.ts';
import { groupPaced, isDue, pause } from '../../pace.ts';
import type { PageLimits, TablePage } from '../encoding/page.ts';
import {
  type Gathered,
  type GatherInput,
  listEntryCost,
  pageCountMax,
  partBytesMax,
  partCountMax,
  roundBytesMax,
  tableBytesMax,
} from '../encoding/rounds.ts';
import { pathOf } from '../holders.ts';
import { blobsOf, type TableWork } from '../host.ts';
import { encodeLines } from '../lines.ts';
import {
  type GatherMeter,
  gatherRefusals,
  readMessages,
  readRound,
  sum,
  tooLarge,
} from '../messages.ts';
import { InvalidRow, textAt } from '../row.ts';
import { indexPages, joinPages, planJoins, readPageList, writePageList } from './page.ts';
import { type RoundPart, roundPartCodec, steppedCodec } from './rounds.ts';

/** A message costs about as much work as this many bytes of a page. */
const messageCost = 512;
/** Less work than this is not worth a lane. */
const partCostMin = 256 * 1024;

export function* gatherPages(
  { root, batch, isEach, values }: GatherInput,
  meter: GatherMeter,
  limits: PageLimits,
): TableWork<Gathered> {
  const done = yield* readRound(values, steppedCodec);
  let pages = replacePages(
    yield* readPageList(root),
    done.flatMap((part) => part.pages),
  );
  if (pages.length > pageCountMax || sum(pages, ({ bytes }) => bytes) > tableBytesMax)
    throw tooLarge(`a table has at most ${tableBytesMax} bytes in ${pageCountMax} pages`);
  meter.bytes +=
    listEntryCost * pages.length + (batch?.bytes ?? 0) + sum(done, ({ bytes }) => bytes);
  const find = yield* indexPages(pages);
  const inboxes = new Map<number, string[]>();
  for (const lines of yield* readMessages(batch, done))
    yield* groupPaced(lines, (line) => find(pathOf(textAt(line))), inboxes);
  const work = pages.flatMap((page, at) => {
    const lines = inboxes.get(at) ?? [];
    const count = lines.length + (isEach ? page.rows : 0);
    return count === 0 ? [] : [{ page, lines, count }];
  });
  const { parts, partBytes } = yield* writeParts(work);
  if (parts.length === 0) {
    const joins = planJoins(pages, limits);
    const joined = sum(joins, (join) => (join.parts.length > 1 ? join.bytes : 0));
    if (joined > roundBytesMax)
      throw tooLarge(`a transition joins at most ${roundBytesMax} bytes of pages`);
    meter.bytes += joined;
    pages = yield* joinPages(joins);
  }
  return {
    kind: 'done',
    format: 1,
    root: done.length === 0 ? root : yield* writePageList(pages),
    pages: pages.length,
    rows: sum(pages, ({ rows }) => rows),
    bytes: sum(pages, ({ bytes }) => bytes),
    parts,
    partBytes,
    messages: sum(work, ({ count }) => count),
    ...(yield* gatherRefusals(done)),
  };
}

/** Both lists are sorted by prefix, and each new page's prefix extends the prefix of an old page. */
export function replacePages(
  old: readonly TablePage[],
  made: readonly TablePage[],
): readonly TablePage[] {
  let at = 0;
  const pages = old.flatMap((page) => {
    const first = at;
    while (made[at]?.prefix.startsWith(page.prefix)) at++;
    return at === first ? [page] : made.slice(first, at);
  });
  if (at < made.length) throw new InvalidRow('a new page is under no old one');
  return pages;
}

type PageWork = {
  readonly page: TablePage;
  readonly lines: readonly string[];
  readonly count: number;
};

/** Splits the pages that have messages into consecutive parts with about equal work. */
function* writeParts(
  work: readonly PageWork[],
): TableWork<{ readonly parts: readonly Uint8Array[]; readonly partBytes: number }> {
  mark('Z12');
  const costOf = ({ page, count }: PageWork): number => page.bytes + messageCost * count;
  const share = Math.max(Math.floor(sum(work, costOf) / partCountMax) + 1, partCostMin);
  const runs = new Map<number, RoundPart[number][]>();
  let before = 0;
  let partBytes = 0;
  for (const one of work) {
    const entry = { page: one.page, messages: yield* encodeLines(one.lines) };
    const run = Math.floor(before / share);
    if (runs.get(run)?.push(entry) === undefined) runs.set(run, [entry]);
    before += costOf(one);
    partBytes += one.page.bytes + entry.messages.length;
    if (isDue()) yield pause;
  }
  if (
    sum([...runs.values()].flat(), ({ messages }) => messages.length) >
    partBytesMax - roundBytesMax
  )
    throw tooLarge('the messages of the batch are too long');
  const blobs: Uint8Array[] = [];
  for (const run of runs.values()) {
    blobs.push(roundPartCodec.encode(run));
    yield pause;
  }
  return { parts: yield* blobsOf({ kind: 'write', of: 'other', blobs }), partBytes };
}
