/** Fetches a program that a receipt refers to but does not include. */
import type { Cid } from '../../../protocol/merkle/cid.ts';
import { largeProgramBytesMax } from '../../../protocol/params.ts';
import { wholeWithin } from '../../base/async.ts';
import type { Client } from '../http/http.ts';

/** Returns null if the node does not provide the program. The audit then reports what is missing. */
export async function fetchProgram(
  node: Client,
  cid: Cid,
  signal: AbortSignal,
): Promise<Uint8Array | null> {
  try {
    return await wholeWithin(node.getBlob(cid, { signal }), largeProgramBytesMax);
  } catch {
    signal.throwIfAborted();
    return null;
  }
}
