/** What a motion on the limits of a network proposes. */
import { tokensShape } from '../codec/common.ts';
import { bigUint, fixedBytes, type ShapeOf, struct, uint, union } from '../codec/schema.ts';
import { allTableBytesMax, publicKeyBytes } from '../params.ts';

export const limitChangeShape = union({
  /** Raises the maximum total size of all tables to `bytes`. */
  space: struct({ bytes: uint(allTableBytesMax) }),
  /** Creates tokens in an account. */
  issue: struct({ to: fixedBytes(publicKeyBytes), tokens: bigUint(2n ** 64n - 1n, 1n) }),
  /** Sets the minimum fee, in tokens per million units of fuel. */
  fee: struct({ tokens: tokensShape }),
});

/** A change of a network's limits, which a quorum of its owners can pass. */
export type LimitChange = ShapeOf<typeof limitChangeShape>;
