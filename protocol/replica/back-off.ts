/**
 * Exponential backoff for rebroadcasts, so that they add little load to a network that is already busy.
 */
import type { ReplicaState } from './state.ts';

/** The longest pause, as a multiple of `repeatMs`. */
const pauseCountMax = 4;

/** A line of 256 kbit/s sends this many bytes per millisecond to each of four peers. */
const slowLineBytesPerMs = 8;

/**
 * Records that a job, transaction or statement was published.
 * @param bytes - Given if the item may still be on its way after the pause.
 * @see spec/protocol/replica.md R56
 */
export function notePublished(
  { repeats, rules, now }: ReplicaState,
  signed: object,
  bytes = 0,
): void {
  const last = repeats.get(signed)?.pauseMs;
  const pauseMs =
    last === undefined
      ? Math.floor(rules.repeatMs / 2)
      : Math.min(2 * last, pauseCountMax * rules.repeatMs);
  repeats.set(signed, { pauseMs, dueAt: now + pauseMs + Math.floor(bytes / slowLineBytesPerMs) });
}

export function isDueAgain({ repeats, now }: ReplicaState, signed: object): boolean {
  return (repeats.get(signed)?.dueAt ?? now) <= now;
}
