/**
 * Tables: millions of rows under one Merkle root, changed by transitions that seats compute in parts.
 *
 * - A *row* is a key with a JSON value (`row.ts`). Its *path* is the hash of its key.
 * - A *page* holds the rows whose paths share a prefix (`page.ts`). The *root* is the content id of
 *   the list of all pages.
 * - A *batch* is a list of messages to rows. A *transition* applies a batch atomically, in *rounds*.
 *   The first round delivers the batch's messages, and each later round delivers the messages that the
 *   previous round sent.
 * - A *gather* (`gather-and-split.ts`) sorts the messages of a round by page, and groups the pages into *parts*.
 * - A *step* (`step.ts`) applies the messages of one part by calling the program (`call.ts`). Parts
 *   share no rows, so they can run in any order and on any seats. Their values combine by union.
 * - *Holders* (`holders.ts`) are the seats that store a page.
 *
 * All work is written as generators, which ask their host for blobs and calls (`host.ts`). This file
 * chains them without a network, for tests and auditors; `../ledger/tables/` chains them as jobs.
 *
 * The rules are in spec/protocol/table.md.
 */
import { type TableFailure, tableFailure } from './failure.ts';
import { gather } from './gather-and-split.ts';
import { blobsOf, type TableWork } from './host.ts';
import { type PageLimits, pageLimits } from './page.ts';
import { type Gathered, type GatherInput, type RoundInput, steppedCodec } from './round-formats.ts';
import { stepPart } from './step.ts';

/** Everything that a transition depends on, apart from its program. */
export type TransitionInput = Pick<GatherInput, 'root' | 'batch'> &
  Omit<RoundInput, 'round'> & {
    /** The maximum number of rounds. */
    readonly rounds: number;
  };

/** A completed transition: the resulting table, and the totals over all rounds. */
export type TransitionResult = Omit<
  Extract<Gathered, { kind: 'done' }>,
  'kind' | 'parts' | 'partBytes'
> & { readonly rounds: number };

/** Runs a whole transition locally, with the same result that seats compute in their jobs. */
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
