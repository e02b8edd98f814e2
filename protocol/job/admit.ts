/** Job admission: the checks that need only the job itself. */

import { mark } from '../assert.ts';
import { sameBytes } from '../bytes.ts';
import type { Digest } from '../crypto/hash.ts';
import { signedMessage } from '../crypto/signature.ts';
import type { CryptoSuite } from '../crypto/suite.ts';
import { accept, ProtocolError, reject, unlessThrown, type Verdict } from '../errors.ts';
import { cidCodec, isCid, listCodec } from '../merkle/cid.ts';
import {
  costTableVersion,
  fuelCallMax,
  fuelFoldMax,
  jobLifeMsMax,
  largeRewriterVersion,
  paidJobVersion,
  protocolVersion,
  rewriterVersion,
  spareCountMax,
  waveCountMin,
} from '../params.ts';
import { adversarialSeats } from '../sampling/plan.ts';
import { featuresOf } from '../versions.ts';
import {
  assumedAdversary,
  itemCount,
  type Job,
  jobCodec,
  knowsAdversary,
  type SignedJob,
} from './job.ts';

/** What the admission of jobs needs to know about the network. */
export type JobRules = {
  readonly network: Digest;
  readonly seats: number;
  readonly suite: CryptoSuite;
  /** Version of the network's rules. Defaults to 1. */
  readonly version?: number;
};

/**
 * Runs the checks of a job that do not depend on the chain, and rejects with a code any job that can
 * never become valid. The ledger checks nonces, balances and time.
 * @see spec/protocol/job.md J3 to J14, J20
 */
export function admitJob(signed: SignedJob, rules: JobRules): Verdict {
  const { job } = signed;
  if (!sameBytes(job.network, rules.network)) return refuse('J3', 'JOB_OTHER_NETWORK');
  const features = featuresOf(rules.version ?? 1);
  const { tiers, epochs, paidCombines } = features;
  const isPaid = paidCombines && job.version === paidJobVersion;
  if (job.version !== protocolVersion && !isPaid) return refuse('J4', 'JOB_VERSION');
  const isMetered =
    job.programBytes === undefined
      ? job.rewriter === rewriterVersion
      : isPaid && job.rewriter === largeRewriterVersion;
  if (!isMetered || job.costTable !== costTableVersion) return refuse('J5', 'JOB_METERING_VERSION');
  if (!fuelInRange(job)) return refuse('J6', 'JOB_FUEL_OUT_OF_RANGE');
  const known = tiers ? ['exact', 'none'] : ['exact'];
  if (!known.includes(job.tier)) return refuse('J7', 'JOB_TIER_UNSUPPORTED');
  if (job.spare > (tiers ? spareCountMax : 0)) return refuse('J8', 'JOB_SPARE_UNSUPPORTED');
  if (job.subtasks > itemCount(job)) return refuse('J9', 'JOB_MORE_SUBTASKS_THAN_ITEMS');
  if ((job.input.kind === 'generated') !== (job.cut === 'generated') || !namesBlob(job.program))
    return refuse('J10', 'JOB_INPUT_MALFORMED');
  if (job.waves < waveCountMin) return refuse('J11', 'JOB_TOO_FEW_WAVES');
  if (!knowsAdversary(features, job.adversary)) return refuse('J20', 'JOB_ADVERSARY_UNSUPPORTED');
  // If seats can change, there may be fewer by the time of the draw. In that case K falls back to f.
  if (!epochs && !adversaryFits(signed, rules.seats))
    return refuse('J12', 'JOB_ADVERSARY_TOO_LARGE');
  const message = signedMessage('job', rules.network, jobCodec.encode(job));
  if (!rules.suite.verify(job.submitter, message, signed.signature))
    return refuse('J13', 'JOB_SIGNATURE');
  mark('J14');
  return accept;
}

function fuelInRange({ fuelItem, fuelCombine, fuelFold, fuelRender }: Job): boolean {
  const calls = [fuelItem, fuelCombine, fuelRender];
  const fits = (fuel: bigint, max: bigint): boolean => fuel >= 1n && fuel <= max;
  return calls.every((fuel) => fits(fuel, fuelCallMax)) && fits(fuelFold, fuelFoldMax);
}

function namesBlob(bytes: Uint8Array): boolean {
  return isCid(bytes) && cidCodec(bytes) !== listCodec;
}

function adversaryFits({ job }: SignedJob, seats: number): boolean {
  const count = () => adversarialSeats(seats, assumedAdversary(job.adversary));
  return unlessThrown(ProtocolError, count) !== null;
}

function refuse(line: string, code: string): Verdict {
  mark(line);
  return reject(code);
}

/**
 * Whether the deadline of a job is allowed, given the time of its anchor.
 * @see spec/protocol/job.md J16
 */
export function lifeFits(includeByMs: number, anchorTimeMs: number): boolean {
  mark('J16');
  return includeByMs <= anchorTimeMs + jobLifeMsMax;
}
