/** The functions `schedule` and `cancel` of an operation, which write the rows of the schedule. */
import { toStored } from './bigints.ts';
import { checkFields, checkSurplus, demand, taking } from './checks.ts';
import { parserOf } from './inputs.ts';
import { fitsBytes, sortText } from './keys.ts';
import type { PlainContext, RunningCall } from './runtime.ts';
import {
  callsPrefix,
  failuresPrefix,
  followingCountMax,
  isCallId,
  type ScheduledMessage,
  scansPrefix,
  writeScheduleRow,
} from './schedule-rows.ts';
import { placesOf } from './shapes.ts';
import type { TableDefinition } from './types.ts';

/** With these, a call's line stays within the 15,000 bytes of SC6, even with 12 KiB of totals. */
const inputBytesMax = { transaction: 14_336, scan: 2_048 };
/** As in protocol/params.ts. */
const timeMsMax = 2 ** 48;
/** A call that is meant for this much later than the running one has a new bound on the calls that follow from it. */
const pauseMs = 60_000;
const twinCountMax = 0x10000;

/** What the running call has scheduled. `message` is the one that it has received. */
export type CallSchedule = {
  readonly message: Record<string, unknown>;
  readonly context: PlainContext;
  readonly isScheduled: boolean;
  readonly isSigned: true | undefined;
  readonly left: number;
  count: number;
  hash?: string;
  /** The number at the end of its last id. */
  twin?: number;
  /** By their keys, the calls that share `left`. */
  soon?: Map<string, { readonly key: string; readonly message: ScheduledMessage }>;
};

const hexOf = (number: number, digits: number): string => number.toString(16).padStart(digits, '0');

/** A number that is not taken. Thousands can be, so this takes a logarithmic number of steps. */
function freeNumber(isTaken: (number: number) => boolean): number {
  let taken = -1;
  let free = 0;
  for (; isTaken(free); free = 2 * free + 1) taken = free;
  while (free - taken > 1) {
    const middle = (taken + free) >> 1;
    if (isTaken(middle)) taken = middle;
    else free = middle;
  }
  demand(free < twinCountMax, 'too many equal calls have scheduled this at the same time');
  return free;
}

/** The time, a hash of the scheduling call, its count of earlier ids, and a number that tells equal calls apart. */
export function newCallId({ runtime, timeMs }: RunningCall, own: CallSchedule, atMs: number) {
  const { key, from } = own.context;
  own.hash ??= runtime.hashJson(JSON.stringify([key, from.writer, timeMs, own.message]));
  const start = `${sortText(atMs)} ${own.hash.slice(0, 10)}${hexOf(own.count++, 2)}`;
  const prefixes = atMs > timeMs ? [callsPrefix] : [callsPrefix, scansPrefix, failuresPrefix];
  const isTaken = (number: number): boolean =>
    prefixes.some((prefix) => runtime.rowText(prefix + start + hexOf(number, 4)) !== 'null');
  // Equal calls usually schedule the same, so one search serves all their ids, and few keys are read.
  if (own.twin === undefined || isTaken(own.twin)) own.twin = freeNumber(isTaken);
  return start + hexOf(own.twin, 4);
}

/** The JSON of an input, as the later call gets it. */
export function inputText(call: RunningCall, kind: 'transaction' | 'scan', input: unknown): string {
  const text = call.runtime.storedText({ input });
  if (text !== null && fitsBytes(text, inputBytesMax[kind] + '{"input":}'.length)) return text;
  const size = `${inputBytesMax[kind] / 1_024} KiB`;
  return call.refuse('invalid-input', `the input must be plain data of at most ${size}`);
}

/** The time that the running call was meant for. A recurring call can therefore catch up after an outage. */
function meantMsOf({ message, context, isScheduled }: CallSchedule): number {
  if (!isScheduled) return context.timeMs;
  const id = `${message.scheduled ?? Object(message.scanned).id}`;
  return Number(message.meantMs ?? id.slice(0, id.indexOf(' ')));
}

/** Call this when the operation has returned, because only then is the number of its calls known. */
export function shareLeft({ rows }: RunningCall, { soon, left }: CallSchedule): void {
  if (soon === undefined || soon.size < 2) return;
  const share = Math.floor(left / soon.size) - 1;
  for (const [at, { key, message }] of soon)
    rows.set(at, { key, message: { ...message, left: share } });
}

export function schedulerOf(
  call: RunningCall,
  { operations }: TableDefinition,
  current: () => CallSchedule,
): { readonly schedule: unknown; readonly cancel: unknown } {
  const { refuse, runtime } = call;
  const schedulable = Object.entries(operations).flatMap(([name, { kind, input }]) => {
    if (kind !== 'transaction' && kind !== 'scan') return [];
    const parse = parserOf(input, `the input of ${name}`, 'invalid-input', refuse, runtime.copy);
    return [[name, { kind, parse, bigints: placesOf(input) }] as const];
  });
  const targets = new Map(schedulable);
  const schedule = (...given: [string, unknown?, { readonly atMs?: number }?]): string => {
    checkSurplus(3, 'schedule', given);
    const [key, input, options = {}] = given;
    const target = targets.get(key);
    demand(target !== undefined, `there is no transaction or scan "${key}" to schedule`);
    checkFields('the third argument of schedule', options, ['atMs']);
    const { atMs = 0 } = options;
    demand(Number.isFinite(atMs) && atMs <= timeMsMax, 'atMs must be milliseconds since 1970');
    const text = inputText(call, target.kind, toStored(input, target.bigints));
    target.parse(Object(runtime.parseStored(text)).input);
    const own = current();
    const { isSigned } = own;
    const countMax = isSigned ? 4 : 256;
    if (own.count === countMax) refuse('not-allowed', `a call can schedule ${countMax} others`);
    const dueMs = Math.max(Math.ceil(atMs), call.timeMs);
    const soon = atMs - meantMsOf(own) >= pauseMs ? null : (own.soon ??= new Map());
    const meantMs = soon === null && atMs < call.timeMs ? atMs : undefined;
    if (soon !== null && soon.size >= own.left)
      refuse('not-allowed', 'too many calls follow from one: schedule this one a minute ahead');
    const left = soon === null ? followingCountMax(isSigned) : own.left - 1;
    const row = {
      key,
      message: { ...(runtime.parseStored(text) as object), left, isSigned, meantMs },
    };
    const id = newCallId(call, own, dueMs);
    writeScheduleRow(call, callsPrefix + id, row);
    soon?.set(callsPrefix + id, row);
    return id;
  };
  const cancel = taking(1, 'cancel', (id: string): boolean => {
    demand(isCallId(id), 'cancel takes an id that schedule has returned');
    const key = [callsPrefix + id, scansPrefix + id].find((one) => runtime.rowText(one) !== 'null');
    if (key === undefined) return false;
    writeScheduleRow(call, key, null);
    current().soon?.delete(key);
    return true;
  });
  return { schedule, cancel };
}
