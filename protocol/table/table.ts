/**
 * Tables: millions of rows under one Merkle root, changed by transitions that seats compute in parts.
 *
 * - A *row* is a key with a JSON value (`row.ts`). Its *path* is the hash of its key.
 * - The *root* is that of a Merkle trie over the rows (`trie/`). That is format 2. `format.ts` chooses
 *   between it and the older format 1 (`legacy/`), and `encoding/` has every released layout.
 * - A *batch* is a list of messages to rows. A *transition* applies a batch atomically, in *rounds*.
 *   The first round delivers the batch's messages, and each later round delivers the messages that the
 *   previous round sent.
 * - A *gather* sorts the messages of a round by path, and divides them into *parts*.
 * - A *step* applies the messages of one part by calling the program (`call.ts`). Parts
 *   share no rows, so they can run in any order and on any seats. Their values combine by union.
 * - *Holders* (`holders.ts`) are the seats that store a row.
 * - A *group* (`group.ts`) runs small batches, the *orders*, one after another in a single job.
 * - A *transaction* is a message of an order that can read and write any rows, and has a reply.
 *
 * All work is written as generators, which ask their host for blobs and calls (`host.ts`). This file
 * chains them without a network, for tests and auditors; `../ledger/tables/` chains them as jobs.
 *
 * The rules are in spec/protocol/table.md.
 */

import { gatherInputOf } from './encoding/change.ts';
import { formatOf } from './encoding/format.ts';
import type { PageLimits } from './encoding/page.ts';
import type { Gathered, GatherInput, RoundTerms } from './encoding/rounds.ts';
import { outcomeSizeOf, roundTermsOf, type TableOutcomeSize } from './encoding/rounds.ts';
import { type TableFailure, tableFailure } from './failure.ts';
import { gather, stepParts } from './format.ts';
import { blobsOf, type TableWork } from './host.ts';

/** Everything that a transition depends on, apart from its program. */
export type TransitionInput = Pick<GatherInput, 'root' | 'batch'> &
  Omit<RoundTerms, 'round'> & {
    /** The maximum number of rounds. */
    readonly rounds: number;
  };

/** A completed transition: the resulting table, and the totals over all rounds. */
export type TransitionResult = TableOutcomeSize &
  Pick<Extract<Gathered, { kind: 'done' }>, 'messages' | 'refusals' | 'refused'> & {
    readonly rounds: number;
  };

/** Runs a whole transition locally, with the same result that seats compute in their jobs. */
export function* runTransition(
  input: TransitionInput,
  limits?: PageLimits,
): TableWork<TransitionResult | { readonly failure: TableFailure }> {
  // The previous patch has no effect on the rows.
  const start = { format: formatOf(input), root: input.root, patch: null };
  let next = gatherInputOf(start, input);
  let sums = { messages: 0, refusals: null as Uint8Array | null, refused: 0 };
  for (let round = 1; ; round++) {
    const { gathered } = yield* gather(next, limits);
    if (gathered.kind === 'failed') return { failure: gathered.failure };
    const { root, parts, refusals, refused } = gathered;
    sums = {
      ...sums,
      messages: sums.messages + gathered.messages,
      ...(refusals && { refusals, refused }),
    };
    if (parts.length === 0) return { ...outcomeSizeOf(gathered), ...sums, rounds: round - 1 };
    if (round > input.rounds) return { failure: tableFailure('TABLE_TOO_MANY_ROUNDS') };
    const { table, writer, timeMs, isEdit, fuel } = input;
    const each = round === 1 ? input.each : null;
    const own = { table, writer, timeMs, round, each, isEdit, fuel, ...roundTermsOf(gathered) };
    const blobs: Uint8Array[] = [];
    for (const [part, cid] of parts.entries())
      blobs.push((yield* stepParts([{ part, cid }], own, limits)).value);
    const values = yield* blobsOf({ kind: 'write', of: 'other', blobs });
    next = gatherInputOf(start, input, { root, values });
  }
}
