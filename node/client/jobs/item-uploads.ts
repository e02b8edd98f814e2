/** Uploads items as they are produced, a few at a time, and batches the small ones. */
import type { Cid } from '../../../protocol/merkle/cid.ts';
import { smallBlobBytesMax } from '../../../protocol/params.ts';
import { blobSetCountMax } from '../../api-schema/blob-set.ts';
import { boundedWork } from '../../base/async.ts';
import type { Gateway } from './gateway.ts';

/** Bytes of small items that are uploaded together. */
const heldBytesMax = 1024 * 1024;

export type ItemUploads = {
  /** Resolves when there is room for the next item. @throws the first failure */
  readonly add: (bytes: Uint8Array, stored?: (cid: Cid) => void) => Promise<void>;
  /** Resolves when all added items are stored. @throws the first failure */
  readonly finish: () => Promise<void>;
  /** Waits only for the uploads in flight, and never rejects. */
  readonly settled: () => Promise<void>;
};

export function itemUploads(gateway: Gateway, signal: AbortSignal): ItemUploads {
  type Upload = Parameters<ItemUploads['add']>;
  const work = boundedWork(gateway.putsAtOnce, signal);
  let held: Upload[] = [];
  let heldBytes = 0;
  const send = (some: readonly Upload[]): Promise<void> =>
    work.add(async (stop) => {
      const items = some.map(([bytes]) => bytes);
      const cids =
        items.length > 1
          ? await gateway.putBlobs(items, stop)
          : [await gateway.putBlob(items[0]!, stop)];
      for (const [at, [, stored]] of some.entries()) stored?.(cids[at]!);
    });
  const sendHeld = async (): Promise<void> => {
    const some = held;
    [held, heldBytes] = [[], 0];
    if (some.length > 0) await send(some);
  };
  return {
    add: async (...upload) => {
      const [{ length }] = upload;
      if (length > smallBlobBytesMax) return send([upload]);
      heldBytes += length;
      if (held.push(upload) === blobSetCountMax || heldBytes >= heldBytesMax) await sendHeld();
    },
    finish: () => sendHeld().finally(work.finish),
    settled: () => work.finish().catch(() => undefined),
  };
}
