/** Helpers that build tables and run queries on the engine in this process. */

import { sqlEngine } from '../../../../node/engines/sql/engine.ts';
import { withTables } from '../../../../node/engines/sql/linked-tables.ts';
import { parseQuery } from '../../../../node/engines/sql/planner/parse.ts';
import { planQuery } from '../../../../node/engines/sql/planner/plan.ts';
import {
  readSqlResult,
  type SqlResult,
  type SqlValue,
} from '../../../../node/engines/sql/result.ts';
import type { LinkedTable, SqlTable, SqlType } from '../../../../node/engines/sql/table.ts';
import type { CallResult } from '../../../../node/sandbox/executor/instance.ts';
import {
  combine,
  mapItem,
  type OpenedProgram,
  openProgram,
  render,
} from '../../../../node/sandbox/executor/program.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { fuelCallMax } from '../../../../protocol/params.ts';

export type Rows = readonly (readonly SqlValue[])[];
export type Table = SqlTable & { readonly values: Rows };

/** @param columns - Such as `'n integer, name text'`. */
export function table(name: string, columns: string, values: Rows): Table {
  const parsed = columns.split(', ').map((column) => ({
    name: column.slice(0, column.lastIndexOf(' ')),
    type: column.slice(column.lastIndexOf(' ') + 1) as SqlType,
  }));
  return { name, columns: parsed, values };
}

function cellText(value: SqlValue): string {
  if (typeof value !== 'string') return String(value ?? '');
  return value.replace(/[\\\t\n]/g, (one) => JSON.stringify(one).slice(1, -1)) || '\\e';
}

export function rowBytes(rows: Rows): Uint8Array {
  return utf8(rows.map((row) => `${row.map(cellText).join('\t')}\n`).join('') || '\\z\n');
}

export const linkedTable = ({ name, columns, values }: Table): LinkedTable => ({
  ...{ name, columns },
  rows: rowBytes(values),
});

export async function openEngine(linked: readonly Table[] = []): Promise<OpenedProgram> {
  return openProgram(withTables(await sqlEngine(), linked.map(linkedTable)));
}

export function returned(result: CallResult): Uint8Array {
  if (!result.ok) throw new Error(result.reason);
  return result.value;
}

export type Run = {
  readonly value: Uint8Array;
  readonly rendered: Uint8Array;
  readonly result: SqlResult;
};

/** @param pick - Given the number of remaining values, returns the index of the one to combine next. */
export function runItems(
  program: OpenedProgram,
  parameters: Uint8Array,
  items: readonly Uint8Array[],
  pick: (count: number) => number = () => 0,
): Run {
  const values = items.map((item) => returned(mapItem(program, parameters, item, fuelCallMax)));
  const take = (): Uint8Array => values.splice(pick(values.length), 1)[0]!;
  while (values.length > 1) values.push(returned(combine(program, take(), take(), fuelCallMax)));
  const rendered = returned(render(program, parameters, values[0]!, fuelCallMax));
  return { value: values[0]!, rendered, result: readSqlResult(rendered) };
}

/** Runs a query with each row of the input as an item, or as one item if it cannot be split. */
export function runQuery(
  program: OpenedProgram,
  text: string,
  input: Table,
  linked: readonly Table[] = [],
): SqlResult {
  const { parameters, whyWhole } = planQuery(parseQuery(text), { input, linked, options: null });
  const isWhole = whyWhole !== null || input.values.length === 0;
  const items = isWhole ? [input.values] : input.values.map((row) => [row]);
  return runItems(program, parameters, items.map(rowBytes)).result;
}
