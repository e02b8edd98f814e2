/** Chooses the fee that a job offers, up to the submitter's maximum. */

import { jobLifeMsMax } from '../../../protocol/params.ts';
import { defaultFeeFactor } from '../../base/defaults.ts';
import { ClientError } from '../../program/error.ts';
import type { Anchor, Gateway } from './gateway.ts';

export function feeMaxOf(
  { fee, feeMax }: { readonly fee: bigint; readonly feeMax?: bigint | undefined },
  { genesis }: Gateway,
): bigint {
  const defaultMax = defaultFeeFactor * (genesis.leastFee ?? 0n);
  return feeMax ?? (defaultMax > fee ? defaultMax : fee);
}

/**
 * The fields that depend on the latest block. The fee is the higher of the requested fee and the
 * network's minimum.
 * @throws ClientError FEE_TOO_HIGH
 */
export function anchored(
  { height, hash, timeMs, leastFee }: Anchor,
  { fee: requested, feeMax }: { readonly fee: bigint; readonly feeMax: bigint },
) {
  const fee = requested > leastFee ? requested : leastFee;
  if (fee > feeMax)
    throw new ClientError({ code: 'FEE_TOO_HIGH', fee: `${fee}`, feeMax: `${feeMax}` });
  return { anchorHeight: height, anchorHash: hash, includeByMs: timeMs + jobLifeMsMax, fee };
}

export function feeNotes(fee: bigint, requested: bigint): readonly string[] {
  if (fee === requested) return [];
  return [
    `the network now charges ${fee} tokens per million units of fuel instead of ${requested}`,
  ];
}
