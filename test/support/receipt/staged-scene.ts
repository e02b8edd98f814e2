/** Runs a staged query on the real engine as a submitter who may cheat, and issues its receipts. */

import { sqlEngine } from '../../../node/engines/sql/engine.ts';
import { currentVersions } from '../../../node/engines/sql/features.ts';
import { readTable } from '../../../node/engines/sql/job.ts';
import { parseQuery } from '../../../node/engines/sql/planner/parse.ts';
import type { Choose } from '../../../node/engines/sql/planner/stages/choices.ts';
import { type StagePlan, stagePlanner } from '../../../node/engines/sql/planner/stages/plan.ts';
import {
  type Stage,
  scannedTable,
  sourcesOf,
  stageParameters,
} from '../../../node/engines/sql/planner/stages/stage.ts';
import type { ProvedJob } from '../../../node/engines/sql/stages/check.ts';
import { stageProgram } from '../../../node/engines/sql/stages/engine-program.ts';
import {
  addSums,
  fillerItem,
  piecesOf,
  sumDigest,
  sumsOf,
} from '../../../node/engines/sql/stages/exchange.ts';
import { type SqlTable, tablePath } from '../../../node/engines/sql/table.ts';
import type { QueryReading } from '../../../node/engines/sql/table-reader.ts';
import { memoryFile } from '../../../node/program/input.ts';
import { combine, mapItem, openProgram } from '../../../node/sandbox/executor/program.ts';
import type { Hex } from '../../../protocol/bytes.ts';
import type { Job } from '../../../protocol/job/job.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { listRoot } from '../../../protocol/merkle/list.ts';
import { fuelCallMax } from '../../../protocol/params.ts';
import { issueReceipt } from '../../../protocol/receipt/job/issue.ts';
import { receiptCodec } from '../../../protocol/receipt/job/receipt.ts';
import { encodeStaged } from '../../../protocol/receipt/job/staged.ts';
import { returned } from '../../node/engines/sql/run-query.ts';
import { closeItem, type OpenItem } from '../../node/engines/sql/stages/local.ts';
import { devWorld, type LedgerWorld, type WorldProgram } from '../ledger/world.ts';

export const stageEngine = stageProgram(await sqlEngine());
const engine = openProgram(stageEngine);

/** @throws the engine's message if it traps */
export function mapStage(
  parameters: Uint8Array,
  item: Uint8Array,
  fuel = fuelCallMax,
  program = engine,
): Uint8Array {
  return returned(mapItem(program, parameters, item, fuel));
}

export type PlannedQuery = StagePlan & { readonly rows: ReadonlyMap<string, Uint8Array[]> };

/** @param files - The content of each table, by name. */
export async function plannedQuery(
  text: string,
  files: Readonly<Record<string, string | Uint8Array>>,
  choose: Choose = () => 0,
  options: QueryReading = {},
  versions = currentVersions,
): Promise<PlannedQuery> {
  const query = parseQuery(text, { ...versions, options });
  const rows = new Map<string, Uint8Array[]>();
  const tables: SqlTable[] = [];
  for (const name of query.tables) {
    const items: Uint8Array[] = [];
    const request = { query, ...versions, options };
    const { reader } = await readTable(
      request,
      { name, files: [memoryFile(name, Buffer.from(files[tablePath(name)]!))] },
      {},
      async (item) => items.push(item),
    );
    rows.set(name, items);
    tables.push({ name, ...reader.table() });
  }
  return { ...stagePlanner(query, tables, options, versions).plan(choose), rows };
}

/** The ways in which a submitter can deviate. Later stages are packed from whatever comes out. */
export type Deviation = {
  /** Changes the honest items in place. They have one partition each, or else one piece each. */
  readonly pack?: (items: OpenItem[], stage: Stage) => unknown;
  readonly items?: (items: Uint8Array[], stage: Stage) => Uint8Array[];
  readonly parameters?: (parameters: Uint8Array, stage: Stage) => Uint8Array;
};

export function piecesIn(value: Uint8Array): Uint8Array[] {
  return piecesOf(value).map(({ offset, length }) => value.slice(offset, offset + length));
}

function honestItems(stage: Stage, valuesOf: (isBroadcast: boolean) => Uint8Array[]): OpenItem[] {
  const pieces = valuesOf(false).flatMap(piecesIn);
  const item = (partitions: number[], own: Uint8Array[]): OpenItem => ({
    partitions,
    own,
    broadcast: valuesOf(true).flatMap(piecesIn),
  });
  if (stage.partitionsRead === 0)
    return pieces.length === 0 ? [item([], [])] : pieces.map((piece) => item([], [piece]));
  return Array.from({ length: stage.partitionsRead }, (_, at) =>
    item(
      [at],
      pieces.filter((piece) => Buffer.from(piece).readUInt32LE(4) === at),
    ),
  );
}

/** Runs each stage as one job of one lane. @throws the engine's message if it traps */
export function runPlanned(
  plan: PlannedQuery,
  deviation: Deviation = {},
  program = engine,
): ProvedJob[][] {
  const written = new Map<Hex, Uint8Array[]>();
  return plan.stages.map((stage) => {
    const valuesOf = (isBroadcast: boolean): Uint8Array[] =>
      sourcesOf(stage, isBroadcast).flatMap(({ id }) => written.get(id)!);
    const digest = sumDigest(addSums(valuesOf(true).map((value) => sumsOf(value)!.written)));
    const planned = stageParameters(stage, digest, plan.claim);
    const parameters = deviation.parameters?.(planned, stage) ?? planned;
    const honest = honestItems(stage, valuesOf);
    if (stage.kind !== 'scan') deviation.pack?.(honest, stage);
    const real =
      stage.kind === 'scan' ? plan.rows.get(scannedTable(stage))! : honest.map(closeItem);
    const items = [
      ...(deviation.items?.(real, stage) ?? real),
      ...(stage.kind === 'last' ? [] : [fillerItem]),
    ];
    const values = items.map((item) => mapStage(parameters, item, fuelCallMax, program));
    written.set(stage.id, values);
    const fold = (a: Uint8Array, b: Uint8Array): Uint8Array =>
      returned(combine(program, a, b, fuelCallMax));
    return [
      {
        parameters,
        root: listRoot(items.map(blobCid)),
        items: items.length,
        values: stage.kind === 'last' ? values : [values.reduce(fold)],
      },
    ];
  });
}

type Issuing = {
  readonly world?: LedgerWorld;
  readonly job?: Partial<Job>;
  readonly program?: Partial<WorldProgram>;
};

/** Has the seats of a ledger sign these values, and returns the staged receipt. */
export function stagedReceipt(
  claim: Uint8Array,
  stages: readonly (readonly ProvedJob[])[],
  issuing: Issuing = {},
): Uint8Array {
  const receipts = jobReceipts(stages.flat(), issuing);
  return encodeStaged({ claim, stages: stages.map(({ length }) => receipts.splice(0, length)) });
}

export function jobReceipts(
  jobs: readonly ProvedJob[],
  { world = devWorld(4), job, program }: Issuing,
): Uint8Array[] {
  const signed = jobs.map(({ parameters, root, items, values }) =>
    world.job(
      {
        program: stageEngine,
        bend: ({ leaves, value }, lane) => ({ leaves, value: value && values[lane]! }),
        ...program,
      },
      {
        parameters,
        input: { kind: 'list', root, items },
        cut: 'lines',
        subtasks: values.length,
        lossExponent: 11,
        ...job,
      },
    ),
  );
  return world.run(signed).map((id) => receiptCodec.encode(issueReceipt(world.pieces(id))));
}
