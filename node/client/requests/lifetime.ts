/** Signs a request that expires a given time after the chain's present time. */
import { TableError } from '../../verifier/tables/error.ts';
import { parseRequest } from './parse.ts';
import {
  type RequestScope,
  type RequestSigner,
  requestLifetimeMsMax,
  type SignedRequest,
  signRequest,
} from './request.ts';

/** Long enough for a prompt and a busy back end, and short enough to wait for a proof of expiry. */
const lifetimeMsDefault = 5 * 60_000;

export type SigningBasis = { readonly scope: RequestScope; readonly timeMs: number };
type TimedContent = {
  readonly key: string;
  readonly body: unknown;
  readonly lifetimeMs: number | undefined;
};

/** @param current - Reads the table and the chain's time with a proof. */
export async function signWithLifetime(
  signer: RequestSigner,
  { key, body, lifetimeMs = lifetimeMsDefault }: TimedContent,
  current: () => Promise<SigningBasis>,
): Promise<SignedRequest> {
  if (!Number.isInteger(lifetimeMs) || lifetimeMs < 1 || lifetimeMs > requestLifetimeMsMax)
    throw new TableError('USAGE', `lifetimeMs must be from 1 to ${requestLifetimeMsMax}`);
  const { scope, timeMs } = await current();
  const deadlineMs = timeMs + lifetimeMs;
  // The body may fit into a message while the whole request does not.
  return parseRequest(await signRequest(signer, scope, { key, body, deadlineMs }));
}
