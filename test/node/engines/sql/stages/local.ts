/** Runs the stages of a query in this process. The proof of a job is what its receipt would prove. */

import { createHash } from 'node:crypto';
import { SqlError } from '../../../../../node/base/sql-error.ts';
import { sqlEngine } from '../../../../../node/engines/sql/engine.ts';
import { currentVersions } from '../../../../../node/engines/sql/features.ts';
import { parseQuery } from '../../../../../node/engines/sql/planner/parse.ts';
import type { Choose } from '../../../../../node/engines/sql/planner/stages/choices.ts';
import { stagePlanner } from '../../../../../node/engines/sql/planner/stages/plan.ts';
import { readSqlResult } from '../../../../../node/engines/sql/result.ts';
import { defaultSizes } from '../../../../../node/engines/sql/stages/advice.ts';
import { checkStages, type ProvedJob } from '../../../../../node/engines/sql/stages/check.ts';
import { stageProgram } from '../../../../../node/engines/sql/stages/engine-program.ts';
import { itemHead, valueHeadBytes } from '../../../../../node/engines/sql/stages/exchange.ts';
import { StageExecutor } from '../../../../../node/engines/sql/stages/executor.ts';
import type {
  ScannedTable,
  StageHost,
  StageJob,
} from '../../../../../node/engines/sql/stages/host.ts';
import {
  runPlan,
  runStages,
  type StagedRun,
  type StageRunOptions,
} from '../../../../../node/engines/sql/stages/run.ts';
import type { SqlTable } from '../../../../../node/engines/sql/table.ts';
import { tableReader } from '../../../../../node/engines/sql/table-reader.ts';
import type { InputFile } from '../../../../../node/program/input.ts';
import {
  mapItem,
  type OpenedProgram,
  openProgram,
} from '../../../../../node/sandbox/executor/program.ts';
import { joinBytes } from '../../../../../protocol/bytes.ts';
import { fuelCallMax } from '../../../../../protocol/params.ts';
import type { Draw } from '../generated.ts';
import { rowBytes, type Table } from '../run-query.ts';

let opened: Promise<OpenedProgram> | undefined;

export function openStageEngine(): Promise<OpenedProgram> {
  opened ??= sqlEngine().then((engine) => openProgram(stageProgram(engine)));
  return opened;
}

export type Tamper = (items: Uint8Array[], job: StageJob) => Uint8Array[];

export function localHost(tamper: Tamper = (items) => items): StageHost<ProvedJob> {
  const tryItem: StageHost<ProvedJob>['tryItem'] = async (parameters, item, onFuel) => {
    const made = mapItem(await openStageEngine(), parameters, item, fuelCallMax);
    if (made.ok) onFuel?.(made.fuel);
    if (made.ok) return made.value;
    throw new SqlError(
      'SQL_FAILED',
      `${made.reason} in ${JSON.parse(Buffer.from(parameters).toString()).partial}`,
    );
  };
  return {
    tryItem,
    store: async (value) => ({
      read: (target, offset) => target.set(value.subarray(offset, offset + target.length)),
    }),
    runJob: async (job, keep) => {
      const items = tamper(
        await Promise.all(Array.from({ length: job.items }, (_, at) => job.item(at))),
        job,
      );
      const root = createHash('sha256');
      const values: Uint8Array[] = [];
      for (const [at, item] of items.entries()) {
        const value = await tryItem(job.parameters, item);
        await keep(at, value);
        root.update(item);
        values.push(job.isLast ? value : value.slice(0, valueHeadBytes));
      }
      return { parameters: job.parameters, root: root.digest(), items: items.length, values };
    },
  };
}

export function withItems(table: SqlTable, items: readonly Uint8Array[]): ScannedTable {
  const bytes = items.reduce((sum, { length }) => sum + length, 0);
  return { ...table, items: items.length, bytes, item: async (at) => items[at]! };
}

export function shuffled<T>(draw: Draw, list: readonly T[]): T[] {
  const result: T[] = [];
  for (const one of list) result.splice(draw(result.length + 1), 0, one);
  return result;
}

/** Cuts a table into at most so many items, after shuffling its rows if there is a `draw`. */
export function scanned(table: Table, count = 3, draw?: Draw): ScannedTable {
  const rows = draw ? shuffled(draw, table.values) : table.values;
  const items = Map.groupBy(rows, (_, at) => Math.floor((at * count) / rows.length));
  return withItems(table, [...items.values()].map(rowBytes));
}

export async function scannedFile(
  query: string,
  name: string,
  file: InputFile,
): Promise<ScannedTable> {
  const reader = tableReader(parseQuery(query), {}, currentVersions);
  const items: Uint8Array[] = [];
  reader.add((await reader.cut(file, {}, async (item) => items.push(item))).columns);
  return withItems({ name, ...reader.table() }, items);
}

export type OpenItem = { partitions: number[]; own: Uint8Array[]; broadcast: Uint8Array[] };

export function openItem(item: Uint8Array): OpenItem {
  const bytes = Buffer.from(item);
  const partitions = Array.from({ length: bytes.readUInt32LE(0) }, (_, at) =>
    bytes.readUInt32LE(4 + 4 * at),
  );
  const start = 8 + 4 * partitions.length;
  const parts: OpenItem = { partitions, own: [], broadcast: [] };
  for (let at = start; at < bytes.length; at += bytes.readUInt32LE(at))
    parts[at < start + bytes.readUInt32LE(start - 4) ? 'own' : 'broadcast'].push(
      bytes.subarray(at, at + bytes.readUInt32LE(at)),
    );
  return parts;
}

export function closeItem({ partitions, own, broadcast }: OpenItem): Uint8Array {
  return joinBytes([itemHead(partitions, joinBytes(own).length), ...own, ...broadcast]);
}

function plannerFor(text: string, all: readonly ScannedTable[]) {
  const query = parseQuery(text);
  const tables = query.tables.map((name) => all.find((table) => table.name === name)!);
  return { planner: stagePlanner(query, tables, {}, currentVersions), tables };
}

export function verified(run: StagedRun<ProvedJob>) {
  const checked = checkStages(
    run.claim,
    run.stages.map(({ jobs }) => jobs),
  );
  if (checked.fault !== null) throw new Error(checked.fault);
  return { ...run, ...checked, ...readSqlResult(checked.result) };
}

/** Runs a query as a submitter does, without verifying it. */
export function runAdvised(
  text: string,
  all: readonly ScannedTable[],
  options: StageRunOptions = {},
  host = localHost(),
) {
  const { planner, tables } = plannerFor(text, all);
  return runStages(planner, tables, host, options);
}

/** Runs a query with the given choices and size of items, without verifying it. */
export function runChosen(
  text: string,
  all: readonly ScannedTable[],
  choose: Choose,
  host = localHost(),
  item = 1,
) {
  const { planner, tables } = plannerFor(text, all);
  const plan = planner.plan(choose);
  return runPlan(plan, new StageExecutor(host, tables, { ...defaultSizes, item }, plan.rowOrder));
}

export function randomChoices(draw: Draw): Choose {
  return (count, question) => {
    const { kind } = question();
    if (kind === 'file-order') return 0;
    return kind === 'repack' || kind === 'reduce'
      ? Number(draw(6) === 0)
      : draw(kind === 'partitions' ? 4 : count);
  };
}

/** Runs and verifies a random plan, with shuffled pieces. */
export async function runRandom(text: string, tables: readonly ScannedTable[], draw: Draw) {
  const shuffle = (item: Uint8Array) => {
    const { partitions, own, broadcast } = openItem(item);
    return closeItem({
      partitions,
      own: shuffled(draw, own),
      broadcast: shuffled(draw, broadcast),
    });
  };
  const host = localHost((items, { label }) =>
    label.startsWith('scan ') ? items : items.map(shuffle),
  );
  return verified(await runChosen(text, tables, randomChoices(draw), host, 1 + draw(600)));
}
