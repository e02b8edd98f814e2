/** What the seats of one lane compute for a gather, a step, a group or a scan. */

import { mark } from '../../assert.ts';
import { minBigInt, total } from '../../big-integers.ts';
import { laneSubtasks } from '../../job/split.ts';
import { type GroupLog, groupResultCodec } from '../../table/encoding/orders.ts';
import type { PageLimits } from '../../table/encoding/page.ts';
import { callBaseFuel, gatheredCodec } from '../../table/encoding/rounds.ts';
import { gather, stepParts } from '../../table/format.ts';
import { recordLane, runGroup } from '../../table/group.ts';
import { type TableWork, unlessFailed } from '../../table/host.ts';
import { runScanLane } from '../../table/schedule/scan.ts';
import { encodeScanValue } from '../../table/schedule/totals.ts';
import type { StateCursor } from '../state.ts';
import type { GroupTask, TableTask } from '../tasks/store.ts';
import { groupLogOf } from './order-store.ts';

/** The value of a lane, and the fuel of its claim. */
export type TableLaneResult = { readonly value: Uint8Array; readonly fuel: bigint };

/** A task with everything from the state that its lanes depend on. */
export type TableLaneTask =
  | Exclude<TableTask, GroupTask>
  | (GroupTask & { readonly log: GroupLog });

export function laneTaskOf(cursor: StateCursor, task: TableTask): TableLaneTask {
  return task.kind === 'group' ? { ...task, log: groupLogOf(cursor, task.table) } : task;
}

/**
 * @param onPart - Called after each part of a step, so that the host can report its progress.
 * @see spec/protocol/table.md Z47
 */
export function* runTableLane(
  task: TableLaneTask,
  { lane, lanes }: { readonly lane: number; readonly lanes: number },
  limits?: PageLimits,
  onPart?: () => void,
): TableWork<TableLaneResult> {
  mark('Z47');
  const { fuelItem } = task.job;
  if (task.kind === 'group' && lane > 0) {
    const value = yield* unlessFailed(recordLane(task.log, lanes, lane));
    return { value: 'failure' in value ? Uint8Array.of(0) : value, fuel: 0n };
  }
  if (task.kind === 'group') {
    const result = yield* unlessFailed(runGroup(task.log, limits));
    if ('failure' in result) return { value: Uint8Array.of(0), fuel: 0n };
    return {
      value: groupResultCodec.encode(result),
      fuel: minBigInt(total(result.results.map(({ fuel }) => fuel)), fuelItem),
    };
  }
  if (task.kind === 'scan') {
    const { value, fuel } = yield* runScanLane(task.input, { lane, lanes });
    const items = laneSubtasks(task.job.subtasks, lanes, lane).length;
    return { value: encodeScanValue(value), fuel: minBigInt(fuel, BigInt(items) * fuelItem) };
  }
  if (task.kind === 'gather') {
    const { gathered, fuel } = yield* gather(task.input, limits);
    return {
      value: gatheredCodec.encode(gathered),
      fuel: minBigInt(callBaseFuel + fuel, fuelItem),
    };
  }
  const own = task.parts
    .map((cid, part) => ({ part, cid }))
    .filter(({ part }) => part % lanes === lane);
  const { value, fuel } = yield* stepParts(own, task.input, limits, onPart);
  return { value, fuel: minBigInt(fuel, BigInt(own.length) * fuelItem) };
}
