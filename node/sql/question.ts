/** Determines which query a job of the SQL engine answers, without trusting the submitter. */
import { hex, sameBytes } from '../../protocol/bytes.ts';
import { sha256 } from '../../protocol/crypto/hash.ts';
import { blobCid } from '../../protocol/merkle/blob.ts';
import { formatCid } from '../../protocol/merkle/cid.ts';
import { parameterBytesMax, programBytesMax } from '../../protocol/params.ts';
import { withoutTables } from './linked-tables.ts';
import type { SqlParameters } from './parameters.ts';
import { parseQuery } from './parse.ts';
import { planQuery } from './plan.ts';
import { type LinkedTable, type SqlTable, sqlTypes } from './table.ts';

/** The released engines by their content ids. Entries are only ever added. */
export const knownEngines: ReadonlyMap<string, string> = new Map([
  ['bafyreihee6amn7vsaoqmow7zlbn2wxknqriuopuzbeeleldy27auhdnhiq', 'SQLite 3.55.0'],
]);

export type SqlQuestion = {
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
  const engine = parts && knownEngines.get(formatCid(blobCid(parts.engine)));
  if (!parts || !engine) return null;
  const linked = parts.tables.map((table) => ({ ...table, sha256: hex(sha256(table.rows)) }));
  const text = new TextDecoder().decode(parameters.subarray(0, parameterBytesMax));
  const unknown = {
    query: null,
    statements: [text],
    input: { name: '', columns: [] },
    options: null,
  };
  return { engine, linked, ...(replanned(text, parameters, linked) ?? unknown) };
}

function replanned(
  text: string,
  parameters: Uint8Array,
  linked: readonly SqlTable[],
): Omit<SqlQuestion, 'engine' | 'linked'> | null {
  try {
    const { tables, query, options, partial, final }: SqlParameters = JSON.parse(text);
    const { name, types, columns: columnNames } = tables[0]!;
    const columns = columnNames.map((title, at) => ({
      name: String(title),
      type: sqlTypes.find((type) => type[0] === types[at]!.toLowerCase()) ?? 'text',
    }));
    const input = { name: String(name), columns };
    const parsed = parseQuery(String(query));
    // Reject a table that is listed but never read, or shadowed by one with the same name. It would
    // mislead.
    const given = [input, ...linked].map((table) => table.name);
    const isRead = (table: string): boolean => parsed.tables.includes(table);
    if (parsed.tables.length > 0 && (given.length !== parsed.tables.length || !given.every(isRead)))
      return null;
    if (!sameBytes(planQuery(parsed, { input, linked, options }).parameters, parameters))
      return null;
    return { query, statements: [partial, final].filter((one) => one !== ''), input, options };
  } catch {
    // The parameters can be anything, and only parameters that the planner writes are accepted.
    return null;
  }
}
