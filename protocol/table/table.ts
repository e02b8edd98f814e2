/**
 * Tables: millions of rows under one Merkle root, changed by transitions that seats compute in parts.
 *
 * - A *row* is a key with a JSON value (`row.ts`). Its *path* is the hash of its key.
 * - A *page* has the rows of one prefix of paths (`page.ts`). The *root* names the list of all pages.
 * - A *batch* is messages to rows. A *transition* applies one, wholly or not at all, in *rounds*: the
 *   first has the messages of the batch, each later one those that the round before has sent.
 * - A *gather* (`gather.ts`) sorts the messages of a round by page, and cuts the pages into *parts*.
 * - A *step* (`step.ts`) applies the messages of one part, by calls of the program (`call.ts`). Parts
 *   share no row, so they run in any order and on any seats. Their values combine by union.
 * - *Holders* (`holders.ts`) are the seats that keep a page.
 *
 * All work is generators, which ask their host for blobs and calls (`host.ts`). This file chains them
 * without a network, for tests and auditors; `../ledger/tables/` chains them as jobs.
 *
 * The rules are in spec/protocol/table.md.
 */
import { type TableFailure, tableFailure } from './failure.ts';
import { gather } from './gather.ts';
import { blobsOf, type TableWork } from './host.ts';
import { type PageLimits, pageLimits } from './page.ts';
import { type Gathered, type GatherInput, type RoundInput, steppedCodec } from './round.ts';
import { stepPart } from './step.ts';

/** All that a transition depends on, beside its program. */
export type TransitionInput = Pick<GatherInput, 'root' | 'batch'> &
  Omit<RoundInput, 'round'> & {
    /** The most rounds that it may have. */
    readonly rounds: number;
  };

/** A complete transition: the table after it, and what all its rounds came to. */
export type TransitionResult = Omit<
  Extract<Gathered, { kind: 'done' }>,
  'kind' | 'parts' | 'partBytes'
> & { readonly rounds: number };

/** The same as seats compute in their jobs. */
export function* runTransition(
  input: TransitionInput,
  limits: PageLimits = pageLimits,
): TableWork<TransitionResult | { readonly failure: TableFailure }> {
  let next: GatherInput = {
    root: input.root,
    batch: input.batch,
    isEach: input.each !== null,
    values: [],
  };
  let sums = { messages: 0, refusals: null as Uint8Array | null, refused: 0 };
  for (let round = 1; ; round++) {
    const { gathered } = yield* gather(next, limits);
    if (gathered.kind === 'failed') return { failure: gathered.failure };
    const { root, pages, rows, bytes, parts, refusals, refused } = gathered;
    sums = {
      ...sums,
      messages: sums.messages + gathered.messages,
      ...(refusals && { refusals, refused }),
    };
    if (parts.length === 0) return { root, pages, rows, bytes, ...sums, rounds: round - 1 };
    if (round > input.rounds) return { failure: tableFailure('TABLE_TOO_MANY_ROUNDS') };
    const own = { ...input, round, each: round === 1 ? input.each : null };
    const blobs: Uint8Array[] = [];
    for (const [part, cid] of parts.entries())
      blobs.push(steppedCodec.encode([(yield* stepPart(part, cid, own, limits)).stepped]));
    next = {
      root,
      batch: null,
      isEach: false,
      values: yield* blobsOf({ kind: 'write', of: 'other', blobs }),
    };
  }
}
