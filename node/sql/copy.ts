/** Compares a reader's own files with the tables of the query in a receipt. */
import { sameBytes } from '../../protocol/brand.ts';
import { type InputFile, type InputOf, type JobInput, pathsOf } from '../program/input.ts';
import { SqlError } from './error.ts';
import type { TableOptions } from './input/read-table.ts';
import { knownOptions, smallTable, sqlInput } from './job.ts';
import { parseQuery } from './query.ts';
import type { SqlQuestion } from './question.ts';
import type { LinkedTable } from './table.ts';
import { dataFiles, filesNamed, rootOf } from './table-files.ts';

/**
 * Every table must be among the files, and every file in a table. Files that have the name of a table
 * are that table, whatever they hold; the others are told apart by their content.
 * Reading it throws SqlError unless they have the rows, titles and types that the job says.
 */
export function sqlInputCopy(question: SqlQuestion, all: readonly InputFile[]): JobInput {
  const given = dataFiles(all);
  const read: JobInput['read'] = async (job, keep) => {
    const options = knownOptions(question.options);
    const { query, input, linked } = question;
    if (query === null || options === null)
      refuse('the job is not one that this version makes of a query');
    const [named = [], ...others] = [input, ...linked].map(({ name }) => filesNamed(name, given));
    const claimed = new Set([named, ...others].flat().map(({ path }) => path));
    let rest = given.filter(({ path }) => !claimed.has(path));
    const notes: string[] = [];
    for (const [at, table] of linked.entries()) {
      const candidates = others[at]!.length > 0 ? [others[at]!] : groupsOf(rest);
      const own = await firstThatIs(table, candidates, options, job);
      if (own === null && others[at]!.length > 0)
        refuse(`${pathsOf(others[at]!)} is not the table ${table.name} of the job`);
      if (own === null)
        refuse(`none of the files is the table ${table.name} of the job: give that one too`);
      rest = rest.filter((file) => !own.includes(file));
      notes.push(`the table ${table.name} is ${pathsOf(own)}`);
    }
    const files = linked.length === 0 ? given : [...named, ...rest];
    if (files.length === 0) refuse(`no file was given for the table ${input.name}`);
    const own = await sqlInput(
      parseQuery(query),
      { name: input.name, files },
      linked,
      options,
    ).read(job, keep);
    if (!sameBytes(own.parameters, job.parameters))
      refuse(`${pathsOf(files)} has other column titles or types than the table of the job`);
    return { ...own, notes: [...notes, ...own.notes] };
  };
  return { files: given, read };
}

function refuse(reason: string): never {
  throw new SqlError('SQL_TABLE', reason);
}

/** Files that were named singly, and whole folders: a table takes no single file out of a folder. */
function groupsOf(files: readonly InputFile[]): (readonly InputFile[])[] {
  const folders = [...new Set(files.map(rootOf))].map((root) =>
    files.filter((file) => rootOf(file) === root),
  );
  return [...files.filter(({ isFound }) => isFound !== true).map((file) => [file]), ...folders];
}

async function firstThatIs(
  { name, columns, rows }: LinkedTable,
  candidates: readonly (readonly InputFile[])[],
  options: TableOptions,
  { signal }: InputOf,
): Promise<readonly InputFile[] | null> {
  for (const files of candidates) {
    const own = await smallTable({ name, files }, options, signal).catch(() => null);
    signal?.throwIfAborted();
    if (
      own !== null &&
      sameBytes(own.rows, rows) &&
      JSON.stringify(own.columns) === JSON.stringify(columns)
    )
      return files;
  }
  return null;
}
