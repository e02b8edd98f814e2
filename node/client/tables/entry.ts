/** Decides whether a table accepts a write, which export of its program gets it, and whether a table can have a program. */

import { hex } from '../../../protocol/bytes.ts';
import { mayWrite } from '../../../protocol/ledger/tables/lifecycle.ts';
import type { TableHead, TransitionRequest } from '../../../protocol/ledger/tables/store.ts';
import type { Cid } from '../../../protocol/merkle/blob.ts';
import { programBytesMax } from '../../../protocol/params.ts';
import { largeOrderLimits } from '../../../protocol/table/limits.ts';
import { transactExport } from '../../../protocol/wasm/abi.ts';
import { cidView } from '../../api-schema/table-views.ts';
import { abortable, wholeWithin } from '../../base/async.ts';
import { remembered } from '../../base/cache/memo.ts';
import { exportedNames, exportsTransact } from '../../sandbox/executor/exports.ts';
import type { TableBatch } from '../../verifier/tables/batch.ts';
import { TableError, wrongAnswer } from '../../verifier/tables/error.ts';
import { askAnyNode } from '../http/any-node.ts';
import { ApiError } from '../http/error.ts';
import type { Client } from '../http/http.ts';
import type { KnownProgram, TableEntry, TableSession } from './session.ts';

export type { TableEntry };

/** The first one that a program exports is its default. */
export const tableEntries: readonly TableEntry[] = ['transact', 'step'];

/** A program without `transact` is taken to have a step, as the ledger does. */
export function knownProgram(bytes: Uint8Array): KnownProgram {
  const names = exportedNames(bytes);
  if (!names.includes(transactExport.name)) return { bytes, entries: ['step'] };
  return { bytes, entries: names.includes('anw_render') ? tableEntries : ['transact'] };
}

/** Downloads a blob, which the HTTP client checks against its content id. */
export async function fetchBlob(
  { node, signal }: { readonly node: Client; readonly signal?: AbortSignal | undefined },
  what: string,
  cid: Uint8Array,
  bytesMax: number,
): Promise<Uint8Array> {
  const download = async (one: Client): Promise<Uint8Array> => {
    const bytes = await wholeWithin(one.getBlob(cid as Cid, { signal }), bytesMax);
    if (bytes === null) throw wrongAnswer(`a ${what} that is too long`);
    return bytes;
  };
  try {
    return await askAnyNode(node, download, { signal });
  } catch (cause) {
    if (!(cause instanceof ApiError && cause.code === 'API_BLOB_UNKNOWN')) throw cause;
    throw new TableError('TABLE_NOT_RUN', `the node does not have its ${what}`, {}, { cause });
  }
}

export function fetchProgram(session: TableSession, cid: Uint8Array): Promise<Uint8Array> {
  return fetchBlob(session, 'program', cid, programBytesMax);
}

/** Downloads a program once for all calls of a session. Commands also keep it in the user's cache. */
export function programOf(
  session: TableSession,
  cid: Uint8Array,
  fetchFrom: typeof fetchProgram = fetchProgram,
): Promise<KnownProgram> {
  const { programs, signal } = session;
  const name = hex(cid);
  let program = programs.get(name);
  if (!program) {
    const download = () => fetchFrom(session.parent ?? session, cid);
    program = remembered('table-program', [cid], download).then(knownProgram);
    programs.set(name, program);
    program.catch(() => programs.set(name, null));
  }
  return abortable(program, signal);
}

type EntryRequest = {
  readonly batch: TableBatch | null;
  readonly each?: unknown;
  readonly isEdit?: boolean | undefined;
  readonly entry?: TableEntry | undefined;
};

/**
 * Depends only on the request and the program, and never on the size of the batch or an earlier failure.
 * @param head - It has a program, unless the batch is an edit.
 */
export async function entryFor(
  session: TableSession,
  head: TableHead,
  { batch, each = null, isEdit, entry }: EntryRequest,
): Promise<TableEntry> {
  if (entry === 'transact' && head.format === 1) throw needsFormat2(head.name);
  if (isEdit || head.format === 1) return 'step';
  const { entries } = await programOf(session, head.program!);
  const chosen = entry ?? (each === null ? entries[0]! : 'step');
  if (!entries.includes(chosen))
    throw new TableError(
      chosen === 'step' ? 'TABLE_NO_STEP' : 'TABLE_NO_TRANSACT',
      `the program of the table ${head.name} does not export ${chosen}`,
    );
  if (entry === undefined && each !== null && batch !== null && entries.includes('transact'))
    throw new TableError(
      'TABLE_MALFORMED',
      'the message for each row would go to step, and the lines to transact; send them as two batches, or choose the entry point step for both',
    );
  return chosen;
}

/** Rejects early what the ledger would reject, so that nothing is paid. */
export function checkAccepted(
  { account }: TableSession,
  head: TableHead,
  options: {
    isEdit?: boolean | undefined;
    expected?: number | undefined;
    program?: string | undefined;
  },
): void {
  const { isEdit = false, expected = null } = options;
  if (!mayWrite(head, { writer: account, isEdit } as TransitionRequest))
    throw new TableError(
      'TABLE_NOT_WRITER',
      `${hex(account)} may not ${isEdit ? 'edit' : 'write to'} the table ${head.name}`,
    );
  if (head.program === null && !isEdit)
    throw new TableError('TABLE_NO_PROGRAM', `the table ${head.name} has no program`);
  const program = head.program && cidView(head.program);
  if ((options.program ?? program) !== program)
    throw new TableError(
      'TABLE_OTHER_PROGRAM',
      `the table ${head.name} has the program ${program}`,
    );
  if (expected !== null && expected < head.version)
    throw new TableError('TABLE_VERSION', `the table is at version ${head.version}`);
}

/** @throws TableError TABLE_BATCH_TOO_LONG */
export function checkFitsOneOrder({ bytes, count, lineOf }: TableBatch): void {
  const { bytes: bytesMax, messages: countMax } = largeOrderLimits;
  if (bytes.length <= bytesMax && count <= countMax) return;
  const fitting = bytes.subarray(0, bytesMax).filter((byte) => byte === 0x0a).length;
  const line = lineOf(Math.min(fitting, countMax) + 1);
  throw new TableError(
    'TABLE_BATCH_TOO_LONG',
    `a batch of transactions can have at most ${countMax} messages and ${bytesMax} bytes, and line ${line} exceeds that limit`,
    { line },
  );
}

function needsFormat2(name: string): TableError {
  return new TableError(
    'TABLE_NEEDS_FORMAT_2',
    `transactions need format 2, but the table ${name} has format 1; its owners can convert it with \`anwansi table convert\`, which changes no row`,
  );
}

/** Rejects a program with `transact` that the table could not run. */
export function checkInstallable(program: Uint8Array | null | undefined, head: TableHead): void {
  if (program && head.format === 1 && exportsTransact(program)) throw needsFormat2(head.name);
}
