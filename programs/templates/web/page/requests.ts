/**
 * Sends signed calls through the relay. A request runs at most once, however often it is submitted. So each
 * one is saved until its outcome is verified, and the next page finishes what a closed page has left.
 * A page holds the lock with a request's name for as long as it works on that request.
 */
import type { RequestOutcome, SignedRequest } from 'anwansi/client';
import * as notices from './notices.tsx';
import { signer } from './signer.ts';
import { table } from './table.ts';

/** A request that has not run within this time never will. */
const lifetimeMs = 60_000;
const attemptMs = 5_000;
const pauseMs = 1_000;
const namePrefix = `request/${table.$address}/`;

/** What your users read if the table refuses a call. */
const refusalTexts: Record<string, string> = {
  'not-enough-money': 'You do not have enough money.',
  'no-row': 'The account does not exist.',
  'row-exists': 'You already have an account.',
};

type SignedOperation<Input, Reply> = {
  sign(
    input: Input,
    options: { signer: typeof signer; lifetimeMs: number },
  ): Promise<SignedRequest>;
  outcome(request: SignedRequest, options: { timeoutMs: number }): Promise<RequestOutcome<Reply>>;
};

/** It has no `request` until it is signed. */
type Saved = { label: string; request?: SignedRequest };

const savedNames = () => Object.keys(localStorage).filter((name) => name.startsWith(namePrefix));
const load = (name: string): Saved | null => JSON.parse(localStorage.getItem(name) ?? 'null');
const save = (name: string, saved: Saved) => localStorage.setItem(name, JSON.stringify(saved));

const failed = (label: string, reason = 'Please try again.') =>
  new Error(`${label} did not go through. ${reason}`);
const unknown = (label: string) =>
  new Error(`${label} may have gone through. Check your account before you try again.`);

async function post(request: SignedRequest): Promise<boolean> {
  const body = JSON.stringify(request);
  const options = { method: 'POST', body, signal: AbortSignal.timeout(attemptMs) };
  return (await fetch('/relay', options).catch(() => null))?.ok === true;
}

/** Submits a saved request, and waits for a proof of its outcome for as long as the page is open. */
async function settle<Reply>(operation: SignedOperation<never, Reply>, { label, request }: Saved) {
  if (request === undefined) throw failed(label, 'The page was closed before it was sent.');
  let isPosted = false;
  for (; ; await new Promise((resolve) => setTimeout(resolve, pauseMs))) {
    if (!isPosted) isPosted = await post(request);
    // Neither the relay nor the node is believed, so their errors decide nothing.
    const outcome = await operation.outcome(request, { timeoutMs: attemptMs }).catch(() => null);
    if (outcome === null) continue;
    if (outcome.status === 'done') return outcome.reply;
    if (outcome.status !== 'unknown')
      throw failed(label, refusalTexts[outcome.reason.split(':')[0]!]);
    if (!['timeout', 'no-table'].includes(outcome.cause)) throw unknown(label);
  }
}

/**
 * Calls a signed operation, such as `table.pay`, after all earlier requests have ended.
 * @param label - Names the request in the messages of errors, which are for your users: "Your tip of €1.00".
 */
export function send<Input, Reply>(
  operation: SignedOperation<Input, Reply>,
  input: NoInfer<Input>,
  label: string,
): Promise<Reply> {
  notices.clear();
  const isRepeat = savedNames().some((name) => load(name)?.request && load(name)?.label === label);
  const earlier = Promise.all(savedNames().map(resume));
  if (isRepeat)
    return Promise.reject(new Error(`${label} was already on its way, so it was not sent again.`));
  const name = namePrefix + crypto.randomUUID();
  // Signing asks the node for the time, and the user may reload before it answers.
  save(name, { label });
  return navigator.locks.request(name, async () => {
    try {
      await earlier;
      const request = await operation.sign(input, { signer, lifetimeMs }).catch((error) => {
        console.error(error);
        throw failed(label, 'The service cannot be reached. Please try again later.');
      });
      save(name, { label, request });
      return await settle(operation, { label, request });
    } finally {
      localStorage.removeItem(name);
    }
  });
}

/** Waits until a request has ended. If its page is closed first, this page takes over. */
function resume(name: string): Promise<void> {
  return navigator.locks.request(name, async () => {
    const saved = load(name);
    if (saved === null) return;
    notices.show(name, `${saved.label} is on its way…`);
    try {
      const operation = saved.request && Reflect.get(table, saved.request.key);
      // A deployment may have removed the operation.
      if (saved.request && operation?.outcome === undefined) throw unknown(saved.label);
      await settle(operation, saved);
      notices.show(name, `${saved.label} went through.`);
    } catch (error) {
      notices.show(name, (error as Error).message);
    }
    localStorage.removeItem(name);
  });
}

for (const name of savedNames()) void resume(name);
