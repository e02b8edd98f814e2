/** Finds the files of the tables that the command `sql` reads. */

import { existsSync } from 'node:fs';
import type { SqlSource } from '../../engines/sql/job.ts';
import { isSameTable } from '../../engines/sql/table.ts';
import { findTable, isS3Name } from '../../job-host/find-table.ts';
import type { Context } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { checkApart, type NamedFile, readableFiles, standardInput } from '../frame/files.ts';
import type { JobValues } from './job-options.ts';

export async function sourcesOf(
  tables: readonly string[],
  values: JobValues & { readonly table: readonly string[] },
  context: Context,
): Promise<SqlSource[]> {
  const given = values.table.map(tableAndPath);
  const unused = given.find(([name]) => !tables.some((table) => isSameTable(table, name)));
  if (unused !== undefined)
    throw usageError(
      `--table ${unused[0]}: the query reads no such table`,
      `It reads ${tables.join(', ')}.`,
    );
  const sources: SqlSource[] = [];
  const paths = tables.flatMap((name) => {
    const own = given.filter(([one]) => isSameTable(one, name)).map(([, path]) => path);
    return (own.length > 0 ? own : [name]).map((path) => ({
      name,
      what: `the table ${name}`,
      path: pathOf(path, context),
    }));
  });
  const readable = await readableFiles(paths, context);
  const targets = targetsOf(values);
  const { environment, signal, output } = context;
  for (const name of tables) {
    const own = readable.filter((_, at) => paths[at]!.name === name);
    const files = await findTable(own, { environment, signal, warn: output.warn });
    await checkApart(
      targets,
      files.map(({ path }) => ({ what: `the table ${name}`, path })),
    );
    sources.push({ name, files });
  }
  return sources;
}

/** @param pairs - The values of `--table NAME=PATH`. */
export function hasFiles(name: string, pairs: readonly string[], context: Context): boolean {
  return (
    pairs.some((pair) => isSameTable(tableAndPath(pair)[0], name)) ||
    existsSync(pathOf(name, context))
  );
}

/** The files that the command writes. */
export function targetsOf(values: JobValues): readonly NamedFile[] {
  return (['out', 'receipt'] as const).flatMap((name) =>
    values[name] === undefined ? [] : [{ what: `--${name}`, path: values[name] }],
  );
}

/** Resolves a path and expands `~`, because the shell does not expand it inside a query. */
function pathOf(path: string, { environment, resolvePath }: Context): string {
  if (path === standardInput || isS3Name(path)) return path;
  return resolvePath(path.replace(/^~(?=\/)/, () => environment.HOME ?? '~'));
}

/** A path may contain `=`, so the first one separates the pair. */
function tableAndPath(text: string): readonly [table: string, path: string] {
  const at = text.indexOf('=');
  if (at > 0 && at < text.length - 1) return [text.slice(0, at), text.slice(at + 1)];
  throw usageError(`--table ${text}: expected NAME=PATH`, 'See: anwansi sql --help');
}
