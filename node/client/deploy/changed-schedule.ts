/**
 * Finds the waiting calls and scans that the new program would refuse when they are due.
 *
 * An operation checks its input before it reads a row, so each call runs on this computer, on an empty table.
 */
import { schedulePrefixes } from '../../../protocol/table/encoding/schedule.ts';
import { counted, plainText } from '../../base/text.ts';
import type { KeyedValue, RowRead } from '../../definition/list.ts';
import { scheduleWriterHex } from '../../definition/schedule-rows.ts';
import type { TableMessage } from '../../verifier/tables/batch.ts';
import type { RefusalError } from '../typed/errors.ts';
import { readRows, refusalsWithoutRows } from '../typed/reads.ts';
import type { ProgramChange, SurveyedProgram } from './survey.ts';

const pageRowCount = 256;
const reasonLengthMax = 400;

/** Pages of the calls that the schedule will make. That of a requested scan is its finish. */
async function* waitingCalls({
  version,
  installed,
}: ProgramChange): AsyncGenerator<TableMessage[]> {
  for (const prefix of [schedulePrefixes.calls, schedulePrefixes.scans]) {
    const callOf = ({ key, value }: KeyedValue): TableMessage => {
      const due =
        prefix === schedulePrefixes.calls
          ? { scheduled: key.slice(prefix.length) }
          : { scanned: { totals: {} } };
      return { key: Object(value).key, message: { ...Object(value).message, ...due } };
    };
    for (let from: string | undefined = prefix; from !== undefined; ) {
      const range: RowRead = { prefix, from, limit: pageRowCount + 1 };
      const rows = (await readRows(version, [range]))[0] as KeyedValue[];
      const calls = rows.slice(0, pageRowCount).map(callOf);
      yield calls.filter(({ key }) => Object.hasOwn(installed.outline.operations, key));
      from = rows[pageRowCount]?.key;
    }
  }
}

/** Any other refusal comes from the operation itself, which has found no rows. */
const isMisfit = (error: RefusalError | null): error is RefusalError =>
  error?.refusal === 'unknown-operation' ||
  (error?.refusal === 'invalid-input' && error.reason.startsWith('input'));

export async function scheduleDangers(change: ProgramChange): Promise<string[]> {
  const { version, installed, next, survey } = change;
  if (!survey.census.hasSchedule) return [];
  const refusalsIn = ({ sandbox }: SurveyedProgram, calls: readonly TableMessage[]) =>
    refusalsWithoutRows(version, sandbox, scheduleWriterHex, calls);
  const misfits = new Map<string, { count: number; readonly example: RefusalError }>();
  for await (const calls of waitingCalls(change)) {
    const after = await refusalsIn(next, calls);
    if (!after.some(isMisfit)) continue;
    // A call that the installed program would refuse too must not block every later deployment.
    const before = await refusalsIn(installed, calls);
    for (const [at, example] of after.entries()) {
      if (!isMisfit(example) || isMisfit(before[at]!)) continue;
      const { key } = calls[at]!;
      if (misfits.has(key)) misfits.get(key)!.count++;
      else misfits.set(key, { count: 1, example });
    }
  }
  return Array.from(misfits, ([name, { count, example }]) => {
    const start = `${counted(count, 'waiting call')} of ${name} would fail`;
    const end = 'while any is waiting, or cancel those calls';
    return example.refusal === 'unknown-operation'
      ? `${start}; keep that ${installed.outline.operations[name]} ${end}`
      : `${start} (${plainText(example.reason, reasonLengthMax)}); accept the earlier input too ${end}`;
  });
}
