/** Repairs the class in which every layer of libp2p buffers data, so that tiny pieces cannot freeze it. */
import { patch } from './patches.ts';

/** Below this many pieces, the library's own method is fast. */
const pieceCountMin = 1_024;

type PieceList = { readonly bufs: Uint8Array[]; length: number };
type ListMethods = { consume: (this: PieceList, bytes: number) => void };

const repaired = new WeakSet<ListMethods>();

/**
 * `Uint8ArrayList` drops consumed pieces one at a time, and moves all the others for each. That takes
 * 20 s for a message that has arrived in 100,000 pieces. Here they are dropped together.
 * @param list - Any instance of the class, which libp2p does not export.
 */
export function repairByteLists(list: object): void {
  const methods = Object.getPrototypeOf(list) as ListMethods;
  if (repaired.has(methods)) return;
  repaired.add(methods);
  // Each list calls it with its own `this`, so the bound function is of no use.
  const { consume } = methods;
  function consumeTogether(this: PieceList, bytes: number): void {
    consume.call(this, this.bufs.length < pieceCountMin ? bytes : bytes - dropPieces(this, bytes));
  }
  patch(methods, 'consume', () => consumeTogether);
}

/** Drops the pieces that lie within the first `bytesMax` bytes, and returns their size. */
function dropPieces(list: PieceList, bytesMax: number): number {
  let count = 0;
  let bytes = 0;
  for (const { length } of list.bufs) {
    if (bytes + length > bytesMax) break;
    count += 1;
    bytes += length;
  }
  list.bufs.splice(0, count);
  list.length -= bytes;
  return bytes;
}
