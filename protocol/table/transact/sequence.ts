/** Runs the transactions of one order in turn, next to their program, and asks the host for rows. */

import { unlessThrown } from '../../errors.ts';
import { textEnd } from '../../json.ts';
import { largeOrderLimits } from '../limits.ts';
import { utf8Length } from '../row.ts';
import {
  type MessageRows,
  type MessageRun,
  type RangeQuery,
  rowCost,
  runMessage,
  type StoredRange,
  type StoredRow,
  type TransactCall,
  type TransactCost,
} from './message.ts';
import {
  KeyGuesser,
  type KeySample,
  lookAheadCount,
  Scout,
  type ScoutingRun,
  sampledKeyCountMax,
} from './prefetch/look-ahead.ts';

export type SequenceTask = {
  /** The fields that the inputs of all messages share, as JSON without braces. */
  readonly context: string;
  readonly separator: string | null;
  /** Whether the rules allow requests that check a signature. */
  readonly checksSignatures?: boolean;
  /** Each is `[key,line,message]`. */
  readonly lines: readonly string[];
  /** The fuel limits of each message, and of the order. */
  readonly fuel: bigint;
  readonly limit: bigint;
  /** What may still be spent on finding rows early. */
  readonly spare: TransactCost;
  /** Rows that the messages will probably read, as the earlier orders have left them. */
  readonly prefetched?: readonly PrefetchedRow[];
  /** Whether the host can use a sample of keys to prefetch the rows of the next order. */
  readonly wantsSample?: boolean;
};

export type PrefetchedRow = readonly [key: string, ...row: StoredRow];

/** A key, and its new value as JSON. */
export type RowWrite = readonly [key: string, value: string];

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
  /** The keys after the first are guesses, and the answer may end before the last of them. */
  readonly rows: (keys: readonly string[]) => readonly (StoredRow | null)[];
  /** @param changes - The order's writes since the last such question. */
  readonly range: (query: RangeQuery, changes: readonly RowWrite[]) => StoredRange | null;
  /** Blocks until the host has fetched what the last question needs. Without it, the message runs again. */
  readonly wait?: () => void;
  /** Called at most once. Only a host that can work while the messages run has it. */
  readonly sample?: (keys: KeySample) => void;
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

/** Nobody pays for a wrong guess. An order may guess this many rows for each of its first lines, and for each paid read. */
const guessesPer = { line: 8, read: 4 } as const;

/** A deep or long row counts as several. */
function rowCountOf(row: StoredRow | null): number {
  return row === null ? 1 : 1 + (row[1] >> 5) + (row[0].length >> 12);
}

class Sequence {
  /** The number of times that a message has had to wait for rows. */
  waitCount = 0;
  spare: TransactCost;
  readonly sample: readonly [string[], string[]] = [[], []];
  readonly #task: SequenceTask;
  readonly #channel: RowChannel;
  readonly #call: SequenceCall;
  readonly #guesser: KeyGuesser;
  readonly #known = new Map<string, StoredRow>();
  readonly #unsent = new Map<string, string>();
  #guessesLeft: number;

  constructor(task: SequenceTask, channel: RowChannel, call: SequenceCall) {
    this.#task = task;
    this.#channel = channel;
    this.#call = call;
    this.#guesser = new KeyGuesser(task.lines);
    this.#guessesLeft = guessesPer.line * Math.min(task.lines.length, lookAheadCount);
    this.spare = task.spare;
    for (const [key, value, depth] of task.prefetched ?? []) this.#known.set(key, [value, depth]);
  }

  get hasSpare(): boolean {
    return this.spare.fuel > 0n && this.spare.bytes > 0;
  }

  /** @throws RowsMissing */
  run(at: number, allowance: TransactCost): MessageRun {
    const sampled = this.sample[at];
    const rows: MessageRows = {
      row: (key) => {
        const row = this.#waitFor(() => this.#row(key, at));
        this.#guessesLeft += guessesPer.read * rowCountOf(row);
        if (sampled !== undefined && sampled.length < sampledKeyCountMax) sampled.push(key);
        return row;
      },
      range: (query) => this.#waitFor(() => this.#range(query)),
    };
    const { separator, checksSignatures, fuel } = this.#task;
    const terms = { input: this.#inputAt(at), separator, checksSignatures, fuel, allowance };
    const run = runMessage(terms, rows, this.#call(at, false));
    for (const [key, value] of run.writes) {
      this.#known.set(key, [value, this.#known.get(key)![1]]);
      this.#unsent.set(key, value);
    }
    return run;
  }

  readonly scout: ScoutingRun = (at) => {
    if (!this.hasSpare) return true;
    let isComplete = true;
    const orElse = <T>(found: T | null, missing: T): T => {
      isComplete &&= found !== null;
      return found ?? missing;
    };
    const rows: MessageRows = {
      row: (key) => orElse(this.#row(key, at), missingRow),
      range: (query) => orElse(this.#range(query), missingRange),
    };
    const { separator, checksSignatures, fuel } = this.#task;
    const terms = {
      input: this.#inputAt(at),
      separator,
      checksSignatures,
      fuel,
      allowance: this.spare,
    };
    this.#spend(runMessage(terms, rows, this.#call(at, true)).cost);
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

  #spend({ fuel, bytes }: TransactCost): void {
    this.spare = { fuel: this.spare.fuel - fuel, bytes: this.spare.bytes - bytes };
  }

  #waitFor<T>(ask: () => T | null): T {
    for (let found = ask(); ; found = ask()) {
      if (found !== null) return found;
      this.waitCount++;
      if (this.#channel.wait === undefined) throw new RowsMissing();
      this.#channel.wait();
    }
  }

  #row(key: string, at: number): StoredRow | null {
    const known = this.#known.get(key);
    if (known !== undefined) return known;
    const guesses = this.hasSpare && this.#guessesLeft > 0 ? this.#guesser.after(key, at) : [];
    const keys = [...new Set([key, ...guesses])].filter((one) => !this.#known.has(one));
    const found = this.#channel.rows(keys);
    for (const [place, row] of found.entries()) {
      if (row !== null) this.#known.set(keys[place]!, row);
      if (place === 0) continue;
      this.#guessesLeft -= rowCountOf(row);
      this.#spend(rowCost(keys[place]!, row ?? missingRow));
    }
    return found[0]!;
  }

  #range(query: RangeQuery): StoredRange | null {
    const range = this.#channel.range(query, this.changes);
    // Not earlier: after a stack overflow, the repeated call (X93) must send them again.
    this.#unsent.clear();
    this.#guesser.noteRange(range?.lines ?? []);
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
    if (task.wantsSample && at === sequence.sample.length) channel.sample?.(sequence.sample);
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
