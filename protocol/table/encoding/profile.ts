/** The format of a group's profile, which says how well its calls can be split. */
import { sizedText } from '../../codec/common.ts';
import { bigUint, list, type ShapeOf, struct, uint } from '../../codec/schema.ts';
import { rowKeyBytesMax } from '../row.ts';

export const profileKeyCountMax = 3;
const countShape = uint(2 ** 32);

export const profileShape = struct({
  /** The divided calls of the orders that were started, and the fuel and reads of those that returned. */
  calls: uint(2 ** 32, 1),
  fuel: bigUint(2n ** 40n),
  reads: countShape,
  /** The calls that have failed, or have read what another part had written. A split runs them twice. */
  conflicts: countShape,
  /** The keys that have caused most of those conflicts. */
  keys: list(struct({ key: sizedText(rowKeyBytesMax), count: countShape }), profileKeyCountMax),
});
export type GroupProfile = ShapeOf<typeof profileShape>;
