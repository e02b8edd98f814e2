/** Reads each table of a query once, before it is known whether the query runs as one job or in stages. */

import { boundedWork } from '../../base/async.ts';
import {
  cutterInput,
  type FileCutter,
  type InputOf,
  type JobInput,
  type ReadItem,
} from '../../program/input.ts';
import { surveyText } from '../reader/kernel.ts';
import type { DescribedTable, SqlSource, TableSummary } from './job.ts';
import { checkNames } from './planner/plan.ts';
import type { ScannedTable } from './stages/run.ts';
import type { SqlTable } from './table.ts';
import { openReader, type VersionedQuery } from './versions.ts';

export type LoadedTable = DescribedTable & ScannedTable;

/** The rows of one table as an input. Its parameters are empty, because they depend on all tables. */
export type TableInput = Required<JobInput> & {
  /** Available once the input has been read or cut. */
  readonly described: () => DescribedTable;
};

/** Opens the tables of a query. Its names are checked as soon as the columns of all tables are known. */
export function tableInputs(
  request: VersionedQuery,
  sources: readonly SqlSource[],
): readonly TableInput[] {
  const named = new Map<string, SqlTable>();
  return sources.map((source) =>
    tableInput(request, source, (names) => {
      const { name } = source;
      if (named.has(name)) return;
      named.set(name, { name, columns: names.map((one) => ({ name: one, type: 'text' })) });
      if (named.size === sources.length)
        checkNames(
          request.query,
          sources.map((one) => named.get(one.name)!),
          request,
        );
    }),
  );
}

function tableInput(
  request: VersionedQuery,
  { name, files: found }: SqlSource,
  onNames: (names: readonly string[]) => void,
): TableInput {
  const { files, notes: skipped } = openReader(request).select(found);
  let described: DescribedTable;
  const cutter = (job: InputOf): FileCutter<TableSummary> => {
    const reader = openReader(request, name);
    const notes = [...skipped];
    let rowCount = 0;
    return {
      form: reader.form,
      isNumbered: false,
      context: reader.context,
      cut: async (file, keep) => {
        let rows = 0;
        const summary = await reader.cut(file, job, async (bytes, names, mayGrow) => {
          if (files.length === 1 && !mayGrow) onNames(names);
          await keep(bytes, rows + 1);
          rows += surveyText(bytes).lines;
        });
        return { ...summary, rows };
      },
      take: (_, summary) => {
        reader.add(summary.columns);
        notes.push(...summary.notes);
        rowCount += summary.rows;
      },
      finish: () => {
        described = { name, ...reader.table(), read: { reader, notes }, rowCount };
        onNames(described.columns.map((column) => column.name));
        return { parameters: new Uint8Array(), notes: [], reading: null, isReformed: true };
      },
    };
  };
  return { ...cutterInput(files, cutter), cutter, described: () => described };
}

/** Receives the items of a table in order. */
export type RowSink = (item: ReadItem) => Promise<unknown>;

/** Each open table holds a few chunks of its file in memory. */
const readAtOnce = 12;

/** Reads tables side by side, so that a misspelled column is reported before any of them is read in full. */
export async function readTables(
  tables: readonly (readonly [TableInput, RowSink])[],
  { signal, onRead }: Pick<InputOf, 'onRead'> & { readonly signal: AbortSignal },
): Promise<void> {
  const work = boundedWork(readAtOnce, signal);
  const job = { program: new Uint8Array(), parameters: new Uint8Array(), onRead };
  try {
    for (const [input, sink] of tables)
      await work.add(async (stop) => {
        await input.read({ ...job, signal: stop }, async (item) => {
          stop.throwIfAborted();
          await sink(item);
        });
      });
  } finally {
    await work.finish();
  }
}
