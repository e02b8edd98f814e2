/** Runs one transaction: answers its reads, checks its output, and prices both. */
import { assert, mark } from '../../assert.ts';
import { utf8 } from '../../bytes.ts';
import type { StepReply } from '../../execution/step.ts';
import { byteFuel, levelFuel } from '../limits.ts';
import {
  InvalidRow,
  keyText,
  parseJsonText,
  quoted,
  rowKeyBytesMax,
  textOfBytes,
  utf8Length,
} from '../row.ts';
import type { FailureCause } from './outcomes.ts';
import { type CallOutput, failed, noWrites, parseOutput } from './output.ts';
import {
  isValidSignature,
  type SignatureCheck,
  type SignatureVerifier,
  signatureCheckOf,
  signatureFuel,
} from './signatures.ts';
import { applyUpdate, entryCountOf, type UpdatedRows } from './updates.ts';

export const transactLimits = {
  /** The keys that one message reads by name or writes. */
  keys: 1_024,
  /** The limit of a range, and the size of its rows as lines. */
  rangeRows: 2_048,
  rangeBytes: 1024 * 1024,
  /** Two keys that consist entirely of escapes fit into a request. */
  requestBytes: 4_096,
  /** The lines of an output under rules with updates. Each key can have an addition with a fallback of two lines. */
  outputLines: 4_096,
} as const;
/** What a key counts beyond its row, which bounds the memory for keys without rows. */
export const keyBytes = 64;
/** Every node keeps an outcome in its journal, so its bytes cost about as much as those of an order. */
const outcomeByteFuel = 512n;

/** The reasons of an invalid outcome. They are part of consensus (test/compatibility/sealed-strings.test.ts). */
const invalidReasons = {
  request: 'a read asks for neither a key nor an allowed range',
  keys: (count: number) => `a message reads and writes at most ${count} keys`,
  range: `the rows of a range have at most ${transactLimits.rangeBytes} bytes`,
  output: 'the output is malformed, or has a key or value that a table cannot store',
} as const;

/** Unlike the detail of any other `InvalidRow`, this one is the reason in the outcome. */
class LimitExceeded extends InvalidRow {}

export type { FailureCause };

/** Fuel, and the bytes of rows that were handled. */
export type TransactCost = { readonly fuel: bigint; readonly bytes: number };

/** The value is JSON, and `null` without a row. The depth is that at the start of the group. */
export type StoredRow = readonly [value: string, depth: number];
export type RangeQuery = { readonly prefix: string; readonly from: string; readonly limit: number };
/** `lines` is null if they would be too long. `depth` adds those of `from` and of the last row. */
export type StoredRange = { readonly lines: readonly string[] | null; readonly depth: number };

/** The rows as earlier messages have left them. */
export type MessageRows = {
  readonly row: (key: string) => StoredRow;
  readonly range: (query: RangeQuery) => StoredRange;
};

/** What the check of a signature needs from the host of a call. */
export type SignatureHost = {
  /** Takes fuel from the running call, and throws its trap if too little is left. */
  readonly charge: (units: number) => void;
  readonly verifier: SignatureVerifier;
};
/** Answers a request of the program's import. Null makes the call trap. The next request can overwrite the answer. */
export type ImportReader = (request: Uint8Array, host?: SignatureHost) => Uint8Array | null;
/** Calls `anw_transact` in a fresh instance. The next message can overwrite the input. */
export type TransactCall = (input: Uint8Array, fuel: bigint, read: ImportReader) => StepReply;

export type MessageTerms = {
  readonly input: string;
  readonly separator: string | null;
  /** Whether the rules allow requests that check a signature. */
  readonly checksSignatures?: boolean | undefined;
  /** Whether the rules allow updates in an output. */
  readonly appliesUpdates?: boolean | undefined;
  /** Whether an output can begin with the line that gives the table a schedule. */
  readonly allowsSchedule?: boolean | undefined;
  /** Replaces the limit on keys in a client's query, and in the slice of a scan. */
  readonly keyCountMax?: number | undefined;
  /** The message's own limit, and what remains of the order's limits. */
  readonly fuel: bigint;
  readonly allowance: TransactCost;
};

export type MessageRun = {
  /** A line of the order's outcomes. Null if the message has exceeded the allowance. */
  readonly outcome: string | null;
  readonly writes: ReadonlyMap<string, string>;
  readonly cost: TransactCost;
  /** What exactly was invalid, if anything. It is not part of any result. */
  readonly detail?: string | undefined;
  readonly trace: CallTrace;
};

export type TracedRead =
  | { readonly kind: 'row'; readonly key: string; readonly value: string }
  | { readonly kind: 'range'; readonly query: RangeQuery; readonly lines: readonly string[] };

/** What a call has read and returned. Rows that are looked up after the call, for its writes, do not count. */
export type CallTrace = {
  /** Null if the call has failed. */
  reply: Extract<StepReply, { kind: 'ok' }> | null;
  /** Each different read once, in the order of the requests, even if the call is repeated (X93). */
  readonly reads: TracedRead[];
  /** Set if the output says that the table has a schedule. */
  hasSchedule?: true;
};

/**
 * Returns an encoder whose bytes are valid until its next use. Allocating more than 64 bytes for each text would
 * cost several times as much as encoding it.
 */
function transientEncoder(): (text: string) => Uint8Array {
  const encoder = new TextEncoder();
  const buffer = new Uint8Array(4_096);
  return (text) =>
    text.length <= 32 || 3 * text.length > buffer.length
      ? utf8(text)
      : buffer.subarray(0, encoder.encodeInto(text, buffer).written);
}

const inputBytes = /* @__PURE__ */ transientEncoder();
const answerBytes = /* @__PURE__ */ transientEncoder();

/** The key that a request names, if that is ASCII without escapes. Null leaves the request to the parser. */
function plainKeyOf(request: Uint8Array): string | null {
  const last = request.length - 1;
  const quote = 0x22;
  if (last < 2 || last > rowKeyBytesMax || request[0] !== quote || request[last] !== quote)
    return null;
  for (let at = 1; at < last; at++) {
    const byte = request[at]!;
    if (byte < 0x20 || byte > 0x7e || byte === quote || byte === 0x5c) return null;
  }
  return textOfBytes(request.subarray(1, last));
}

export function rowCost(key: string, [value, depth]: StoredRow): TransactCost {
  const bytes = keyBytes + utf8Length(quoted(key)) + utf8Length(value);
  return { fuel: BigInt(levelFuel * (depth + 1)) + byteFuel * BigInt(bytes), bytes };
}

export function rangeCost(
  { limit }: Pick<RangeQuery, 'limit'>,
  { lines, depth }: StoredRange,
): TransactCost {
  const bytes =
    lines?.reduce((sum, line) => sum + utf8Length(line) + 1, 0) ?? transactLimits.rangeBytes;
  const levels = depth + 1 + (lines?.length ?? limit);
  return {
    fuel: BigInt(levelFuel * levels) + byteFuel * BigInt(bytes),
    bytes: keyBytes + bytes,
  };
}

/**
 * What one message has read and used. It pays for each key and each range once, even if a stack overflow
 * interrupts a read and the call is repeated (X93). No function may run between a charge and its record.
 */
class MessageMeter {
  fuel = 0n;
  bytes = 0;
  readonly trace: CallTrace = { reply: null, reads: [] };
  readonly #terms: MessageTerms;
  readonly #rows: MessageRows;
  readonly #values = new Map<string, string>();
  #ranges: Map<string, Uint8Array | null> | undefined;

  constructor(terms: MessageTerms, rows: MessageRows) {
    this.#terms = terms;
    this.#rows = rows;
  }

  get isExceeded(): boolean {
    const { fuel, bytes } = this.#terms.allowance;
    return this.fuel > fuel || this.bytes > bytes;
  }

  add({ fuel, bytes }: TransactCost): void {
    this.fuel += fuel;
    this.bytes += bytes;
  }

  /** How many further keys the message may use. */
  get spareKeyCount(): number {
    return (this.#terms.keyCountMax ?? transactLimits.keys) - this.#values.size;
  }

  /** @param unnamedCount - Further keys, whose names are not known yet. @throws InvalidRow */
  checkKeyCount(keys: readonly string[], unnamedCount = 0): void {
    const added = new Set(keys.filter((key) => !this.#values.has(key))).size;
    if (added + unnamedCount > this.spareKeyCount)
      throw new LimitExceeded(invalidReasons.keys(this.spareKeyCount + this.#values.size));
  }

  value(key: string): string {
    const known = this.#values.get(key);
    if (known !== undefined) return known;
    const row = this.#rows.row(key);
    this.add(rowCost(key, row));
    this.#values.set(key, row[0]);
    return row[0];
  }

  /** @throws InvalidRow @see spec/protocol/transactions.md Z133 */
  answer(request: Uint8Array, host: SignatureHost | undefined): Uint8Array {
    mark('Z133');
    if (request.length > transactLimits.requestBytes)
      throw new InvalidRow(`a read has at most ${transactLimits.requestBytes} bytes`);
    const plainKey = plainKeyOf(request);
    if (plainKey !== null) return this.#row(plainKey);
    const asked = parseJsonText(textOfBytes(request));
    const check = this.#terms.checksSignatures ? signatureCheckOf(asked) : null;
    if (check !== null) return verdictOf(check, host);
    if (typeof asked !== 'string') return this.#range(rangeQueryOf(asked, this.#terms.separator));
    keyText(asked);
    return this.#row(asked);
  }

  #row(key: string): Uint8Array {
    if (this.spareKeyCount < 1) this.checkKeyCount([key]);
    const knownCount = this.#values.size;
    const value = this.value(key);
    if (this.#values.size > knownCount) this.trace.reads.push({ kind: 'row', key, value });
    return answerBytes(value);
  }

  #range(query: RangeQuery): Uint8Array {
    const name = JSON.stringify(query);
    this.#ranges ??= new Map();
    let answer = this.#ranges.get(name);
    if (answer === undefined) {
      const range = this.#rows.range(query);
      answer = range.lines && utf8(`[${range.lines.join()}]`);
      this.add(rangeCost(query, range));
      this.#ranges.set(name, answer);
      if (range.lines) this.trace.reads.push({ kind: 'range', query, lines: range.lines });
    }
    if (answer === null) throw new LimitExceeded(invalidReasons.range);
    return answer;
  }
}

/** The call pays, and not its order. Its fuel then bounds its time, and a repeated call (X93) pays only once. */
function verdictOf(check: SignatureCheck, host: SignatureHost | undefined): Uint8Array {
  assert(host !== undefined, 'every host of transactions can check signatures');
  host.charge(signatureFuel[check.kind]);
  return utf8(`${isValidSignature(check, host.verifier)}`);
}

/** @throws InvalidRow @see spec/protocol/transactions.md Z134 */
export function rangeQueryOf(asked: unknown, separator: string | null): RangeQuery {
  mark('Z134');
  if (!Array.isArray(asked) || asked.length !== 3)
    throw new InvalidRow('a read is a key, or a list of a prefix, a first key and a limit');
  const [prefix, from, limit] = asked as [string, string, number];
  keyText(prefix);
  keyText(from);
  if (separator === null) throw new InvalidRow('a range needs a table with a separator');
  if (!prefix.includes(separator))
    throw new InvalidRow("the prefix of a range must contain the table's separator");
  if (!from.startsWith(prefix))
    throw new InvalidRow('the first key of a range must begin with its prefix');
  if (!Number.isInteger(limit) || limit < 1 || limit > transactLimits.rangeRows)
    throw new InvalidRow(`the limit of a range is from 1 to ${transactLimits.rangeRows}`);
  return { prefix, from, limit };
}

type MessageEnd = Pick<MessageRun, 'writes' | 'detail'> & { readonly outcome: string };

const exceeded = { outcome: null, writes: noWrites, detail: undefined };

function invalid(flaw: InvalidRow, part: 'request' | 'output'): MessageEnd {
  if (flaw instanceof LimitExceeded) return failed('invalid', flaw.detail);
  return { ...failed('invalid', invalidReasons[part]), detail: flaw.detail };
}

/** Whether an output is valid depends on no row that its call has not read. @throws InvalidRow */
function readOutput(bytes: Uint8Array, terms: MessageTerms, meter: MessageMeter): CallOutput {
  const { appliesUpdates = false } = terms;
  const lineCountMax = appliesUpdates ? transactLimits.outputLines : transactLimits.keys + 1;
  const lines = textOfBytes(bytes).split('\n', lineCountMax + 2);
  if (lines.length > lineCountMax + 1)
    throw new LimitExceeded(invalidReasons.keys(transactLimits.keys));
  if (lines.pop() !== '') throw new InvalidRow('its last line has no end');
  if (terms.allowsSchedule && lines[0] === '@') {
    mark('SC1');
    meter.trace.hasSchedule = true;
    lines.shift();
  }
  const output = parseOutput(lines, appliesUpdates);
  const { main, updates, fallbacks } = output;
  const entryCount = updates.reduce((sum, update) => sum + entryCountOf(update), 0);
  // A line names at most one key.
  if (lines.length + entryCount <= meter.spareKeyCount) return output;
  const written = [main, ...fallbacks].flatMap(({ writes }) => [...writes.keys()]);
  meter.checkKeyCount([...written, ...updates.map(({ key }) => key)], entryCount);
  return output;
}

/** Reads and pays for the rows of an output's updates. @see spec/protocol/transactions.md Z177 */
function withUpdates({ main, updates, fallbacks }: CallOutput, meter: MessageMeter): MessageEnd {
  if (updates.length === 0) return main;
  mark('Z177');
  const writes = new Map(main.writes);
  const rows: UpdatedRows = {
    get: (key) => writes.get(key) ?? meter.value(key),
    set: (key, value) => void writes.set(key, value),
  };
  for (const update of updates) {
    if (meter.isExceeded) break;
    const fallback = applyUpdate(update, rows);
    if (fallback !== null) return fallbacks[fallback]!;
  }
  return { outcome: main.outcome, writes };
}

/** Returns what `work` returns, or the reason why it has found something invalid. */
function unlessInvalid<T>(work: () => T): T | InvalidRow {
  try {
    return work();
  } catch (error) {
    if (error instanceof InvalidRow) return error;
    throw error;
  }
}

function callMessage(terms: MessageTerms, meter: MessageMeter, call: TransactCall): MessageEnd {
  let flaw: InvalidRow | undefined;
  const read: ImportReader = (request, host) => {
    const answer = unlessInvalid(() => meter.answer(request, host));
    if (answer instanceof InvalidRow) flaw = answer;
    return answer instanceof InvalidRow || meter.isExceeded ? null : answer;
  };
  // A call that needs more than the allowance exceeds it, however it would have ended.
  const fuel = terms.fuel < terms.allowance.fuel ? terms.fuel : terms.allowance.fuel;
  const reply = call(inputBytes(terms.input), fuel, read);
  if (reply.kind === 'failed') {
    // Engines disagree on how much fuel a failed call used.
    meter.fuel += terms.fuel;
    if (flaw !== undefined) return invalid(flaw, 'request');
    return failed(reply.class === 'out-of-fuel' ? 'out-of-fuel' : 'trapped', reply.class);
  }
  meter.trace.reply = reply;
  meter.fuel += reply.fuel + byteFuel * BigInt(reply.value.length);
  if (meter.isExceeded) return failed('out-of-fuel', '');
  const output = unlessInvalid(() => readOutput(reply.value, terms, meter));
  return output instanceof InvalidRow ? invalid(output, 'output') : withUpdates(output, meter);
}

/** @see spec/protocol/transactions.md Z132, Z136 */
export function runMessage(terms: MessageTerms, rows: MessageRows, call: TransactCall): MessageRun {
  mark('Z132');
  const meter = new MessageMeter(terms, rows);
  const end = callMessage(terms, meter, call);
  mark('Z136');
  for (const [key, value] of end.writes) {
    if (meter.isExceeded) break;
    meter.value(key);
    // A number such as 1e15 grows when it is written out, so the output's length does not cover this.
    const bytes = utf8Length(value);
    meter.add({ fuel: byteFuel * BigInt(bytes), bytes });
  }
  meter.fuel += outcomeByteFuel * BigInt(utf8Length(end.outcome) + 1);
  const cost = { fuel: meter.fuel, bytes: meter.bytes };
  const { outcome, writes, detail } = meter.isExceeded ? exceeded : end;
  return { outcome, writes, cost, detail, trace: meter.trace };
}
