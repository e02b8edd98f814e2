/** Runs the transactions of one order in turn, next to their program, and asks the host for rows. */

import { unlessThrown } from '../../errors.ts';
import { textEnd } from '../../json.ts';
import { largeOrderLimits } from '../limits.ts';
import { utf8Length } from '../row.ts';
import {
  type MessageRows,
  type MessageRun,
  type MessageTerms,
  type RangeQuery,
  runMessage,
  type StoredRange,
  type StoredRow,
  type TransactCall,
  type TransactCost,
} from './message.ts';
import { Scout } from './scout.ts';
import { Footprints } from './trace.ts';

/** What all calls of a group have in common. */
export type SequenceTerms = {
  readonly separator: string | null;
  /** Whether the rules allow requests that check a signature. */
  readonly checksSignatures?: boolean;
  /** Whether the rules allow updates in an output. */
  readonly appliesUpdates?: boolean;
  /** Whether an output can begin with the line that gives the table a schedule. */
  readonly allowsSchedule?: boolean;
  /** Replaces the limit on keys in a client's query, and in the slice of a scan. */
  readonly keyCountMax?: number;
  /** The rows that a client's own run need not ask for. */
  readonly knownRows?: readonly (readonly [key: string, row: StoredRow])[];
  /** What may still be spent on scouting. */
  readonly spare: TransactCost;
};

export type OrderCalls = {
  /** The fields that the inputs of all messages share, as JSON without braces. */
  readonly context: string;
  /** Each is `[key,line,message]`. */
  readonly lines: readonly string[];
  /** The fuel limits of each message, and of the order. */
  readonly fuel: bigint;
  readonly limit: bigint;
};

export type SequenceTask = SequenceTerms &
  OrderCalls & {
    readonly kind?: 'order';
    /** Whether the result has the footprints of the messages. */
    readonly isProfiled?: boolean;
    /** Whether the result has the writes of each message. Only followers ask for them. */
    readonly reportsWrites?: boolean;
    /** What parts have recorded, one line for each message. No result depends on it. */
    readonly records?: readonly string[];
  };

/** A key, and its new value as JSON. A sandbox that has read the row by itself adds what it has read. */
export type RowWrite = readonly [key: string, value: string, before?: StoredRow];

export type SequenceResult =
  | { readonly end: 'no-entry' }
  | { readonly end: 'exceeded'; readonly spare: TransactCost }
  | {
      readonly end: 'done';
      readonly outcomes: readonly string[];
      /** Only for a task that `isProfiled`: one line of JSON for each message. */
      readonly footprints?: readonly string[];
      /** Only for a task that `reportsWrites`: one list for each message. `used.bytes` counts all of them. */
      readonly writes?: readonly (readonly RowWrite[])[];
      /** Set if an output has said that the table has a schedule. */
      readonly hasSchedule?: true;
      /** The writes that no question has carried to the host. */
      readonly changes: readonly RowWrite[];
      readonly used: TransactCost;
      readonly spare: TransactCost;
    };

/** How the sandbox reaches the host's rows. An answer is null if the host must first fetch something. */
export type RowChannel = {
  readonly rows: (keys: readonly string[]) => readonly (StoredRow | null)[];
  /** @param changes - The order's writes since the last such question. */
  readonly range: (query: RangeQuery, changes: readonly RowWrite[]) => StoredRange | null;
  /** Blocks until the host has fetched what the last question needs. Without it, the message runs again. */
  readonly wait?: () => void;
};

/** Asks the host to fetch what it could not answer. That may fail, unless the last question `isNeeded`. */
export type RowFetch = { readonly isNeeded: boolean };

/** Calls the program for the message with an index. A scouting call does not count. */
export type SequenceCall = (at: number, isScouting: boolean) => TransactCall;

/** Ends a call whose rows are missing, on a host that cannot wait. */
class RowsMissing extends Error {}

/** What a scouting run sees in place of missing rows. It is charged for a path of this depth. */
const missingRow: StoredRow = ['null', 64];
const missingRange: StoredRange = { lines: [], depth: 128 };

/** The messages of some orders, each of which sees what the earlier ones have written. */
export class Sequence {
  spare: TransactCost;
  /** The number of times that a message has had to wait for rows. */
  #waitCount = 0;
  readonly #terms: SequenceTerms;
  readonly #messages: readonly { readonly order: OrderCalls; readonly line: string }[];
  readonly #channel: RowChannel;
  readonly #call: SequenceCall;
  readonly #scout: Scout;
  readonly #known: Map<string, StoredRow>;
  readonly #unsent = new Map<string, string>();
  readonly #rows: MessageRows = {
    row: (key) => this.#waitFor(() => this.#row(key)),
    range: (query) => this.#waitFor(() => this.#range(query)),
  };

  constructor(
    terms: SequenceTerms,
    orders: readonly OrderCalls[],
    channel: RowChannel,
    call: SequenceCall,
  ) {
    this.#terms = terms;
    this.#known = new Map(terms.knownRows);
    this.#messages = orders.flatMap((order) => order.lines.map((line) => ({ order, line })));
    this.#channel = channel;
    this.#call = call;
    this.#scout = new Scout(this.#messages.length, (at) => this.#scoutAt(at));
    this.spare = terms.spare;
  }

  *run(at: number, allowance: TransactCost): Generator<RowFetch, MessageRun, void> {
    yield* this.#scout.before(at, this.#waitCount);
    let run: MessageRun | null;
    while ((run = unlessThrown(RowsMissing, () => this.#attempt(at, allowance))) === null)
      yield { isNeeded: true };
    return run;
  }

  /** @throws RowsMissing */
  #attempt(at: number, allowance: TransactCost): MessageRun {
    const run = runMessage(this.#termsAt(at, allowance), this.#rows, this.#call(at, false));
    for (const [key, value] of run.writes) {
      this.#known.set(key, [value, this.#known.get(key)![1]]);
      this.#unsent.set(key, value);
    }
    return run;
  }

  /** Runs a message without any effect. Returns whether none of its rows was missing. */
  #scoutAt(at: number): boolean {
    if (this.spare.fuel <= 0n || this.spare.bytes <= 0) return true;
    let isComplete = true;
    const orElse = <T>(found: T | null, missing: T): T => {
      isComplete &&= found !== null;
      return found ?? missing;
    };
    const rows: MessageRows = {
      row: (key) => orElse(this.#row(key), missingRow),
      range: (query) => orElse(this.#range(query), missingRange),
    };
    const { cost } = runMessage(this.#termsAt(at, this.spare), rows, this.#call(at, true));
    this.spare = { fuel: this.spare.fuel - cost.fuel, bytes: this.spare.bytes - cost.bytes };
    return isComplete;
  }

  get changes(): readonly RowWrite[] {
    return [...this.#unsent];
  }

  #termsAt(at: number, allowance: TransactCost): MessageTerms {
    const { order, line } = this.#messages[at]!;
    const { separator, checksSignatures, appliesUpdates, allowsSchedule, keyCountMax } =
      this.#terms;
    const keyEnd = textEnd(line, 1);
    const message = line.slice(line.indexOf(',', keyEnd + 1) + 1, -1);
    const input = `{${order.context},"key":${line.slice(1, keyEnd)},"message":${message}}`;
    return {
      input,
      separator,
      checksSignatures,
      appliesUpdates,
      allowsSchedule,
      keyCountMax,
      fuel: order.fuel,
      allowance,
    };
  }

  #waitFor<T>(ask: () => T | null): T {
    for (let found = ask(); ; found = ask()) {
      if (found !== null) return found;
      this.#waitCount++;
      if (this.#channel.wait === undefined) throw new RowsMissing();
      this.#channel.wait();
    }
  }

  #row(key: string): StoredRow | null {
    const known = this.#known.get(key);
    if (known !== undefined) return known;
    const row = this.#channel.rows([key])[0] ?? null;
    if (row !== null) this.#known.set(key, row);
    return row;
  }

  #range(query: RangeQuery): StoredRange | null {
    const range = this.#channel.range(query, this.changes);
    // Not earlier: after a stack overflow, the repeated call (X93) must send them again.
    this.#unsent.clear();
    return range;
  }
}

/**
 * Apart from `spare`, the result is the same whichever rows the host had at hand.
 * @param onInvalid - Learns what exactly was invalid in a message's request or output.
 */
export function* runSequence(
  task: SequenceTask,
  channel: RowChannel,
  call: SequenceCall,
  onInvalid?: (at: number, detail: string) => void,
): Generator<RowFetch, SequenceResult, void> {
  const sequence = new Sequence(task, [task], channel, call);
  const footprints = task.isProfiled ? new Footprints() : null;
  const writes: RowWrite[][] | null = task.reportsWrites ? [] : null;
  const outcomes: string[] = [];
  let outcomeBytes = 0;
  let hasSchedule: true | undefined;
  let used: TransactCost = { fuel: 0n, bytes: 0 };
  for (let at = 0; at < task.lines.length; at++) {
    const allowance = {
      fuel: task.limit - used.fuel,
      bytes: largeOrderLimits.rowBytes - used.bytes,
    };
    const run = yield* sequence.run(at, allowance);
    outcomeBytes += utf8Length(run.outcome ?? '') + 1;
    if (run.outcome === null || outcomeBytes > largeOrderLimits.outcomeBytes)
      return { end: 'exceeded', spare: sequence.spare };
    outcomes.push(run.outcome);
    hasSchedule ??= run.trace.hasSchedule;
    footprints?.add(run);
    writes?.push([...run.writes]);
    if (run.detail !== undefined) onInvalid?.(at, run.detail);
    used = { fuel: used.fuel + run.cost.fuel, bytes: used.bytes + run.cost.bytes };
  }
  const { changes, spare } = sequence;
  const profiled = footprints && { footprints: footprints.lines };
  const optional = { ...profiled, ...(writes && { writes }), ...(hasSchedule && { hasSchedule }) };
  return { end: 'done', outcomes, changes, used, spare, ...optional };
}
