/** Queues and retries jobs and transactions while a node is overloaded. */
import { type AwakeTimer, awakeTimer, retry, semaphore } from '../../base/async.ts';
import { type ApiError, askedPauseMsMax, isOverload } from './error.ts';
import { awayMsMax } from './retry.ts';
import type { Repeating } from './transport.ts';

/** Maximum submissions in flight. A refused one keeps its slot, so a long queue causes few refusals. */
const submittingCountMax = 16;
/** Bounds on the retry delay that a node asks for, in milliseconds. */
const pauseMs = { min: 10, default: 1_000, max: askedPauseMsMax } as const;

/** Asks the node to refuse at once, instead of holding the request. */
export const refusalPreferred = { prefer: 'wait=0' } as const;

export type Submitting = Repeating & {
  /** Called for each refusal due to overload. If it returns true, the refusal is thrown. */
  readonly givesUp?: (refusal: ApiError) => Promise<boolean>;
  /** Submits immediately, bypassing the queue, and throws any refusal. */
  readonly once?: boolean;
};

/**
 * Repeats a submission until the node has room for it.
 * @throws any other error of the submission; the refusal, if the node accepts nothing for five minutes
 */
export type SubmissionQueue = <T>(submit: () => Promise<T>, options?: Submitting) => Promise<T>;

/** Submissions are served in arrival order. */
export function submissionQueue(): SubmissionQueue {
  const slots = semaphore(submittingCountMax);
  let stalled: AwakeTimer | null = null;
  const reset = (): void => {
    stalled?.clear();
    stalled = null;
  };
  return async (submit, { signal, givesUp, once = false } = {}) => {
    if (once) return submit();
    const delayMs = async (error: unknown): Promise<number | null> => {
      if (!isOverload(error) || (await givesUp?.(error))) return null;
      stalled ??= awakeTimer(awayMsMax);
      if (stalled.isOver()) return null;
      const asked = error.detail.retryAfterMs ?? pauseMs.default;
      return Math.min(Math.max(asked, pauseMs.min), pauseMs.max) * (1 + Math.random() / 2);
    };
    const release = await slots.take(signal);
    try {
      const answer = await retry(submit, { delayMs, signal });
      reset();
      return answer;
    } finally {
      release();
      if (slots.count() === 0) reset();
    }
  };
}
