/** A program that schedules calls and scans its rows, as a function, and the plain totals of its scans. */
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { scheduleWriter } from '../../../protocol/table/encoding/schedule.ts';
import type { TransactCall } from '../../../protocol/table/transact/message.ts';

/** `fails` makes the slice of this row refuse. */
export type Holding = { bank: string; units: number; fails?: true; padding?: string };
export type ScanRanges =
  | readonly (readonly [prefix: string, from: string, end: string | null])[]
  | null;
type Line = readonly [key: string, message: unknown];

/** `end` makes the call fail, and `again` makes it schedule that many successors, one after another. */
export type Counted = { name: string; end?: 'refuse' | 'trap'; again?: number };

export const callId = (atMs: number, name: string): string =>
  `${`${atMs}`.padStart(16, '0')} ${name}`;

/** The lines that a writer sends. A call or a finish counts its runs in the row `ran:NAME`. */
export const scheduleLines = {
  put: (rows: readonly (readonly [key: string, value: unknown])[]): Line => ['put', { rows }],
  schedule: (atMs: number, message: Counted): Line => [
    'plan',
    { rows: [[`_schedule/${callId(atMs, message.name)}`, { key: 'count', message }]] },
  ],
  cancel: (atMs: number, name: string): Line => [
    'cancel',
    { row: `_schedule/${callId(atMs, name)}` },
  ],
  /** Its finish stores the field `scanned` of its message in the row `result:NAME`. */
  scan: (name: string, ranges: ScanRanges = [['h/', 'h/', null]]): Line => [
    'plan',
    { rows: [[`_scans/${name}`, { key: 'sum', message: { name }, ranges }]] },
  ],
};

/** The totals of those rows that are holdings, as a finish gets them. */
export function totalsOfHoldings(rows: Iterable<readonly [string, unknown]>) {
  const held = [...rows].filter(([key]) => key.startsWith('h/')).map(([, row]) => row as Holding);
  if (held.length === 0) return {};
  const sums = new Map<string, bigint>();
  for (const { bank, units } of held)
    sums.set(bank, (sums.get(bank) ?? 0n) + BigInt(units) * 10n ** 20n);
  const units = held.map((one) => one.units).sort((a, b) => a - b);
  return {
    max: { units: `${units.at(-1)}` },
    min: { units: `${units[0]}` },
    sum: Object.fromEntries([...sums].map(([bank, sum]) => [bank, `${sum}`])),
  };
}

const write = (key: string, value: unknown): string => `=${JSON.stringify([key, value])}\n`;

export const schedulingProgram: TransactCall = (input, _fuel, read) => {
  const { key, message, writer, timeMs } = JSON.parse(new TextDecoder().decode(input));
  const get = (name: string) => {
    const answer = read(utf8(JSON.stringify(name)));
    return answer === null ? undefined : JSON.parse(new TextDecoder().decode(answer));
  };
  const end = (output: string) => ({ kind: 'ok', value: utf8(output), fuel: 1_000_000n }) as const;
  const trap = { kind: 'failed', class: 'trap' } as const;
  if (key === 'put' || key === 'plan') {
    const writes = message.rows.map(([name, value]: [string, unknown]) => write(name, value));
    return end(`${key === 'plan' ? '@\n' : ''}${writes.join('')}<null\n`);
  }
  if (key === 'cancel') {
    const row = get(message.row);
    return row === undefined ? trap : end(`@\n${write(message.row, null)}<${row !== null}\n`);
  }
  if (writer !== hex(scheduleWriter)) return end('!"only the schedule"\n');
  if (key === '$schedule') return end('<null\n');
  if (message.rows !== undefined) {
    const failing = message.rows.find(([, row]: [string, Holding]) => row?.fails);
    if (failing) return end(`!${JSON.stringify(failing[0])}\n`);
    return end(`${write('ignored', 1)}<${JSON.stringify(totalsOfHoldings(message.rows))}\n`);
  }
  const { name, again = 0, scanned } = message;
  const count = get(`ran:${name}`);
  if (count === undefined || message.end === 'trap') return trap;
  if (message.end === 'refuse') return end('!"refused"\n');
  const next = { key, message: { name, again: again - 1 } };
  const writes = [
    write(`ran:${name}`, count + 1),
    scanned ? write(`result:${name}`, scanned) : write(`time:${name}`, timeMs),
    again > 0 ? write(`_schedule/${callId(timeMs, name)}`, next) : '',
  ];
  return end(`@\n${writes.join('')}<${JSON.stringify(scanned ?? null)}\n`);
};
