/**
 * Runs a transaction at most once for each id.
 *
 * A caller's *horizon* is the earliest `createdMs` that a new id can have. Only ids from before the horizon are
 * removed, and the horizon never moves back, so a retry of a removed id never runs.
 */
import { type StoredReply, storedReply } from './bigints.ts';
import { demand } from './checks.ts';
import { callerKey, fitsBytes, sweepKey } from './keys.ts';
import type { RunningCall } from './runtime.ts';

/** No program can have removed a younger id, so its call need not read the horizon. */
export const idLifetimeMsMin = 3_600_000;
export const idLifetimeMsDefault = 86_400_000;
const clockErrorMsMax = 86_400_000;
/** Sweeps scan the replies of earlier calls, so large ones would make others pay. */
const replyBytesMax = 1_024;
/**
 * One call in 128 *sweeps*: it looks at the next ids, and removes the expired ones faster than ids are added.
 * Those calls read and write the same rows, so they must be rare for the others to run in parallel. This many
 * of the largest rows still fit into a range.
 */
const sweptCount = 448;
const removedCountMax = 256;
/** Every call with an old `createdMs` reads the horizon, so it is written only when it has moved this far. */
const horizonStepMs = 600_000;
const idPattern = /^[\w.:@-]{1,64}$/;

/** `createdMs` is the first field in a stored row, so it can be read alone. */
type IdRow = StoredReply & { readonly createdMs: number; readonly digest: string };
/** The next sweep begins at the id `from`, but not before `resumeMs`. */
type SweepRow = { readonly from: string; readonly resumeMs: number };

export type IdentifiedCall = {
  readonly caller: string;
  readonly id: unknown;
  readonly createdMs: unknown;
  /** Covers the operation and its whole message, in hexadecimal. */
  readonly digest: string;
  readonly lifetimeMs: number;
};

export type CallReply = StoredReply & { readonly repeated?: true };

function storedHorizon({ rows }: RunningCall, caller: string): number {
  return (rows.get(callerKey(caller)) as { readonly horizonMs: number } | null)?.horizonMs ?? 0;
}

function removeExpired(call: RunningCall, caller: string, lifetimeMs: number): void {
  const { rows, timeMs, runtime } = call;
  const stateKeyCount = 2;
  const removedMax = runtime.spareKeys(removedCountMax + stateKeyCount) - stateKeyCount;
  if (removedMax < 1 || timeMs <= lifetimeMs) return;
  const { from, resumeMs } = (rows.get(sweepKey(caller)) as SweepRow) ?? { from: '', resumeMs: 0 };
  // After a whole pass, another one would find little. An earlier program may have had a longer lifetime.
  const pauseMs = Math.floor(lifetimeMs / 4);
  if (timeMs < resumeMs && resumeMs <= timeMs + pauseMs) return;
  let horizonMs = storedHorizon(call, caller);
  if (timeMs - lifetimeMs >= horizonMs + horizonStepMs) {
    horizonMs = timeMs - lifetimeMs;
    rows.set(callerKey(caller), { horizonMs });
  }
  const prefix = `${callerKey(caller)}/`;
  const range = {
    prefix,
    from: prefix + from,
    limit: sweptCount,
    removedMax,
    keptFromMs: horizonMs,
  };
  const next = runtime.removeExpired(range)?.slice(prefix.length);
  rows.set(sweepKey(caller), {
    from: next ?? '',
    resumeMs: timeMs + (next === undefined ? pauseMs : 0),
  });
}

export function runOnce(
  call: RunningCall,
  { caller, id, createdMs, digest, lifetimeMs }: IdentifiedCall,
  run: () => unknown,
): CallReply {
  const { rows, timeMs, refuse, runtime } = call;
  if (typeof id !== 'string' || !(runtime.isId(id) || idPattern.test(id)))
    return refuse('invalid-input', 'an id has 1 to 64 letters, digits or _.:@-');
  if (typeof createdMs !== 'number' || !Number.isInteger(createdMs))
    return refuse('invalid-input', 'an id needs createdMs, in whole milliseconds since 1970');
  demand(typeof caller === 'string', 'the caller of ids must be a string');
  const key = `${callerKey(caller)}/${id}`;
  const earlier = rows.get(key) as IdRow | null;
  if (earlier?.digest === digest)
    return { reply: earlier.reply, hasBigints: earlier.hasBigints, repeated: true };
  if (earlier !== null)
    return refuse('id-reused', 'the id has run with another operation, input or createdMs');
  if (createdMs > timeMs + clockErrorMsMax) refuse('invalid-input', 'createdMs is in the future');
  const isYoung = timeMs - createdMs <= idLifetimeMsMin;
  if (!isYoung && createdMs < Math.max(timeMs - lifetimeMs, storedHorizon(call, caller)))
    refuse('may-have-run', 'createdMs is older than the lifetime of ids');
  const reply = run();
  const isShortJson = runtime.jsonWithin(reply, replyBytesMax) !== undefined;
  const hasBigints = !isShortJson && runtime.storedText(reply) === null;
  const row: IdRow = hasBigints
    ? { createdMs, digest, hasBigints, reply: storedReply(reply) }
    : { createdMs, digest, reply };
  rows.set(key, row);
  const isShort = isShortJson || fitsBytes(JSON.stringify(row.reply), replyBytesMax);
  demand(isShort, 'the reply of a call with an id can have at most 1 KiB');
  if (runtime.isSweeping(digest)) removeExpired(call, caller, lifetimeMs);
  return hasBigints ? { reply: row.reply, hasBigints } : { reply };
}
