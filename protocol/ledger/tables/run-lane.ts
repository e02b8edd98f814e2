/** What the seats of one lane compute for a gather, a step or a group. */

import { mark } from '../../assert.ts';
import { CodecError } from '../../codec/error.ts';
import { minBigInt, total } from '../../machine/value.ts';
import { tableFailure } from '../../table/failure.ts';
import { gather } from '../../table/gather-and-split.ts';
import { runGroup } from '../../table/group.ts';
import type { TableWork } from '../../table/host.ts';
import { unlessFailed } from '../../table/host.ts';
import { type GroupLog, groupResultCodec } from '../../table/order-formats.ts';
import { type PageLimits, pageLimits } from '../../table/page.ts';
import {
  callBaseFuel,
  gatheredCodec,
  type SteppedPart,
  steppedCodec,
} from '../../table/round-formats.ts';
import { stepPart } from '../../table/step.ts';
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
  limits: PageLimits = pageLimits,
  onPart?: () => void,
): TableWork<TableLaneResult> {
  mark('Z47');
  const { fuelItem } = task.job;
  if (task.kind === 'group') {
    const result = yield* unlessFailed(runGroup(task.log, limits));
    if ('failure' in result) return { value: Uint8Array.of(0), fuel: 0n };
    return {
      value: groupResultCodec.encode(result),
      fuel: minBigInt(total(result.results.map(({ fuel }) => fuel)), fuelItem),
    };
  }
  if (task.kind === 'gather') {
    const { gathered, fuel } = yield* gather(task.input, limits);
    return {
      value: gatheredCodec.encode(gathered),
      fuel: minBigInt(callBaseFuel + fuel, fuelItem),
    };
  }
  const parts: SteppedPart[] = [];
  let used = 0n;
  // Stop at the first failure: only the lowest failed part is reported, and later parts are higher.
  for (
    let part = lane;
    part < task.parts.length && parts.at(-1)?.kind !== 'failed';
    part += lanes
  ) {
    const { stepped, fuel } = yield* stepPart(part, task.parts[part]!, task.input, limits);
    parts.push(stepped);
    used += callBaseFuel + fuel;
    onPart?.();
  }
  const items = Math.floor((task.parts.length - lane + lanes - 1) / lanes);
  return { value: laneValue(parts), fuel: minBigInt(used, BigInt(items) * fuelItem) };
}

function laneValue(parts: readonly SteppedPart[]): Uint8Array {
  try {
    return steppedCodec.encode(parts);
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    const failure = tableFailure('TABLE_TOO_LARGE', 'a round makes too many pages');
    return steppedCodec.encode([{ kind: 'failed', part: parts[0]!.part, failure }]);
  }
}
