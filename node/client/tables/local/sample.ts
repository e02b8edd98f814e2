/** Runs a few messages of a batch on their rows, to estimate the fuel and rounds of the transition. */

import { textEnd } from '../../../../protocol/json.ts';
import type { TableHead } from '../../../../protocol/ledger/tables/store.ts';
import { runRows, type StepTally } from '../../../../protocol/table/call.ts';
import {
  callBaseFuel,
  messageFuelMax,
  type RoundTerms,
} from '../../../../protocol/table/encoding/rounds.ts';
import { TableFault } from '../../../../protocol/table/failure.ts';
import { byteFuel } from '../../../../protocol/table/limits.ts';
import { linesOfBytes, textAt } from '../../../../protocol/table/row.ts';
import type { TableBatch } from '../../../verifier/tables/batch.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { ApiError } from '../../http/error.ts';
import { programOf } from '../entry.ts';
import { openRows } from '../read/version.ts';
import type { TableSession } from '../session.ts';

/** Number of messages sampled per round. Each may need a page. */
const sampleCount = 16;

/** The estimated size and cost of a transition. */
export type TransitionForecast = {
  /** The fuel used by the most expensive sampled message. */
  readonly fuel: bigint;
  readonly rounds: readonly { readonly messages: number; readonly bytes: number }[];
  /** Bytes by which the table grows. */
  readonly growth: number;
};

export type SampledWork = {
  readonly table: Uint8Array;
  readonly head: TableHead;
  readonly batch: TableBatch | null;
  readonly each: string | null;
  readonly rounds: number;
};

/** A message as its row receives it, and how many messages of the round it represents. */
type Sampled = { readonly key: string; readonly message: string; readonly weight: number };

const spread = (length: number): readonly number[] => {
  const count = Math.min(length, sampleCount);
  return Array.from({ length: count }, (_, at) => Math.floor((at * length) / count));
};

function sampleOf({ bytes, count }: TableBatch): readonly Sampled[] {
  const indexes = spread(count);
  let line = 0;
  let start = 0;
  return indexes.map((place) => {
    for (; line < place; line++) start = bytes.indexOf(0x0a, start) + 1;
    const text = linesOfBytes(bytes.subarray(start, bytes.indexOf(0x0a, start) + 1))[0]!;
    const message = `[${place + 1}${text.slice(textEnd(text, 1))}`;
    return { key: textAt(text), message, weight: count / indexes.length };
  });
}

/** A message that fails here is not reported, since other messages in the batch may prepare its row. */
export async function forecastOf(
  session: TableSession,
  { table, head, batch, each, rounds: roundsMax }: SampledWork,
): Promise<TransitionForecast> {
  const version = await openRows(session, table, head);
  let sample = batch === null ? [] : [...sampleOf(batch)];
  if (each !== null && head.rows > 0) {
    const keys = await version.someKeys();
    const indexes = spread(keys.length);
    const one = { message: `[0,${each}]`, weight: head.rows / indexes.length };
    sample.push(...indexes.map((at) => ({ ...one, key: keys[at]! })));
  }
  const rounds: TransitionForecast['rounds'][number][] = [];
  let fuel = 0n;
  let growth = 0;
  const program = await openProgram(session, head.program!);
  try {
    for (let round = 1; round <= roundsMax && sample.length > 0; round++) {
      const sum = (of: (one: Sampled) => number): number =>
        Math.ceil(sample.reduce((total, one) => total + one.weight * of(one), 0));
      const bytes = sum(({ key, message }) => key.length + message.length + 4);
      rounds.push({ messages: sum(() => 1), bytes });
      const input = { table, writer: session.account, timeMs: Date.now(), round };
      const values = await version.valuesOf(sample.map(({ key }) => key));
      const sent: Sampled[] = [];
      for (const [at, { key, message, weight }] of sample.entries()) {
        const before = values[at];
        const ran = await program.step(key, before ?? 'null', message, input);
        if (ran.fuel > fuel) fuel = ran.fuel;
        growth += weight * Math.max(0, ran.value.length - (before?.length ?? -key.length - 6));
        for (const line of ran.sent)
          sent.push({ key: textAt(line), message: `[${line.slice(textEnd(line, 1) + 1)}`, weight });
      }
      const indexes = spread(sent.length);
      const share = sent.length / indexes.length;
      sample = indexes.map((at) => ({ ...sent[at]!, weight: sent[at]!.weight * share }));
    }
  } finally {
    await program.close();
  }
  return { fuel, rounds, growth: Math.ceil(growth) };
}

async function openProgram(session: TableSession, cid: Uint8Array) {
  const { signal } = session;
  const { bytes } = await programOf(session, cid).catch((error: unknown) => {
    // A write reports a missing program with the node's code, API_BLOB_UNKNOWN.
    throw error instanceof TableError && error.cause instanceof ApiError ? error.cause : error;
  });
  const executor = await session.executor();
  const path = await executor.files.write(bytes);
  const call = async (input: Uint8Array, fuel: bigint) => {
    const outcome = await executor.render(path, new Uint8Array(0), input, fuel, signal);
    signal.throwIfAborted();
    if (outcome.kind !== 'local') return outcome;
    throw new TableError('TABLE_NOT_RUN', `the program cannot run here: ${outcome.reason}`);
  };
  /** The fuel of a call without messages. A real call spreads this overhead over a thousand messages. */
  let base: bigint | undefined;
  const step = async (
    key: string,
    value: string,
    message: string,
    round: Omit<RoundTerms, 'each' | 'isEdit' | 'fuel'>,
  ) => {
    const row = { key, name: JSON.stringify(key), value, messages: [message] };
    const tally: StepTally = { sent: [], refused: [], length: 0, made: 0, fuel: 0n };
    const input = { ...round, each: null, isEdit: false, fuel: messageFuelMax };
    const work = runRows([row], input, tally, () => undefined);
    let fuel = 0n;
    try {
      const { value: request } = work.next();
      if (request?.kind === 'call') {
        if (base === undefined) {
          const header = request.input.subarray(0, request.input.indexOf(0x0a) + 1);
          const empty = await call(header, callBaseFuel);
          base = empty.kind === 'ok' ? empty.fuel : 0n;
        }
        const outcome = await call(request.input, request.fuel);
        if (outcome.kind === 'ok') fuel = outcome.fuel - base;
        work.next(outcome);
        // The bytes that a step returns and sends are also charged to its fuel.
        fuel = tally.fuel + byteFuel * BigInt(tally.length) - base;
      }
    } catch (error) {
      if (!(error instanceof TableFault)) throw error;
    }
    return { fuel, value: row.value, sent: tally.sent };
  };
  return { step, close: () => executor.files.remove(path) };
}
