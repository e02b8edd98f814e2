/** Says what waits ever less often, so that a network that is slow because it is busy gets no busier. */
import type { ReplicaState } from './state.ts';

/** The longest pause, in repeat times. */
const pauseCountMax = 4;

/** Notes that a job, a transaction or a statement is published. @see spec/protocol/replica.md R56 */
export function noteSaid({ repeats, rules, now }: ReplicaState, signed: object): void {
  const last = repeats.get(signed)?.pauseMs;
  const pauseMs =
    last === undefined
      ? Math.floor(rules.repeatMs / 2)
      : Math.min(2 * last, pauseCountMax * rules.repeatMs);
  repeats.set(signed, { pauseMs, dueAt: now + pauseMs });
}

export function isDueAgain({ repeats, now }: ReplicaState, signed: object): boolean {
  return (repeats.get(signed)?.dueAt ?? now) <= now;
}
