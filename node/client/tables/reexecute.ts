/** Re-executes a whole transition locally and compares the result with its record. */
import { hex, joinBytes } from '../../../protocol/bytes.ts';
import type { TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import { type Cid, listBlob } from '../../../protocol/merkle/blob.ts';
import { programBytesMax } from '../../../protocol/params.ts';
import { type CheckOutcome, cannotTell, fails, holds } from '../../../protocol/receipt/verdict.ts';
import type { TableFailure } from '../../../protocol/table/failure.ts';
import { pageCodec } from '../../../protocol/table/page.ts';
import {
  runTransition,
  type TransitionInput,
  type TransitionResult,
} from '../../../protocol/table/table.ts';
import { cidView } from '../../api-schema/table-views.ts';
import type { Executor, Files } from '../../base/interfaces.ts';
import { ClientError } from '../../program/error.ts';
import {
  driveTable,
  TableBlobs,
  TableHostError,
  type TableRead,
} from '../../program/local-table.ts';
import { ApiError } from '../http/error.ts';
import type { Client } from '../http/http.ts';
import { tableEndpoints } from './endpoints.ts';
import { TableError } from './error.ts';
import { pagesOf } from './pages.ts';
import { openVersion, type TableVersion, wrongAnswer } from './read.ts';

export type TransitionRerun = {
  /** Not trusted: everything that the node sends is checked against the record. */
  readonly node: Client;
  readonly executor: Executor;
  readonly files: Files;
  readonly signal: AbortSignal;
  /** The reader's own copies of blobs. Missing blobs are fetched from the node. */
  readonly copies?: readonly Uint8Array[];
};

/** The failures that follow from the rows, the batch and the program alone. */
const computedCodes = [
  ...['TABLE_BATCH', 'TABLE_STEP_THREW', 'TABLE_SENT_REFUSED', 'TABLE_TOO_MANY_ROUNDS'],
  ...['STEP_OUTPUT', 'STEP_TRAPPED', 'STEP_OUT_OF_FUEL'],
];

type TransitionEnd = TransitionResult | { readonly failure: TableFailure };

/** @param record - The record from a verified receipt. */
export async function reexecuteTransition(
  table: Uint8Array,
  record: TransitionRecord,
  rerun: TransitionRerun,
): Promise<CheckOutcome<true>> {
  const { outcome } = record;
  if (outcome.kind === 'failed' && !computedCodes.includes(outcome.failure.code))
    return holds(
      `nothing was run again, because the failure ${outcome.failure.code} was not caused by the program`,
      true,
    );
  let end: TransitionEnd;
  try {
    ({ end } = await runLocally({ ...record, table }, rerun));
  } catch (error) {
    const kinds = [ApiError, ClientError, TableError, TableHostError];
    if (!kinds.some((kind) => error instanceof kind)) throw error;
    return cannotTell(
      'TABLE_NOT_RUN',
      `the transition could not be run again: ${(error as Error).message}`,
    );
  }
  const { refusals, refused, messages, round: rounds } = record;
  const claimed = endText(
    outcome.kind === 'failed' ? outcome : { ...outcome, refusals, refused, messages, rounds },
  );
  return endText(end) === claimed
    ? holds('the whole transition was run again on this computer, with the same outcome', true)
    : fails(
        'AUDIT_REEXECUTION',
        `running it again gives ${endText(end)}, but the receipt says ${claimed}`,
      );
}

function endText(end: TransitionEnd): string {
  if ('failure' in end) {
    const { code, detail, key, line } = end.failure;
    return `the failure ${code} ${JSON.stringify({ detail, key, line })}`;
  }
  const { root, rows, pages, bytes, messages, rounds, refused, refusals } = end;
  const counts = JSON.stringify({ rows, pages, bytes, messages, rounds, refused });
  return `the root ${cidView(root)} ${counts}${refusals === null ? '' : `, refusals ${cidView(refusals)}`}`;
}

/** Downloads a blob, which the HTTP client checks against its content id. */
export async function fetchBlob(
  { node, signal }: Pick<TransitionRerun, 'node' | 'signal'>,
  what: string,
  cid: Uint8Array,
  bytesMax: number,
): Promise<Uint8Array> {
  const pieces: Uint8Array[] = [];
  let length = 0;
  try {
    for await (const piece of node.getBlob(cid as Cid, { signal })) {
      length += piece.length;
      if (length > bytesMax) throw wrongAnswer(`a ${what} that is too long`);
      pieces.push(piece);
    }
  } catch (cause) {
    if (!(cause instanceof ApiError && cause.code === 'API_BLOB_UNKNOWN')) throw cause;
    throw new TableError('TABLE_NOT_RUN', `the node does not have its ${what}`, {}, { cause });
  }
  return joinBytes(pieces);
}

/** Runs a transition on this computer. `blobs` has everything that it read and wrote. */
export async function runLocally(
  input: TransitionInput & Pick<TransitionRecord, 'program' | 'version'>,
  rerun: TransitionRerun,
): Promise<{ end: TransitionEnd; blobs: TableBlobs; before: TableVersion }> {
  const { node, executor, files, signal, copies = [] } = rerun;
  const { table, batch, program } = input;
  const blobs = new TableBlobs();
  for (const copy of copies) blobs.put(copy);
  const blobOf = async (what: string, cid: Uint8Array, bytesMax: number): Promise<Uint8Array> =>
    blobs.get(cid) ?? fetchBlob(rerun, what, cid, bytesMax);
  if (batch !== null) blobs.put(await blobOf('batch', batch.cid, batch.bytes));
  const module = program && (await blobOf('program', program, programBytesMax));
  const before = await openVersion({ ask: tableEndpoints(node, { signal }) }, table, input);
  const { pages, page } = before;
  blobs.put(listBlob(pages.map(pageCodec.encode)).bytes, input.root);
  const indexes = new Map(pages.map(({ cid }, index) => [hex(cid), index]));
  // Fetch only the pages that the transition reads.
  const fetch = async ({ cids }: TableRead): Promise<void> => {
    const wanted = cids.flatMap((cid) => indexes.get(hex(cid)) ?? []);
    const some = { pages: wanted.map((at) => pages[at]!), page: (at: number) => page(wanted[at]!) };
    for await (const bytes of pagesOf(some)) blobs.put(bytes);
  };
  const programPath = module && (await files.write(module));
  const sandbox = programPath === null ? null : { executor, programPath, signal };
  try {
    const end = await driveTable(runTransition(input), { blobs, sandbox, fetch });
    return { end, blobs, before };
  } finally {
    if (programPath !== null) await files.remove(programPath);
  }
}
