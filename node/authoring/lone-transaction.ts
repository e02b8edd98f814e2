/** Runs one message as a group of one order, on a table in memory and a network without prices. */

import type { GroupLog } from '../../protocol/table/encoding/orders.ts';
import type { TableFailure } from '../../protocol/table/failure.ts';
import { runGroup } from '../../protocol/table/group.ts';
import { emptyTableList } from '../../protocol/table/legacy/page.ts';
import { largeOrderLimits } from '../../protocol/table/limits.ts';
import { bytesOfLines } from '../../protocol/table/row.ts';
import { type MessageOutcome, parseOutcome } from '../../protocol/table/transact/outcomes.ts';
import type { MessageNote } from '../base/interfaces.ts';
import { driveTable, type MemoryTableHost } from '../program/local-table.ts';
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
  const log: GroupLog = {
    terms: {
      table: zeroAddress,
      root,
      version: 0,
      timeMs,
      rate: 0n,
      price: 0n,
      room: largeOrderLimits.rowBytes * 2,
      allows: 'transactions',
      format: 2,
      patch: null,
      owners,
      createdMs,
    },
    orders: [
      {
        writer,
        tag: 0n,
        lines: bytesOfLines([text]),
        fuel,
        rounds: 1,
        // A group does not compare the program.
        program: emptyTableList.cid,
        expected: null,
        budget: 0n,
        fuelMax: largeOrderLimits.fuel,
        size: 'large',
        entry: 'transact',
      },
    ],
  };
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
