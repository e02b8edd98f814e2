/** Re-executes a whole transition locally and compares the result with its record. */

import { sameBytes } from '../../../../protocol/bytes.ts';
import type { TransitionRecord } from '../../../../protocol/ledger/tables/store.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { programBytesMax } from '../../../../protocol/params.ts';
import { auditTableProof, type TaggedOrder } from '../../../../protocol/receipt/table/audit.ts';
import {
  needsLog,
  type RecordedRun,
  rerunInput,
  rerunRecord,
} from '../../../../protocol/receipt/table/rerun.ts';
import type { Trust } from '../../../../protocol/receipt/trust/trust.ts';
import {
  type CheckOutcome,
  cannotTell,
  fails,
  holds,
} from '../../../../protocol/receipt/verdict.ts';
import { groupLogCodec, noSuccessCode } from '../../../../protocol/table/encoding/orders.ts';
import type { TableWork } from '../../../../protocol/table/host.ts';
import type { LocalSandbox } from '../../../base/interfaces.ts';
import { ClientError } from '../../../program/error.ts';
import {
  driveTable,
  type MemoryTableHost,
  TableBlobs,
  TableHostError,
} from '../../../program/local-table.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { ScanChecker, type ScanRunner, uncheckedText } from '../../feed/scans.ts';
import type { FeedRecord } from '../../feed/source.ts';
import { ApiError } from '../../http/error.ts';
import type { Client } from '../../http/http.ts';
import { tableEndpoints } from '../endpoints.ts';
import { fetchBlob } from '../entry.ts';
import { nullIfUnavailable } from '../read/read.ts';
import { readerOf } from '../read/version.ts';
import type { RunStart } from '../read/version-reader.ts';

export type TransitionRerun = LocalSandbox & {
  /** Not trusted: everything that the node sends is checked against the record. */
  readonly node: Client;
  /** The reader's own copies of blobs. Missing blobs are fetched from the node. */
  readonly copies?: readonly Uint8Array[];
  /** Verifies the receipt of a version that was scanned. Without it, a finish cannot be run again. */
  readonly trust?: Trust | null;
  readonly onTransactions?: MemoryTableHost['onTransactions'];
};

/** The failures that follow from the rows, the batch and the program alone. */
const computedCodes = [
  ...['TABLE_BATCH', 'TABLE_STEP_THREW', 'TABLE_SENT_REFUSED', 'TABLE_TOO_MANY_ROUNDS'],
  ...['STEP_OUTPUT', 'STEP_TRAPPED', 'STEP_OUT_OF_FUEL', 'TABLE_NO_TRANSACT', noSuccessCode],
];

/** @param record - The record from a verified receipt. */
export async function reexecuteTransition(
  table: Uint8Array,
  record: TransitionRecord,
  rerun: TransitionRerun,
  order?: TaggedOrder,
): Promise<CheckOutcome<true>> {
  const { outcome } = record;
  if (outcome.kind === 'failed' && !computedCodes.includes(outcome.failure.code))
    return holds(
      `nothing was run again, because the failure ${outcome.failure.code} was not caused by the program`,
      true,
    );
  try {
    const run = { table, record, order };
    const input = await fetchInput(run, rerun);
    const copies = [...(rerun.copies ?? []), input];
    const start = { ...record, table, batch: null };
    const { end } = await runOnVersion(rerunRecord(run, input), start, { ...rerun, copies });
    const scan = end.value && needsLog(run) ? await rerunScan(run, input, rerun) : 'none';
    if (scan === 'gone') return cannotTell('TABLE_NOT_RUN', `the group ${uncheckedText}`);
    return scan === 'none' ? end : holds(`${end.because}, and so was its scan`, true);
  } catch (error) {
    if (error instanceof TableError && error.code === 'AUDIT_REEXECUTION')
      return fails(error.code, error.message);
    const kinds = [ApiError, ClientError, TableError, TableHostError];
    if (!kinds.some((kind) => error instanceof kind)) throw error;
    return cannotTell(
      'TABLE_NOT_RUN',
      `the transition could not be run again: ${(error as Error).message}`,
    );
  }
}

function rerunScan({ table, record }: RecordedRun, log: Uint8Array, rerun: TransitionRerun) {
  const { node, signal, trust = null } = rerun;
  const ask = tableEndpoints(node, { signal });
  const recordAt = async (number: number): Promise<FeedRecord | null> => {
    const proof = await ask.receipt(table, number).catch(nullIfUnavailable);
    const proved = proof && auditTableProof(proof, trust, { nowMs: Date.now() }).proved;
    const isOwn = proved?.kind === 'transition' && !proved.order && sameBytes(proved.table, table);
    return isOwn && proved.record.number === number
      ? { record: proved.record, proof: proof! }
      : null;
  };
  const run: ScanRunner = async (at, work) =>
    (await runOnVersion(work, { ...at, table, batch: null, program: record.program }, rerun)).end;
  const { terms } = groupLogCodec.decode(log);
  return new ScanChecker({ record: recordAt }).finish(record, terms, run);
}

/** A log and the lines of an order were never uploaded, so they are requested by the record's number. */
export async function fetchInput(run: RecordedRun, rerun: TransitionRerun): Promise<Uint8Array> {
  const { node, signal, copies = [] } = rerun;
  const named = rerunInput(run);
  if (named === null) return new Uint8Array();
  const isNamed = (bytes: Uint8Array): boolean => sameBytes(blobCid(bytes), named.cid);
  const copy = copies.find(isNamed);
  if (copy !== undefined) return copy;
  // This comes first, because a node searches its peers for a long time before it reports an unknown blob.
  const ask = tableEndpoints(node, { signal });
  const bytes = await ask.batch(run.table, run.record.number).catch(nullIfUnavailable);
  if (bytes !== null && isNamed(bytes)) return bytes;
  return fetchBlob(rerun, 'batch', named.cid, named.bytes);
}

export type LocalTableRun<End> = {
  end: End;
  blobs: TableBlobs;
  writtenRows: RunStart['writtenRows'];
};

/** Runs work on this computer. `blobs` has everything that it read and wrote. */
export async function runOnVersion<End>(
  work: TableWork<End>,
  input: Pick<TransitionRecord, 'version' | 'root' | 'batch' | 'program'> & { table: Uint8Array },
  rerun: TransitionRerun,
): Promise<LocalTableRun<End>> {
  const { node, executor, files, signal, copies = [], onTransactions } = rerun;
  const { table, batch, program } = input;
  const blobs = new TableBlobs();
  for (const copy of copies) blobs.put(copy);
  const blobOf = async (what: string, cid: Uint8Array, bytesMax: number): Promise<Uint8Array> =>
    blobs.get(cid) ?? fetchBlob(rerun, what, cid, bytesMax);
  if (batch !== null) blobs.put(await blobOf('batch', batch.cid, batch.bytes));
  const module = program && (await blobOf('program', program, programBytesMax));
  const ask = tableEndpoints(node, { signal });
  const { writtenRows, ...rows } = await readerOf(input).startRun(ask, table, input, blobs);
  const programPath = module && (await files.write(module));
  const sandbox = programPath === null ? null : { executor, programPath, signal };
  try {
    const end = await driveTable(work, {
      blobs,
      sandbox,
      ...rows,
      ...(onTransactions && { onTransactions }),
    });
    return { end, blobs, writtenRows };
  } finally {
    if (programPath !== null) await files.remove(programPath);
  }
}
