/**
 * Runs a transaction at most once for each id.
 *
 * A caller's *horizon* is the earliest `createdMs` that a new id can have. Only ids from before the horizon are
 * removed, and the horizon never moves back, so a retry of a removed id never runs.
 */
import { demand } from './checks.ts';
import { callerKey, fitsBytes } from './keys.ts';
import type { RunningCall } from './rows.ts';

/** No program can have removed a younger id, so its call need not read the horizon. */
export const idLifetimeMsMin = 3_600_000;
export const idLifetimeMsDefault = 86_400_000;
const clockErrorMsMax = 86_400_000;
/** Sweeps read the replies of earlier calls, so large ones could use up a call's fuel. */
const replyBytesMax = 1_024;
/**
 * One call in eight looks at this many ids, so a sweep is four times as fast as ids are added. Even with
 * the largest replies, it leaves half of a call's default fuel.
 */
const sweptCount = 32;
const idPattern = /^[\w.:@-]{1,64}$/;

type IdRow = { readonly createdMs: number; readonly digest: string; readonly reply: unknown };
/** The next sweep begins at the id `from`, but not before `resumeMs`. */
type SweepRow = { readonly horizonMs: number; readonly from: string; readonly resumeMs: number };

export type IdentifiedCall = {
  readonly caller: string;
  readonly id: unknown;
  readonly createdMs: unknown;
  /** Covers the operation and its whole message, in hexadecimal. */
  readonly digest: string;
  readonly lifetimeMs: number;
};

export type CallReply = { readonly reply: unknown; readonly repeated?: true };

function sweepOf({ rows, timeMs }: RunningCall, key: string, lifetimeMs: number): SweepRow {
  const row = (rows.get(key) as SweepRow | null) ?? { horizonMs: 0, from: '', resumeMs: 0 };
  return { ...row, horizonMs: Math.max(row.horizonMs, timeMs - lifetimeMs) };
}

function removeExpired(call: RunningCall, key: string, lifetimeMs: number): void {
  const { rows, timeMs } = call;
  const { horizonMs, from, resumeMs } = sweepOf(call, key, lifetimeMs);
  if (timeMs < resumeMs || horizonMs === 0) return;
  const prefix = `${key}/`;
  const found = rows.range(prefix, { from: prefix + from, limit: sweptCount });
  for (const one of found) if ((one.value as IdRow).createdMs < horizonMs) rows.set(one.key, null);
  const next = found[sweptCount - 1]?.key.slice(prefix.length);
  // After a whole pass, another one would find little.
  const pauseMs = next === undefined ? Math.floor(lifetimeMs / 4) : 0;
  rows.set(key, { horizonMs, from: next ?? '', resumeMs: timeMs + pauseMs });
}

export function runOnce(
  call: RunningCall,
  { caller, id, createdMs, digest, lifetimeMs }: IdentifiedCall,
  run: () => unknown,
): CallReply {
  const { rows, timeMs, refuse } = call;
  if (typeof id !== 'string' || !idPattern.test(id))
    return refuse('invalid-input', 'an id has 1 to 64 letters, digits or _.:@-');
  if (typeof createdMs !== 'number' || !Number.isInteger(createdMs))
    return refuse('invalid-input', 'an id needs createdMs, in whole milliseconds since 1970');
  demand(typeof caller === 'string', 'the caller of ids must be a string');
  const ownKey = callerKey(caller);
  const key = `${ownKey}/${id}`;
  const earlier = rows.get(key) as IdRow | null;
  if (earlier?.digest === digest) return { reply: earlier.reply, repeated: true };
  if (earlier !== null)
    return refuse('id-reused', 'the id has run with another operation, input or createdMs');
  if (createdMs > timeMs + clockErrorMsMax) refuse('invalid-input', 'createdMs is in the future');
  const isYoung = timeMs - createdMs <= idLifetimeMsMin;
  if (!isYoung && createdMs < sweepOf(call, ownKey, lifetimeMs).horizonMs)
    refuse('may-have-run', 'createdMs is older than the lifetime of ids');
  const reply = run();
  rows.set(key, { createdMs, digest, reply });
  const isShort = fitsBytes(JSON.stringify(reply), replyBytesMax);
  demand(isShort, 'the reply of a call with an id can have at most 1 KiB');
  const isSweeping = digest[0] === '0' || digest[0] === '1';
  if (isSweeping) removeExpired(call, ownKey, lifetimeMs);
  return { reply };
}
