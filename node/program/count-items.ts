/** Asks a program without input how many items it generates. */
import { itemCountMax } from '../../protocol/params.ts';
import { ClientError } from './error.ts';
import type { SandboxedProgram } from './program.ts';

/** Default fuel limit for measuring an item. Combines and rendering use a job's minimum limit. */
export const measureFuel = 2n ** 33n;

type CountedProgram = Pick<SandboxedProgram, 'programPath' | 'parameters' | 'signal'> & {
  readonly executor: Pick<SandboxedProgram['executor'], 'count'>;
};

/**
 * The number of items that a program generates from its parameters.
 * @throws ClientError COUNT_FAILED, COUNT_OUT_OF_RANGE
 */
export async function countItems(
  { executor, programPath, parameters, signal }: CountedProgram,
  fuel = measureFuel,
): Promise<number> {
  const counted = await executor.count(programPath, parameters, signal, fuel);
  if (counted.kind !== 'ok')
    throw new ClientError({
      code: 'COUNT_FAILED',
      reason: counted.reason,
      given: parameters.length > 0,
    });
  const { buffer, byteOffset } = counted.value;
  const items = new DataView(buffer, byteOffset, 8).getBigUint64(0);
  if (items < 1n || items > BigInt(itemCountMax))
    throw new ClientError({
      code: 'COUNT_OUT_OF_RANGE',
      // Shows a negative count as negative, not as a number above 2^63.
      items: String(BigInt.asIntN(64, items)),
      itemsMax: itemCountMax,
    });
  return Number(items);
}
