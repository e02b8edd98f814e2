/** Gives a typed client its access to a table in memory, which runs the validators' own rules. */

import { hex } from '../../../protocol/bytes.ts';
import { readSignedReply, requestField } from '../../../protocol/receipt/table/signed-outcome.ts';
import { messageFuelMax, patchOf, roundCountMax } from '../../../protocol/table/encoding/rounds.ts';
import {
  idleLine,
  schedulePrefixes,
  scheduleWriter,
} from '../../../protocol/table/encoding/schedule.ts';
import { runScan } from '../../../protocol/table/schedule/scan.ts';
import { runTransition } from '../../../protocol/table/table.ts';
import { TrieView } from '../../../protocol/table/trie/view.ts';
import { isUnchanged } from '../../api-schema/watched-spans.ts';
import { abortable } from '../../base/async.ts';
import { transactionFuel } from '../../base/defaults.ts';
import { blockAge, sightingAfter } from '../../client/http/block-age.ts';
import type { RequestOutcome } from '../../client/requests/outcome.ts';
import { markerKeptMs, markerKeyOf, type SignedRequest } from '../../client/requests/request.ts';
import { checkedRequest } from '../../client/tables/batches/request.ts';
import { checkDeadline } from '../../client/tables/order/deadline.ts';
import { unknownVersion } from '../../client/tables/read/earlier-version.ts';
import { failureError } from '../../client/tables/read/outcomes.ts';
import { refusalsIn } from '../../client/tables/read/read.ts';
import type {
  OpenedVersion,
  ReadableVersion,
  SentBatch,
  SentCall,
  TableAccess,
} from '../../client/typed/access.ts';
import { beforeWrite } from '../../client/typed/calls.ts';
import { beforeDeployment, scanGone } from '../../client/typed/errors.ts';
import type { OutlinedSandbox } from '../../client/typed/outline.ts';
import { readRows } from '../../client/typed/reads.ts';
import { replyIn } from '../../definition/bigints.ts';
import { demand } from '../../definition/checks.ts';
import { separator } from '../../definition/keys.ts';
import { definitionRuntime, isDefinitionProgram } from '../../program/kind.ts';
import { driveTable, TableBlobs } from '../../program/local-table.ts';
import { LocalTries } from '../../program/local-tries.ts';
import { carriedOutline } from '../../program/outline-section.ts';
import { threadExecutor } from '../../sandbox/executor/thread.ts';
import { checkedLine } from '../../verifier/tables/batch.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { runLoneTransaction } from '../lone-transaction.ts';
import { zeroAddress } from '../table-test-file.ts';
import { MemorySchedule } from './memory-schedule.ts';

/** The installed program, and its JavaScript runtime. */
export type MemoryProgram = { readonly sandbox: OutlinedSandbox; readonly runtime: number };

export async function builtProgram(bytes: Uint8Array): Promise<MemoryProgram> {
  demand(isDefinitionProgram(bytes), 'the program was not built from a definition');
  const executor = threadExecutor();
  const { signal } = new AbortController();
  const programPath = await executor.files.write(bytes);
  const sandbox = { executor, programPath, signal, outline: carriedOutline(bytes) };
  return { sandbox, runtime: definitionRuntime(bytes) };
}

/** What all clients of one table in memory share. */
export type MemoryState = {
  readonly clock: { timeMs: number };
  readonly createdMs: number;
  readonly owners: readonly Uint8Array[];
  /** The limit of each transaction. */
  readonly fuel: bigint;
  readonly schedule: MemorySchedule;
  program: MemoryProgram;
  view: TrieView;
  version: number;
  /** When that version was made. */
  madeMs: number;
  /** The versions before it, each with its last program. */
  readonly earlier: Pick<MemoryState, 'program' | 'view' | 'version' | 'madeMs'>[];
  /** The last write. Each begins when the one before it has ended. */
  queue: Promise<unknown>;
  /** Resolves at the next change of the rows or the program. */
  changed: PromiseWithResolvers<void>;
};

export function emptyState(
  owner: Uint8Array,
  program: MemoryProgram,
  timeMs: number,
  fuel = transactionFuel,
): MemoryState {
  const view = new TrieView(separator, null);
  const queue = Promise.resolve();
  const changed = Promise.withResolvers<void>();
  const clock = { timeMs };
  const owners = [owner];
  const versions = {
    view,
    version: 0,
    madeMs: timeMs,
    earlier: [],
    schedule: new MemorySchedule(),
  };
  return { clock, createdMs: timeMs, owners, fuel, program, ...versions, queue, changed };
}

export function wakeWatchers(state: MemoryState): void {
  state.changed.resolve();
  state.changed = Promise.withResolvers();
}

function noProof(): Promise<never> {
  return Promise.reject(new TableError('USAGE', 'a table in memory has no proofs'));
}

function hostOf({ view, program: { sandbox } }: MemoryState) {
  const tries = new LocalTries();
  tries.add(view);
  return { blobs: new TableBlobs(), tries, sandbox };
}

/** Each earlier version keeps its replaced rows in memory. */
const earlierCountMax = 1_000;

/** Returns the new version. */
function commit(state: MemoryState, { top }: TrieView): number {
  const { program, view, version, madeMs, earlier } = state;
  if (earlier.push({ program, view, version, madeMs }) > earlierCountMax) earlier.shift();
  state.madeMs = state.clock.timeMs;
  state.view = new TrieView(separator, top);
  wakeWatchers(state);
  return ++state.version;
}

/** A version in memory is the latest when it is opened, whatever the table's clock says. */
function ageFromNow(): OpenedVersion['age'] {
  const openedMs = Date.now();
  const sighting = sightingAfter(null, openedMs);
  return (maxAgeMs) => blockAge(sighting, openedMs, { kind: 'synced' }, maxAgeMs);
}

function latestVersion(state: MemoryState): OpenedVersion {
  const { view, version, clock, createdMs, program } = state;
  return {
    version,
    timeMs: clock.timeMs,
    scope: { table: hex(zeroAddress), createdMs },
    rowCount: view.top?.rows ?? 0,
    open: async () => view,
    proveRange: noProof,
    runtime: async () => program.runtime,
    carriedOutline: async () => program.sandbox.outline ?? null,
    withProgram: (use) => use(program.sandbox),
    programId: program,
    age: ageFromNow(),
    awaitChange: async (spans, signal) => {
      const isSame = () => state.program === program && !state.schedule.hasWork(clock.timeMs);
      while (isSame() && spans.every((span) => isUnchanged(state.view, span)))
        await abortable(state.changed.promise, signal);
    },
  };
}

function earlierVersion(state: MemoryState, at: number | Date): ReadableVersion {
  const isTime = at instanceof Date;
  const found = [...state.earlier, state].findLast(({ version, madeMs }) =>
    isTime ? madeMs <= +at && +at <= state.clock.timeMs : version === at,
  );
  if (found === undefined)
    throw unknownVersion(
      `the table in memory has no version ${isTime ? `of ${at.toISOString()}` : at}`,
    );
  if (found.program !== state.program) throw beforeDeployment(found.version);
  return { ...latestVersion({ ...state, ...found }), timeMs: isTime ? +at : found.madeMs };
}

/** Runs a line as a group. Returns the line and the outcome of each call, of which a due order has several. */
async function runLine(
  state: MemoryState,
  writer: Uint8Array,
  line: string,
): Promise<(readonly [line: string, sent: SentCall])[]> {
  const { view, clock, createdMs, owners, fuel } = state;
  const host = hostOf(state);
  const schedule = state.schedule.terms(writer === scheduleWriter);
  const terms = { writer, fuel, timeMs: clock.timeMs, owners, createdMs, schedule };
  const { root, failure, calls, ...end } = await runLoneTransaction(host, view.root, line, terms);
  if (failure !== null) throw failureError(failure, null, () => 'the order has failed');
  const version = commit(state, host.tries.get(root)!);
  state.schedule.take(schedule, end, version);
  return calls.map(({ line: own, outcome, source }) => {
    const common = { version, cause: outcome.cause, source, prove: noProof };
    if (outcome.cause !== null) return [own, { ...common, reply: null, refusal: outcome.reason }];
    const { reply } = outcome;
    return [own, { ...common, reply, refusal: null, ...requestField(line, reply) }];
  });
}

/** Every write begins with this, so a scan runs while its version is still the latest. */
async function runDueWork(state: MemoryState): Promise<void> {
  const { schedule } = state;
  while (schedule.hasWork(state.clock.timeMs)) {
    const { scan } = schedule;
    // Only a host that listens makes a program report its fuel.
    const host = { ...hostOf(state), onTransactions: () => undefined };
    if (scan?.result === null) scan.result = await driveTable(runScan(scan.input), host);
    else
      for (const [line, sent] of await runLine(state, scheduleWriter, idleLine)) {
        const id = JSON.parse(line).at(-1)?.scanned?.id;
        if (id !== undefined)
          schedule.finishes.set(id, [...(schedule.finishes.get(id) ?? []), sent]);
      }
  }
}

/** Runs after the earlier writes, and after whatever is due. */
export function inTurn<T>(
  state: MemoryState,
  work: () => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  const result = state.queue.then(() =>
    beforeWrite(async () => {
      signal?.throwIfAborted();
      await runDueWork(state);
      return work();
    }),
  );
  state.queue = result.catch(() => undefined);
  return result;
}

async function beforeRead(state: MemoryState, signal?: AbortSignal): Promise<void> {
  signal?.throwIfAborted();
  if (state.schedule.hasWork(state.clock.timeMs)) await inTurn(state, async () => undefined);
}

async function finishOf(
  state: MemoryState,
  ...[{ id, version }, { signal }]: Parameters<TableAccess['finish']>
): Promise<SentCall> {
  const find = async (): Promise<SentCall | undefined> => {
    const [request] = await readRows(latestVersion(state), [schedulePrefixes.scans + id]);
    // An equal call can use the id again while the clock stands still.
    const all = state.schedule.finishes.get(id) ?? [];
    if (request === null && all.length === 0) throw scanGone(id);
    return all.find((one) => one.version > version) ?? (request ? undefined : all.at(-1));
  };
  for (;;) {
    const { promise: changed } = state.changed;
    const sent = await inTurn(state, find, signal);
    if (sent !== undefined) return sent;
    await (signal ? abortable(changed, signal) : changed);
  }
}

/** It has no tokens, and no batch that could be interrupted. */
const networkOptions = ['tickets', 'budget'] as const;

async function applyToRows(
  state: MemoryState,
  writer: Uint8Array,
  ...[batch, options]: Parameters<TableAccess['apply']>
): Promise<SentBatch> {
  for (const name of networkOptions)
    demand(options[name] === undefined, `a table in memory cannot honor the option ${name}`);
  const host = hostOf(state);
  const work = runTransition({
    table: zeroAddress,
    root: state.view.root,
    writer,
    timeMs: state.clock.timeMs,
    each: checkedRequest(batch, options),
    batch: batch && { cid: host.blobs.put(batch.bytes), bytes: batch.bytes.length },
    isEdit: options.isEdit ?? false,
    fuel: options.fuel ?? messageFuelMax,
    rounds: roundCountMax,
  });
  const end = await driveTable(work, host);
  if ('failure' in end) throw failureError(end.failure, batch, (at) => `the batch has failed${at}`);
  if (options.isEdit) state.schedule.reset();
  const patch = patchOf(end);
  if (patch !== null) await driveTable(host.tries.applyPatch(patch), host);
  return {
    version: commit(state, host.tries.get(end.root)!),
    refused: end.refused,
    refusals: end.refusals === null ? [] : refusalsIn(host.blobs.get(end.refusals)!, batch?.lineOf),
    applied: null,
  };
}

/** Does not wait, because time passes only when the test says so. */
async function outcomeIn(opened: OpenedVersion, request: SignedRequest): Promise<RequestOutcome> {
  const markerKey = markerKeyOf(opened.scope, request);
  const [marker] = await readRows(opened, [markerKey]);
  const found = { markerKey, version: opened.version, proof: new Uint8Array() };
  const used = readSignedReply(marker);
  if (used?.status === 'done') return { ...found, status: 'done', reply: replyIn(Object(marker)) };
  if (used !== null) return { ...found, status: used.status, reason: used.reason };
  const lateMs = opened.timeMs - request.message.signed.deadlineMs;
  const reason = 'the request has no marker';
  if (lateMs <= 0) return { status: 'unknown', cause: 'timeout', reason };
  if (lateMs > markerKeptMs) return { status: 'unknown', cause: 'too-old', reason };
  return { ...found, status: 'expired', reason };
}

export function memoryAccess(state: MemoryState, writer: Uint8Array): TableAccess {
  return {
    address: hex(zeroAddress),
    writer: hex(writer),
    latest: async ({ minVersion = 0, signal }) => {
      await beforeRead(state, signal);
      if (state.version >= minVersion) return latestVersion(state);
      throw new TableError('TABLE_READ_STALE', `the table is at version ${state.version}`);
    },
    earlier: async (at, { signal }) => {
      await beforeRead(state, signal);
      return earlierVersion(state, at);
    },
    firstOutline: state.program.sandbox.outline ?? null,
    preferNextNode: () => undefined,
    send: async ({ key, message }, deadline) => {
      const line = await beforeWrite(() => {
        checkDeadline(deadline);
        return checkedLine(key, message, 1);
      });
      return inTurn(
        state,
        async () => (await runLine(state, writer, line))[0]![1],
        deadline.signal,
      );
    },
    finish: (scan, deadline) => finishOf(state, scan, deadline),
    apply: (batch, options) =>
      inTurn(state, () => applyToRows(state, writer, batch, options), options.signal),
    outcome: (request) => inTurn(state, () => outcomeIn(latestVersion(state), request)),
    close: () => inTurn(state, async () => undefined),
  };
}
