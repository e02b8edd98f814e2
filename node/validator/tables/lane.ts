/** Executes a lane of a table's gather, step, group or scan, acting as the seat's host for `runTableLane`. */

import { mark, unreachable } from '../../../protocol/assert.ts';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { laneSubtasks } from '../../../protocol/job/split.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import {
  laneTaskOf,
  runTableLane,
  type TableLaneTask,
} from '../../../protocol/ledger/tables/run-lane.ts';
import { tableStore } from '../../../protocol/ledger/tables/store.ts';
import { taskStore } from '../../../protocol/ledger/tasks/store.ts';
import { listBlobStretches } from '../../../protocol/merkle/blob.ts';
import { type Cid, cidCodec, rawCodec } from '../../../protocol/merkle/cid.ts';
import { inlineValueBytesMax } from '../../../protocol/params.ts';
import type { Duty } from '../../../protocol/replica/effect.ts';
import type { LaneOutcome } from '../../../protocol/replica/input.ts';
import { formatOf } from '../../../protocol/table/encoding/format.ts';
import { gatheredCodec } from '../../../protocol/table/encoding/rounds.ts';
import type {
  PartRun,
  TableReply,
  TableRequest,
  TransactRequest,
  TrieRequest,
} from '../../../protocol/table/host.ts';
import { LostSubtree } from '../../../protocol/table/trie/view.ts';
import { boundedWork, isSliceOver, nextSlice, runInSlices } from '../../base/async.ts';
import { tuneHeapForStreaming } from '../../base/heap.ts';
import type { Executor } from '../../base/interfaces.ts';
import { nameBlobPaced } from '../../base/name-blob.ts';
import type { HostAnswer } from '../../program/parts-host.ts';
import { assertOrderOutcome, transactInSandbox } from '../../program/transact-host.ts';
import { bringProgram } from '../runtime/lanes/program.ts';
import { Abstention, laneFetchCountMax } from '../runtime/lanes/supply.ts';
import { taskOutcome } from '../runtime/machines/turns.ts';
import type { Blobs } from '../storage/blobs/blobs.ts';
import type { Keepings } from './keeping.ts';
import { answerSeatParts, type PartCertificates } from './lane-parts.ts';
import {
  type LeaseReason,
  type NamedPage,
  type PageStore,
  retiredMs,
} from './page-store/page-store.ts';
import { storedTransactions } from './stored-transactions.ts';
import type { FetchTimeouts, PageReader, TableSupply } from './supply.ts';
import type { TrieKeeper } from './trie/keeper.ts';
import { updateBuckets } from './trie/store/versions.ts';

/** Maximum background writes per lane. */
const writeCountMax = 8;
/** Bytes of small blobs that a lane collects for one write. */
const writeBytes = 2 * 1024 * 1024;
/** Milliseconds to keep asking for a blob that no peer has. The table's queue is blocked meanwhile. */
const timeoutMsMax = 5_000;

/** What table lanes need from their node, in addition to what all lanes need. */
export type TableLaneDeps = {
  readonly pageStore: PageStore;
  readonly supply: TableSupply;
  readonly keepings: Keepings;
  readonly tries: Pick<TrieKeeper, 'open'>;
  /** Called when a lane has ended. Its transition may have ended earlier. */
  readonly wrote: (table: Uint8Array) => void;
  readonly running: Set<RunningTableLane>;
  readonly certificates: PartCertificates;
};

/** How many parts of a round a seat has run, and how many it was drawn for. */
export type PartCount = { done: number; readonly total: number };

type RunningTableLane = { readonly job: Uint8Array; readonly progress: PartCount };

type TableHostDeps = TableLaneDeps & {
  readonly blobs: Blobs;
  readonly executor: Executor;
  readonly bring: (cid: Uint8Array, bytesMax: number) => Promise<string>;
  /** True for a seat that simulates a dishonest validator. */
  readonly lie: boolean;
};

type SeatHostDeps = TableHostDeps & { readonly programPath: string | null };

/** Our seat's progress in a round; null unless it is running parts of that job. */
export function ownPartsOf(running: TableLaneDeps['running'], job: Uint8Array): PartCount | null {
  let done = 0;
  let total = 0;
  for (const lane of running) {
    if (!sameBytes(lane.job, job)) continue;
    done += lane.progress.done;
    total += lane.progress.total;
  }
  return total === 0 ? null : { done, total };
}

/** Whether a lane computes a group's new rows, and not only records of its parts. */
function makesVersion({ lane }: Duty, { kind }: TableLaneTask): boolean {
  return kind === 'group' && lane === 0;
}

/** The task of a duty if it is a table task; otherwise null. */
export function tableTaskOf({ job, task: state }: Duty): TableLaneTask | null {
  const task = state && taskStore(new StateCursor(state.map)).task(job).get();
  return task && 'table' in task ? laneTaskOf(new StateCursor(state!.map), task) : null;
}

/**
 * Returns a claim only after everything that the next job needs has been written.
 * @throws Abstention
 * @see spec/protocol/storage.md B24
 */
export async function runTableTask(
  duty: Duty,
  task: TableLaneTask,
  parts: TableHostDeps,
  signal: AbortSignal,
): Promise<LaneOutcome> {
  mark('B24');
  const hasProgram = task.kind === 'step' ? !task.input.isEdit : task.kind !== 'gather';
  const programPath = hasProgram
    ? await bringProgram(task.job, parts, signal, hex(duty.job))
    : null;
  const host = seatHost(duty, task, { ...parts, programPath }, signal);
  const partCount = task.kind === 'step' ? task.parts.length : 0;
  const progress = { done: 0, total: laneSubtasks(partCount, duty.lanes, duty.lane).length };
  const lane = { job: duty.job, progress };
  parts.running.add(lane);
  try {
    const { value, fuel } = parts.lie
      ? { value: Uint8Array.of(0), fuel: 0n }
      : await compute(duty, task, host.answer, progress, signal);
    if (task.kind === 'step') await host.answer({ kind: 'write', of: 'other', blobs: [value] });
    await host.written();
    if (makesVersion(duty, task)) {
      mark('B36');
      await parts.pageStore.hold(task.table, []);
    }
    const gathered = task.kind === 'gather' && !parts.lie ? gatheredCodec.decode(value) : null;
    if (gathered?.kind === 'done' && gathered.refusals !== null) await host.keep(gathered.refusals);
    const isInline = task.kind !== 'step' || value.length <= inlineValueBytesMax;
    return { ...taskOutcome(value, fuel), inlineValue: isInline ? value : null };
  } catch (error) {
    throw error instanceof LostSubtree ? new Abstention('unavailable') : error;
  } finally {
    parts.running.delete(lane);
    await host.written().catch(() => {});
    parts.wrote(task.table);
  }
}

async function compute(
  duty: Duty,
  task: TableLaneTask,
  answer: (request: TableRequest) => Promise<TableReply>,
  progress: PartCount,
  signal: AbortSignal,
) {
  const work = runTableLane(task, duty, undefined, () => {
    progress.done += 1;
  });
  for (let next = work.next(); ; ) {
    if (next.done === true) return next.value;
    const reply = await answer(next.value);
    if (signal.aborted) throw new Abstention('killed');
    next = work.next(reply);
  }
}

/** Returns a function that answers a lane's requests to read. It rejects with an abstention. */
function blobReader(
  supply: TableSupply,
  readPages: PageReader,
  task: TableLaneTask,
  limits: FetchTimeouts,
): (request: Extract<TableRequest, { kind: 'read' }>) => Promise<readonly Uint8Array[]> {
  const batch = task.kind === 'gather' ? task.input.batch : null;
  /** A batch is an upload, so it is in the blob store no matter how small it is. */
  const isPage = (cid: Uint8Array): boolean =>
    cidCodec(cid as Cid) === rawCodec && !(batch !== null && sameBytes(cid, batch.cid));
  return async ({ cids, prefixes, bytesMax }) => {
    const short = [...cids.keys()].filter((at) => isPage(cids[at]!));
    const wanted = short.map((at) => ({ cid: cids[at]!, prefix: prefixes?.[at] ?? null }));
    const found: Uint8Array[] = [];
    const take = (at: number, bytes: Uint8Array | null): void => {
      if (bytes === null || bytes.length > bytesMax) throw new Abstention('unavailable');
      found[at] = bytes;
    };
    const pages = await readPages(wanted);
    for (const [place, bytes] of pages.entries()) take(short[place]!, bytes);
    const reads = boundedWork(laneFetchCountMax, limits.signal);
    for (const [at, cid] of cids.entries())
      if (!isPage(cid))
        await reads.add(async (signal) =>
          take(at, await supply.blob(cid, bytesMax, { ...limits, signal })),
        );
    await reads.finish();
    return found;
  };
}

/** Stores a lane's output in the background. Small blobs are collected, and go to the page store together. */
function blobWriter(
  { pageStore, blobs }: SeatHostDeps,
  table: Uint8Array,
  why: LeaseReason,
  signal: AbortSignal,
) {
  const writes = boundedWork(writeCountMax, signal);
  const store = (cid: Uint8Array, bytes: Uint8Array, manifest: Uint8Array | null) =>
    writes.add(async () => {
      await pageStore.pin(table, cid, bytes.length, why);
      await blobs.putAs(cid, bytes, { manifest });
    });
  const unwritten: NamedPage[] = [];
  let unwrittenBytes = 0;
  const writeCollected = async (): Promise<void> => {
    const collected = unwritten.splice(0);
    unwrittenBytes = 0;
    if (collected.length > 0) await writes.add(() => pageStore.put(table, collected, why));
  };
  const write = async (request: Extract<TableRequest, { kind: 'write' }>) => {
    const cids: Uint8Array[] = [];
    for (const [at, bytes] of request.blobs.entries()) {
      const { cid, manifest } = await runInSlices(nameBlobPaced(bytes));
      cids.push(cid);
      if (manifest !== null) await store(cid, bytes, manifest);
      else {
        unwritten.push({ cid, bytes, prefix: request.prefixes?.[at] });
        unwrittenBytes += bytes.length;
        if (unwrittenBytes < writeBytes) continue;
        tuneHeapForStreaming();
        await writeCollected();
      }
    }
    return cids;
  };
  const writeList = async (entries: readonly Uint8Array[]) => {
    const { cid, bytes } = await runInSlices(listBlobStretches(entries), signal);
    await store(cid, bytes, null);
    return [cid];
  };
  /** Keeps a blob for a day, even after its transition has ended. */
  const keep = async (cid: Uint8Array): Promise<void> =>
    pageStore.pin(table, cid, (await blobs.size(cid)) ?? 0, { untilMs: Date.now() + retiredMs });
  return { write, writeList, keep, written: () => writeCollected().finally(writes.finish) };
}

/** Runs transactions in sandboxes that no group needs. @see spec/protocol/storage.md B46 */
function inBackground(executor: Executor): Executor {
  const { transact } = executor;
  if (transact === undefined) return executor;
  return {
    ...executor,
    transact: (run, signal) => transact({ ...run, isBackground: true }, signal),
  };
}

function seatHost(duty: Duty, task: TableLaneTask, parts: SeatHostDeps, signal: AbortSignal) {
  const executor = task.kind === 'scan' ? inBackground(parts.executor) : parts.executor;
  const { table, job } = task;
  // A cancelled transition has no run, but its job keeps running.
  const state = tableStore(new StateCursor(duty.task!.map));
  const runMs = state.run(table).get()?.timeMs ?? 0;
  const limits = {
    signal,
    fetchTimeoutMs: Math.min(duty.fetchTimeoutMs, timeoutMsMax),
    waitsForPeers: true,
  };
  const head = state.head(table).existing();
  const keeping = parts.keepings[formatOf(head)];
  const reader = keeping.laneReader(task, duty, limits);
  const read = blobReader(parts.supply, reader.read, task, limits);
  const writer = blobWriter(parts, table, { runMs, isVote: makesVersion(duty, task) }, signal);
  const stored = storedTransactions(executor, signal);
  const transact = async (run: TransactRequest | PartRun, fetch: HostAnswer) => {
    const sandbox = { executor, programPath: parts.programPath!, signal };
    return (
      (await stored.transact(run, sandbox.programPath)) ?? transactInSandbox(run, sandbox, fetch)
    );
  };
  let hasPages = false;
  const openTrie = async ({ root, queries, hints = [], view: known }: TrieRequest) => {
    const open = (asked: typeof queries) =>
      parts.tries.open({ ...limits, table, root, state, isLane: true }, asked, known);
    const hinted = hints.length === 0 ? null : await open([...queries, ...hints]);
    const view = hinted ?? (await open(queries));
    if (view === null) throw new Abstention('unavailable');
    return view;
  };
  const answer = async (request: TableRequest): Promise<TableReply> => {
    const reply = await perform(request);
    if (isSliceOver()) await nextSlice();
    return reply;
  };
  const perform = async (request: TableRequest): Promise<TableReply> => {
    switch (request.kind) {
      // The store already has what a lane has made.
      case 'made':
      case 'pause':
        return undefined;
      case 'read':
        if (hasPages && reader.readsOwnWrites) await writer.written();
        return read(request);
      case 'write':
        hasPages ||= request.of === 'page';
        return writer.write(request);
      case 'write-list':
        return writer.writeList(request.entries);
      case 'call': {
        const { input, fuel } = request;
        const outcome = await executor.render(
          parts.programPath!,
          job.parameters,
          input,
          fuel,
          signal,
        );
        if (outcome.kind === 'local') throw new Abstention(outcome.class);
        return outcome;
      }
      case 'transact': {
        const outcome = await transact(request, answer);
        assertOrderOutcome(outcome);
        if (outcome.kind === 'local') throw new Abstention(outcome.class);
        return outcome.result;
      }
      case 'parts':
        return answerSeatParts(request, {
          width: executor.width?.() ?? 1,
          readsRows: stored.readsRows(request.view),
          answer,
          transact,
          duty,
          held: { table, adversary: head.adversary },
          supply: parts.supply,
          certificates: parts.certificates,
          signal,
        });
      case 'trie':
        return openTrie(request);
      case 'update':
        return updateBuckets(request, signal);
      default:
        return unreachable(request);
    }
  };
  return { answer, keep: writer.keep, written: writer.written };
}
