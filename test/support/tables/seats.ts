/** Nodes in this process, with real disks and sandboxes, for the tests of how seats keep tables. */
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { loadProgram } from '../../../node/authoring/load-program.ts';
import { nativeKeys } from '../../../node/base/crypto.ts';
import { driveTable, TableBlobs } from '../../../node/program/local-table.ts';
import {
  type AnwansiNode,
  type NodeOptions,
  startNode,
} from '../../../node/validator/runtime/node.ts';
import { hex } from '../../../protocol/bytes.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import type { TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import { devGenesis, devSeatSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { runTransition } from '../../../protocol/table/table.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { createMemoryNetworks } from '../network/memory-network.ts';
import { createMachines } from '../nodes/in-process.ts';

export const fetchTimeoutMs = 180_000;
export const bank = (await loadProgram('bank', (path) => join('/nowhere', path))).bytes;

/** Creates seats that can be started and stopped individually. */
export async function seatsOf(
  count: number,
  changes: Partial<Genesis> = {},
  commitWindowMs = 1_000,
) {
  const {
    parameters,
    nonce: _,
    ...dev
  } = devGenesis({
    seats: count,
    nonce: new Uint8Array(32),
    timeMs: Date.now(),
    version: changes.version ?? defaultRules,
  });
  const quick = { ...parameters, stepMinMs: 20, heartbeatMs: 500, commitWindowMs };
  const machines = await createMachines(count, {
    changes: { ...dev, parameters: quick, ...changes },
  });
  const { genesis, executor, scratch, directoryOf } = machines;
  /** The seats that are partitioned off, and can reach only each other. */
  const apart = new Set<number>();
  const isApart = (name: string): boolean => apart.has(Number.parseInt(name, 10));
  const networks = createMemoryNetworks({ linked: (a, b) => isApart(a) === isApart(b) });
  const nodes: AnwansiNode[] = [];
  const up = new Set<number>();
  const failures: unknown[] = [];
  let starts = 0;
  const stop = (...seats: number[]) =>
    Promise.all(seats.filter((seat) => up.delete(seat)).map((seat) => nodes[seat]!.stop()));
  const start = (seats: readonly number[], change = (options: NodeOptions) => options) =>
    Promise.all(
      seats.map(async (seat) => {
        const options = {
          genesis,
          seat,
          keys: nativeKeys(devSeatSeed(seat)),
          executor,
          network: networks.create(`${seat}.${starts++}`),
          directory: directoryOf(seat),
          blobQuotaBytes: 256 * 1024 * 1024,
        };
        nodes[seat] = await startNode(change(options));
        nodes[seat].watch((event) => event.kind === 'failed' && failures.push(event.reason));
        up.add(seat);
      }),
    );
  onTestFinished(async () => {
    await stop(...up);
    await machines.remove();
    expect(failures).toEqual([]);
  });
  const programPath = join(scratch, 'bank.wasm');
  await writeFile(programPath, bank);
  const blobs = new TableBlobs();
  /** Runs a record's transition in memory and returns its root. Run the earlier transitions first. */
  const rootInMemory = async (table: Uint8Array, record: TransitionRecord, batch: Uint8Array) => {
    blobs.put(batch);
    const sandbox = { executor, programPath, signal: AbortSignal.timeout(fetchTimeoutMs) };
    const result = await driveTable(runTransition({ ...record, table }), { blobs, sandbox });
    return 'root' in result ? hex(result.root) : result.failure.code;
  };
  const losePages = (...seats: number[]) =>
    Promise.all(
      seats.map((seat) => rm(join(directoryOf(seat), 'tables'), { recursive: true, force: true })),
    );
  return { nodes, start, stop, rootInMemory, losePages, apart, directoryOf, executor, scratch };
}
