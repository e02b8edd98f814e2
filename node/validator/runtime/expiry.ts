/** Keeps recent final states in memory, and issues expiry proofs from them. */
import { secondOf } from '../../../protocol/ledger/accounts/nonces.ts';
import type { ChainState } from '../../../protocol/ledger/chain.ts';
import { isClosed } from '../../../protocol/ledger/epochs/epoch-change.ts';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import { historyProofs } from '../../../protocol/receipt/inclusion.ts';
import {
  decides,
  issueExpiryProof,
  type SecondEnd,
  type SignedNonce,
} from '../../../protocol/receipt/state/expiry-proof.ts';
import { readHistory } from '../storage/chain/history.ts';
import { type StateProofDeps, stateProofOf } from './receipts.ts';

/**
 * One state per second of chain time is kept, for twice the longest pause of a client at an overloaded
 * node. The states share all entries that did not change between them.
 */
export const secondEndCountMin = 90;
/**
 * A chain that catches up after an outage can pass that many seconds between two requests of a client. So a
 * state also stays for this many milliseconds of the node's clock.
 */
export const secondEndKeptMs = 10_000;
/** Limits the memory of a node that replays blocks much faster than a network makes them. */
export const secondEndCountMax = 2_048;

export type KeptSecondEnd = SecondEnd & { readonly keptAtMs: number };

/** A proof, or why the node has none. */
export type ExpiryAnswer = Uint8Array | 'not-reached' | 'not-kept';

/**
 * @param chains - The previous final chain, followed by the chain after each newly final block.
 * @param nowMs - The time of a monotonic clock.
 */
export function keepSecondEnds(
  ends: KeptSecondEnd[],
  chains: readonly ChainState[],
  nowMs: number,
): void {
  for (const [at, { header: next }] of chains.slice(1).entries()) {
    const { header: last, map } = chains[at]!;
    if (secondOf(last.timeMs) < secondOf(next.timeMs))
      ends.push({ last, map, next, keptAtMs: nowMs });
  }
  const newCount = ends.filter(({ keptAtMs }) => nowMs - keptAtMs < secondEndKeptMs).length;
  const keptCount = Math.min(Math.max(newCount, secondEndCountMin), secondEndCountMax);
  ends.splice(0, ends.length - keptCount);
}

export async function expiryProofOf(
  signed: SignedNonce,
  ends: readonly SecondEnd[],
  deps: StateProofDeps,
): Promise<ExpiryAnswer> {
  const { height, timeMs } = deps.chain.header;
  if (secondOf(timeMs) <= secondOf(signed.latestMs) || isClosed(deps.chain)) return 'not-reached';
  const end = ends.find((one) => decides(one, signed.latestMs));
  if (end === undefined) return 'not-kept';
  const below = end.next.height < height ? [end.next.height] : [];
  const proofs = historyProofs(await readHistory(deps.store, height, below), height, below);
  return issueExpiryProof(signed, end, {
    anchor: await stateProofOf(stateKeys.epoch(), deps),
    nextProof: proofs?.get(end.next.height) ?? [],
  });
}
