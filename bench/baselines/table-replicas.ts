/** The peer of tables: replicas that order a batch by PBFT, all run its messages, and keep a Merkle root. */

import { writeFile } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { semaphore } from '../../node/base/async.ts';
import type { HostRows } from '../../node/base/interfaces.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../node/base/temporary.ts';
import { driveTable, TableBlobs } from '../../node/program/local-table.ts';
import type { SandboxedProgram } from '../../node/program/program.ts';
import { exportsTransact } from '../../node/sandbox/executor/exports.ts';
import { createExecutor } from '../../node/sandbox/executor/pool.ts';
import { hex, utf8 } from '../../protocol/bytes.ts';
import { textEnd } from '../../protocol/json.ts';
import { emptyMap, mapRoot, mapUpdate, type StateMap } from '../../protocol/merkle/map.ts';
import { type AddressedRow, runRows, type StepTally } from '../../protocol/table/call.ts';
import { messageFuelMax } from '../../protocol/table/encoding/rounds.ts';
import type { TableWork } from '../../protocol/table/host.ts';
import { compareKeys, linesOfBytes, textAt } from '../../protocol/table/row.ts';
import type { RowWrite } from '../../protocol/table/transact/sequence.ts';
import type { PlainBatch } from '../../test/support/tables/owner.ts';
import { startOrdering } from './pbft.ts';

export type TableReplicas = {
  /** Returns when all replicas have the same new root. */
  readonly apply: (asked: PlainBatch) => Promise<void>;
  /** Like `apply`, but each line is a request with its own signature. They still run as one batch. */
  readonly applySigned: (lines: readonly string[]) => Promise<void>;
  /** A row as JSON. */
  readonly row: (key: string) => string | undefined;
  readonly rows: Rows;
  readonly stop: () => Promise<void>;
};

type BatchRequest = { readonly lines: readonly string[]; readonly each: string | null };
/** The time is ordered with the batch, so that all replicas use the same. */
type OrderedBatch = BatchRequest & { readonly timeMs: number };
type Rows = ReadonlyMap<string, string>;

const nobody = new Uint8Array(32);
/** The transactions in one request to the sandbox: ten times as many as fit into an order of `ledger2`. */
const sequenceLength = 4_096;

const rootOver = (map: StateMap, rows: Rows): StateMap =>
  mapUpdate(
    map,
    Array.from(rows, ([key, value]) => ({ key: utf8(key), value: utf8(value) })),
  );

/**
 * Rows are in a Map, and nothing of them is written to a disk. Up to four replicas execute at once, from
 * one copy of the state before: sixteen copies would not fit into the memory.
 * @param edit - The rows that they begin with.
 * @param keysRead - The keys of the existing rows that a transaction reads. The sandbox gets those in advance.
 */
export async function startReplicas(
  seats: number,
  program: Uint8Array,
  edit: Uint8Array,
  keysRead: (line: string) => readonly string[] = () => [],
): Promise<TableReplicas> {
  const scratch = temporaryFolder('replicas');
  const programPath = join(scratch, 'table.wasm');
  await writeFile(programPath, program);
  const executor = await createExecutor({ readable: [scratch], tableReadable: [scratch] });
  const sandbox = { executor, programPath, signal: new AbortController().signal };
  const rows = new Map(
    linesOfBytes(edit).map((line) => [textAt(line), line.slice(textEnd(line, 1) + 1, -1)]),
  );
  let map = rootOver(emptyMap, rows);
  mapRoot(map);
  const cores = semaphore(Math.min(4, availableParallelism()));
  const isTransacting = exportsTransact(program);
  let roots: string[] = [];
  let ended = Promise.withResolvers<void>();
  const run = (batch: OrderedBatch): Promise<Rows> =>
    isTransacting
      ? transactions(rows, batch, keysRead, sandbox)
      : driveTable(rounds(rows, batch), { blobs: new TableBlobs(), sandbox });
  const execute = async (batch: OrderedBatch): Promise<string> => {
    const changed = await run(batch);
    const next = rootOver(map, changed);
    const root = hex(mapRoot(next));
    if (roots.push(root) < seats) return root;
    map = next;
    for (const [key, value] of changed) rows.set(key, value);
    if (new Set(roots).size === 1) ended.resolve();
    else ended.reject(new Error('the replicas differ'));
    return root;
  };
  const ordering = await startOrdering(
    { seats, logs: join(scratch, 'log') },
    async (_, requests) => {
      const [first, ...rest] = requests as readonly OrderedBatch[];
      const lines = first!.lines.concat(...rest.map((other) => other.lines));
      const leave = await cores.take();
      return execute({ ...first!, lines }).finally(leave);
    },
  );
  let serial = 0;
  const order = (requests: readonly BatchRequest[]): Promise<void> => {
    [roots, ended] = [[], Promise.withResolvers<void>()];
    const timeMs = Date.now();
    void ordering.order(requests.map((request) => ({ ...request, timeMs, serial: serial++ })));
    return ended.promise;
  };
  return {
    // One signature for the whole batch, as a table has.
    apply: ({ batch, each = null }) => order([{ lines: batch ? linesOfBytes(batch) : [], each }]),
    applySigned: (lines) => order(lines.map((line) => ({ lines: [line], each: null }))),
    row: (key) => rows.get(key),
    rows,
    stop: async () => {
      await ordering.stop();
      await executor.close();
      await removeTemporaryFolder(scratch);
    },
  };
}

let lastGroupId = 0;

/**
 * Runs each line as a transaction. Returns the rows that they have changed.
 *
 * A round trip for each read would handicap the replicas. So the sandbox starts from an empty table, and gets
 * exactly the rows that it needs, as if earlier orders had written them.
 */
async function transactions(
  stored: Rows,
  { lines, timeMs }: OrderedBatch,
  keysRead: (line: string) => readonly string[],
  { executor, programPath, signal }: Pick<SandboxedProgram, 'executor' | 'programPath' | 'signal'>,
): Promise<Rows> {
  const changed = new Map<string, string>();
  const write = (changes: readonly RowWrite[]): void => {
    for (const [key, value] of changes) changed.set(key, value);
  };
  const id = hex(nobody);
  const context = { table: id, writer: id, owners: [id], createdMs: 0, timeMs, separator: null };
  const limit = messageFuelMax * BigInt(sequenceLength);
  for (let first = 0; first < lines.length; first += sequenceLength) {
    const own = lines.slice(first, first + sequenceLength);
    const read = Array.from(
      new Set(own.flatMap(keysRead)),
      (key): RowWrite => [key, changed.get(key) ?? stored.get(key) ?? 'null'],
    );
    const group = {
      filesId: 0,
      segments: [],
      buckets: new Uint8Array(0),
      kernelPath: '',
      groupId: ++lastGroupId,
      changeCount: read.length,
      changesFrom: () => read,
    };
    const task = {
      context: JSON.stringify(context).slice(1, -1),
      separator: null,
      lines: own.map((line, at) => {
        const keyEnd = textEnd(line, 1);
        return `${line.slice(0, keyEnd)},${at + 1}${line.slice(keyEnd)}`;
      }),
      fuel: messageFuelMax,
      limit,
      spare: { fuel: limit, bytes: 2 ** 30 },
    };
    const run = { programPath, task, rows: { write } as HostRows, explains: false, stored: group };
    const outcome = await executor.transact!(run, signal);
    if (outcome.kind === 'local') throw new Error(outcome.reason);
    if (outcome.result.end !== 'done')
      throw new Error(`the transactions ended with ${outcome.result.end}`);
    write(outcome.result.changes);
  }
  return changed;
}

/** The rounds of a transition, without pages. Returns the rows that it has changed. */
function* rounds(rows: Rows, { lines, each, timeMs }: OrderedBatch): TableWork<Rows> {
  const changed = new Map<string, string>();
  const terms = {
    table: nobody,
    writer: nobody,
    timeMs,
    each,
    isEdit: false,
    fuel: messageFuelMax,
  };
  let inbox = new Map<string, string[]>();
  const deliver = (line: string, front: string): void => {
    const [key, message] = [textAt(line), front + line.slice(textEnd(line, 1) + 1)];
    if (inbox.get(key)?.push(message) === undefined) inbox.set(key, [message]);
  };
  if (each !== null) for (const key of rows.keys()) inbox.set(key, [`[0,${each}]`]);
  for (const [at, line] of lines.entries()) deliver(line, `[${at + 1},`);
  for (let round = 1; inbox.size > 0; round++) {
    const addressed = Array.from(inbox, ([key, messages]): AddressedRow => {
      if (round > 1) messages.sort((a, b) => compareKeys(textAt(a), textAt(b)));
      const value = changed.get(key) ?? rows.get(key) ?? 'null';
      return { key, name: JSON.stringify(key), value, messages };
    });
    const tally: StepTally = { sent: [], refused: [], length: 0, made: 0, fuel: 0n };
    yield* runRows(addressed, { ...terms, round }, tally, () => {});
    for (const { key, value } of addressed) changed.set(key, value);
    inbox = new Map();
    for (const line of tally.sent) deliver(line, '[');
  }
  return changed;
}
