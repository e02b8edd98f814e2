/** The index of the jobs that the ledger has ordered for tables, from the blocks that this node applied. */
import { concatBytes } from '../../../../protocol/bytes.ts';
import { codec } from '../../../../protocol/codec/codec.ts';
import { addressShape } from '../../../../protocol/codec/common.ts';
import { type ShapeOf, struct, uint } from '../../../../protocol/codec/schema.ts';
import { uint64 } from '../../../../protocol/crypto/hash.ts';
import type { ChainState } from '../../../../protocol/ledger/chain.ts';
import type { LedgerEvent } from '../../../../protocol/ledger/events.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { tableStore } from '../../../../protocol/ledger/tables/store.ts';
import { taskBytesMax, taskKeys } from '../../../../protocol/ledger/tasks/store.ts';
import { mapGet } from '../../../../protocol/merkle/map.ts';
import { proveKey } from '../../../../protocol/merkle/proof.ts';
import { digestBytes, timeMsMax } from '../../../../protocol/params.ts';
import { taskProofShape } from '../../../../protocol/receipt/job/lane-proof.ts';
import { countShape } from '../../../../protocol/table/encoding/rounds.ts';
import { featuresOf } from '../../../../protocol/versions.ts';
import { transitionJobCountMax } from '../../../api-schema/lane-views.ts';
import type { Store, StoreChange } from '../../../base/interfaces.ts';
import { keyAfterPrefix, pages, readUint64 } from './records.ts';

const tableJobShape = struct({
  table: addressShape,
  /** The version that the transition makes if it succeeds, or that the job scans. */
  version: countShape,
  orderedMs: uint(timeMsMax),
  /** The task leaves the state when its job ends, so it is proved when the job is ordered. */
  proved: taskProofShape,
});
export type TableJob = ShapeOf<typeof tableJobShape>;
const tableJobCodec = codec('table job', taskBytesMax + 16_384, tableJobShape);

const jobKey = (id: Uint8Array): Uint8Array => concatBytes(Uint8Array.of(0), id);
const tableKey = (table: Uint8Array): Uint8Array => concatBytes(Uint8Array.of(1), table);
/** Holds the height of the block that ordered the job. */
const listKey = ({ table, orderedMs }: TableJob, id: Uint8Array): Uint8Array =>
  concatBytes(tableKey(table), uint64(orderedMs), id);

/** A scan runs beside the transitions, so it is not in their list. */
const scanKey = (
  table: Uint8Array,
  version: number,
  id: Uint8Array = new Uint8Array(0),
): Uint8Array => concatBytes(Uint8Array.of(3), table, uint64(version), id);

/** Lists the jobs of groups and scans by time, so that pruning reads only what it deletes. */
const groupKey = (orderedMs: number, id: Uint8Array = new Uint8Array(0)): Uint8Array =>
  concatBytes(Uint8Array.of(2), uint64(orderedMs), id);

/** The rows for one final block. */
export function tableJobChanges(
  { header, map }: ChainState,
  events: readonly LedgerEvent[],
): readonly StoreChange[] {
  return events.flatMap((event): StoreChange[] => {
    if (event.kind !== 'batch-job' && event.kind !== 'group-job' && event.kind !== 'scan-job')
      return [];
    const { table, job: id } = event;
    const key = taskKeys.task(id);
    const task = mapGet(map, key);
    // The ledger drops a task at once if ordering it has hit a bug.
    if (task === null) return [];
    const isScan = event.kind === 'scan-job';
    const job = {
      table,
      version: isScan
        ? event.version
        : tableStore(new StateCursor(map)).head(table).get()!.version + 1,
      orderedMs: header.timeMs,
      proved: { task, proof: proveKey(map, key) },
    };
    const listed = isScan ? scanKey(table, job.version, id) : listKey(job, id);
    const rows: StoreChange[] = [
      { bucket: 'tableJob', key: jobKey(id), value: tableJobCodec.encode(job) },
      { bucket: 'tableJob', key: listed, value: uint64(header.height) },
    ];
    // Networks of released rules keep the lanes of groups as long as their blocks.
    if (event.kind !== 'batch-job' && featuresOf(header.version ?? 1).certificateLanes)
      rows.push({ bucket: 'tableJob', key: groupKey(job.orderedMs, id), value: new Uint8Array(0) });
    return rows;
  });
}

export async function readTableJob(store: Store, id: Uint8Array): Promise<TableJob | null> {
  const bytes = await store.get('tableJob', jobKey(id));
  return bytes && tableJobCodec.decode(bytes);
}

/** From the time at which a transition began, up to the block that ended it; or else the scan of a version. */
export type TransitionSpan =
  | { readonly sinceMs: number; readonly beforeHeight: number }
  | { readonly scanned: number };

/** A table runs one transition at a time, so these are the jobs of one transition, in order. */
export async function listTableJobs(
  store: Store,
  table: Uint8Array,
  span: TransitionSpan,
): Promise<readonly Uint8Array[]> {
  const isScan = 'scanned' in span;
  const prefix = isScan ? scanKey(table, span.scanned) : tableKey(table);
  const rows = await store.range('tableJob', {
    from: isScan ? prefix : concatBytes(prefix, uint64(span.sinceMs)),
    to: keyAfterPrefix(prefix),
    limit: transitionJobCountMax,
  });
  return rows
    .filter(([, height]) => isScan || readUint64(height) < span.beforeHeight)
    .map(([key]) => key.slice(-digestBytes));
}

/** The keys to delete together with a job. */
export async function tableJobKeys(store: Store, id: Uint8Array): Promise<readonly Uint8Array[]> {
  const job = await readTableJob(store, id);
  if (job === null) return [];
  const { table, version, orderedMs } = job;
  return [jobKey(id), listKey(job, id), scanKey(table, version, id), groupKey(orderedMs, id)];
}

/** The jobs of groups and scans that were ordered before a time, under rules that let a node forget them. */
export async function* groupJobsBefore(store: Store, timeMs: number): AsyncGenerator<Uint8Array> {
  for await (const page of pages(store, 'tableJob', groupKey(0), groupKey(Math.max(0, timeMs))))
    for (const [key] of page) yield key.slice(-digestBytes);
}
