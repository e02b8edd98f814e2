/** The part of a table's status that shows its running and waiting batches and orders. */
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { laneSubtasks } from '../../../protocol/job/split.ts';
import { machineStore } from '../../../protocol/ledger/machines/store.ts';
import type { StateCursor } from '../../../protocol/ledger/state.ts';
import { queuedOrders } from '../../../protocol/ledger/tables/order-queue.ts';
import {
  isGroup,
  type OrderName,
  orderStore,
  waitingOrder,
} from '../../../protocol/ledger/tables/order-store.ts';
import { type TableRun, tableStore } from '../../../protocol/ledger/tables/store.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { type RoundProgress, requestView, type TableView } from '../../api-schema/table-views.ts';
import { observeRunningLanes } from '../runtime/stats/lane-kinds.ts';
import type { NodeTables } from '../tables/node-tables.ts';

/** Further waiting orders are only counted, because clients poll the status. */
const listedOrderCountMax = 16;

export function workView(
  cursor: StateCursor,
  table: Uint8Array,
  ownParts: NodeTables['ownParts'],
): Pick<TableView, 'run' | 'queue' | 'waitingOrders'> {
  const store = tableStore(cursor);
  const orders = orderStore(cursor, table);
  const orderView = (name: OrderName): TableView['queue'][number] => {
    const { lines, ...order } = waitingOrder(orders, name);
    const batch = { cid: blobCid(lines), bytes: lines.length };
    return requestView({ ...order, batch, each: null, isEdit: false });
  };
  const running = orders.group().get()?.orders ?? [];
  const byTag = Map.groupBy(running, ({ tag }) => tag);
  const waiting = queuedOrders(orders).filter(
    ({ writer, tag }) => !byTag.get(tag)?.some((name) => sameBytes(name.writer, writer)),
  );
  const run = store.run(table).get();
  return {
    run: run && {
      ...(running.length === 1 ? orderView(running[0]!) : requestView(run)),
      ...stageView(cursor, run, ownParts),
      ...(isGroup(run) && { round: 1, orders: running.length }),
    },
    queue: [
      ...(store.queue(table).get() ?? []).map(requestView),
      ...waiting.slice(0, listedOrderCountMax).map((name) => ({ ...orderView(name), order: true })),
    ],
    waitingOrders: waiting.length || undefined,
  };
}

function stageView(
  cursor: StateCursor,
  run: TableRun,
  ownParts: NodeTables['ownParts'],
): Omit<NonNullable<TableView['run']>, keyof TableView['queue'][number]> {
  const { stage, round, messages, refused } = run;
  const tally = { round, messages, refused };
  if (stage.kind === 'storing')
    return { ...tally, stage: 'storing', job: null, parts: null, stored: stage.stored.length };
  const job = hex(stage.job);
  if (isGroup(run)) return { ...tally, stage: 'step', job, parts: 1, stored: null };
  const task = machineStore(cursor).task(stage.job).get();
  const parts = task?.kind === 'step' ? task.parts.length : null;
  const progress = roundProgress(cursor, stage.job, ownParts(stage.job));
  return {
    ...tally,
    stage: parts === null ? 'gather' : 'step',
    job,
    parts,
    stored: null,
    progress,
  };
}

/** The progress of the job that a bulk batch is waiting for; undefined unless it is running. */
function roundProgress(
  cursor: StateCursor,
  job: Uint8Array,
  ownParts: RoundProgress['ownParts'],
): RoundProgress | undefined {
  const record = cursor.job(job);
  if (record === null || record.plan === null || record.ended !== null) return undefined;
  const late = new Set<number>();
  let acceptedParts = 0;
  let redraws = 0;
  const lanes = observeRunningLanes(cursor, job, record);
  for (const [number, { state: lane, isOverdue }] of lanes.entries()) {
    if (lane.outcome === 'accepted')
      acceptedParts += laneSubtasks(record.subtasks, lanes.length, number).length;
    redraws += lane.waves.length - 1;
    for (const slot of lane.slots) if (isOverdue(slot)) late.add(slot.seat);
  }
  return { acceptedParts, ownParts, redraws, late: [...late].sort((a, b) => a - b) };
}
