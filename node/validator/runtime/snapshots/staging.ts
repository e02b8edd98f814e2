/** Stores the pieces of a snapshot apart from the chain until the snapshot is complete and installed. */
import { concatBytes, utf8 } from '../../../../protocol/bytes.ts';
import { uint64 } from '../../../../protocol/crypto/hash.ts';
import type { PieceRequest } from '../../../../protocol/snapshot/wire.ts';
import type { Store } from '../../../base/interfaces.ts';
import type { PieceSource } from './assemble.ts';
import { invalidSnapshot } from './error.ts';

/** The hash of the block whose snapshot is being downloaded. */
export const targetKey = utf8('target');
/**
 * The manifest, once all of its pieces are stored. The next start installs that snapshot. The key sorts
 * before those of the pieces, so it is deleted first.
 */
export const completeKey = utf8('complete');
/** The height of our final block when the complete snapshot was checked against it. */
export const checkedHeightKey = utf8('complete-above');

export function stageComplete(
  store: Store,
  manifest: Uint8Array,
  checkedHeight: number,
): Promise<void> {
  return store.batch(
    [
      { bucket: 'snapshot', key: completeKey, value: manifest },
      { bucket: 'snapshot', key: checkedHeightKey, value: uint64(checkedHeight) },
    ],
    { durable: true },
  );
}

/** Turns a complete snapshot back into a download that can be resumed. */
export function unstageComplete(store: Store): Promise<void> {
  return store.batch(
    [completeKey, checkedHeightKey].map((key) => ({ bucket: 'snapshot', key, value: null })),
    { durable: true },
  );
}

/** Pieces are stored by content, so a later snapshot reuses those that have not changed. */
function pieceKey(request: PieceRequest): Uint8Array {
  const name = request.kind === 'history' ? uint64(request.height) : request.hash;
  return concatBytes(utf8(`piece/${request.kind}/`), name);
}

export function stagePiece(store: Store, request: PieceRequest, value: Uint8Array): Promise<void> {
  return store.batch([{ bucket: 'snapshot', key: pieceKey(request), value }], { durable: false });
}

export function stageRecord(store: Store, key: Uint8Array, value: Uint8Array): Promise<void> {
  return store.batch([{ bucket: 'snapshot', key, value }], { durable: true });
}

/** Reads stored pieces. A missing piece is fetched from `remote` and stored. */
export function stagedSource(store: Store, remote?: PieceSource): PieceSource {
  return async (request, read) => {
    const stored = await store.get('snapshot', pieceKey(request));
    const known = stored && read(stored);
    if (known !== null) return known;
    if (remote === undefined)
      throw invalidSnapshot(`a piece of its ${request.kind} is missing or damaged`);
    const { bytes, piece } = await remote(request, (received) => {
      const checked = read(received);
      return checked === null ? null : { bytes: received, piece: checked };
    });
    await stagePiece(store, request, bytes);
    return piece;
  };
}

export async function clearStaging(store: Store): Promise<void> {
  for (;;) {
    const page = await store.range('snapshot', { limit: 64 });
    if (page.length === 0) return;
    await store.batch(
      page.map(([key]) => ({ bucket: 'snapshot', key, value: null })),
      { durable: false },
    );
  }
}
