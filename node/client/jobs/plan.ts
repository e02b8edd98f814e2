/** The two arguments of the pipeline: the plan of a job, and the session in which it runs. */
import type { CryptoSuite } from '../../../protocol/crypto/suite.ts';
import { isAsStrong } from '../../../protocol/job/job.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import type { Client } from '../http/http.ts';
import type { EngineContext, JobWork } from './engine.ts';
import type { JobOptions, Submitter } from './prepare.ts';

/** The files of an incremental run: the earlier receipts, and where the new bundle is written. */
export type SinceFiles = { readonly earlier: string; readonly next: string };

/** An engine's work, with the submitter's settings. */
export type JobPlan = JobOptions &
  JobWork & {
    readonly since?: SinceFiles | undefined;
    /** Upload the items of a data set, even if the seats could read them from its store. */
    readonly upload?: boolean | undefined;
    /** Return as soon as the job is submitted. */
    readonly detach?: boolean | undefined;
    /** For the generators, which fetch no output files and do not explain rejected parameters. */
    readonly isLenient?: boolean;
  };

/** Raises the adversary and the loss of a job to those of the tables that it reads. */
export function withTableTerms<
  Plan extends Pick<JobPlan, 'adversary' | 'lossExponent' | 'tier' | 'tableTerms'>,
>(plan: Plan, { emit }: Pick<EngineContext, 'emit'>): Plan {
  const { tableTerms: least, tier } = plan;
  if (least === undefined) return plan;
  const adversary = isAsStrong(plan.adversary, least.adversary) ? plan.adversary : least.adversary;
  const lossExponent = Math.max(plan.lossExponent, least.lossExponent);
  if (adversary === plan.adversary && lossExponent === plan.lossExponent && tier !== 'none')
    return plan;
  const text = `the job runs with the adversary ${adversary} and the loss 1e-${lossExponent}, so that it is as well protected as the tables that it reads`;
  emit({ kind: 'note', text });
  return { ...plan, adversary, lossExponent, tier: 'exact' };
}

/** What a receipt is audited with. */
export type Auditor = { readonly trust: Trust; readonly suite: CryptoSuite };

export type JobSession = Submitter &
  Auditor &
  Omit<EngineContext, 'openTable'> & { readonly node: Client };
