/** Removes expired nonces from the state. */
import { mark } from '../../assert.ts';
import type { BlockContext } from '../context.ts';
import type { StateCursor } from '../state.ts';
import { behind, catchUp } from '../weight.ts';

export const secondOf = (timeMs: number): number => Math.floor(timeMs / 1_000);

/** More nonces than one block can use, so that the backlog shrinks. */
const forgottenCountMax = 256;
const nonceWeight = 30;

/** Removes a limited number of expired nonces per block. @see spec/protocol/weights.md F23 */
export function forgetNonces(cursor: StateCursor, { parent, runningMs }: BlockContext): void {
  mark('F23');
  let remaining = forgottenCountMax;
  catchUp(behind(cursor, 'nonces'), secondOf(parent.runningMs), secondOf(runningMs), (second) => {
    const count = cursor.noncesIn(second);
    const taken = Math.min(count, remaining);
    if (taken > 0) cursor.forgetNonces(second, taken);
    remaining -= taken;
    cursor.load!.weight += taken * nonceWeight;
    return taken === count;
  });
}
