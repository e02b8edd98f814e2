/** The timeout of a view, and when votes are sent again after a standstill. */

import { faultyMax } from '../params.ts';
import { parentOf } from './chain.ts';
import { mayHaveLostFinal } from './fence.ts';
import { type EngineRules, type EngineState, ownVotes } from './state.ts';

/**
 * The timeout of an absent leader is divided by this. It is not zero: its votes may have gone to others.
 */
const absentTimeoutParts = 8;
/** The number of views that are rebroadcast per `standstillMs`, and the longest interval in that unit. */
const viewsPerStandstill = 3;
const standstillFactorMax = 8;

/**
 * The timeout of the current view, in milliseconds. Constant for the first 2f + 1 views after the
 * last final one, enough for an honest leader; then doubled view by view, up to the cap.
 */
export function viewTimeout({ view, root }: EngineState, rules: EngineRules): number {
  const { seats, viewTimeoutMs, viewTimeoutMaxMs } = rules;
  const doublings = view - root.view - (2 * faultyMax(seats) + 1);
  let timeout = viewTimeoutMs;
  for (let i = 0; i < doublings && timeout < viewTimeoutMaxMs; i++) timeout *= 2;
  return timeout < viewTimeoutMaxMs ? timeout : viewTimeoutMaxMs;
}

/**
 * When the timeout of the current view starts. If there is work, it starts on entering the view.
 * Otherwise it starts when the leader is expected to propose, which is a heartbeat after the parent's
 * time unless the block was deferred further. The start is delayed by at most two heartbeats.
 */
export function timerStart(state: EngineState, { heartbeatMs }: EngineRules): number {
  const { enteredAt, busySince } = state;
  if (busySince !== null && busySince <= enteredAt) return enteredAt;
  const due = (parentOf(state)?.time ?? 0) + heartbeatMs;
  const idle = Math.min(Math.max(enteredAt, due, state.deferredUntil), enteredAt + 2 * heartbeatMs);
  return busySince === null ? idle : Math.min(busySince, idle);
}

/**
 * When the current view is to be skipped; null if we have already cast our last possible vote in
 * it.
 */
export function skipDueAt(state: EngineState, rules: EngineRules): number | null {
  const { notar, skip, final } = ownVotes(state, state.view);
  if (rules.self === null || skip !== null || final !== null) return null;
  if (mayHaveLostFinal(rules, state.view)) return null;
  const isAbsent = state.absentView === state.view && notar === null;
  if (isAbsent && state.isAbsentDown) return state.enteredAt;
  const parts = isAbsent ? absentTimeoutParts : 1;
  return timerStart(state, rules) + Math.floor(viewTimeout(state, rules) / parts);
}

/**
 * The time from one rebroadcast to the next. A rebroadcast covers every view since the last final one,
 * so at a fixed interval it would add ever more load to a network that is stalled by load.
 */
export function standstillInterval({ view, root }: EngineState, rules: EngineRules): number {
  const factor = 1 + Math.floor((view - root.view - 1) / viewsPerStandstill);
  return rules.standstillMs * Math.min(factor, standstillFactorMax);
}

/** The next time at which the engine has to act without other input. */
export function nextWake(state: EngineState, rules: EngineRules): number {
  const due = skipDueAt(state, rules);
  return due === null ? state.repeatAt : Math.min(due, state.repeatAt);
}

/**
 * `state` as if it had been entered no later than now: otherwise we would wait too long after the
 * clock was set back. Returns the same state if the clock was not set back.
 */
export function rebased(state: EngineState, now: number, rules: EngineRules): EngineState {
  const { enteredAt, busySince } = state;
  const repeatAt = Math.min(state.repeatAt, now + standstillInterval(state, rules));
  if (enteredAt <= now && repeatAt === state.repeatAt && (busySince ?? now) <= now) return state;
  return {
    ...state,
    enteredAt: Math.min(enteredAt, now),
    busySince: busySince === null ? null : Math.min(busySince, now),
    repeatAt,
  };
}
