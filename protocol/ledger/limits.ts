/** The limits of a network that its owners can change from rules 7: those of the genesis, until a motion passes. */
import { limitChangeShape } from '../account/limit-change.ts';
import { utf8 } from '../bytes.ts';
import { codec } from '../codec/codec.ts';
import { tokensShape } from '../codec/common.ts';
import { nullable, type ShapeOf, struct, uint } from '../codec/schema.ts';
import { allTableBytesMax, motionNumberMax } from '../params.ts';
import type { LedgerRules } from './chain.ts';
import { defaultTableBytes } from './genesis.ts';
import type { StateCursor, StatePlace } from './state.ts';

const limitsShape = struct({
  /** The maximum total size of all tables. */
  tableBytes: uint(allTableBytesMax),
  /** The minimum fee while no jobs are open. */
  leastFee: tokensShape,
  /** The tokens that all motions together have issued. */
  issued: tokensShape,
  /** How many motions have passed, which is also the number of the last one. */
  passed: uint(motionNumberMax),
  last: nullable(limitChangeShape),
});
export type NetworkLimits = ShapeOf<typeof limitsShape>;

const limitsCodec = codec('limits', 128, limitsShape);

/** Absent until the first motion passes. */
export function storedLimits(cursor: StateCursor): StatePlace<NetworkLimits> {
  return cursor.place(limitsCodec, utf8('limits'));
}

export function limitsOf(
  cursor: StateCursor,
  { genesis, features }: Pick<LedgerRules, 'genesis' | 'features'>,
): NetworkLimits {
  const { tableBytes = defaultTableBytes, leastFee = 0n } = genesis;
  const stored = features.limitMotions ? storedLimits(cursor).get() : null;
  return stored ?? { tableBytes, leastFee, issued: 0n, passed: 0, last: null };
}
