/** Keeps the programs and the queued batches of tables in the blob store. */
import { type Hex, hex } from '../../../protocol/bytes.ts';
import type { KeptPrograms } from '../runtime/machines/programs.ts';
import type { Blobs } from '../storage/blobs/blobs.ts';
import type { TableIndex } from './catalog.ts';

/** Returns a function that updates the pins on a table's program and on its queued batches. */
export function inputPinner(
  { blobs, programs }: { readonly blobs: Blobs; readonly programs: KeptPrograms },
  index: TableIndex,
): (table: Uint8Array) => void {
  /** For each table: its program, and the blobs that its run and its queue refer to. */
  const inputs = new Map<Hex, { program: Uint8Array | null; pinned: readonly Uint8Array[] }>();
  return (table) => {
    const store = index.store();
    const head = store.head(table).existing();
    const run = store.run(table).get();
    const batches = [...(run ? [run] : []), ...(store.queue(table).get() ?? [])];
    const pinned = [run?.program, ...batches.map(({ batch }) => batch?.cid)].flatMap(
      (cid) => cid ?? [],
    );
    const program = head.isDeleted ? null : head.program;
    const before = inputs.get(hex(table));
    for (const cid of pinned) blobs.claim(cid);
    programs.replace(before?.program ?? null, program);
    for (const cid of before?.pinned ?? []) blobs.release(cid);
    if (program === null && pinned.length === 0) inputs.delete(hex(table));
    else inputs.set(hex(table), { program, pinned });
  };
}
