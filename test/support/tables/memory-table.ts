/** A table of format 2 in memory, on which a built program runs one order at a time. */

import type { MessageNote } from '../../../node/base/interfaces.ts';
import { driveTable, TableBlobs, type TableSandbox } from '../../../node/program/local-table.ts';
import { LocalTries } from '../../../node/program/local-tries.ts';
import { threadExecutor } from '../../../node/sandbox/executor/thread.ts';
import { hex } from '../../../protocol/bytes.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import {
  type GroupTerms,
  groupLogCodec,
  type TableOrder,
  toldTerms,
} from '../../../protocol/table/encoding/orders.ts';
import type { GroupProfile } from '../../../protocol/table/encoding/profile.ts';
import { runGroup } from '../../../protocol/table/group.ts';
import { largeOrderLimits } from '../../../protocol/table/limits.ts';
import { linesOfBytes } from '../../../protocol/table/row.ts';
import { never } from '../execution/sandbox.ts';
import { linesOf } from './model.ts';
import { type AnyRows, viewOf } from './trie-model.ts';

type Line = { readonly key: string; readonly message: unknown };
/** The rules that a call is told, and a sandbox that has the program, in place of this thread. */
type HostOptions = { readonly rules?: number | null; readonly sandbox?: TableSandbox | undefined };

export async function memoryTable(
  program: Uint8Array,
  rows: AnyRows = new Map(),
  separator: string | null = '/',
  { rules = null, sandbox: given }: HostOptions = {},
) {
  const executor = threadExecutor();
  const sandboxOf = async (bytes: Uint8Array): Promise<TableSandbox> => ({
    executor,
    programPath: await executor.files.write(bytes),
    signal: never,
  });
  let sandbox = given ?? (await sandboxOf(program));
  const tries = new LocalTries();
  const first = viewOf(rows, separator);
  tries.add(first);
  const address = new Uint8Array(32).fill(7);
  const writer = new Uint8Array(32).fill(1);
  const table = {
    scope: { table: hex(address), createdMs: 1_700_000_000_000 },
    timeMs: 1_800_000_000_000,
    root: first.root,
    isSealed: false,
    /** Those of the last order. */
    fuel: 0,
    profile: null as GroupProfile | null,
    rowCount: (): number => tries.get(table.root)?.top?.rows ?? 0,
    install: async (next: Uint8Array): Promise<void> => {
      sandbox = await sandboxOf(next);
    },
    /** Returns the outcome, fuel and log of each transaction. */
    run: async (lines: readonly Line[], entry: 'transact' | 'step' = 'transact') => {
      const order: TableOrder = {
        writer,
        tag: 0n,
        lines: linesOf(lines.map(({ key, message }) => [key, message])),
        fuel: 2n ** 28n,
        rounds: 2,
        program: blobCid(program.subarray(0, 0)),
        expected: null,
        budget: 0n,
        fuelMax: largeOrderLimits.fuel,
        size: 'large',
        ...(entry === 'step' ? { entry } : { entry, hints: null }),
      };
      const terms: GroupTerms = {
        allows: 'transactions',
        ...toldTerms(rules ?? 6, table.isSealed),
        table: address,
        root: table.root,
        version: 1,
        timeMs: table.timeMs,
        rate: 0n,
        price: 0n,
        room: 2 ** 40,
        format: 2,
        patch: null,
        owners: [writer],
        createdMs: table.scope.createdMs,
      };
      const blobs = new TableBlobs();
      const notes: MessageNote[] = [];
      const result = await driveTable(runGroup({ terms, orders: [order] }), {
        blobs,
        tries,
        sandbox,
        onTransactions: (outcome) => void notes.push(...outcome.notes),
      });
      const { failure, fuel } = result.results[0]!;
      if (failure !== null)
        throw new Error(`the order failed with ${failure.code}: ${failure.detail}`);
      table.root = result.root;
      table.fuel = Number(fuel);
      table.profile = result.profile;
      const outcomes = groupLogCodec.decode(blobs.get(result.log.cid)!).outcomes?.[0];
      return linesOfBytes(outcomes ?? new Uint8Array(0)).map((line, at) => ({
        ...notes[at]!,
        outcome: JSON.parse(line),
      }));
    },
    send: async (line: Line) => (await table.run([line]))[0]!.outcome,
  };
  return table;
}
