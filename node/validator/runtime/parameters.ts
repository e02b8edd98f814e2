/** The parameters that a new network gets. An existing network keeps those of its genesis. */
import { assert } from '../../../protocol/assert.ts';
import { defaultParameters, type NetworkParameters } from '../../../protocol/ledger/genesis.ts';
import { recentHeightCount } from '../../../protocol/ledger/state.ts';
import { jobLifeMsMax } from '../../../protocol/params.ts';

/** A write takes three blocks, so it waits for this step twice. */
const shortStepMs = 10;
assert(
  shortStepMs * recentHeightCount > jobLifeMsMax,
  'the state remembers the anchor of every job',
);

/** Above this many seats, empty blocks take a noticeable share of a core. */
const largeSeatCount = 32;
/** Nodes of earlier releases do not start with a heartbeat of 3 s or more. */
const largeHeartbeatMs = 2_800;
/** A collector must verify a vote of every seat within a quarter of a timeout, on a slow machine too. */
const timeoutMsPerSeat = 8;

/** The default parameters for a new network of this size. */
export function parametersFor(version: number, seats: number): NetworkParameters {
  const defaults = defaultParameters(version);
  if (seats <= largeSeatCount) return { ...defaults, stepMinMs: shortStepMs };
  const timeoutMs = Math.min(timeoutMsPerSeat * seats, defaults.viewTimeoutMaxMs);
  return {
    ...defaults,
    heartbeatMs: largeHeartbeatMs,
    viewTimeoutMs: Math.max(defaults.viewTimeoutMs, timeoutMs),
    commitWindowMs: Math.max(defaults.commitWindowMs, timeoutMs),
    revealWindowMs: Math.max(defaults.revealWindowMs, timeoutMs),
  };
}

/**
 * With more validator processes on each core, a round of votes can exceed the default timeout, and empty
 * blocks can leave no time for the sandboxes.
 */
const seatsPerCoreMax = 4;
/** Nodes and clients would mistake a heartbeat of 10 s for a stall. */
const sharedTimeoutMs = { perSeat: 1_000, max: 8_000 };

/** The longer timeouts and heartbeat that validator processes need if they all share a few cores. */
export function sharedCoreTimeouts(seats: number, cores: number): Partial<NetworkParameters> {
  const seatsPerCore = Math.ceil(seats / cores);
  if (seatsPerCore <= seatsPerCoreMax) return {};
  const ms = Math.min(seatsPerCore * sharedTimeoutMs.perSeat, sharedTimeoutMs.max);
  return {
    heartbeatMs: ms,
    stepMaxMs: 2 * ms,
    viewTimeoutMs: ms,
    commitWindowMs: ms,
    revealWindowMs: ms,
  };
}
