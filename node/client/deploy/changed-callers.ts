/** Finds the ids whose retries would run again, because the new program would look for them under another caller. */
import { callerKey } from '../../definition/keys.ts';
import type { RowRead } from '../../definition/list.ts';
import { nullIfCallFailed, RefusalError } from '../typed/errors.ts';
import { askSandbox } from '../typed/reads.ts';
import { writerCountMax } from './census.ts';
import type { ProgramChange, SurveyedProgram } from './survey.ts';

/** Stands for all writers that the table does not mention. */
const stranger = '0'.repeat(64);
const probeId = 'probe';

type ProbedCaller = { caller: string | null; readsRows: boolean };

/** Runs a call with an id until it reads that id. The caller is null if no call of this writer gets that far. */
async function probeCaller(
  { version }: ProgramChange,
  { sandbox, outline: { operations } }: SurveyedProgram,
  writer: string,
): Promise<ProbedCaller> {
  const probed: ProbedCaller = { caller: null, readsRows: false };
  const key = Object.keys(operations).find((name) => operations[name] === 'transaction');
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
  await askSandbox(version, sandbox, line, { writer, suppose }).catch((error) => {
    // A run that still lacked rows may have read another id.
    const hasReadId = error instanceof RefusalError && error.refusal === 'id-reused';
    if (!hasReadId) probed.caller = nullIfCallFailed(error);
  });
  return probed;
}

export async function callerDangers(change: ProgramChange): Promise<string[]> {
  const { version, installed, next, survey } = change;
  const { rules: before } = installed.outline;
  const { rules: after } = next.outline;
  const acceptedFromMs = (lifetimeMs = Infinity): number => version.timeMs - lifetimeMs;
  const { callers, writers: mentioned } = survey.census;
  const live = new Map([...callers].filter(([, ms]) => ms >= acceptedFromMs(after?.idLifetimeMs)));
  if (live.size === 0) return [];
  const probeBoth = async (writer: string) =>
    [
      await probeCaller(change, installed, writer),
      await probeCaller(change, next, writer),
    ] as const;
  const readsRows = (await probeBoth(stranger)).some((one) => one.readsRows);
  const known = [...live.keys()].filter((caller) => /^[\da-f]{64}$/.test(caller));
  const writers = [...new Set([stranger, ...known, ...(readsRows ? mentioned : [])])];
  const dangerOf = (caller: string, cause: string, remedy: string): string[] => {
    const waitMs = live.get(caller)! - acceptedFromMs(after?.idLifetimeMs);
    const wait = after ? `, or send no ids for ${Math.ceil(waitMs / 3_600_000)} hours first` : '';
    return [
      `a retry of an id of the caller ${caller} could run again, because ${cause}; ${remedy}${wait}`,
    ];
  };
  const unexplained = new Set(live.keys());
  // By default, each writer is its own caller, whether it is probed or not.
  if (before?.callerCode === undefined) for (const writer of known) unexplained.delete(writer);
  for (const writer of writers.slice(0, writerCountMax)) {
    const [{ caller: old }, { caller }] = await probeBoth(writer);
    if (old !== null && caller !== null && old !== caller && live.has(old))
      return dangerOf(old, `ids.caller would return ${caller}`, 'keep returning the old name');
    for (const one of [old, caller]) unexplained.delete(one!);
  }
  if (before === undefined || after === undefined) return [];
  // For the writers that were not probed, only the text of the function can show a change.
  const [unsure] = writers.length > writerCountMax ? live.keys() : unexplained;
  if (unsure !== undefined && before.callerCode !== after.callerCode)
    return dangerOf(unsure, 'ids.caller changes', 'keep that function');
  // A former caller's ids have expired, but a longer lifetime would accept their retries as new calls.
  const revived = [...unexplained].find(
    (one) => live.get(one)! < acceptedFromMs(before.idLifetimeMs),
  );
  if (revived === undefined) return [];
  return dangerOf(revived, 'no writer has that name any more', 'keep the lifetimeMs of ids');
}
