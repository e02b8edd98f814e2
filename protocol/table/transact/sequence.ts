/** Runs the transactions of one order in turn, next to their program, and asks the host for rows. */

import { unlessThrown } from '../../errors.ts';
import { textEnd } from '../../json.ts';
import { largeOrderLimits } from '../limits.ts';
import { utf8Length } from '../row.ts';
import {
  type MessageRows,
  type MessageRun,
  type RangeQuery,
  runMessage,
  type StoredRange,
  type StoredRow,
  type TransactCall,
  type TransactCost,
} from './message.ts';
import { Scout, type ScoutingRun } from './scout.ts';

export type SequenceTask = {
  /** The fields that the inputs of all messages share, as JSON without braces. */
  readonly context: string;
  readonly separator: string | null;
  /** Whether the rules allow requests that check a signature. */
  readonly checksSignatures?: boolean;
  /** Whether the rules allow updates in an output. */
  readonly appliesUpdates?: boolean;
  /** Each is `[key,line,message]`. */
  readonly lines: readonly string[];
  /** The fuel limits of each message, and of the order. */
  readonly fuel: bigint;
  readonly limit: bigint;
  /** What may still be spent on scouting. */
  readonly spare: TransactCost;
};

/** A key, and its new value as JSON. A sandbox that has read the row by itself adds what it has read. */
export type RowWrite = readonly [key: string, value: string, before?: StoredRow];

export type SequenceResult =
  | { readonly end: 'no-entry' }
  | { readonly end: 'exceeded'; readonly spare: TransactCost }
  | {
      readonly end: 'done';
      readonly outcomes: readonly string[];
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

class Sequence {
  /** The number of times that a message has had to wait for rows. */
  waitCount = 0;
  spare: TransactCost;
  readonly #task: SequenceTask;
  readonly #channel: RowChannel;
  readonly #call: SequenceCall;
  readonly #known = new Map<string, StoredRow>();
  readonly #unsent = new Map<string, string>();

  constructor(task: SequenceTask, channel: RowChannel, call: SequenceCall) {
    this.#task = task;
    this.#channel = channel;
    this.#call = call;
    this.spare = task.spare;
  }

  /** @throws RowsMissing */
  run(at: number, allowance: TransactCost): MessageRun {
    const rows: MessageRows = {
      row: (key) => this.#waitFor(() => this.#row(key)),
      range: (query) => this.#waitFor(() => this.#range(query)),
    };
    const { separator, checksSignatures, appliesUpdates, fuel } = this.#task;
    const terms = {
      input: this.#inputAt(at),
      separator,
      checksSignatures,
      appliesUpdates,
      fuel,
      allowance,
    };
    const run = runMessage(terms, rows, this.#call(at, false));
    for (const [key, value] of run.writes) {
      this.#known.set(key, [value, this.#known.get(key)![1]]);
      this.#unsent.set(key, value);
    }
    return run;
  }

  readonly scout: ScoutingRun = (at) => {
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
    const { separator, checksSignatures, appliesUpdates, fuel } = this.#task;
    const terms = {
      input: this.#inputAt(at),
      separator,
      checksSignatures,
      appliesUpdates,
      fuel,
      allowance: this.spare,
    };
    const { cost } = runMessage(terms, rows, this.#call(at, true));
    this.spare = { fuel: this.spare.fuel - cost.fuel, bytes: this.spare.bytes - cost.bytes };
    return isComplete;
  };

  get changes(): readonly RowWrite[] {
    return [...this.#unsent];
  }

  #inputAt(at: number): string {
    const line = this.#task.lines[at]!;
    const keyEnd = textEnd(line, 1);
    const message = line.slice(line.indexOf(',', keyEnd + 1) + 1, -1);
    return `{${this.#task.context},"key":${line.slice(1, keyEnd)},"message":${message}}`;
  }

  #waitFor<T>(ask: () => T | null): T {
    for (let found = ask(); ; found = ask()) {
      if (found !== null) return found;
      this.waitCount++;
      if (this.#channel.wait === undefined) throw new RowsMissing();
      this.#channel.wait();
    }
  }

  #row(key: string): StoredRow | null {
    const row = this.#known.get(key) ?? this.#channel.rows([key])[0] ?? null;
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
  const sequence = new Sequence(task, channel, call);
  const scout = new Scout(task.lines.length, sequence.scout);
  const outcomes: string[] = [];
  let outcomeBytes = 0;
  let used: TransactCost = { fuel: 0n, bytes: 0 };
  for (let at = 0; at < task.lines.length; at++) {
    yield* scout.before(at, sequence.waitCount);
    const allowance = {
      fuel: task.limit - used.fuel,
      bytes: largeOrderLimits.rowBytes - used.bytes,
    };
    let run: MessageRun | null;
    while ((run = unlessThrown(RowsMissing, () => sequence.run(at, allowance))) === null)
      yield { isNeeded: true };
    outcomeBytes += utf8Length(run.outcome ?? '') + 1;
    if (run.outcome === null || outcomeBytes > largeOrderLimits.outcomeBytes)
      return { end: 'exceeded', spare: sequence.spare };
    outcomes.push(run.outcome);
    if (run.detail !== undefined) onInvalid?.(at, run.detail);
    used = { fuel: used.fuel + run.cost.fuel, bytes: used.bytes + run.cost.bytes };
  }
  return { end: 'done', outcomes, changes: sequence.changes, used, spare: sequence.spare };
}
