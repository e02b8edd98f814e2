/** Tests the program of a table: runs the batches and transactions of a file on a table in memory. */

import { readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { z } from 'zod';
import { unhex, utf8 } from '../../../protocol/bytes.ts';
import { textEnd } from '../../../protocol/json.ts';
import { timeMsMax } from '../../../protocol/params.ts';
import type { TableFailure } from '../../../protocol/table/failure.ts';
import { runGroup } from '../../../protocol/table/group.ts';
import type { TableWork } from '../../../protocol/table/host.ts';
import { largeOrderLimits } from '../../../protocol/table/limits.ts';
import { type GroupLog, ownerCountMax } from '../../../protocol/table/order-formats.ts';
import {
  emptyTableList,
  type PageLimits,
  pageLimits,
  readPageList,
  readPages,
} from '../../../protocol/table/paged/page.ts';
import {
  eachBytesMax,
  messageFuelMax,
  roundCountMax,
} from '../../../protocol/table/round-formats.ts';
import {
  bytesOfLines,
  compareKeys,
  InvalidRow,
  keyText,
  linesOfBytes,
  parseJsonText,
  textAt,
  valueText,
} from '../../../protocol/table/row.ts';
import { runTransition } from '../../../protocol/table/table.ts';
import { type MessageOutcome, parseOutcome } from '../../../protocol/table/transact/outcomes.ts';
import { isTrieRoot } from '../../../protocol/table/trie/node.ts';
import { openTrie } from '../../../protocol/table/trie/patch.ts';
import { separatorBytesMax } from '../../../protocol/table/trie/path.ts';
import { grains, spanQuery, TrieView } from '../../../protocol/table/trie/view.ts';
import type { ProgramExports } from '../../../protocol/wasm/abi.ts';
import { transactionFuel } from '../../base/defaults.ts';
import type { MessageNote } from '../../base/interfaces.ts';
import { savedText } from '../../base/saved-text.ts';
import { AuthoringError } from '../../program/error.ts';
import {
  driveTable,
  type MemoryTableHost,
  TableBlobs,
  TableHostError,
  type TableSandbox,
} from '../../program/local-table.ts';
import { LocalTries } from '../../program/local-tries.ts';
import type { SandboxedProgram } from '../../program/program.ts';
import type { Case } from './project.ts';
import type { TestedCase } from './test-case.ts';

/** What a line of settings changes for the lines after it. */
type TestSettings = {
  readonly entry: 'transact' | 'step';
  readonly writer: Uint8Array;
  readonly timeMs: number;
  /** Only transactions depend on the rest. */
  readonly separator: string | null;
  readonly owners: readonly Uint8Array[];
  readonly createdMs: number;
  readonly fuel: bigint;
};

/** A batch of a test. Each message to `transact` is a batch of its own. */
export type TestBatch = TestSettings & {
  readonly isEdit: boolean;
  /** The line of the file at which it begins. */
  readonly first: number;
  each: string | null;
  /** As `[key, message]`, each with its line of the file. */
  readonly messages: { readonly text: string; readonly line: number }[];
};

const present = z.unknown().refine((value) => value !== undefined);
const address = z
  .string('expected 64 hexadecimal digits')
  .regex(/^[\da-f]{64}$/i, 'expected 64 hexadecimal digits')
  .transform((text) => unhex(text.toLowerCase())!);
const time = z.int().min(0).max(timeMsMax);
const settingsLine = z.strictObject({
  entry: z.enum(['transact', 'step']).exactOptional(),
  writer: address.exactOptional(),
  timeMs: time.exactOptional(),
  separator: z
    .string()
    .refine(
      (text) => text !== '' && text.isWellFormed() && utf8(text).length <= separatorBytesMax,
      `expected 1 to ${separatorBytesMax} bytes`,
    )
    .exactOptional(),
  owners: z.array(address).min(1).max(ownerCountMax).exactOptional(),
  createdMs: time.exactOptional(),
  fuel: z.int().min(1).max(Number(messageFuelMax)).transform(BigInt).exactOptional(),
});
const batchLine = z.union([
  z.strictObject({ key: present, value: present }),
  z.strictObject({ key: present, message: present }),
  z.strictObject({ each: present }),
]);
const expectedLine = z.union([
  z.strictObject({ key: present, value: present }),
  z.strictObject({ key: z.string(), reply: present }),
  z.strictObject({ key: z.string(), refused: z.string() }),
  z.strictObject({ key: z.string().nullable().default(null), failed: z.string() }),
]);

/**
 * Passes each non-comment line to `take`, and an empty line as undefined.
 * @throws AuthoringError PROGRAM_TEST_FILE
 */
function readLines(file: string, bytes: Uint8Array, take: (data: unknown, line: number) => void) {
  const wrong = (reason: string) => new AuthoringError({ code: 'PROGRAM_TEST_FILE', file, reason });
  const lines = savedText(bytes)?.split('\n');
  if (lines === undefined) throw wrong('it is not UTF-8 or UTF-16: save it as UTF-8');
  for (const [at, text] of lines.map((line) => line.trim()).entries())
    try {
      if (!text.startsWith('#')) take(text === '' ? undefined : parseJsonText(text), at + 1);
    } catch (error) {
      throw error instanceof InvalidRow ? wrong(`line ${at + 1}: ${error.message}`) : error;
    }
}

/** @throws InvalidRow */
function parseSettings(data: unknown): Partial<TestSettings> {
  const { data: settings, error } = settingsLine.safeParse(data);
  if (settings !== undefined) return settings;
  const names = Object.keys(settingsLine.shape).map((name) => `"${name}"`);
  const [{ path, message }] = error.issues as [z.core.$ZodIssue];
  throw new InvalidRow(
    path.length > 0
      ? `"${String(path[0])}": ${message}`
      : `expected {"key","value"}, {"key","message"}, {"each"}, or a line with only settings: ${names.join(', ')}`,
  );
}

const zeroAddress = new Uint8Array(32);

/**
 * Parses the line format described in programs/template-transact/README.md.
 * @throws AuthoringError PROGRAM_TEST_FILE
 */
export function readBatches(
  file: string,
  bytes: Uint8Array,
  exports: Pick<ProgramExports, 'transact' | 'render'> = { render: true },
): readonly TestBatch[] {
  const batches: TestBatch[] = [];
  let settings: TestSettings = {
    entry: exports.transact ? 'transact' : 'step',
    writer: zeroAddress,
    timeMs: 0,
    separator: null,
    owners: [zeroAddress],
    createdMs: 0,
    fuel: transactionFuel,
  };
  let open: TestBatch | null = null;
  readLines(file, bytes, (data = {}, line) => {
    const given = batchLine.safeParse(data).data;
    if (given === undefined) {
      const changes = parseSettings(data);
      if (changes.separator !== undefined && batches.length > 0)
        throw new InvalidRow('"separator" must come before all rows and messages');
      settings = { ...settings, ...changes };
      open = null;
      return;
    }
    const isEdit = 'value' in given;
    const entry = 'message' in given ? settings.entry : 'step';
    if (!isEdit && !(entry === 'step' ? exports.render : exports.transact))
      throw new InvalidRow(`this message goes to ${entry}, which the program does not export`);
    if (open?.isEdit !== isEdit || [entry, open.entry].includes('transact')) {
      open = { ...settings, entry, isEdit, first: line, each: null, messages: [] };
      batches.push(open);
    }
    if ('key' in given) {
      const text = `[${keyText(given.key)},${valueText('value' in given ? given.value : given.message)}]`;
      open.messages.push({ text, line });
      return;
    }
    if (open.each !== null)
      throw new InvalidRow(
        'a batch can have only one "each": start a new batch with an empty line',
      );
    open.each = valueText(given.each);
    if (utf8(open.each).length > eachBytesMax)
      throw new InvalidRow(`a message to each row can have at most ${eachBytesMax} bytes`);
  });
  return batches;
}

export type TestedTransaction = MessageNote & {
  readonly key: string;
  readonly outcome: MessageOutcome;
  /** The fuel of an order with only this message, which also pays for rows and for the outcome. */
  readonly orderFuel: bigint;
};

/** How one batch of a test ended. */
export type TestedBatch = {
  /** Its `line` refers to the test file, and its `detail` says where the program stopped. */
  readonly failure: TableFailure | null;
  /** As lines of `{"key","refused"}`. */
  readonly refusals: readonly string[];
  /** The number of messages that steps received, over all rounds. */
  readonly messages: number;
  /** Only for a message to `transact` whose order has succeeded. */
  readonly transaction?: TestedTransaction;
  /** The table after the batch, as `{"key","value"}` lines in key order. */
  readonly rows: () => Promise<readonly string[]>;
};

/** Other ways to run the same transitions. */
export type TestVariation = {
  readonly limits?: PageLimits;
  readonly wrap?: <T>(work: TableWork<T>) => TableWork<T>;
};

const rowLine = (key: string, value: string): string => `{"key":${key},"value":${value}}`;

function* storedLines(root: Uint8Array): TableWork<readonly string[]> {
  if (!isTrieRoot(root)) return (yield* readPages(yield* readPageList(root))).flat();
  const query = spanQuery(grains.rows);
  return (yield* openTrie(root, [query])).pieces(query).map(({ line }) => line!);
}

function* allRows(root: Uint8Array): TableWork<readonly string[]> {
  return (yield* storedLines(root))
    .map((line) => ({ key: textAt(line), end: textEnd(line, 1), line }))
    .sort((a, b) => compareKeys(a.key, b.key))
    .map(({ line, end }) => rowLine(line.slice(1, end), line.slice(end + 1, -1)));
}

type TestHost = MemoryTableHost & { readonly tries: LocalTries };
type BatchEnd = Omit<TestedBatch, 'rows'> & { readonly root: Uint8Array };

/** Runs an edit or the messages to `step`, with the highest limits that a writer can set. */
async function runBulkBatch(
  host: TestHost,
  root: Uint8Array,
  { messages, isEdit, each, writer, timeMs }: TestBatch,
  { limits = pageLimits, wrap = (work) => work }: TestVariation,
): Promise<BatchEnd> {
  const { blobs, tries } = host;
  const bytes = bytesOfLines(messages.map(({ text }) => text));
  const batch = bytes.length === 0 ? null : { cid: blobs.put(bytes), bytes: bytes.length };
  const terms = { isEdit, each, writer, timeMs, fuel: messageFuelMax, rounds: roundCountMax };
  const work = runTransition({ ...terms, table: zeroAddress, root, batch }, limits);
  let trap: string | undefined;
  const result = await driveTable(wrap(work), {
    ...host,
    onCall: (outcome) => {
      if (outcome.kind === 'failed') trap ??= outcome.reason;
    },
  });
  if ('failure' in result) {
    const { code, detail, line } = result.failure;
    const failure = {
      ...result.failure,
      detail: /^STEP_(TRAPPED|OUT_OF_FUEL)$/.test(code) ? (trap ?? detail) : detail,
      line: line === null ? null : (messages[line - 1]?.line ?? null),
    };
    return { root, failure, refusals: [], messages: 0 };
  }
  if (result.patch) await driveTable(tries.applyPatch(result.patch), host);
  const refused = result.refusals === null ? [] : linesOfBytes(blobs.get(result.refusals)!);
  const refusals = refused
    .map((line) => JSON.parse(line))
    .map(([key, , reason]) => JSON.stringify({ key, refused: reason }));
  return { root: result.root, failure: null, refusals, messages: isEdit ? 0 : result.messages };
}

/** Runs one message as a group of one order, on a network without prices. */
async function runTransaction(
  host: TestHost,
  root: Uint8Array,
  { messages, writer, fuel, timeMs, owners, createdMs }: TestBatch,
): Promise<BatchEnd> {
  const { text } = messages[0]!;
  const log: GroupLog = {
    terms: {
      table: zeroAddress,
      root,
      version: 0,
      timeMs,
      rate: 0n,
      price: 0n,
      room: largeOrderLimits.rowBytes * 2,
      format: 2,
      patch: null,
      owners,
      createdMs,
    },
    orders: [
      {
        writer,
        tag: 0n,
        lines: bytesOfLines([text]),
        fuel,
        rounds: 1,
        // A group does not compare the program.
        program: emptyTableList.cid,
        expected: null,
        budget: 0n,
        fuelMax: largeOrderLimits.fuel,
        entry: 'transact',
      },
    ],
  };
  let ran: (MessageNote & { readonly outcome: MessageOutcome }) | undefined;
  const group = await driveTable(runGroup(log), {
    ...host,
    onTransactions: ({ result, notes }) => {
      if (result.end === 'done') ran = { ...notes[0]!, outcome: parseOutcome(result.outcomes[0]!) };
    },
  });
  const { failure, fuel: orderFuel } = group.results[0]!;
  const key = textAt(text);
  const end = { root: group.root, refusals: [], messages: 0 };
  return failure === null
    ? { ...end, failure, transaction: { ...ran!, key, orderFuel } }
    : { ...end, failure: { ...failure, key } };
}

/**
 * Applies batches to an empty table, which has format 2 if there are transactions.
 * @throws TableHostError
 */
export async function runBatches(
  sandbox: TableSandbox,
  batches: readonly TestBatch[],
  variation: TestVariation = {},
): Promise<readonly TestedBatch[]> {
  const host = { blobs: new TableBlobs(), tries: new LocalTries(), sandbox };
  const emptyTrie = new TrieView(batches[0]?.separator ?? null, null);
  host.tries.add(emptyTrie);
  let root = batches.some(isTransaction) ? emptyTrie.root : emptyTableList.cid;
  const tested: TestedBatch[] = [];
  for (const batch of batches) {
    const run = isTransaction(batch) ? runTransaction : runBulkBatch;
    const { root: after, ...end } = await run(host, root, batch, variation);
    root = after;
    tested.push({ ...end, rows: () => driveTable(allRows(after), host) });
  }
  return tested;
}

export const isTransaction = ({ entry }: TestBatch): boolean => entry === 'transact';

const replyLine = (key: string, reply: unknown): string =>
  `{"key":${keyText(key)},"reply":${valueText(reply)}}`;

/** What a batch has reported, as lines of NAME.expected. */
export function outcomeLines({ failure, refusals, transaction }: TestedBatch): readonly string[] {
  if (failure !== null) return [JSON.stringify({ key: failure.key, failed: failure.code })];
  if (transaction === undefined) return refusals;
  const { key, outcome } = transaction;
  if (outcome.cause === null) return [replyLine(key, outcome.reply)];
  const { cause, reason } = outcome;
  return [JSON.stringify(cause === 'refused' ? { key, refused: reason } : { key, failed: cause })];
}

/** `line 4, "a": refused: why, in transact (program.ts:7)`. */
export function transactionText(
  { first }: TestBatch,
  { key, outcome, source }: TestedTransaction,
): string {
  const start = `line ${first}, ${JSON.stringify(key)}`;
  if (outcome.cause === null) return `${start}: reply ${valueText(outcome.reply)}`;
  const { cause, reason } = outcome;
  const why = cause === reason ? '' : `: ${reason}`;
  return `${start}: ${cause}${why}${source && `, ${source}`}`;
}

/** `the batch at line 4 fails with CODE at the key "a" (line 5): why`. */
export function failureText(
  { first }: TestBatch,
  { code, key, line, detail }: TableFailure,
): string {
  const place = `${key === null ? '' : ` at the key ${JSON.stringify(key)}`}${line === null ? '' : ` (line ${line})`}`;
  return `the batch at line ${first} fails with ${code}${place}${detail && `: ${detail}`}`;
}

/** The first pair of lines in which two lists differ; null if the lists are equal. */
export function firstOtherLine(
  one: readonly string[],
  other: readonly string[],
): readonly [string, string] | null {
  for (let at = 0; at < Math.max(one.length, other.length); at++)
    if (one[at] !== other[at]) return [one[at] ?? 'nothing more', other[at] ?? 'nothing more'];
  return null;
}

/** Reads expected results in the order of a run's output: outcomes of messages, then rows by key. */
function readExpected(file: string, bytes: Uint8Array): readonly string[] {
  const events: string[] = [];
  const rows: { key: string; text: string }[] = [];
  readLines(file, bytes, (data) => {
    if (data === undefined) return;
    const given = expectedLine.safeParse(data).data;
    if (given === undefined)
      throw new InvalidRow(
        'expected {"key","value"}, {"key","reply"}, {"key","refused"} or {"key","failed"}',
      );
    if ('value' in given)
      rows.push({ key: `${given.key}`, text: rowLine(keyText(given.key), valueText(given.value)) });
    else events.push('reply' in given ? replyLine(given.key, given.reply) : JSON.stringify(given));
  });
  return [...events, ...rows.sort((a, b) => compareKeys(a.key, b.key)).map(({ text }) => text)];
}

/** Why a run differs from what was expected; null if it does not. */
function faultOf(
  wanted: readonly string[],
  found: readonly string[],
  runs: readonly (readonly [TestBatch, TestedBatch])[],
): string | null {
  const other = firstOtherLine(wanted, found);
  if (other === null) return null;
  const difference = `expected ${other[0]}, found ${other[1]}`;
  const firstOther = found.findIndex((line, place) => line !== wanted[place]);
  let at = 0;
  for (const [batch, tested] of runs) {
    const lines = outcomeLines(tested);
    if (tested.failure !== null && !wanted.includes(lines[0]!))
      return failureText(batch, tested.failure);
    if (tested.transaction !== undefined && at === firstOther)
      return `the message at line ${batch.first} has another outcome: ${difference}`;
    at += lines.length;
  }
  return difference;
}

/** Runs the input's batches, and compares their outcomes and the final rows with the expected. */
export async function testTable(
  sandbox: SandboxedProgram,
  { name, inputPath, expected }: Case,
): Promise<TestedCase> {
  const passed = { name, state: 'passed', fault: null, tried: [], differing: null } as const;
  const failed = (fault: string): TestedCase => ({ ...passed, state: 'failed', fault });
  if (inputPath === null || expected === null)
    return failed(`a table test needs both tests/${name}.input and tests/${name}.expected`);
  try {
    const input = await readFile(inputPath);
    const batches = readBatches(`tests/${basename(inputPath)}`, input, sandbox.program.exports);
    const wanted = readExpected(`tests/${name}.expected`, expected);
    const tested = await runBatches(sandbox, batches);
    const runs = batches.map((batch, at) => [batch, tested[at]!] as const);
    const found = [...tested.flatMap(outcomeLines), ...((await tested.at(-1)?.rows()) ?? [])];
    const details = runs.flatMap(([batch, { transaction }]) =>
      transaction === undefined
        ? []
        : [transactionText(batch, transaction), ...transaction.log.map((line) => `  log: ${line}`)],
    );
    const shown = details.length > 0 && { details };
    const fault = faultOf(wanted, found, runs);
    if (fault === null) return { ...passed, ...shown };
    const differing = { expected: bytesOfLines(wanted), found: bytesOfLines(found) };
    return { ...failed(fault), ...shown, differing };
  } catch (error) {
    if (error instanceof AuthoringError) return failed(error.message);
    if (error instanceof TableHostError) return { ...failed(error.message), state: 'unrun' };
    throw error;
  }
}
