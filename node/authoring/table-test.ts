/** Tests the program of a table: runs the batches and transactions of a file on a table in memory. */

import { readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { hex } from '../../protocol/bytes.ts';
import { textEnd } from '../../protocol/json.ts';
import { messageFuelMax, patchOf, roundCountMax } from '../../protocol/table/encoding/rounds.ts';
import type { TableFailure } from '../../protocol/table/failure.ts';
import type { TableWork } from '../../protocol/table/host.ts';
import {
  bytesOfLines,
  canonicalText,
  compareKeys,
  linesOfBytes,
  parseTuple,
  textAt,
  valueText,
} from '../../protocol/table/row.ts';
import { runTransition } from '../../protocol/table/table.ts';
import type { MessageOutcome } from '../../protocol/table/transact/outcomes.ts';
import { TrieView } from '../../protocol/table/trie/view.ts';
import type { MessageNote } from '../base/interfaces.ts';
import { handledRequestOf } from '../client/requests/reply.ts';
import { markerPrefix, signRequest } from '../client/requests/request.ts';
import { AuthoringError } from '../program/error.ts';
import {
  driveTable,
  type MemoryTableHost,
  TableBlobs,
  TableHostError,
  type TableSandbox,
} from '../program/local-table.ts';
import { LocalTries, trieLines } from '../program/local-tries.ts';
import type { SandboxedProgram } from '../program/program.ts';
import { runLoneTransaction } from './lone-transaction.ts';
import type { Case } from './project.ts';
import {
  readBatches,
  readExpected,
  readSignerIds,
  replyLine,
  rowLine,
  type TestBatch,
  zeroAddress,
} from './table-test-file.ts';
import type { TestedCase } from './test-case.ts';
import { testSigner, withPlaceholders } from './test-signers.ts';

export type TestedTransaction = MessageNote & {
  readonly key: string;
  /** For a signed request that has reached its handler, the outcome of the handler. */
  readonly outcome: MessageOutcome;
  /** Whether it is a signed request that was already used up. */
  readonly isRepeat?: boolean;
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

/** Another way to run the same transitions. */
export type TestVariation = <T>(work: TableWork<T>) => TableWork<T>;

function* allRows(root: Uint8Array, hidesMarkers: boolean): TableWork<readonly string[]> {
  return (yield* trieLines(root))
    .map((line) => ({ key: textAt(line), end: textEnd(line, 1), line }))
    .filter(({ key }) => !(hidesMarkers && key.startsWith(markerPrefix)))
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
  variation: TestVariation,
): Promise<BatchEnd> {
  const { blobs, tries } = host;
  const bytes = bytesOfLines(messages.map(({ text }) => text));
  const batch = bytes.length === 0 ? null : { cid: blobs.put(bytes), bytes: bytes.length };
  const terms = { isEdit, each, writer, timeMs, fuel: messageFuelMax, rounds: roundCountMax };
  const work = runTransition({ ...terms, table: zeroAddress, root, batch });
  let trap: string | undefined;
  const result = await driveTable(variation(work), {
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
  const patch = patchOf(result);
  if (patch !== null) await driveTable(tries.applyPatch(patch), host);
  const refused = result.refusals === null ? [] : linesOfBytes(blobs.get(result.refusals)!);
  const refusals = refused
    .map((line) => JSON.parse(line))
    .map(([key, , reason]) => JSON.stringify({ key, refused: reason }));
  return { root: result.root, failure: null, refusals, messages: isEdit ? 0 : result.messages };
}

/** The line that a writer sends for a transaction. */
async function orderLine({ messages, request, createdMs }: TestBatch): Promise<string> {
  const { text } = messages[0]!;
  if (request === undefined) return text;
  const [key, body] = parseTuple(text, 2) as [string, unknown];
  const { signer, ...terms } = request;
  const scope = { table: hex(zeroAddress), createdMs };
  const { message } = await signRequest(testSigner(signer), scope, { key, body, ...terms });
  return canonicalText([key, message]);
}

async function runTransaction(
  host: TestHost,
  root: Uint8Array,
  batch: TestBatch,
): Promise<BatchEnd> {
  const { request } = batch;
  const text = await orderLine(batch);
  const { failure, orderFuel, calls, ...group } = await runLoneTransaction(host, root, text, batch);
  const key = textAt(text);
  const end = { root: group.root, refusals: [], messages: 0 };
  if (failure !== null) return { ...end, failure: { ...failure, key } };
  const { line: _, ...ran } = calls[0]!;
  const { outcome } = ran;
  const handled = request && outcome.cause === null ? handledRequestOf(outcome.reply) : null;
  return { ...end, failure, transaction: { ...ran, ...handled, key, orderFuel } };
}

/**
 * Applies batches to an empty table.
 * @throws TableHostError
 */
export async function runBatches(
  sandbox: TableSandbox,
  batches: readonly TestBatch[],
  variation: TestVariation = (work) => work,
): Promise<readonly TestedBatch[]> {
  const host = { blobs: new TableBlobs(), tries: new LocalTries(), sandbox };
  const emptyTrie = new TrieView(batches[0]?.separator ?? null, null);
  host.tries.add(emptyTrie);
  let root = emptyTrie.root;
  const hasRequests = batches.some(({ request }) => request !== undefined);
  const tested: TestedBatch[] = [];
  for (const batch of batches) {
    const run = isTransaction(batch) ? runTransaction : runBulkBatch;
    const { root: after, ...end } = await run(host, root, batch, variation);
    root = after;
    tested.push({ ...end, rows: () => driveTable(allRows(after, hasRequests), host) });
  }
  return tested;
}

export const isTransaction = ({ entry }: TestBatch): boolean => entry === 'transact';

/** What a batch has reported, as lines of NAME.expected. */
export function outcomeLines({ failure, refusals, transaction }: TestedBatch): readonly string[] {
  if (failure !== null) return [JSON.stringify({ key: failure.key, failed: failure.code })];
  if (transaction === undefined) return refusals;
  const { key, outcome, isRepeat } = transaction;
  if (outcome.cause === null) return [replyLine(key, outcome.reply, isRepeat)];
  const { cause, reason } = outcome;
  const end = cause === 'refused' ? { refused: reason } : { failed: cause };
  return [JSON.stringify({ key, ...end, ...(isRepeat && { repeated: true }) })];
}

/** `line 4, "a": refused: why, in transact (program.ts:7)`. */
export function transactionText(
  { first }: TestBatch,
  { key, outcome, source, isRepeat }: TestedTransaction,
): string {
  const start = `line ${first}, ${JSON.stringify(key)}${isRepeat ? ', repeated' : ''}`;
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
  if (inputPath === null)
    return failed(`a table test needs both tests/${name}.input and tests/${name}.expected`);
  try {
    const input = await readFile(inputPath);
    const file = `tests/${basename(inputPath)}`;
    const batches = readBatches(file, input, sandbox.program.exports);
    const ids = readSignerIds(file, input);
    const readable = (line: string): string => withPlaceholders(line, ids);
    const wanted = expected && readExpected(`tests/${name}.expected`, expected, ids);
    const tested = await runBatches(sandbox, batches);
    const runs = batches.map((batch, at) => [batch, tested[at]!] as const);
    const found = [...tested.flatMap(outcomeLines), ...((await tested.at(-1)?.rows()) ?? [])];
    const details = runs.flatMap(([batch, { transaction }]) =>
      transaction === undefined
        ? []
        : [transactionText(batch, transaction), ...transaction.log.map((line) => `  log: ${line}`)],
    );
    if (wanted === null)
      return {
        ...failed(
          `tests/${name}.expected is missing: if the results below are right, save their JSON lines in that file`,
        ),
        details: [...details, ...found].map(readable),
      };
    const shown = details.length > 0 && { details: details.map(readable) };
    const fault = faultOf(wanted, found, runs);
    if (fault === null) return { ...passed, ...shown };
    const differing = {
      expected: bytesOfLines(wanted.map(readable)),
      found: bytesOfLines(found.map(readable)),
    };
    return { ...failed(readable(fault)), ...shown, differing };
  } catch (error) {
    if (error instanceof AuthoringError) return failed(error.message);
    if (error instanceof TableHostError) return { ...failed(error.message), state: 'unrun' };
    throw error;
  }
}
