/**
 * Sends signed calls through the relay. A request runs at most once, however often it is submitted. So each
 * one is saved until its outcome is verified, and nothing new is signed in the meantime.
 */
import { RefusalError, type RequestOutcome, type SignedRequest } from 'anwansi/client';
import { signer } from './signer.ts';
import { table } from './table.ts';

/** A request that has not run within this time never will. */
const lifetimeMs = 60_000;
const attemptMs = 5_000;
const pauseMs = 1_000;
const storageKey = `request/${table.$address}`;

type SignedOperation<Input, Reply> = {
  sign(
    input: Input,
    options: { signer: typeof signer; lifetimeMs: number },
  ): Promise<SignedRequest>;
  outcome(request: SignedRequest, options: { timeoutMs: number }): Promise<RequestOutcome<Reply>>;
};

async function post(body: string): Promise<boolean> {
  const options = { method: 'POST', body, signal: AbortSignal.timeout(attemptMs) };
  return (await fetch('/relay', options).catch(() => null))?.ok === true;
}

/** Submits a saved request, and waits for a proof of its outcome for as long as the page is open. */
async function settle<Reply>(operation: SignedOperation<never, Reply>, saved: string) {
  const request: SignedRequest = JSON.parse(saved);
  let isPosted = false;
  for (; ; await new Promise((resolve) => setTimeout(resolve, pauseMs))) {
    if (!isPosted) isPosted = await post(saved);
    // Neither the relay nor the node is believed, so their errors decide nothing.
    const outcome = await operation.outcome(request, { timeoutMs: attemptMs }).catch(() => null);
    if (outcome === null) continue;
    if (outcome.status === 'unknown' && ['timeout', 'no-table'].includes(outcome.cause)) continue;
    if (localStorage.getItem(storageKey) === saved) localStorage.removeItem(storageKey);
    return replyOf(request, outcome);
  }
}

function replyOf<Reply>({ key }: SignedRequest, outcome: RequestOutcome<Reply>): Reply {
  switch (outcome.status) {
    case 'done':
      return outcome.reply;
    case 'refused': {
      const [refusal = '', ...reason] = outcome.reason.split(': ');
      throw new RefusalError(key, { refusal, reason: reason.join(': ') });
    }
    case 'unknown':
      throw new Error('The outcome is no longer known. Check your data before you try again.');
    default:
      throw new Error(`The request had no effect: ${outcome.reason}.`);
  }
}

/** Calls a signed operation, such as `table.pay`. It rejects with a `RefusalError` if the table refuses. */
export async function send<Input, Reply>(
  operation: SignedOperation<Input, Reply>,
  input: NoInfer<Input>,
): Promise<Reply> {
  // All tabs share the saved request.
  const saved = await navigator.locks.request(storageKey, async () => {
    if (localStorage.getItem(storageKey) !== null)
      throw new Error('An earlier request has no outcome yet. Wait, or reload to check it.');
    const text = JSON.stringify(await operation.sign(input, { signer, lifetimeMs }));
    localStorage.setItem(storageKey, text);
    return text;
  });
  return settle(operation, saved);
}

async function resume(saved: string): Promise<unknown> {
  const operation = Reflect.get(table, JSON.parse(saved).key);
  if (operation?.outcome !== undefined) return settle(operation, saved);
  localStorage.removeItem(storageKey);
  throw new Error('The application has changed. Check your data before you try again.');
}

const savedEarlier = localStorage.getItem(storageKey);

/** The outcome of a request that was unfinished when this page was loaded, if there was one. */
export const earlierRequest: Promise<unknown> | null =
  savedEarlier === null ? null : resume(savedEarlier);
