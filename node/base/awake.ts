/**
 * The clock by which a node judges its peers, and the timeouts that run on it.
 *
 * A process can stand still at any point: it is stopped, its computer is suspended, or it collects
 * garbage. This clock leaves such a *pause* out. Use it for every duration that is held against a peer.
 * What works in a peer's favor, such as the refill of a budget or the end of a ban, uses real time.
 * @see spec/protocol/peer-limits.md
 */
import { awakeClock, type Deadline, deadline } from './async.ts';

/** A pause of any length counts as this many milliseconds. */
export const pauseMsMax = 250;
/** The clock reads itself this often, so that idle time is not mistaken for a pause. */
const heartbeatMs = 100;

const clock = awakeClock(() => performance.now(), pauseMsMax);
let heartbeat: NodeJS.Timeout | undefined;
let heartbeatSetMs = -Infinity;

/**
 * Milliseconds of a monotonic clock that leaves out the pauses of this process. Synchronous work looks
 * like a pause too, unless it reads the clock between its steps.
 */
export function awakeMs(): number {
  const nowMs = performance.now();
  const isHeartbeatPending = nowMs >= heartbeatSetMs && nowMs <= heartbeatSetMs + pauseMsMax;
  if (!isHeartbeatPending) setHeartbeat();
  return clock();
}

function setHeartbeat(): void {
  clearTimeout(heartbeat);
  heartbeatSetMs = performance.now();
  heartbeat = setTimeout(() => {
    clock();
    setHeartbeat();
  }, heartbeatMs).unref();
}

export function awakeDeadline(): Deadline {
  return deadline(awakeMs);
}

/** Like `AbortSignal.timeout`, but on the clock of {@link awakeMs}. */
export function awakeTimeout(ms: number): AbortSignal {
  const { signal, set } = awakeDeadline();
  set(ms);
  return signal;
}
