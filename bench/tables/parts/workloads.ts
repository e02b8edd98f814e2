/** The tables that the benchmark of parts puts under load. */
import { join } from 'node:path';
import { memoryTable } from '../../../node/authoring/memory-table/memory-table.ts';
import { partCountMax } from '../../../protocol/table/parts/division.ts';
import { interleave } from '../../support/measure.ts';
import { buildDefinition, createDefinitionTable, type DefinitionSite } from '../definition-site.ts';
import { openPayments, paymentFlight, type Workload } from '../template-payments.ts';
import tpccDefinition from '../tpcc/source/program.ts';
import { openTpcc } from '../tpcc/tpcc.ts';
import loopDefinition from './loop/program.ts';

export type WorkloadKind = {
  readonly name: string;
  readonly flight: number;
  /** The number of parts in a large group. */
  readonly parts: number;
  readonly open: (site: DefinitionSite) => Promise<Workload>;
};

const loopMs = 5;
/** The loop needs more than the default limit. */
const loopFuel = 2n ** 28n;
const loopRowCount = 10_000;
const loopFolder = join(import.meta.dirname, 'loop');
export const tpccScale = { warehouses: 8, items: 2_000, customers: 100 };

/**
 * The turns of the loop that take `loopMs`. It uses the shortest wall times, because the validators are starting
 * beside it, and their work would count as processor time.
 */
async function calibrate(site: DefinitionSite): Promise<number> {
  const turns = 40_000;
  const program = await buildDefinition(site, 'loop', loopFolder);
  const table = await memoryTable(loopDefinition, { program });
  const { idle, busy } = await interleave(40, {
    idle: () => table.work({ id: 'a', turns: 0 }),
    busy: () => table.work({ id: 'a', turns }),
  });
  const shortest = (runs: typeof busy): number => Math.min(...runs.map(({ ms }) => ms));
  return Math.round((turns * loopMs) / (shortest(busy) - shortest(idle)));
}

async function openLoop(site: DefinitionSite, rowCount: number): Promise<Workload> {
  const turns = await calibrate(site);
  const table = await createDefinitionTable(
    site,
    `loop-${rowCount}`,
    loopFolder,
    loopDefinition,
    loopFuel,
  );
  let calls = 0;
  return {
    call: () => table.work({ id: `${calls++ % rowCount}`, turns }),
    check: async () => {
      let counted = 0;
      for await (const { key, value } of await table.$tables.rows(table.$address))
        if (key.startsWith('tallies:')) counted += Object(value).calls;
      await table.$close();
      if (counted !== calls) throw new Error(`the table has counted ${counted} of ${calls} calls`);
    },
  };
}

/** Only the client computes hints, so the program stays the one that the last release can build. */
function withWarehouseHints(definition: typeof tpccDefinition): typeof tpccDefinition {
  const hint = (input: unknown): unknown => Object(input).w;
  const entries = Object.entries(definition.operations).map(([name, operation]) => [
    name,
    operation.kind === 'transaction' ? { ...operation, hint } : operation,
  ]);
  return { ...definition, operations: Object.fromEntries(entries) };
}

export const workloads = {
  loop: {
    name: `${loopMs} ms`,
    flight: 512,
    parts: partCountMax,
    open: (site) => openLoop(site, loopRowCount),
  },
  conflictingLoop: {
    name: `${loopMs} ms, every call conflicts`,
    flight: 256,
    parts: partCountMax,
    open: (site) => openLoop(site, 1),
  },
  tpcc: {
    name: 'TPC-C',
    flight: 1_024,
    parts: tpccScale.warehouses,
    open: (site) => openTpcc(site, tpccScale, withWarehouseHints(tpccDefinition)),
  },
  payments: { name: 'payments', flight: paymentFlight, parts: partCountMax, open: openPayments },
} as const satisfies Record<string, WorkloadKind>;
