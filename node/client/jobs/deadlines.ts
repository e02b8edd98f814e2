/** Declares how long a job's items take, from which the network derives the job's deadlines. */

import type { Job } from '../../../protocol/job/job.ts';
import { planOf } from '../../../protocol/ledger/jobs/draw.ts';
import { slowItemMsMax } from '../../../protocol/params.ts';
import { fetchedBytesPerMs } from '../../program/measure.ts';
import type { Anchor, Gateway } from './gateway.ts';

/** Program bytes that a seat loads per millisecond. A busy seat or hostile code is slower. */
const openedBytesPerMs = 4_096;

/** Adds the time that seats need, once per lane, to fetch and compile a program for rewriter 2. */
export function withOpening(job: Job, gateway: Gateway): Job {
  const { programBytes: bytes } = job;
  if (bytes === undefined) return job;
  const openingMs = bytes / openedBytesPerMs + (fetcherCount(gateway) * bytes) / fetchedBytesPerMs;
  const itemsOfLane = Math.ceil(job.input.items / planOf(job, gateway.seats, 0).lanes);
  const each = job.slowItemMs + Math.round(openingMs / itemsOfLane);
  return { ...job, slowItemMs: Math.min(each, slowItemMsMax) };
}

/** The base of the commit window allows for a smaller input, even on a slow line. */
const measuredBytesMin = 64 * 1024;

/** What the submitter's node sends to the seats, and its rate to each. The rate is null if unknown. */
export type JobTransfer = {
  readonly itemBytes: number;
  readonly programBytes: number;
  readonly bytesPerSecond: number | null;
};

export async function measureTransfer(
  sizes: Omit<JobTransfer, 'bytesPerSecond'>,
  { uplink }: Pick<Gateway, 'uplink'>,
  signal: AbortSignal,
): Promise<JobTransfer> {
  const bytes = sizes.itemBytes + sizes.programBytes;
  const isMeasured = uplink !== undefined && bytes >= measuredBytesMin;
  return { ...sizes, bytesPerSecond: isMeasured ? await uplink(bytes, signal) : null };
}

/** Adds the time in which a seat receives its lane, even without compression and without partners. */
export function withTransfer(job: Job, transfer: JobTransfer, seats: number): Job {
  const { itemBytes, programBytes, bytesPerSecond } = transfer;
  if (bytesPerSecond === null) return job;
  const { lanes } = planOf(job, seats, 0);
  const laneMs = (1_000 * (itemBytes / lanes + programBytes)) / bytesPerSecond;
  const each = job.slowItemMs + Math.ceil(laneMs / Math.ceil(job.input.items / lanes));
  return { ...job, slowItemMs: Math.min(each, slowItemMsMax) };
}

/** Cap on the backlog that a node reports, in milliseconds. A silent seat delays the job twice as long. */
const backlogMsMax = 5_000;

/**
 * Declares that a lane takes at least as long as the backlog ahead of it. Otherwise more seats would be
 * drawn to replace seats that are merely busy, which adds to the load. The price is not affected.
 */
export function underLoad(
  job: Job,
  { backlogMs = 0 }: Pick<Anchor, 'backlogMs'>,
  { seats }: Pick<Gateway, 'seats'>,
): Job {
  if (backlogMs <= 0) return job;
  const itemsOfLane = Math.ceil(job.input.items / planOf(job, seats, 0).lanes);
  const backlogPerItemMs = Math.floor(Math.min(backlogMs, backlogMsMax) / itemsOfLane);
  return { ...job, slowItemMs: Math.max(job.slowItemMs, backlogPerItemMs) };
}

/** Beyond this number, seats are assumed to fetch the input from each other. */
const fetcherCountMax = 8;

/** Number of seats that share the uplink of the submitter's node. */
export function fetcherCount({ seats }: Gateway): number {
  return Math.min(seats, fetcherCountMax);
}
