/** Stores the values of a lane's subtasks, for programs whose outputs are kept by the seats. */
import { readFile } from 'node:fs/promises';
import { recent } from '../../../../protocol/lru.ts';
import { valueBytesMax } from '../../../../protocol/params.ts';
import { isWholeValue } from '../../../program/kept-outputs.ts';
import { programOutput } from '../../../program/output.ts';
import type { KeptOutputs } from '../../storage/blobs/kept-outputs.ts';

/** Whether outputs are kept, by program path. A path always refers to the same program. */
const keeping = recent<boolean>(1_024);

/** Takes the values of a lane's subtasks in order; false once there is no room for them. */
export type TakeOutput = (valueHash: Uint8Array, value: Uint8Array) => Promise<boolean>;

/**
 * A lane whose files fit into its own value stores nothing, because the receipt contains them.
 * @returns Null for a program whose outputs are not kept.
 */
export async function laneOutputs(
  programPath: string,
  job: Uint8Array,
  kept: Pick<KeptOutputs, 'put'>,
): Promise<TakeOutput | null> {
  const keeps = keeping.get(programPath) ?? programOutput(await readFile(programPath)) === 'kept';
  keeping.set(programPath, keeps);
  if (!keeps) return null;
  const held: (readonly [valueHash: Uint8Array, value: Uint8Array])[] = [];
  let bytes = 0;
  return async (valueHash, value) => {
    if (value.length === 0) return true;
    held.push([valueHash, value]);
    bytes += isWholeValue(value) ? value.length : Infinity;
    if (bytes <= valueBytesMax) return true;
    for (const one of held.splice(0)) if (!(await kept.put(job, ...one))) return false;
    return true;
  };
}
