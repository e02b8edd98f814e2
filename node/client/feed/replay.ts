/** Finds out what a completed transition did, by running it again on the follower's rows. */
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { isGroup } from '../../../protocol/ledger/tables/order-store.ts';
import type { TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import { hasLoggedOutcomes, loneOrderLog } from '../../../protocol/receipt/table/rerun.ts';
import { isConversion } from '../../../protocol/table/encoding/change.ts';
import {
  type GroupLog,
  groupLogCodec,
  orderBytesMax,
} from '../../../protocol/table/encoding/orders.ts';
import { unlessFailed } from '../../../protocol/table/host.ts';
import { startedScan } from '../../../protocol/table/schedule/schedule.ts';
import { runTransition } from '../../../protocol/table/table.ts';
import { TableHostError, type TableSandbox } from '../../program/local-table.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { refusalsIn, type TableRefusal } from '../tables/read/read.ts';
import type { TableSession } from '../tables/session.ts';
import type { TextChange } from './format-replica.ts';
import { type CallChanges, runGroupWithChanges } from './group-changes.ts';
import type { Replica } from './replica.ts';
import type { ScanChecker, ScanRunner } from './scans.ts';
import type { FeedSource } from './source.ts';

/** `lines` are its messages, or null for an edit. */
export type TextOrder = {
  readonly place: number;
  readonly writer: string;
  readonly tag: string;
  /** The function of the program that its messages were for; null for an edit or a conversion. */
  readonly entry: 'step' | 'transact' | null;
  readonly lines: Uint8Array | null;
  readonly each: string | null;
  /** The code of its failure, if it had no effect. */
  readonly failure: string | null;
  readonly refusals: readonly TableRefusal[];
  /** Only transactions have these, in place of refusals: one line for each message. */
  readonly outcomes: Uint8Array | null;
  /** Null unless it is a successful order of transactions. */
  readonly callChanges: CallChanges | null;
};

export type ReplayedVersion = {
  readonly kind: 'orders' | 'batch' | 'edit' | 'conversion';
  readonly orders: readonly TextOrder[];
  readonly changes: Iterable<TextChange>;
  /** Set if it finishes a scan that could not be repeated, because the scanned version is gone. */
  readonly uncheckedScan?: true;
};

export type ReplayDeps = {
  readonly table: Uint8Array;
  readonly source: FeedSource;
  readonly replica: Replica;
  /** Null if the node lacks the program. */
  readonly sandboxFor: (record: TransitionRecord) => Promise<TableSandbox | null>;
  /** Without it, the result of a scan is taken from the log. */
  readonly scans?: ScanChecker;
};

/**
 * @param root - The root of the record's outcome.
 * @returns Null if the node lacks the input or the program.
 * @throws TableError AUDIT_REEXECUTION, TABLE_FEED_GAP, TABLE_NOT_RUN
 */
export async function replayRecord(
  deps: ReplayDeps,
  record: TransitionRecord,
  root: Uint8Array,
): Promise<ReplayedVersion | null> {
  const input = await deps.source.input(record);
  const sandbox = record.program && (await deps.sandboxFor(record));
  if (input === null || (record.program !== null && sandbox === null)) return null;
  const run = { ...deps, record, root, input, sandbox };
  try {
    const made = await replay(run);
    if (made !== null) return made;
  } catch (cause) {
    if (!(cause instanceof TableHostError)) throw cause;
    throw new TableError(cause.code, cause.message, {}, { cause });
  }
  throw new TableError(
    'AUDIT_REEXECUTION',
    `running transition ${record.number} again gives another result than its receipt`,
  );
}

type RecordRun = ReplayDeps & {
  readonly record: TransitionRecord;
  readonly root: Uint8Array;
  readonly input: Uint8Array;
  readonly sandbox: TableSandbox | null;
};

/** Null if the result is not that of the record. */
async function replay(run: RecordRun): Promise<ReplayedVersion | null> {
  const { replica, record, root, input } = run;
  if (isGroup(record)) return replayOrders(run, groupLogCodec.decode(input));
  if (isConversion(record)) {
    const hasSameRows = sameBytes(await replica.convert(record), root);
    return hasSameRows ? { kind: 'conversion', orders: [orderOf(record)], changes: [] } : null;
  }
  // A record does not say whether a small batch was an order, which can call the program differently.
  const mayBeOrder = !record.isEdit && record.each === null && input.length <= orderBytesMax;
  const asOrder = mayBeOrder ? await replayOrders(run, loneOrderLog(run, input)) : null;
  return asOrder ?? replayBatch(run);
}

function refusalsAt({ blobs }: Replica, cid: Uint8Array | null): readonly TableRefusal[] {
  return cid === null ? [] : refusalsIn(blobs.get(cid)!);
}

async function replayOrders(
  { replica, record, root, sandbox, scans }: RecordRun,
  log: GroupLog,
): Promise<ReplayedVersion | null> {
  const read: ScanRunner = (at, work) => replica.read(at, work, sandbox);
  const unchecked = (await scans?.finish(record, log.terms, read)) === 'gone';
  const result = await replica.run(record, unlessFailed(runGroupWithChanges(log)), sandbox);
  if ('failure' in result || !sameBytes(result.root, root)) return null;
  if (!hasLoggedOutcomes(result, log, record.batch?.cid ?? result.log.cid)) return null;
  const done = result.results.filter(({ failure }) => failure === null);
  const isSame = (field: 'messages' | 'refused'): boolean =>
    done.reduce((sum, one) => sum + one[field], 0) === record[field];
  if (!isSame('messages') || !isSame('refused')) return null;
  // The log can list further orders, which the group has left in the queue.
  const orders = result.results.map(({ failure, refusals }, place): TextOrder => {
    const { writer, tag, lines, entry } = log.orders[place]!;
    const refused = failure ? [] : refusalsAt(replica, refusals);
    return {
      place,
      writer: hex(writer),
      tag: `${tag}`,
      entry,
      lines,
      each: null,
      failure: failure?.code ?? null,
      refusals: refused,
      outcomes: log.outcomes?.[place] ?? null,
      callChanges: result.callChanges[place]!,
    };
  });
  const started = startedScan(log.terms, result);
  if (started !== null) await scans?.start(record, started, read);
  const made = { kind: 'orders', orders, changes: result.changes } as const;
  return unchecked ? { ...made, uncheckedScan: true } : made;
}

async function replayBatch({
  table,
  replica,
  record,
  root,
  input,
  sandbox,
}: RecordRun): Promise<ReplayedVersion | null> {
  if (record.batch !== null) replica.blobs.put(input, record.batch.cid);
  const end = await replica.run(record, runTransition({ ...record, table }), sandbox);
  if ('failure' in end || !sameBytes(end.root, root) || end.refused !== record.refused) return null;
  const made = await netChanges(replica, record, root);
  const known = {
    lines: record.isEdit ? null : input,
    refusals: refusalsAt(replica, end.refusals),
  };
  return { ...made, orders: [{ ...made.orders[0]!, ...known }] };
}

/** The changes of a bulk batch or an edit, without its messages. */
export async function netChanges(
  replica: Replica,
  record: TransitionRecord,
  root: Uint8Array,
): Promise<ReplayedVersion> {
  const { version, isEdit } = record;
  const changes = await replica.compare(record, { version: version + 1, root });
  return { kind: isEdit ? 'edit' : 'batch', orders: [orderOf(record)], changes };
}

function orderOf({ isEdit, writer, tag, each }: TransitionRecord): TextOrder {
  return {
    place: 0,
    writer: hex(writer),
    tag: `${tag}`,
    entry: isEdit ? null : 'step',
    lines: null,
    each: isEdit ? null : each,
    failure: null,
    refusals: [],
    outcomes: null,
    callChanges: null,
  };
}

/** Keeps the current program in the sandbox's files. */
export function programLoader(session: TableSession, source: FeedSource) {
  let loaded: { readonly name: string; readonly sandbox: TableSandbox } | null = null;
  const close = async (): Promise<void> => {
    const path = loaded?.sandbox.programPath;
    loaded = null;
    if (path !== undefined) await (await session.executor()).files.remove(path);
  };
  const sandboxFor = async (record: TransitionRecord): Promise<TableSandbox | null> => {
    if (loaded?.name === hex(record.program!)) return loaded.sandbox;
    const module = await source.program(record);
    if (module === null) return null;
    await close();
    const executor = await session.executor();
    const programPath = await executor.files.write(module);
    loaded = {
      name: hex(record.program!),
      sandbox: { executor, programPath, signal: session.signal },
    };
    return loaded.sandbox;
  };
  return { sandboxFor, close };
}
