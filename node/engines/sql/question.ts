/** Determines which query a job of the SQL engine answers, without trusting the submitter. */
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { unlessThrown } from '../../../protocol/errors.ts';
import { programForm } from '../../../protocol/input/form.ts';
import { parameterBytesMax, programBytesMax } from '../../../protocol/params.ts';
import { ProgramError } from '../../../protocol/wasm/error.ts';
import { markersOf, writersMarkers } from '../reader/columns.ts';
import { pickVersions, readerFeatures, type SqlVersions, unknownVersion } from './features.ts';
import { withoutTables } from './linked-tables.ts';
import type { SqlParameters } from './planner/parameters.ts';
import { parseQuery } from './planner/parse.ts';
import { planQuery } from './planner/plan.ts';
import { tableOfPlan } from './planner/planned-table.ts';
import { type LinkedTable, type SqlTable, type SqlType, sqlTypes } from './table.ts';
import { knownEngine, knownOptions, openReader } from './versions.ts';

export type SqlQuestion = SqlVersions & {
  readonly engine: string;
  /** Null unless replanning the query gives exactly the job's parameters. */
  readonly query: string | null;
  /** The statements that the engine runs. If `query` is null, this is the full parameters as text. */
  readonly statements: readonly string[];
  /** In a very wide table, the columns that the query does not read have empty names. */
  readonly input: SqlTable;
  /** `sha256` is the hash of the rows, in hex. */
  readonly linked: readonly (LinkedTable & { readonly sha256: string })[];
  readonly options: unknown;
};

/** Null unless the program is a known engine, with or without linked tables. Never throws. */
export function sqlQuestionOf(program: Uint8Array, parameters: Uint8Array): SqlQuestion | null {
  const parts = program.length <= programBytesMax ? withoutTables(program) : null;
  const engine = parts && knownEngine(parts.engine);
  if (!parts || !engine) return null;
  const linked = parts.tables.map((table) => ({ ...table, sha256: hex(sha256(table.rows)) }));
  const text = new TextDecoder().decode(parameters.subarray(0, parameterBytesMax));
  const unknown = {
    query: null,
    statements: [text],
    input: { name: '', columns: [] },
    options: null,
  };
  const versions = pickVersions(engine);
  return {
    engine: engine.name,
    ...versions,
    linked,
    ...(replanned(text, parameters, linked, versions) ?? unknown),
  };
}

/** Names a version that the job of any SQL engine states, and that this release lacks; else null. */
export function unknownJobVersion(program: Uint8Array, parameters: Uint8Array): string | null {
  const unknown = unknownVersion(parameters);
  if (unknown === null) return null;
  return unlessThrown(ProgramError, () => programForm(program).kind) === 'sql' ? unknown : null;
}

function replanned(
  text: string,
  parameters: Uint8Array,
  linked: readonly SqlTable[],
  versions: SqlVersions,
): Omit<SqlQuestion, 'engine' | keyof SqlVersions | 'linked'> | null {
  try {
    const { tables, query, options, partial, final }: SqlParameters = JSON.parse(text);
    const input = tableOfPlan(tables[0]!);
    if (![input, ...linked].every((table) => isOfReader(table, options, versions))) return null;
    const parsed = parseQuery(String(query), { ...versions, options });
    // This throws if the options contradict those in the query.
    openReader({ query: parsed, ...versions, options: knownOptions(options, versions) ?? {} });
    // Reject a table that is listed but never read, or shadowed by one with the same name. It would
    // mislead.
    const given = [input, ...linked].map((table) => table.name);
    const isRead = (table: string): boolean => parsed.tables.includes(table);
    if (parsed.tables.length > 0 && (given.length !== parsed.tables.length || !given.every(isRead)))
      return null;
    if (!sameBytes(planQuery(parsed, { input, linked, options, versions }).parameters, parameters))
      return null;
    return { query, statements: [partial, final].filter((one) => one !== ''), input, options };
  } catch {
    // The parameters can be anything, and only parameters that the planner writes are accepted.
    return null;
  }
}

/** Whether the reader can describe a table so. A marker that no option shows would hide cells. */
export function isOfReader(
  { columns, nulls }: SqlTable,
  options: unknown,
  versions: SqlVersions,
): boolean {
  if (!readerFeatures(versions).typedColumns)
    return nulls === undefined && columns.every(({ type }) => sqlTypes.includes(type as SqlType));
  if (
    !readerFeatures(versions).nestedColumns &&
    columns.some(({ type, notation }) => type === 'text' && notation)
  )
    return false;
  const possible = [
    ...markersOf(knownOptions(options, versions) ?? {}),
    ...Object.values(writersMarkers),
  ];
  return (nulls ?? []).every((marker) => possible.includes(marker));
}
