/** Makes tables in memory, and groups of transactions for them, for the rows that need no network. */
import {
  emptyState,
  type MemoryState,
  memoryAccess,
} from '../../../node/authoring/memory-table/memory-access.ts';
import { sourceProgram } from '../../../node/authoring/memory-table/source-sandbox.ts';
import { zeroAddress } from '../../../node/authoring/table-test-file.ts';
import { hintByte } from '../../../node/client/tables/calls/hints.ts';
import { typedClient } from '../../../node/client/typed/client.ts';
import type { TableClient } from '../../../node/client/typed/client-types.ts';
import type { TableDefinition } from '../../../node/definition/types.ts';
import { unpricedGroup } from '../../../node/program/local-table.ts';
import { checkedLine } from '../../../node/verifier/tables/batch.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import type { GroupLog, GroupResult } from '../../../protocol/table/encoding/orders.ts';
import { toldTerms } from '../../../protocol/table/encoding/orders.ts';
import { emptyTableList } from '../../../protocol/table/legacy/page.ts';
import { largeOrderLimits } from '../../../protocol/table/limits.ts';
import { defaultRules } from '../../../protocol/versions.ts';

export type GroupCall = {
  readonly operation: string;
  readonly input: unknown;
  readonly id?: string | undefined;
  readonly hint?: number;
};

const owner = new Uint8Array(32).fill(1);
const orderCalls = 100;

/** The definition runs from its source, which is quicker for an import. */
export async function openInMemory<T extends TableDefinition>(
  definition: T,
): Promise<{ readonly state: MemoryState; readonly table: TableClient<T> }> {
  const state = emptyState(owner, await sourceProgram(definition), Date.UTC(2027, 0));
  return { state, table: typedClient(definition, memoryAccess(state, owner)) };
}

export function groupOfCalls(state: MemoryState, calls: readonly GroupCall[]): GroupLog {
  const { view, version, createdMs, fuel } = state;
  const { timeMs } = state.clock;
  const lineOf = ({ operation, input, id }: GroupCall): string =>
    `${checkedLine(operation, { input, ...(id && { id, createdMs: timeMs }) }, 1)}\n`;
  const packs = Array.from({ length: Math.ceil(calls.length / orderCalls) }, (_, at) =>
    calls.slice(at * orderCalls, (at + 1) * orderCalls),
  );
  const start = { table: zeroAddress, root: view.root, version, timeMs };
  const { terms, orders } = unpricedGroup(
    { ...start, writer: owner, program: emptyTableList.cid, fuel },
    {
      owners: [owner],
      createdMs,
      ...toldTerms(defaultRules, false),
      room: largeOrderLimits.rowBytes,
    },
    packs.map((pack) => ({
      lines: utf8(pack.map(lineOf).join('')),
      fuelMax: largeOrderLimits.fuel,
    })),
  );
  const hints = packs.map((pack) => Uint8Array.from(pack, ({ hint }) => hintByte(hint)));
  return { terms, orders: orders.map((order, at) => ({ ...order, hints: hints[at]! })) };
}

/** @throws unless all orders have succeeded, with this many refused calls */
export function checkGroup({ orders }: GroupLog, { results }: GroupResult, refused: number): void {
  if (results.filter(({ failure }) => failure === null).length < orders.length)
    throw new Error('an order has failed, or did not fit into its group');
  const found = results.reduce((sum, result) => sum + result.refused, 0);
  if (found !== refused) throw new Error(`${found} calls were refused, not ${refused}`);
}
