/** Reads rows and pages of one version, and runs queries on it. */
import { assert } from '../../../protocol/assert.ts';
import { minBigInt } from '../../../protocol/big-integers.ts';
import { rangeQuery } from '../../../protocol/receipt/table/range.ts';
import { messageFuelMax } from '../../../protocol/table/encoding/rounds.ts';
import { largeOrderLimits } from '../../../protocol/table/limits.ts';
import { quoted } from '../../../protocol/table/row.ts';
import { type StoredRange, transactLimits } from '../../../protocol/table/transact/message.ts';
import { parseOutcome } from '../../../protocol/table/transact/outcomes.ts';
import type { SequenceTask } from '../../../protocol/table/transact/sequence.ts';
import { valueOfLine } from '../../../protocol/table/trie/overlay.ts';
import { triePathOf } from '../../../protocol/table/trie/path.ts';
import { pathQuery, type TrieQuery } from '../../../protocol/table/trie/view.ts';
import type { HostRows, TransactOutcome } from '../../base/interfaces.ts';
import { replyIn } from '../../definition/bigints.ts';
import { checkFields, demand } from '../../definition/checks.ts';
import type { CallReply } from '../../definition/ids.ts';
import { separator } from '../../definition/keys.ts';
import type { ReadingRows, RowRead } from '../../definition/list.ts';
import { readRefusal } from '../../definition/refusals.ts';
import type { DataDeclaration } from '../../definition/types.ts';
import type { TableSandbox } from '../../program/local-table.ts';
import {
  checkedKey,
  checkedValue,
  parseRow,
  type TableMessage,
} from '../../verifier/tables/batch.ts';
import { TableError } from '../../verifier/tables/error.ts';
import type { ReadableVersion, ReadPoint, TableAccess, TableReadOptions } from './access.ts';
import { callFailed, nullIfCallFailed, RefusalError } from './errors.ts';
import { type RowStandIns, rowStandIns } from './stand-ins.ts';

/** The rows that the scouting runs of one query may invent. Each is then fetched, perhaps in vain. */
const guessCountMax = 4_096;
/** What a scouting run may use beyond the fuel of the run before it. */
const scoutingFuel = 2n ** 26n;
/** A query has 16 times the default fuel of a transaction, and so gets 16 times its keys. */
const queryKeyCountMax = 16 * transactLimits.keys;

/** A value that was read from, or computed on, one proved version. */
export type ProvedValue<Value> = ReadPoint & { readonly value: Value };

export function openForRead(
  access: TableAccess,
  options: TableReadOptions = {},
): Promise<ReadableVersion> {
  checkFields('a read', options, ['at', 'maxAgeMs', 'minVersion', 'signal']);
  const { at, ...recency } = options;
  const { maxAgeMs = 0, minVersion = 0 } = recency;
  demand(maxAgeMs >= 0 && minVersion >= 0, 'maxAgeMs and minVersion must be numbers from 0');
  if (at === undefined) return access.latest(recency);
  const isValid = at instanceof Date ? !Number.isNaN(+at) : Number.isSafeInteger(at) && at >= 0;
  demand(isValid, '"at" must be a version or a valid Date');
  demand(recency.minVersion === undefined, 'a read takes "at" or "minVersion", but not both');
  return access.earlier(at, recency);
}

function trieQueryOf(read: RowRead): TrieQuery {
  checkedKey(typeof read === 'string' ? read : read.from, null);
  if (typeof read === 'string') return pathQuery(triePathOf(read, separator));
  return rangeQuery({ ...read, isAfter: false }, separator);
}

/** The stored lines for each read. A key has one line or none. */
async function fetchLines(
  { open }: ReadableVersion,
  reads: readonly RowRead[],
): Promise<string[][]> {
  if (reads.length === 0) return [];
  const queries = reads.map(trieQueryOf);
  const view = await open(queries);
  return reads.map((read, at) => {
    if (typeof read !== 'string') return view.pieces(queries[at]!).map(({ line }) => line!);
    const { row } = view.find(view.pathOf(read));
    return row === null ? [] : [row.line!];
  });
}

export async function readRows(
  version: ReadableVersion,
  reads: readonly RowRead[],
): Promise<unknown[]> {
  return (await fetchLines(version, reads)).map((lines, at) => {
    const rows = lines.map(parseRow);
    return typeof reads[at] === 'string' ? (rows[0]?.value ?? null) : rows;
  });
}

export async function answerReads<T>(version: ReadableVersion, work: ReadingRows<T>): Promise<T> {
  let next = work.next();
  while (!next.done) next = work.next(await readRows(version, next.value));
  return next.value;
}

type SandboxQuestion = {
  readonly writer: string;
  /** Default: that of a transaction. */
  readonly keyCountMax?: number;
  readonly collections?: DataDeclaration['rows'];
  /** Can answer a read with other lines than the stored ones. */
  readonly suppose?: (read: RowRead) => readonly string[] | undefined;
};

/** Rows for a program, which note the reads that have not been fetched. */
function lazyRows(
  version: ReadableVersion,
  standIns: RowStandIns,
  suppose?: SandboxQuestion['suppose'],
) {
  const fetched = new Map<string, readonly string[]>();
  const missing = new Map<string, RowRead>();
  /** The reads of the last run that was not a scouting run. */
  const used = new Map<string, RowRead>();
  let guessesLeft = guessCountMax;
  const absent = (read: RowRead): readonly string[] => {
    const name = JSON.stringify(read);
    used.set(name, read);
    if (!fetched.has(name)) missing.set(name, read);
    return fetched.get(name) ?? [];
  };
  const invented = (read: RowRead): readonly string[] => {
    const name = JSON.stringify(read);
    if (fetched.has(name)) return fetched.get(name)!;
    if (guessesLeft <= 0) return [];
    const lines = standIns.linesOf(read);
    if (!missing.has(name)) guessesLeft -= Math.max(1, lines.length);
    missing.set(name, read);
    return lines;
  };
  return {
    /** Pretends that whatever has not been fetched does not exist. */
    rows: hostRowsOf((read) => suppose?.(read) ?? absent(read)),
    scoutingRows: hostRowsOf(invented),
    isComplete: (): boolean => missing.size === 0,
    usedQueries: (): TrieQuery[] => [...used.values()].map(trieQueryOf),
    mayScout: (): boolean => guessesLeft > 0,
    fetchMissing: async (): Promise<void> => {
      const answers = await fetchLines(version, [...missing.values()]);
      for (const [at, [name, read]] of [...missing].entries()) {
        fetched.set(name, answers[at]!);
        standIns.learn(read, answers[at]!);
      }
      missing.clear();
      used.clear();
    },
  };
}

function hostRowsOf(linesOf: (read: RowRead) => readonly string[]): HostRows {
  const range = (read: RowRead): StoredRange => ({ lines: linesOf(read), depth: 0 });
  return {
    rows: ([key]) => {
      const [line] = linesOf(key!);
      return [[line === undefined ? 'null' : valueOfLine(line, quoted(key!)), 0]];
    },
    range,
    rangeInSlices: async (read) => range(read),
    write: () => undefined,
    load: async () => false,
  };
}

function taskOf(
  { scope: { table, createdMs }, timeMs }: ReadableVersion,
  writer: string,
  lines: readonly TableMessage[],
): SequenceTask {
  const context = { table, writer, owners: [], createdMs, timeMs, separator };
  return {
    context: JSON.stringify(context).slice(1, -1),
    separator,
    lines: lines.map(
      ({ key, message }) => `[${checkedKey(key, null)},1,${checkedValue(message, key, null)}]`,
    ),
    fuel: messageFuelMax,
    limit: largeOrderLimits.fuel * BigInt(lines.length),
    spare: { fuel: 0n, bytes: 0 },
  };
}

type FinishedRun = Extract<TransactOutcome, { readonly kind: 'transacted' }>;

async function runTask(
  { executor, programPath, signal }: TableSandbox,
  task: SequenceTask,
  rows: HostRows,
): Promise<FinishedRun> {
  assert(executor.transact !== undefined, "a client's sandbox runs transactions");
  const ran = await executor.transact({ programPath, task, rows, explains: true }, signal);
  signal.throwIfAborted();
  if (ran.kind === 'transacted') return ran;
  throw new TableError('TABLE_NOT_RUN', `the program cannot run here: ${ran.reason}`);
}

function replyOf(key: string, { result, notes }: FinishedRun, at = 0): unknown {
  if (result.end !== 'done') throw callFailed(key, 'it reads too many rows', null);
  const outcome = parseOutcome(result.outcomes[at]!);
  if (outcome.cause === null) return replyIn(outcome.reply as CallReply);
  if (outcome.cause === 'refused') throw new RefusalError(key, readRefusal(outcome.reason));
  throw callFailed(key, outcome.reason, notes[at]!.source);
}

/**
 * Runs messages in any program, as if the table had only some rows, and returns their replies.
 * @param values - The JSON of each key.
 * @param written - Receives the JSON of each key that a message writes.
 */
export async function askWithRows<Value>(
  version: ReadableVersion,
  sandbox: TableSandbox,
  lines: readonly TableMessage[],
  values: ReadonlyMap<string, string>,
  written?: Map<string, string>,
): Promise<Value[]> {
  const rows: HostRows = {
    ...hostRowsOf(() => []),
    write: (changes) => {
      for (const [key, value] of changes) written?.set(key, value);
    },
  };
  const task = taskOf(version, '0'.repeat(64), lines);
  // A sandbox process would otherwise wait for this one at each row.
  const knownRows = [...values].map(([key, value]) => [key, [value, 0]] as const);
  const ran = await runTask(sandbox, { ...task, knownRows }, rows);
  if (ran.result.end === 'done') rows.write(ran.result.changes);
  return lines.map(({ key }, at) => replyOf(key, ran, at) as Value);
}

/** Runs messages in any program on an empty table. Returns the refusal of each, or null. */
export async function refusalsWithoutRows(
  version: ReadableVersion,
  sandbox: TableSandbox,
  writer: string,
  lines: readonly TableMessage[],
): Promise<(RefusalError | null)[]> {
  // A missing row can lead an operation in a circle, which only fuel ends.
  const task = { ...taskOf(version, writer, lines), fuel: scoutingFuel };
  const ran = await runTask(
    sandbox,
    task,
    hostRowsOf(() => []),
  );
  return lines.map(({ key }, at) => {
    try {
      replyOf(key, ran, at);
      return null;
    } catch (error) {
      return error instanceof RefusalError ? error : nullIfCallFailed(error);
    }
  });
}

/**
 * Runs a message that only reads, on this computer. Only a run that has missed no row counts. After any other,
 * a *scouting* run gets stand-ins for the missing rows, and the rows that either run has missed are fetched
 * together.
 */
export async function askSandbox(
  opened: ReadableVersion,
  sandbox: TableSandbox,
  line: TableMessage,
  { writer, keyCountMax = transactLimits.keys, collections = {}, suppose }: SandboxQuestion,
): Promise<unknown> {
  const task = taskOf(opened, writer, [line]);
  const { rows, scoutingRows, isComplete, usedQueries, mayScout, fetchMissing } = lazyRows(
    opened,
    rowStandIns(collections),
    suppose,
  );
  const { executor, programPath, signal } = sandbox;
  for (let runs = 0; runs <= transactLimits.keys; runs++) {
    const ran = await runTask(sandbox, { ...task, keyCountMax }, rows);
    if (!isComplete()) {
      // Stand-ins can lead a query in a circle, which only fuel ends. The source counts none.
      const used = ran.notes[0]?.fuel ?? 0n;
      const fuel = minBigInt(used + scoutingFuel, task.fuel);
      const scouting = {
        programPath,
        task: { ...task, fuel },
        rows: scoutingRows,
        explains: false,
      };
      if (used > 0n && mayScout()) await executor.transact!(scouting, signal);
      await fetchMissing();
      continue;
    }
    opened.narrowReads?.(usedQueries());
    return replyOf(line.key, ran);
  }
  throw callFailed(line.key, 'it reads too many rows', null);
}

/** Runs a message that only reads in the installed program. */
export async function askProgram<Value>(
  access: TableAccess,
  line: TableMessage,
  recency?: TableReadOptions,
  collections: DataDeclaration['rows'] = {},
): Promise<ProvedValue<Value>> {
  const opened = await openForRead(access, recency);
  await access.checkInput?.(opened, line);
  const options = { writer: access.writer, keyCountMax: queryKeyCountMax, collections };
  const value = await opened.withProgram((sandbox) => askSandbox(opened, sandbox, line, options));
  return { value: value as Value, version: opened.version, timeMs: opened.timeMs };
}
