/** Runs a query from files to its result in this process, through the reader, the planner and the engine. */

import { sqlEngine } from '../../../../node/engines/sql/engine.ts';
import { currentVersions } from '../../../../node/engines/sql/features.ts';
import { formatResult } from '../../../../node/engines/sql/format.ts';
import { sqlJob } from '../../../../node/engines/sql/job.ts';
import { parseQuery } from '../../../../node/engines/sql/planner/parse.ts';
import { tablePath } from '../../../../node/engines/sql/table.ts';
import type { QueryReading } from '../../../../node/engines/sql/table-reader.ts';
import { type InputFile, memoryFile } from '../../../../node/program/input.ts';
import { type OpenedProgram, openProgram } from '../../../../node/sandbox/executor/program.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { runItems } from './run-query.ts';

/** One file, a function that opens one, or a folder with files by their paths. */
export type TableContent =
  | string
  | Uint8Array
  | (() => InputFile)
  | Readonly<Record<string, string | Uint8Array>>;

const opened = new WeakMap<Uint8Array, OpenedProgram>();

function filesOf(table: string, content: TableContent): InputFile[] {
  if (typeof content === 'function') return [content()];
  if (typeof content === 'string') return [memoryFile(table, utf8(content))];
  if (content instanceof Uint8Array) return [memoryFile(table, content)];
  return Object.entries(content).map(([name, one]) => ({
    ...filesOf(`${table}/${name}`, one)[0]!,
    name,
    isFound: true,
  }));
}

/** Cuts an item in two, in reverse order, so that every split query also merges. */
function halves(item: Uint8Array): Uint8Array[] {
  const at = item.indexOf(10, item.length >> 1) + 1;
  return at < item.length ? [item.subarray(at), item.subarray(0, at)] : [item];
}

/** `text` has the rows as CSV, with ` | ` between them. */
export async function queryFiles(
  query: string,
  tables: Readonly<Record<string, TableContent>>,
  options: QueryReading = {},
  versions = currentVersions,
) {
  const parsed = parseQuery(query, { ...versions, options });
  const sources = parsed.tables.map((name) => ({
    name,
    files: filesOf(tablePath(name), tables[tablePath(name)]!),
  }));
  const { program, input, explanation } = await sqlJob(
    await sqlEngine(versions),
    parsed,
    sources,
    options,
  );
  const items: Uint8Array[] = [];
  const { parameters, notes } = await input.read(
    { program, parameters: utf8('') },
    async ({ bytes }) => items.push(bytes),
  );
  if (!opened.has(program)) opened.set(program, openProgram(program));
  const isWhole = explanation()[0]!.startsWith('the query runs whole');
  const { result } = runItems(
    opened.get(program)!,
    parameters,
    isWhole ? items : items.flatMap(halves),
  );
  const text = formatResult(result, 'csv').split('\n').slice(1, -1).join(' | ');
  return { ...result, text, notes, program, parameters, isWhole };
}
