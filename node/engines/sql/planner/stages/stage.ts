/** A stage of a query, and its parameters, which programs/runtime/sql/source/plan.c reads. */
import { type Hex, hex, utf8 } from '../../../../../protocol/bytes.ts';
import { sha256 } from '../../../../../protocol/crypto/hash.ts';
import { parameterBytesMax, subtaskCountMax } from '../../../../../protocol/params.ts';
import { SqlError } from '../../../../base/sql-error.ts';
import type { SqlVersion } from '../../features.ts';
import { orderedSteps, type SqlShape, type SqlSteps } from '../parameters.ts';
import type { SqlPlannedTable } from '../planned-table.ts';

/** Each job is signed with a hundredth of the query's loss. */
export const jobCountMax = 100;
/** Each partition costs a verifier 65 hashes. */
export const partitionCountMax = 16_384;

/** The order in which rows reach a statement whose result can depend on it. */
export type RowOrder = 'file' | 'sorted';

/** A table of a statement that consists of the pieces of earlier stages. */
export type ExchangedTable = {
  readonly sources: readonly Stage[];
  /** Whether every item has all pieces. Otherwise each piece is in exactly one item. */
  readonly isBroadcast: boolean;
  /** Sorted rows are ordered by `sort`, and then by all their cells. */
  readonly order?: RowOrder | undefined;
  readonly sort?: SqlShape['sort'] | undefined;
  /** Which rows have to be in one item, for the message if they do not fit. */
  readonly purpose: string;
};

export type Partitioning = {
  readonly count: number;
  /** The cells whose hash selects the partition. */
  readonly keys: readonly number[];
  /** Whether rows with a NULL key go to any partition, which is right for a join. */
  readonly scattersNulls: boolean;
};

export type StageWork = {
  /** The version of the engine. Those of the planner and the reader are in the claim. */
  readonly version: SqlVersion;
  /** A scan reads a file. A merge combines partial groups. The last stage renders the result. */
  readonly kind: 'scan' | 'exchange' | 'merge' | 'last';
  readonly label: string;
  readonly tables: readonly SqlPlannedTable[];
  readonly inputs: readonly ExchangedTable[];
  /** Each of these partitions is in exactly one item. With 0, the pieces may be packed in any way. */
  readonly partitionsRead: number;
  /** By the mode of its shape, it writes rows as they come, its first rows, or partial groups. */
  readonly steps: SqlSteps;
  /** The names and types of the result's columns, in the last stage. */
  readonly names?: readonly string[];
  readonly resultTypes?: string | undefined;
  readonly partitioning?: Partitioning | undefined;
};

export type Stage = StageWork & {
  /** The hash of all that decides its pieces, so that equal stages run once. */
  readonly id: Hex;
  /** The id of the same stage without partitioning. */
  readonly contentId: Hex;
};

/** Room for the three hashes that `stageParameters` adds. */
const hashesBytes = 256;

/** @throws SqlError SQL_TOO_LARGE */
export function newStage(work: StageWork): Stage {
  const contentId = idOf({ ...work, partitioning: undefined });
  return { ...work, contentId, id: work.partitioning === undefined ? contentId : idOf(work) };
}

function idOf(work: StageWork): Hex {
  const bytes = utf8(JSON.stringify(fieldsOf(work)));
  if (bytes.length + hashesBytes > parameterBytesMax) throw statementTooLong();
  return hex(sha256(bytes));
}

export function statementTooLong(): SqlError {
  return new SqlError(
    'SQL_TOO_LARGE',
    `a stage of the query takes more than the ${parameterBytesMax} bytes that a job has for it; select fewer columns, or shorten the query and its parameters`,
  );
}

export function tooManyJobs(): SqlError {
  return new SqlError(
    'SQL_TOO_LARGE',
    `the query needs more than ${jobCountMax} jobs; save a part of it with --out, and query that file`,
  );
}

function fieldsOf({
  version,
  kind,
  tables,
  inputs,
  partitionsRead,
  steps,
  names = [],
  resultTypes,
  partitioning,
}: StageWork): object {
  const stage = {
    kind,
    inputs: inputs.map(({ isBroadcast, sources, order = '', sort = [] }) => ({
      broadcast: Number(isBroadcast),
      sources: sources.map(({ id }) => id),
      order,
      sort,
      keys: sources[0]!.steps.shape.keys,
      states: sources[0]!.steps.shape.states,
    })),
    partitionsRead,
    partitions: partitioning?.count ?? 1,
    keys: partitioning?.keys ?? [],
    scattersNulls: Number(partitioning?.scattersNulls ?? false),
    names,
  };
  return { version, tables, ...orderedSteps(steps), resultTypes, stage };
}

/**
 * @param broadcast - The digest of the pieces that every item must have.
 * @param claim - Only the last stage commits to it, because it lists choices that are made late.
 */
export function stageParameters(stage: Stage, broadcast: Hex, claim: Uint8Array): Uint8Array {
  const commitment = stage.kind === 'last' ? { claim: hex(sha256(claim)) } : {};
  return utf8(JSON.stringify({ ...fieldsOf(stage), id: stage.id, broadcast, ...commitment }));
}

/** The stages that a stage reads, each once: all, or only those that are broadcast or not. */
export function sourcesOf({ inputs }: StageWork, isBroadcast?: boolean): readonly Stage[] {
  const sources = inputs.flatMap((input) =>
    input.isBroadcast === (isBroadcast ?? input.isBroadcast) ? input.sources : [],
  );
  return [...new Map(sources.map((source) => [source.id, source])).values()];
}

/** A stage and all that it depends on, each after its sources. @throws SqlError SQL_TOO_LARGE */
export function stagesUpTo(last: Stage): readonly Stage[] {
  const ordered: Stage[] = [];
  const seen = new Set<Hex>();
  const visit = (stage: Stage): void => {
    if (seen.has(stage.id)) return;
    if (seen.add(stage.id).size > jobCountMax) throw tooManyJobs();
    for (const source of sourcesOf(stage)) visit(source);
    ordered.push(stage);
  };
  visit(last);
  return ordered;
}

/** The name of the table that a scan reads. */
export function scannedTable({ tables }: Stage): string {
  return tables[0]!.name;
}

/** Divides the items of a stage into jobs, because each item must be a subtask. */
export function scanSegments(
  items: number,
): readonly { readonly first: number; readonly count: number }[] {
  return Array.from({ length: Math.ceil(items / subtaskCountMax) }, (_, at) => {
    const first = at * subtaskCountMax;
    return { first, count: Math.min(subtaskCountMax, items - first) };
  });
}
