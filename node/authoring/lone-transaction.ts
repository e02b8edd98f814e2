/** Runs one message as a group of one order, on a table in memory and a network without prices. */

import { toldTerms } from '../../protocol/table/encoding/orders.ts';
import type {
  ScanInput,
  ScheduleReport,
  ScheduleTerms,
} from '../../protocol/table/encoding/schedule.ts';
import type { TableFailure } from '../../protocol/table/failure.ts';
import { runGroup } from '../../protocol/table/group.ts';
import { emptyTableList } from '../../protocol/table/legacy/page.ts';
import { largeOrderLimits } from '../../protocol/table/limits.ts';
import { bytesOfLines } from '../../protocol/table/row.ts';
import { startedScan } from '../../protocol/table/schedule/schedule.ts';
import { type MessageOutcome, parseOutcome } from '../../protocol/table/transact/outcomes.ts';
import { failed } from '../../protocol/table/transact/output.ts';
import { defaultRules } from '../../protocol/versions.ts';
import type { MessageNote } from '../base/interfaces.ts';
import { driveTable, type MemoryTableHost, unpricedGroup } from '../program/local-table.ts';
import { type TestBatch, zeroAddress } from './table-test-file.ts';

const scheduleRules = 8;

type LoneTerms = Pick<TestBatch, 'writer' | 'fuel' | 'timeMs' | 'owners' | 'createdMs'> & {
  /** Selects the rules that have a schedule. */
  readonly schedule?: ScheduleTerms;
};
export type LoneEnd = {
  readonly report: ScheduleReport | null;
  readonly started: ScanInput | null;
  readonly root: Uint8Array;
  readonly failure: TableFailure | null;
  readonly orderFuel: bigint;
  /** Only a due order has several. They mean nothing if the order has failed. */
  readonly calls: (MessageNote & { readonly line: string; readonly outcome: MessageOutcome })[];
};

/** @param text - The message's line, as `[key,message]`. */
export async function runLoneTransaction(
  host: MemoryTableHost,
  root: Uint8Array,
  text: string,
  { writer, fuel, timeMs, owners, createdMs, schedule }: LoneTerms,
): Promise<LoneEnd> {
  // A group does not compare the program.
  const program = emptyTableList.cid;
  const told = schedule
    ? { ...toldTerms(scheduleRules, false), schedule }
    : toldTerms(defaultRules, false);
  const log = unpricedGroup(
    { table: zeroAddress, root, version: 0, timeMs, writer, program, fuel },
    { owners, createdMs, ...told, room: largeOrderLimits.rowBytes * 2 },
    [{ lines: bytesOfLines([text]), fuelMax: largeOrderLimits.fuel }],
  );
  const calls: LoneEnd['calls'] = [];
  const group = await driveTable(runGroup(log), {
    ...host,
    onTransactions: ({ result, notes }, { task }) => {
      const { outcome } = failed('out-of-fuel', 'out-of-fuel');
      const end = parseOutcome(result.end === 'done' ? result.outcomes[0]! : outcome);
      calls.push({ ...notes[0]!, line: task.lines[0]!, outcome: end });
    },
  });
  const { failure, fuel: orderFuel } = group.results[0]!;
  const started = startedScan(log.terms, group);
  return { root: group.root, failure, orderFuel, calls, report: group.schedule, started };
}
