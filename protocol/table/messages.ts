/** What the gathers of both table formats share: reading a round's values, messages and refusals. */
import { mark } from '../assert.ts';
import type { Codec } from '../codec/codec.ts';
import { textEnd } from '../json.ts';
import { isDue, mapPaced, type Paced, pause, sortedBy } from '../pace.ts';
import { valueBytesMax } from '../params.ts';
import { canonicalPair } from './canonical.ts';
import {
  type FailedPart,
  type GatherInput,
  type PartOutput,
  roundBytesMax,
} from './encoding/rounds.ts';
import { TableFault, tableFailure } from './failure.ts';
import { blobsOf, type TableWork, writeUnlessEmpty } from './host.ts';
import { decodeLines, encodeLines } from './lines.ts';
import { blaming, compareKeys, lineCountMax, textAt } from './row.ts';

/** Counts the bytes that are read and written. */
export type GatherMeter = { bytes: number };

/** @param what - Part of the gather's result, so its wording is sealed. */
export function tooLarge(what: string): TableFault {
  return new TableFault(tableFailure('TABLE_TOO_LARGE', what));
}

export const sum = <T>(all: readonly T[], of: (one: T) => number): number =>
  all.reduce((total, one) => total + of(one), 0);

type DonePartOutput = PartOutput & { readonly kind: 'done'; readonly part: number };

/** Returns the values of all items, in order. @throws the failure of the first item that failed */
export function* readRound<Done extends DonePartOutput>(
  cids: readonly Uint8Array[],
  format: Codec<readonly (Done | FailedPart)[]>,
): TableWork<readonly Done[]> {
  mark('Z10');
  const values = yield* blobsOf({ kind: 'read', of: 'other', cids, bytesMax: valueBytesMax });
  const lanes = yield* mapPaced(
    values,
    (value) => format.decode(value),
    ({ length }) => length,
  );
  const parts = lanes.flat().sort((a, b) => a.part - b.part);
  const done = parts.map((part) => {
    if (part.kind === 'failed') throw new TableFault(part.failure);
    return part;
  });
  if (sum(done, ({ bytes }) => bytes) > roundBytesMax)
    throw tooLarge(`a round sends and refuses at most ${roundBytesMax} bytes`);
  return done;
}

/** The lines `[key, from, message]` of the next round: those of the batch, or of each part that sent some. */
export function* readMessages(
  batch: GatherInput['batch'],
  done: readonly PartOutput[],
): TableWork<readonly (readonly string[])[]> {
  if (batch === null) return yield* readLines(done.flatMap((part) => part.sent ?? []));
  const { cid, bytes } = batch;
  const [blob] = yield* blobsOf({ kind: 'read', of: 'other', cids: [cid], bytesMax: bytes });
  return [yield* numberedLines(blob!)];
}

export function* gatherRefusals(done: readonly PartOutput[]): ReturnType<typeof writeRefusals> {
  return yield* writeRefusals(yield* readLines(done.flatMap(({ refused }) => refused ?? [])));
}

/** Reads a batch as lines of `[key, line, message]`. */
export function* numberedLines(batch: Uint8Array): Paced<readonly string[]> {
  mark('Z11');
  let line: number | null = null;
  const blame = () => ({ code: 'TABLE_BATCH', key: null, line });
  return yield* blaming(blame, function* () {
    const lines = yield* decodeLines(batch);
    let length = 0;
    for (const [at, text] of lines.entries()) {
      line = at + 1;
      if (isDue(text.length)) yield pause;
      const { name, value } = canonicalPair(text, 0);
      lines[at] = `[${name},${line},${value}]`;
      // A number such as 1e15 grows when it is written out.
      length += lines[at].length;
      if (length > 2 * roundBytesMax) throw tooLarge('the messages of the batch are too long');
    }
    return lines;
  });
}

/** A line `[key, from, message]` as its row gets it. */
export function withoutKey(line: string): string {
  return `[${line.slice(textEnd(line, 1) + 1)}`;
}

/** Sorts the messages of one row. The sort is stable, so each sender's messages stay in order. */
export function sortedBySender(messages: readonly string[]): Paced<string[]> {
  return sortedBy(messages, (a, b) => compareKeys(textAt(a), textAt(b)));
}

/** Returns the lines of each blob. The line limit applies to all blobs together. */
function* readLines(cids: readonly Uint8Array[]): TableWork<readonly (readonly string[])[]> {
  const all: string[][] = [];
  for (const blob of yield* blobsOf({ kind: 'read', of: 'other', cids, bytesMax: roundBytesMax }))
    all.push(yield* decodeLines(blob, lineCountMax - sum(all, ({ length }) => length)));
  return all;
}

export function* writeRefusals(
  parts: readonly (readonly string[])[],
): TableWork<{ readonly refusals: Uint8Array | null; readonly refused: number }> {
  mark('Z13');
  const all: { text: string; key: string; line: number }[] = [];
  for (const lines of parts)
    for (const text of lines) {
      const line = Number.parseInt(text.slice(textEnd(text, 1) + 1), 10) || 0;
      all.push({ text, key: textAt(text), line });
      if (isDue(text.length)) yield pause;
    }
  const sorted = yield* sortedBy(all, (a, b) => a.line - b.line || compareKeys(a.key, b.key));
  const texts = yield* mapPaced(sorted, ({ text }) => text);
  return {
    refusals: yield* writeUnlessEmpty(yield* encodeLines(texts)),
    refused: sorted.length,
  };
}
