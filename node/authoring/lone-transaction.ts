/** Runs one message as a group of one order, on a table in memory and a network without prices. */

import { toldTerms } from '../../protocol/table/encoding/orders.ts';
import type { TableFailure } from '../../protocol/table/failure.ts';
import { runGroup } from '../../protocol/table/group.ts';
import { emptyTableList } from '../../protocol/table/legacy/page.ts';
import { largeOrderLimits } from '../../protocol/table/limits.ts';
import { bytesOfLines } from '../../protocol/table/row.ts';
import { type MessageOutcome, parseOutcome } from '../../protocol/table/transact/outcomes.ts';
import { defaultRules } from '../../protocol/versions.ts';
import type { MessageNote } from '../base/interfaces.ts';
import { driveTable, type MemoryTableHost, unpricedGroup } from '../program/local-table.ts';
import { type TestBatch, zeroAddress } from './table-test-file.ts';

type LoneTerms = Pick<TestBatch, 'writer' | 'fuel' | 'timeMs' | 'owners' | 'createdMs'>;
type LoneEnd = {
  readonly root: Uint8Array;
  readonly failure: TableFailure | null;
  readonly orderFuel: bigint;
  /** Set unless the order has failed. */
  readonly ran: (MessageNote & { readonly outcome: MessageOutcome }) | undefined;
};

/** @param text - The message's line, as `[key,message]`. */
export async function runLoneTransaction(
  host: MemoryTableHost,
  root: Uint8Array,
  text: string,
  { writer, fuel, timeMs, owners, createdMs }: LoneTerms,
): Promise<LoneEnd> {
  // A group does not compare the program.
  const program = emptyTableList.cid;
  const log = unpricedGroup(
    { table: zeroAddress, root, version: 0, timeMs, writer, program, fuel },
    { owners, createdMs, ...toldTerms(defaultRules, false), room: largeOrderLimits.rowBytes * 2 },
    [{ lines: bytesOfLines([text]), fuelMax: largeOrderLimits.fuel }],
  );
  let ran: LoneEnd['ran'];
  const group = await driveTable(runGroup(log), {
    ...host,
    onTransactions: ({ result, notes }) => {
      if (result.end === 'done') ran = { ...notes[0]!, outcome: parseOutcome(result.outcomes[0]!) };
    },
  });
  const { failure, fuel: orderFuel } = group.results[0]!;
  return { root: group.root, failure, orderFuel, ran };
}
