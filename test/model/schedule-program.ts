/** The rows and the program that stand for those of spec/model/schedule.qnt. */
import { hex, utf8 } from '../../protocol/bytes.ts';
import { idleKey, scheduleWriter } from '../../protocol/table/encoding/schedule.ts';
import type { TableWork } from '../../protocol/table/host.ts';
import type { TransactCall } from '../../protocol/table/transact/message.ts';
import { startMs } from '../support/ledger/world.ts';
import { callId } from '../support/tables/schedule-program.ts';

export type Call = { id: number; due: number };
export type Write = { kind: string; place: number; number: number; call: Call };
type Row = readonly [key: string, value: unknown];
export type ScanResult = {
  totals?: { sum: { all: string } };
  failure?: { cause: string; reason: string };
};

/** Eight rows of this length weigh exactly one slice (SC3). */
const dataLength = 15_860;
/** The log never grows, so a due order pays no deposit. */
const logLength = 1_500;
// The model's LANE_SLICES and CALL_FUEL. The rows of a slice add 2.1 million to its fuel, which gives SLICE_FUEL.
const laneSliceCount = 4;
const callFuel = 135_000_000n;
const sliceFuel = 1_000_000n;

/** Each number of the model is in all rows of one slice, and is read from the first. */
const dataRow = (place: number, at: number, number: number): Row => [
  `d${place}/${at}`,
  `${number}`.padEnd(dataLength),
];

export function startRows(data: readonly number[]): Row[] {
  const slices = data.flatMap((number, place) =>
    Array.from({ length: 8 }, (_, at) => dataRow(place, at, number)),
  );
  return [...slices, ['log', ''.padEnd(logLength)]];
}

/** A request lists the range of each of its numbers once for every slice of a lane. */
export function rowOf({ kind, place, number, call: { id, due } }: Write): Row {
  if (kind === 'put') return dataRow(place, 0, number);
  const ranges = Array.from({ length: laneSliceCount * (place + 1) }, (_, slice) => {
    const prefix = `d${Math.floor(slice / laneSliceCount)}/`;
    return [prefix, prefix, null];
  });
  if (kind === 'request') return [`_scans/${place}`, { key: 'sum', message: { id }, ranges }];
  if (kind === 'cancel scan') return [`_scans/${place}`, null];
  const key = `_schedule/${callId(startMs + due, `${id}`.padStart(4, '0'))}`;
  return [key, kind === 'schedule' ? { key: 'call', message: { id } } : null];
}

export function resultText({ totals, failure }: ScanResult): string {
  return totals?.sum.all ?? (failure!.cause === 'refused' ? failure!.reason : failure!.cause);
}

/** Scheduled calls and finishes append themselves to the row `log`. */
export function modelProgram(isShort: boolean): TransactCall {
  return (input, _fuel, read) => {
    const { key, message, timeMs } = JSON.parse(new TextDecoder().decode(input));
    const end = (text: string, fuel: bigint) => ({ kind: 'ok', value: utf8(text), fuel }) as const;
    const writing = (row: Row): string => `=${JSON.stringify(row)}\n<null\n`;
    if (key === 'write')
      return end(`${message.row[0][0] === '_' ? '@\n' : ''}${writing(message.row)}`, 1n);
    if (message?.rows !== undefined) {
      const [[first, text]] = message.rows;
      const totals = JSON.stringify({ sum: { all: text[0] } });
      return end(text[0] === '0' ? `!"lane ${first[1]}"\n` : `<${totals}\n`, sliceFuel);
    }
    const fuel = isShort ? 2n * callFuel : callFuel;
    if (key === idleKey) return end('<null\n', fuel);
    const log = read(utf8('"log"'));
    // The host fetches the row, and calls again.
    if (log === null) return { kind: 'failed', class: 'trap' };
    const { id, scanned } = message;
    const result = scanned ? ` of ${scanned.version}: ${resultText(scanned)}` : '';
    const earlier = JSON.parse(new TextDecoder().decode(log)).trimEnd();
    const later = `${earlier}${id} at ${timeMs - startMs}${result};`;
    return end(writing(['log', later.padEnd(logLength)]), fuel);
  };
}

/** Tells the calls of a due order that the program has no `transact`, which fails only that order (SC7). */
export function* failingDueOrder<T>(work: TableWork<T>): TableWork<T> {
  let next = work.next();
  while (!next.done) {
    const asked = next.value;
    const isDue = asked.kind === 'transact' && asked.task.context.includes(hex(scheduleWriter));
    next = work.next(isDue ? { end: 'no-entry' } : yield asked);
  }
  return next.value;
}
