/** Derives the outcome of a metered call from the module's fuel and depth counters. */
import { mark } from '../assert.ts';

/** Seats agree on all of these except `host-oom`, which is a failure of the host. */
export type RunOutcome = 'ok' | 'trap' | 'out-of-fuel' | 'too-deep' | 'host-oom';

/** Maximum depth units of a run, low enough that no host's stack overflows. */
export const depthLimit = 100_000;
/** The depth value that signals that the host ran out of memory. */
const noMemory = -(2 ** 31);

/** How a run ended, and the values of the exported globals afterwards. */
export type RunEnd = {
  /** True if it returned, false if it trapped. Any other ending is a failure of the host. */
  readonly returned: boolean;
  readonly fuel: bigint;
  readonly depth: number;
};

/**
 * Classifies a run. It ignores the engine's message, which differs between engines.
 * @see spec/protocol/execution.md X62 to X66
 */
export function runOutcome({ returned, fuel, depth }: RunEnd): RunOutcome {
  if (depth === noMemory) {
    mark('X62');
    return 'host-oom';
  }
  if (fuel < 0n) {
    mark('X63');
    return 'out-of-fuel';
  }
  if (depth < 0) {
    mark('X64');
    return 'too-deep';
  }
  if (!returned) {
    mark('X65');
    return 'trap';
  }
  mark('X66');
  return 'ok';
}
