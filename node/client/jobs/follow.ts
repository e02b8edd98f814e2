/** Follows a submitted job until it ends, and resubmits it if it was lost. */

import { hex } from '../../../protocol/bytes.ts';
import type { JobRecord } from '../../../protocol/ledger/job-record.ts';
import { jobLifeMsMax } from '../../../protocol/params.ts';
import { stallMs } from '../../api-schema/schemas.ts';
import { awakeClock, wait } from '../../base/async.ts';
import { ClientError } from '../../program/error.ts';
import type { AccountKeys } from '../accounts/signer.ts';
import { noQuorum } from '../http/catch-up.ts';
import { ApiError } from '../http/error.ts';
import { awayMsMax } from '../http/retry.ts';
import { type Gateway, isEnd, type JobSnapshot } from './gateway.ts';
import { type PreparedJob, renewJob } from './prepare.ts';

/** Milliseconds between two updates of the elapsed time. */
const tickMs = 250;
/** Default interval between polls of the network's status, in milliseconds. */
const defaultPulseMs = 2_000;

/** The progress of a job, as reported by the node. */
export type JobProgress = {
  /** Null until the node has reported the job. */
  readonly job: JobSnapshot | null;
  readonly elapsedMs: number;
};

export type FollowOptions = {
  readonly gateway: Gateway;
  readonly prepared: PreparedJob;
  readonly show: (sighting: JobProgress) => void;
  readonly signal: AbortSignal;
  /** Interval between polls of the network's status, in milliseconds. Default: 2000. */
  readonly pulseMs?: number;
  /** Enables resubmission. Without it, an expired job is not retried. */
  readonly renewal?: ResubmitOptions;
};

/** How a job ended, and how long it took. */
export type JobEnding = {
  /** The job that ended. After a resubmission, this differs from the job passed in. */
  readonly prepared: PreparedJob;
  readonly record: JobRecord;
  readonly elapsedMs: number;
};

/**
 * Waits for the end of a job. With `renewal`, a job that expired before a block included it, or
 * whose seats could not get its input, is resubmitted once the chain has caught up. The node must
 * prove either loss, so that nothing is executed twice.
 * @throws ClientError NOT_INCLUDED (no more resubmissions), JOB_FATE_UNKNOWN (no proof),
 * NETWORK_NO_QUORUM, NODE_FAILED, OBJECT_UNAVAILABLE; errors of the gateway; the signal's reason
 */
export async function followJob(options: FollowOptions): Promise<JobEnding> {
  const { renewal } = options;
  const startedAt = Date.now();
  for (let { prepared } = options; ; ) {
    let reason: RenewalReason = 'INPUT_UNAVAILABLE';
    try {
      const ending = await followOne({ ...options, prepared }, startedAt);
      if (ending.record.reason === reason || ending.record.state === 'expired')
        await refuseStoreFailure(prepared, options);
      const isLost = ending.record.state === 'voided' && ending.record.reason === reason;
      if (!isLost || prepared.renewals >= renewalCountMax || renewal === undefined) return ending;
    } catch (error) {
      reason = 'NOT_INCLUDED';
      const isLate = error instanceof ClientError && error.code === reason;
      if (!isLate) throw error;
      if (await wasIncluded(prepared, options)) throw fateUnknown(prepared);
      if (renewal === undefined || prepared.renewals >= renewalCountMax) throw error;
      const seen = await options.gateway.look(prepared.id, options.signal);
      if (seen?.state === 'cancelled') throw error;
    }
    // While chain time catches up, it runs fast, so the deadlines of a new job would pass early.
    await options.gateway.anchor(options.signal, true);
    const part = { ...options, ...renewal };
    prepared = await submitRenewing(await renewed(prepared, part, reason), part);
  }
}

/** Throws if the seats could not read the job's store: a resubmitted job would fail in the same way. */
async function refuseStoreFailure({ id }: PreparedJob, { gateway, signal }: Way): Promise<void> {
  const reason = await gateway.storeFailure(id, signal);
  if (reason !== null) throw new ClientError({ code: 'OBJECT_UNAVAILABLE', job: hex(id), reason });
}

async function followOne(options: FollowOptions, startedAt: number): Promise<JobEnding> {
  const { gateway, prepared, show, signal } = options;
  // Stops both tasks below as soon as one of them ends.
  const over = new AbortController();
  const either = AbortSignal.any([signal, over.signal]);
  let job: JobSnapshot | null = null;
  const report = (): void => show({ job, elapsedMs: Date.now() - startedAt });
  const awake = awakeClock();
  const ticks = setInterval(() => {
    awake();
    report();
  }, tickMs);
  report();
  try {
    const seeing = lastSighting(gateway, prepared, either, (seen) => {
      job = seen;
      report();
    });
    const watching = watchNetwork({ ...options, signal: either }, awake, () => job);
    // The slower one is aborted by the signal; its rejection is ignored.
    for (const each of [seeing, watching]) each.catch(() => {});
    const last = await Promise.race([seeing, watching]);
    job = last;
    report();
    const record = await endedRecord(prepared, { gateway, signal: either });
    return { prepared, record, elapsedMs: Date.now() - startedAt };
  } finally {
    clearInterval(ticks);
    over.abort(new Error('stopped following the job'));
  }
}

/** A job that settled or failed is proved by its receipt. Any other end needs a proof of the record. */
async function endedRecord(prepared: PreparedJob, { gateway, signal }: Way): Promise<JobRecord> {
  const record = await gateway.record(prepared.id, signal);
  if (record === null) throw notIncluded(prepared);
  if (record.state === 'settled' || record.state === 'failed') return record;
  const proved = await gateway.provedRecord(prepared.id, signal);
  if (proved === null || !isEnd(proved)) throw fateUnknown(prepared);
  return proved;
}

async function lastSighting(
  gateway: Gateway,
  prepared: PreparedJob,
  signal: AbortSignal,
  see: (job: JobSnapshot) => void,
): Promise<JobSnapshot> {
  for await (const seen of gateway.sightings(prepared.id, signal)) {
    see(seen);
    if (seen.ended) return seen;
  }
  throw new ClientError({ code: 'NODE_FAILED', reason: 'it stopped reporting the job' });
}

/**
 * Rejects when the job can no longer be included, or the network has no quorum; never resolves.
 * @param awake - A clock that excludes the time during which this machine was suspended, so that
 * this time does not count as silence of the network.
 */
async function watchNetwork(
  { gateway, prepared, signal, pulseMs = defaultPulseMs }: FollowOptions,
  awake: () => number,
  latest: () => JobSnapshot | null,
): Promise<never> {
  let finalAt = awake();
  let heardAt = awake();
  let height = -1;
  for (;;) {
    await wait(pulseMs, signal);
    const pulse = await gateway.pulse(signal).catch((error: unknown) => {
      signal.throwIfAborted();
      // Tolerates a short outage of the node. The stream of job updates reconnects by itself.
      if (awake() - heardAt < awayMsMax) return null;
      throw error;
    });
    if (pulse === null) {
      // The state of the network is unknown, so its timeout starts when the node is back.
      finalAt = awake();
      continue;
    }
    heardAt = awake();
    if (pulse.height > height) {
      height = pulse.height;
      finalAt = awake();
    }
    const open = (latest()?.includedHeight ?? null) === null;
    if (open && pulse.timeMs > prepared.signed.job.includeByMs) {
      // Queried after the network status, so that it covers all blocks up to that height.
      const seen = await gateway.look(prepared.id, signal);
      if (seen === null || seen.includedHeight === null) throw notIncluded(prepared);
    }
    if (awake() - finalAt > stallMs && pulse.heard.length < pulse.quorum) throw noQuorum(pulse);
  }
}

function notIncluded({ signed, renewals }: PreparedJob): ClientError {
  const includeBy = new Date(signed.job.includeByMs).toISOString();
  return new ClientError({ code: 'NOT_INCLUDED', includeBy, renewals });
}

// Resubmits a job that was lost through no fault of its own and can no longer be included.

/** Maximum number of resubmissions. */
export const renewalCountMax = 3;

/** The error code of a node for a job that arrives after its deadline. */
const lateCode = 'JOB_NOT_INCLUDED_IN_TIME';

/** Either no block included the job, or its seats could not get its program or input. */
export type RenewalReason = 'NOT_INCLUDED' | 'INPUT_UNAVAILABLE';

/** A resubmission: the lost job, and the one that replaces it, with a new id and nonce. */
export type Renewal = {
  readonly reason: RenewalReason;
  readonly before: PreparedJob;
  readonly prepared: PreparedJob;
};

/** The key and callbacks for resubmission. */
export type ResubmitOptions = {
  readonly keys: AccountKeys;
  /** Called with the new job just before it is submitted. */
  readonly renewing: (renewal: Renewal) => void;
};

type Way = { readonly gateway: Gateway; readonly signal: AbortSignal };
export type RenewalOptions = ResubmitOptions & Way;

/**
 * Submits a job. If the node refuses it as too late and proves that, renews it and tries again.
 * Returns the job that was accepted.
 * @throws ClientError JOB_FATE_UNKNOWN; errors of the gateway; the signal's reason
 */
export async function submitRenewing(
  prepared: PreparedJob,
  options: RenewalOptions,
): Promise<PreparedJob> {
  for (let job = prepared; ; ) {
    const startedAt = performance.now();
    try {
      await options.gateway.submit(job.signed, options.signal, job.places);
      return job;
    } catch (error) {
      if (!isLate(error)) throw error;
      const hasWaited = performance.now() - startedAt > jobLifeMsMax / 2;
      if (await wasIncluded(job, options)) return job;
      if (job.renewals >= renewalCountMax && !hasWaited) throw error;
      const next = await renewed(job, options);
      // Time lost at an overloaded node does not use up a resubmission. The chain is making progress, or
      // the job would not be late.
      job = hasWaited ? { ...next, renewals: job.renewals } : next;
    }
  }
}

/** Creates the job that replaces a lost one. @throws the signal's reason */
async function renewed(
  before: PreparedJob,
  options: RenewalOptions,
  reason: RenewalReason = 'NOT_INCLUDED',
): Promise<PreparedJob> {
  const { gateway, keys, signal, renewing } = options;
  signal.throwIfAborted();
  const prepared = await renewJob(before, gateway, keys, signal);
  renewing({ reason, before, prepared });
  return prepared;
}

/** False means that no block can ever include the job. @throws ClientError JOB_FATE_UNKNOWN */
async function wasIncluded(prepared: PreparedJob, { gateway, signal }: Way): Promise<boolean> {
  const fate = await gateway.provedFate(prepared.signed, signal);
  if (fate === null) throw fateUnknown(prepared);
  return fate.isUsed;
}

function fateUnknown({ id, signed }: PreparedJob): ClientError {
  const includeBy = new Date(signed.job.includeByMs).toISOString();
  return new ClientError({ code: 'JOB_FATE_UNKNOWN', job: hex(id), includeBy });
}

function isLate(error: unknown): boolean {
  if (error instanceof ApiError) return error.code === lateCode;
  if (!(error instanceof ClientError)) return false;
  return error.detail.code === 'JOB_REFUSED' && error.detail.refusal === lateCode;
}
