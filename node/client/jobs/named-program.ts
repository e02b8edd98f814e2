/** Fetches a program that a receipt refers to but does not include. */
import { joinBytes } from '../../../protocol/bytes.ts';
import type { Cid } from '../../../protocol/merkle/cid.ts';
import { largeProgramBytesMax } from '../../../protocol/params.ts';
import type { Client } from '../http/http.ts';

/** Returns null if the node does not provide the program. The audit then reports what is missing. */
export async function fetchProgram(
  node: Client,
  cid: Cid,
  signal: AbortSignal,
): Promise<Uint8Array | null> {
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  try {
    for await (const piece of node.getBlob(cid, { signal })) {
      bytes += piece.length;
      if (bytes > largeProgramBytesMax) return null;
      pieces.push(piece);
    }
  } catch {
    signal.throwIfAborted();
    return null;
  }
  return joinBytes(pieces);
}
