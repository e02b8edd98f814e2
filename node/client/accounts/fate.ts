/**
 * Finds out with proofs what became of a transaction or job.
 *
 * A node can forward a submission and report that it failed. A client therefore signs a replacement only
 * after a proof from this file. Proofs are checked against the genesis that the submission was signed for:
 * a node that makes up a genesis only obtains signatures for its made-up network.
 */

import { tryDecode } from '../../../protocol/codec/codec.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { chargeCodec, stateKeys } from '../../../protocol/ledger/state.ts';
import {
  auditExpiryProof,
  entryUnder,
  type NonceFate,
  type SignedNonce,
} from '../../../protocol/receipt/state/expiry-proof.ts';
import { awakeTimer, poll } from '../../base/async.ts';
import { noteProved } from '../http/any-node.ts';
import { ApiError, nullIfFailed } from '../http/error.ts';
import type { Client } from '../http/http.ts';
import { type Retrier, retryWhileDown } from '../http/retry.ts';

/** How long to wait for the chain to pass a deadline, in milliseconds: twice the lifetime of a job. */
const expiryMsMax = 120_000;
const pauseMs = 500;

export type FateSource = {
  readonly node: Pick<Client, 'expiryProof' | 'stateProof'>;
  readonly genesis: Genesis;
  readonly retrier: Retrier;
};

/** Waits for the deadline of a submission, and returns its fate. Null if the node does not prove it. */
export async function provedFate(
  { node, genesis, retrier }: FateSource,
  signed: SignedNonce,
  waitMs: number = expiryMsMax,
): Promise<NonceFate | null> {
  const { signal } = retrier;
  const timer = awakeTimer(waitMs);
  const ask = async () => (await node.expiryProof?.(signed, { signal })) ?? null;
  const check = (): Promise<Uint8Array | null | undefined> =>
    retryWhileDown(ask, retrier).catch((error: unknown) => {
      const isEarly = error instanceof ApiError && error.code === 'API_EXPIRY_NOT_REACHED';
      return isEarly && !timer.isOver() ? undefined : nullIfFailed(signal)(error);
    });
  const bytes = await poll(check, { intervalMs: pauseMs, signal }).finally(timer.clear);
  return bytes && auditExpiryProof(bytes, genesis, signed);
}

/** Proves that a block ordered a transaction whose actions failed (F29), without waiting for its deadline. */
export async function provedFailure(
  source: FateSource,
  { account, nonce }: SignedNonce,
): Promise<NonceFate | null> {
  const value = await provedValue(source, stateKeys.charge(account, nonce));
  const charge = value && tryDecode(chargeCodec, value);
  return charge?.failure ? { isUsed: true, charge } : null;
}

/** The value that a key had in some final state. Null proves nothing, not even that the key is absent. */
export async function provedValue(
  { node, genesis, retrier }: FateSource,
  key: Uint8Array,
): Promise<Uint8Array | null> {
  const { signal } = retrier;
  const ask = () => node.stateProof(key, { signal });
  const bytes = await retryWhileDown(ask, retrier).catch(nullIfFailed(signal));
  const entry = bytes && entryUnder(genesis, key, bytes);
  if (entry) noteProved(node, entry.final.timeMs);
  return entry?.value ?? null;
}
