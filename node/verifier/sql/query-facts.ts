/** The rows of a report that say what a query was, and which tables and columns it read. */

import { oneLine } from '../../base/text.ts';
import { currentVersions, plannerFeatures, readerFeatures } from '../../engines/sql/features.ts';
import type { SqlQuestion } from '../../engines/sql/question.ts';
import { pickSettings } from '../../engines/sql/settings.ts';
import type { SqlTable } from '../../engines/sql/table.ts';
import { type CopyComparison, type Dependency, type Fact, notCompared } from '../evidence.ts';
import { copyToGive } from '../jobs/job-description.ts';

/** The rows that take the place of the program and its parameters. */
export function queryRows(
  sql: SqlQuestion,
  tables: readonly SqlTable[] = [sql.input, ...sql.linked],
): readonly (Fact | Dependency)[] {
  const { engine, query, statements, options } = sql;
  // The planner sets `oneItem`, which does not change how a file is read.
  const { dialect, params } = plannerFeatures(sql).settings ? pickSettings(options) : {};
  const shown = plannerFeatures(sql).settings && { dialect: undefined, params: undefined };
  const reading = JSON.stringify({ ...Object(options), oneItem: undefined, ...shown });
  return [
    { role: 'engine', description: `${engine}, an official Anwansi build`, status: 'released' },
    query === null ? statementsRow(statements) : queryRow(query),
    ...(sql.version < currentVersions.version
      ? [{ name: 'SQL version', text: `${sql.version}, without the corrections of later releases` }]
      : []),
    ...(dialect ? [{ name: 'dialect', text: dialect }] : []),
    ...Object.entries(params ?? {}).map(([name, value]) => ({
      name: 'parameter',
      text: oneLine(`$${name} = ${JSON.stringify(value)}`),
    })),
    ...(readerFeatures(sql).typedColumns ? notationRows(tables) : []),
    ...(reading === '{}' ? [] : [{ name: 'read with', text: oneLine(reading) }]),
  ];
}

/** The notation of a column changes the meaning of its cells, so the report shows it. */
function notationRows(tables: readonly SqlTable[]): readonly Fact[] {
  const notations = tables
    .flatMap(({ columns }) => columns)
    .filter(
      ({ type, notation }) =>
        notation !== undefined && notation !== 'declared' && type !== 'boolean',
    )
    .map(
      ({ name, notation }) =>
        `${name} ${notation === ',' ? 'with a decimal comma' : `as ${notation}`}`,
    );
  return notations.length === 0 ? [] : [{ name: 'parsed', text: oneLine(notations.join('; ')) }];
}

/** On one line, the text after a `--` comment would look like a part of the comment. */
function queryRow(query: string): Fact {
  const [text, ...details] = linesOf(query).map(oneLine);
  return { name: 'query', text: text!, details };
}

function statementsRow(statements: readonly string[]): Fact {
  return {
    name: 'query',
    text: 'not shown: the job does not match the plan that this version produces for its query. The engine was given:',
    details: statements.map((one) => oneLine(withoutQuery(one))),
    doubtful: true,
  };
}

export function linkedTableRows(
  { linked }: SqlQuestion,
  comparisons: readonly CopyComparison[],
): readonly Dependency[] {
  return linked.map((table, at) => {
    const comparison = comparisons[at] ?? notCompared;
    return {
      role: 'table',
      description: oneLine(`${table.name}, within the program: ${columnNames(table)}`),
      details: [`${table.rows.length} bytes of rows, SHA-256 ${table.sha256}`],
      give: copyToGive(comparison),
      ...comparison,
    };
  });
}

/** The root covers the rows without the header, so two inputs with one root can have different columns. */
export function columnsRow(
  { query, input }: SqlQuestion,
  comparison: CopyComparison,
): readonly Dependency[] {
  if (query === null) return [];
  const details =
    comparison.status === 'not-compared'
      ? ['these names and their order are the submitter’s claim until you compare the input']
      : [];
  return [{ role: 'columns', description: oneLine(columnNames(input)), details, ...comparison }];
}

/** Quotes a name that could be mistaken for several, or for a remark of the verifier. */
export function shownName(name: string): string {
  return /^[^\s,;"]+$/.test(name) ? name : JSON.stringify(name);
}

/** A job over a very wide table has names only for the columns that its query reads. */
function columnNames({ columns }: SqlTable): string {
  const isPartial = columns.some(({ name }) => name === '');
  return columns
    .flatMap(({ name }, at) => {
      const shown = shownName(name);
      return name === '' ? [] : isPartial ? `${shown} (column ${at + 1})` : shown;
    })
    .join(', ');
}

/** The text of a query in a job's parameters is only a claim. */
function withoutQuery(parameters: string): string {
  return parameters.replace(/"query"\s*:\s*"(?:[^"\\]|\\.)*"/g, '"query":…');
}

/** Within quotes a line end is a part of a string, and is written out like any invisible character. */
function linesOf(query: string): string[] {
  const lines = [''];
  const tokens = /'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]|--[^\r\n]*|\/\*[\s\S]*?\*\/|\r?\n|[\s\S]/g;
  for (const [token] of query.trim().matchAll(tokens))
    if (/^\r?\n$/.test(token)) lines.push('');
    else lines[lines.length - 1] += token === '\t' ? '  ' : token;
  return lines;
}
