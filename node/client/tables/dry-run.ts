/** Runs a whole batch on this computer, against the proved rows of a table. Nothing is sent or paid. */
import { sameBytes } from '../../../protocol/bytes.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { pageFinder, pagesOfList } from '../../../protocol/table/paged/page.ts';
import { sizeView } from '../../api-schema/table-views.ts';
import { type TableBlobs, TableHostError } from '../../program/local-table.ts';
import type { TableBatch } from '../../verifier/tables/batch.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { limitsOf } from './bulk.ts';
import { type ChangedRows, changedRows, firstChanges } from './changed-rows.ts';
import { provedHead, refusalsIn, type TableRefusal } from './read.ts';
import { runLocally } from './reexecute.ts';
import { checkAccepted, checkedRequest, type TransitionOptions } from './request.ts';
import { type AppliedBatch, failureError } from './result.ts';
import type { TableSession } from './session.ts';
import { patchedRows } from './trie-changes.ts';
import type { TableVersion } from './version.ts';

/** Those of `apply`. A dry run pays nothing and is not an attempt, so a budget, id or ticket has no effect. */
export type DryRunOptions = TransitionOptions;

/** The version that a batch would make if it were applied now. */
export type DryRunResult = Omit<
  AppliedBatch,
  'number' | 'tag' | 'receipt' | 'resumed' | 'cost' | 'refusals'
> & { readonly refusals: readonly TableRefusal[]; readonly changed: ChangedRows };

/** @throws TableError with the code, key and line with which the transition would fail */
export async function dryRunBatch(
  session: TableSession,
  table: Uint8Array,
  batch: TableBatch | null,
  options: DryRunOptions,
): Promise<DryRunResult> {
  const { node, signal, account: writer } = session;
  const { isEdit = false } = options;
  const each = checkedRequest(batch, options);
  const head = await provedHead(session, table);
  const { version, root } = head;
  if (version !== (options.expected ?? version))
    throw new TableError('TABLE_VERSION', `the table is at version ${version}`);
  checkAccepted(session, head, options);
  const { fuel, rounds } = await limitsOf(session, { table, head, batch, each }, options);
  const executor = await session.executor();
  const { end, blobs, before } = await runLocally(
    {
      table,
      version,
      root,
      writer,
      each,
      isEdit,
      fuel,
      rounds,
      timeMs: Date.now(),
      program: isEdit ? null : head.program,
      batch: batch && { cid: blobCid(batch.bytes), bytes: batch.bytes.length },
    },
    { node, signal, executor, files: executor.files, copies: batch === null ? [] : [batch.bytes] },
  ).catch((cause: unknown) => {
    signal.throwIfAborted();
    if (!(cause instanceof TableHostError)) throw cause;
    throw new TableError(cause.code, cause.message, {}, { cause });
  });
  if ('failure' in end)
    throw failureError(end.failure, batch, (place) => `the batch would fail${place}`);
  const changed = await ('pages' in before
    ? changedPages(before, end.root, blobs)
    : firstChanges(patchedRows(before, end.patch ?? null, blobs)));
  return {
    version: version + 1,
    ...sizeView(end),
    messages: end.messages,
    rounds: end.rounds,
    refused: end.refused,
    refusals: end.refusals === null ? [] : refusalsIn(blobs.get(end.refusals)!, batch?.lineOf),
    changed,
  };
}

function changedPages(
  before: TableVersion,
  root: Uint8Array,
  blobs: TableBlobs,
): Promise<ChangedRows> {
  const pages = pagesOfList(root, blobs.get(root)!);
  return changedRows(
    { ...before, page: async (index) => blobs.get(before.pages[index]!.cid) ?? before.page(index) },
    {
      pages,
      find: pageFinder(pages),
      page: async (index) => {
        const { cid } = pages[index]!;
        return (
          blobs.get(cid) ?? before.page(before.pages.findIndex((old) => sameBytes(old.cid, cid)))
        );
      },
    },
  );
}
