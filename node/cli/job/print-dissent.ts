/** Prints the assumptions behind a job's error bound, and how often seats have dissented. */
import { assumedAdversary, type Job } from '../../../protocol/job/job.ts';
import { type Cid, formatCid } from '../../../protocol/merkle/cid.ts';
import type { Assurance } from '../../../protocol/receipt/job/assurance.ts';
import { type DissentRate, rateText } from '../../api-schema/dissent-view.ts';
import type { Client } from '../../client/http/http.ts';
import type { Context } from '../frame/command.ts';
import { formatAdversary } from '../frame/options.ts';

/** A short timeout, so that the result is not delayed by a statistic that it does not depend on. */
const answerMsMax = 2_000;

export type JobDissent = { readonly program: DissentRate; readonly all: DissentRate };

/**
 * Prints and returns the dissent rates, which can add a warning but never change the verdict. Returns
 * null if the node does not provide them in time.
 */
export async function tellDissent(
  node: Pick<Client, 'dissent'>,
  job: Pick<Job, 'program' | 'lossExponent' | 'adversary'>,
  assurance: Pick<Assurance, 'seats' | 'adversarial' | 'perLane' | 'skippedViews'>,
  { output, signal }: Pick<Context, 'output' | 'signal'>,
): Promise<JobDissent | null> {
  const { seats, adversarial, perLane, skippedViews } = assurance;
  const share =
    job.adversary === 'max'
      ? ''
      : ` --adversary ${formatAdversary(assumedAdversary(job.adversary))}`;
  const quote = `anwansi quote --seats ${seats} --loss 1e-${job.lossExponent}${share}`;
  const skipped = skippedViews === 0 ? '' : ' (for a draw without skipped views)';
  output.detail(
    `the bound assumes at most ${adversarial} of ${seats} seats are dishonest, with ${perLane} seats per lane; ` +
      `recompute it${skipped}: ${quote}`,
  );
  const view = await node
    .dissent({
      program: formatCid(job.program as Cid),
      signal: AbortSignal.any([signal, AbortSignal.timeout(answerMsMax)]),
    })
    .catch(() => null);
  if (view?.programs[0] === undefined) return null;
  const [{ all }, { program: _, ...program }] = [view, view.programs[0]];
  output.detail(
    `disagreement reported by this node (not verified, and not part of the bound): ${rateText(program)} for this program` +
      (all.answers === program.answers ? '' : `, ${rateText(all)} for all programs`),
  );
  if (Math.max(program.low, all.low) > adversarial / seats)
    output.warn(
      `validators disagree more often than ${adversarial} dishonest ones out of ${seats} could explain. Either more are faulty ` +
        'than assumed, or a program depends on the order of its input. See `anwansi node status`',
    );
  return { program, all };
}
