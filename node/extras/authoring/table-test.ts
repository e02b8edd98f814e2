/** Tests the program of a table: runs the batches of a file as transitions in memory. */

import { readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { z } from 'zod';
import { unhex, utf8 } from '../../../protocol/bytes.ts';
import { textEnd } from '../../../protocol/json.ts';
import { timeMsMax } from '../../../protocol/params.ts';
import type { TableFailure } from '../../../protocol/table/failure.ts';
import type { TableWork } from '../../../protocol/table/host.ts';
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
import { savedText } from '../../base/saved-text.ts';
import { AuthoringError } from '../../program/error.ts';
import {
  driveTable,
  TableBlobs,
  TableHostError,
  type TableSandbox,
} from '../../program/local-table.ts';
import type { Case } from './project.ts';
import type { TestedCase } from './test-case.ts';

/** A batch of a test. */
export type TestBatch = {
  readonly isEdit: boolean;
  readonly writer: Uint8Array;
  readonly timeMs: number;
  /** The line of the file at which it begins. */
  readonly first: number;
  each: string | null;
  /** As `[key, message]`, each with its line of the file. */
  readonly messages: { readonly text: string; readonly line: number }[];
};

const present = z.unknown().refine((value) => value !== undefined);
const inputLine = z.union([
  z.strictObject({ key: present, value: present }),
  z.strictObject({ key: present, message: present }),
  z.strictObject({ each: present }),
  z.strictObject({
    writer: z.hex().length(64).optional(),
    timeMs: z.int().min(0).max(timeMsMax).optional(),
  }),
]);
const expectedLine = z.union([
  z.strictObject({ key: present, value: present }),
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

/**
 * Parses the line format described in programs/template-step/README.md.
 * @throws AuthoringError PROGRAM_TEST_FILE
 */
export function readBatches(file: string, bytes: Uint8Array): readonly TestBatch[] {
  const batches: TestBatch[] = [];
  let writer: Uint8Array = new Uint8Array(32);
  let timeMs: number = 0;
  let open: TestBatch | null = null;
  readLines(file, bytes, (data, line) => {
    const given = data === undefined ? {} : inputLine.safeParse(data).data;
    if (given === undefined)
      throw new InvalidRow(
        'expected {"key","value"}, {"key","message"}, {"each"}, or {"writer": 64 hexadecimal digits, "timeMs"}',
      );
    if (!('key' in given || 'each' in given)) {
      if (given.writer !== undefined) writer = unhex(given.writer.toLowerCase())!;
      timeMs = given.timeMs ?? timeMs;
      open = null;
      return;
    }
    const isEdit = 'value' in given;
    if (open?.isEdit !== isEdit) {
      open = { isEdit, writer, timeMs, first: line, each: null, messages: [] };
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

/** How one batch of a test ended. */
export type TestedBatch = {
  /** Its `line` refers to the test file, and its `detail` says where the program stopped. */
  readonly failure: TableFailure | null;
  /** As lines of `{"key","refused"}`. */
  readonly refusals: readonly string[];
  /** The number of messages that steps received, over all rounds. */
  readonly messages: number;
  /** The table after the batch, as `{"key","value"}` lines in key order. */
  readonly rows: () => Promise<readonly string[]>;
};

/** Other ways to run the same transitions. */
export type TestVariation = {
  readonly limits?: PageLimits;
  readonly wrap?: <T>(work: TableWork<T>) => TableWork<T>;
};

const rowLine = (key: string, value: string): string => `{"key":${key},"value":${value}}`;

function* allRows(root: Uint8Array): TableWork<readonly string[]> {
  return (yield* readPages(yield* readPageList(root)))
    .flat()
    .map((line) => ({ key: textAt(line), end: textEnd(line, 1), line }))
    .sort((a, b) => compareKeys(a.key, b.key))
    .map(({ line, end }) => rowLine(line.slice(1, end), line.slice(end + 1, -1)));
}

/**
 * Applies batches to an empty table, with the highest limits that a writer can set.
 * @throws TableHostError
 */
export async function runBatches(
  sandbox: TableSandbox,
  batches: readonly TestBatch[],
  { limits = pageLimits, wrap = (work) => work }: TestVariation = {},
): Promise<readonly TestedBatch[]> {
  const blobs = new TableBlobs();
  const tested: TestedBatch[] = [];
  let root: Uint8Array = emptyTableList.cid;
  for (const { messages, first, ...terms } of batches) {
    const bytes = bytesOfLines(messages.map(({ text }) => text));
    const batch = bytes.length === 0 ? null : { cid: blobs.put(bytes), bytes: bytes.length };
    const most = { fuel: messageFuelMax, rounds: roundCountMax };
    const work = runTransition(
      { ...terms, ...most, table: new Uint8Array(32), root, batch },
      limits,
    );
    let trap: string | undefined;
    const result = await driveTable(wrap(work), {
      blobs,
      sandbox,
      onCall: (outcome) => {
        if (outcome.kind === 'failed') trap ??= outcome.reason;
      },
    });
    if ('root' in result) root = result.root;
    const after = root;
    const rows = () => driveTable(allRows(after), { blobs, sandbox: null });
    if ('failure' in result) {
      const { code, detail, line } = result.failure;
      const failure = {
        ...result.failure,
        detail: /^STEP_(TRAPPED|OUT_OF_FUEL)$/.test(code) ? (trap ?? detail) : detail,
        line: line === null ? null : (messages[line - 1]?.line ?? null),
      };
      tested.push({ failure, refusals: [], messages: 0, rows });
      continue;
    }
    const refused = result.refusals === null ? [] : linesOfBytes(blobs.get(result.refusals)!);
    const refusals = refused
      .map((line) => JSON.parse(line))
      .map(([key, , reason]) => JSON.stringify({ key, refused: reason }));
    tested.push({ failure: null, refusals, messages: terms.isEdit ? 0 : result.messages, rows });
  }
  return tested;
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

/** Reads expected results in the order of a run's output: refusals and failures, then rows by key. */
function readExpected(file: string, bytes: Uint8Array): readonly string[] {
  const events: string[] = [];
  const rows: { key: string; text: string }[] = [];
  readLines(file, bytes, (data) => {
    if (data === undefined) return;
    const given = expectedLine.safeParse(data).data;
    if (given === undefined)
      throw new InvalidRow('expected {"key","value"}, {"key","refused"} or {"key","failed"}');
    if ('value' in given)
      rows.push({ key: `${given.key}`, text: rowLine(keyText(given.key), valueText(given.value)) });
    else events.push(JSON.stringify(given));
  });
  return [...events, ...rows.sort((a, b) => compareKeys(a.key, b.key)).map(({ text }) => text)];
}

/** Runs the input's batches, and compares their refusals, failures and final rows with the expected. */
export async function testTable(
  sandbox: TableSandbox,
  { name, inputPath, expected }: Case,
): Promise<TestedCase> {
  const passed = { name, state: 'passed', fault: null, tried: [], differing: null } as const;
  const failed = (fault: string): TestedCase => ({ ...passed, state: 'failed', fault });
  if (inputPath === null || expected === null)
    return failed(`a table test needs both tests/${name}.input and tests/${name}.expected`);
  try {
    const batches = readBatches(`tests/${basename(inputPath)}`, await readFile(inputPath));
    const wanted = readExpected(`tests/${name}.expected`, expected);
    const tested = await runBatches(sandbox, batches);
    const failures = new Map<number, string>();
    const events: string[] = [];
    for (const [at, { failure, refusals }] of tested.entries()) {
      for (const line of refusals) events.push(line);
      if (failure === null) continue;
      failures.set(events.length, failureText(batches[at]!, failure));
      events.push(JSON.stringify({ key: failure.key, failed: failure.code }));
    }
    const found = [...events, ...((await tested.at(-1)?.rows()) ?? [])];
    const other = firstOtherLine(wanted, found);
    if (other === null) return passed;
    const unexpected = [...failures].find(([at]) => !wanted.includes(found[at]!));
    return {
      ...failed(unexpected?.[1] ?? `expected ${other[0]}, found ${other[1]}`),
      differing: { expected: bytesOfLines(wanted), found: bytesOfLines(found) },
    };
  } catch (error) {
    if (error instanceof AuthoringError) return failed(error.message);
    if (error instanceof TableHostError) return { ...failed(error.message), state: 'unrun' };
    throw error;
  }
}
