/** Finds the ids whose retries would run again, because the new program would look for them under another caller. */
import { counted } from '../../base/text.ts';
import { callerKey } from '../../definition/keys.ts';
import type { RowRead } from '../../definition/list.ts';
import { nullIfCallFailed, RefusalError } from '../typed/errors.ts';
import { askSandbox } from '../typed/reads.ts';
import { writerCountMax } from './census.ts';
import type { ProgramChange, SurveyedProgram } from './survey.ts';

/** Stands for all writers that the table does not mention. */
const stranger = '0'.repeat(64);
const probeId = 'probe';

const shown = (caller: string): string => (caller === stranger ? "the writer's key" : caller);

type ProbedCaller = { caller: string | null; readsRows: boolean };

const transactionOf = ({ outline: { operations } }: SurveyedProgram): string | undefined =>
  Object.keys(operations).find((name) => operations[name] === 'transaction');

/** Runs a call with an id until it reads that id. The caller is null if no call of this writer gets that far. */
async function probeCaller(
  { version }: ProgramChange,
  program: SurveyedProgram,
  writer: string,
): Promise<ProbedCaller> {
  const probed: ProbedCaller = { caller: null, readsRows: false };
  const key = transactionOf(program);
  if (key === undefined) return probed;
  const line = { key, message: { id: probeId, createdMs: version.timeMs } };
  const suppose = (read: RowRead): string[] | undefined => {
    const [start = '', id] = typeof read === 'string' ? read.split('/') : [];
    const isId = start.startsWith(callerKey('')) && id === probeId;
    if (isId) probed.caller = start.slice(callerKey('').length);
    else probed.readsRows = true;
    // The id seems to be in use, so the call is refused before its operation runs.
    return isId ? [JSON.stringify([read, {}])] : undefined;
  };
  await askSandbox(version, program.sandbox, line, { writer, suppose }).catch((error) => {
    // A run that still lacked rows may have read another id.
    const hasReadId = error instanceof RefusalError && error.refusal === 'id-reused';
    if (!hasReadId) probed.caller = nullIfCallFailed(error);
  });
  return probed;
}

/**
 * A writer can send its first id between the checks and the installation, so any caller may have ids by then.
 * @param isDevelopment - Whether only the callers of stored ids count.
 */
export async function callerDangers(
  change: ProgramChange,
  isDevelopment: boolean,
): Promise<string[]> {
  const { version, installed, next, survey } = change;
  const { rules: before } = installed.outline;
  const { rules: after } = next.outline;
  const acceptedFromMs = (lifetimeMs = Infinity): number => version.timeMs - lifetimeMs;
  const { callers, writers: mentioned } = survey.census;
  const live = new Map([...callers].filter(([, ms]) => ms >= acceptedFromMs(after?.idLifetimeMs)));
  const mayGetIds = !isDevelopment && transactionOf(installed) !== undefined;
  if (live.size === 0 && !mayGetIds) return [];
  const probeBoth = async (writer: string) =>
    [
      await probeCaller(change, installed, writer),
      await probeCaller(change, next, writer),
    ] as const;
  const readsRows = (await probeBoth(stranger)).some((one) => one.readsRows);
  const known = [...live.keys()].filter((caller) => /^[\da-f]{64}$/.test(caller));
  const writers = [...new Set([stranger, ...known, ...(readsRows ? mentioned : [])])];
  const lastMs = [...live.values()].reduce((latest, ms) => Math.max(latest, ms), -Infinity);
  const hours = Math.ceil((lastMs - acceptedFromMs(after?.idLifetimeMs)) / 3_600_000);
  const wait = after && hours > 0 ? `, wait ${counted(hours, 'hour')}` : '';
  const dangerOf = (cause: string, remedy: string): string[] => [
    `a retry of an id could run again, because ${cause}; ${remedy}, or stop sending ids${wait}, and install only this change with \`anwansi table configure --unchecked\``,
  ];
  const unexplained = new Set(live.keys());
  // By default, each writer is its own caller, whether it is probed or not.
  if (before?.callerCode === undefined) for (const writer of known) unexplained.delete(writer);
  for (const writer of writers.slice(0, writerCountMax)) {
    const [{ caller: old }, { caller }] = await probeBoth(writer);
    if (old !== null && caller !== null && old !== caller && (mayGetIds || live.has(old)))
      return dangerOf(
        `ids.caller would return ${shown(caller)} in place of ${shown(old)}`,
        'keep the old name',
      );
    for (const one of [old, caller]) unexplained.delete(one!);
  }
  if (before === undefined || after === undefined) return [];
  // For the writers that were not probed, only the text of the function can show a change.
  const isUnsure = mayGetIds || writers.length > writerCountMax || unexplained.size > 0;
  if (isUnsure && before.callerCode !== after.callerCode)
    return dangerOf('ids.caller changes', 'keep that function');
  // A former caller's ids have expired, but a longer lifetime would accept their retries as new calls.
  const revived = [...unexplained].find(
    (one) => live.get(one)! < acceptedFromMs(before.idLifetimeMs),
  );
  if (revived === undefined) return [];
  return dangerOf(`no writer has the name ${revived} any more`, 'keep the lifetimeMs of ids');
}
