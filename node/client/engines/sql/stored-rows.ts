/**
 * Warns where a query changes the names, types or spelling of the values in a network's table.
 *
 * Choosing the types for the user would change the ids that contracts pin, and validators do not attest
 * a query that has reading options.
 */
import { parseJson } from '../../../../protocol/json.ts';
import { shellWord } from '../../../base/text.ts';
import { ColumnNames } from '../../../engines/reader/column-names.ts';
import type { DecidedColumn } from '../../../engines/reader/column-type.ts';
import type { ExampleCell } from '../../../engines/reader/tally.ts';
import type { ResultTypeName } from '../../../engines/sql/result-types.ts';
import type { FileWithWarnings } from '../../../engines/sql/table-reader.ts';
import { type InputVersion, nameBesideKey, rowsFile } from '../../../verifier/tables/input.ts';

export function storedRowsFile(version: InputVersion): FileWithWarnings {
  // Given the same rows in the same order, this assigns the same columns as the reader's instance.
  const columns = new ColumnNames();
  /** For each column that has something other than the field of its name, an example of that. */
  const renamed = new Map<string, string>();
  let lastShape = '';
  const addRow = (value: unknown): void => {
    const fields =
      typeof value === 'object' && !Array.isArray(value) ? Object.keys(value ?? {}) : null;
    const shape = JSON.stringify(fields);
    if (shape === lastShape) return;
    lastShape = shape;
    for (const [field, column] of assignColumns(columns, fields ?? ['value']))
      if (fields === null) renamed.set(column, 'rows that are not objects');
      else if (column !== field)
        renamed.set(column, `the field ${JSON.stringify(field.slice(0, 80))} under another name`);
  };
  return {
    ...rowsFile(version, (lines) => {
      for (const [, value] of parseJson(`[${lines.join()}]`) as [string, unknown][]) addRow(value);
    }),
    warningsOf: (column, outputType) => {
      const warnings = retypedWarnings(column, version.name);
      if (warnings.length === 0 && outputType !== undefined && !keepsType(column, outputType))
        warnings.push(
          `the column ${JSON.stringify(column.name)} may not keep the type that it has in ${version.name}; check the result before you write it back`,
        );
      if (renamed.has(column.name))
        warnings.push(
          `the column ${JSON.stringify(column.name)} of ${version.name} holds ${renamed.get(column.name)}; for rows that you will write back, use table export`,
        );
      return warnings;
    },
  };
}

function assignColumns(
  columns: ColumnNames,
  fields: readonly string[],
): (readonly [field: string, column: string])[] {
  // Like the reader, an object drops repeated names and puts integers first.
  const names = Object.keys(
    Object.fromEntries(['key', ...fields.map(nameBesideKey)].map((name) => [name, null])),
  );
  const byName = new Map(
    columns.indexesOf(names).map((index, at) => [names[at], columns.all[index]]),
  );
  return fields.map((field) => [field, byName.get(nameBesideKey(field))!]);
}

/** SQLite has booleans as numbers, and lists as strings. Only the result's type restores them in JSON. */
function keepsType(
  { given, evidence: { examples } }: DecidedColumn,
  outputType: ResultTypeName,
): boolean {
  const isOneOf = (...types: ResultTypeName[]): boolean => types.includes(outputType);
  if (given.type !== undefined) return true;
  if (examples.declaredBoolean) return isOneOf('boolean');
  if (nestedExample(examples)) return isOneOf('json', 'nested', 'list');
  if (examples.declaredString) return isOneOf('text', 'date', 'time', 'timestamp');
  return !examples.number || isOneOf('integer', 'decimal', 'real', 'number');
}

const nestedExample = (examples: DecidedColumn['evidence']['examples']): ExampleCell | undefined =>
  examples.nested ?? examples['nested[]'] ?? examples['null[]'];

function retypedWarnings(
  { name, type, notation, given, evidence: { examples } }: DecidedColumn,
  table: string,
): string[] {
  if (given.type !== undefined) return [];
  const { declaredString, number, declaredBoolean, respelled, marker, infinite } = examples;
  const column = `the column ${JSON.stringify(name)} of ${table}`;
  const option = `--type ${shellWord(name)}`;
  const nested = nestedExample(examples);
  if ([declaredString, number, declaredBoolean, nested].filter(Boolean).length > 1)
    return [
      `${column} has values of several types, which are all read as ${type}; to accept that, add ${option}=${type}`,
    ];
  if (type === 'text' || notation === 'letters') return [];
  const changed =
    type === 'boolean'
      ? declaredString
      : (respelled ?? marker ?? infinite ?? (examples.timestamp && examples.date));
  if (changed === undefined) return [];
  return [
    `${column} is read as ${type}s, which can change strings such as ${JSON.stringify(changed.text.slice(0, 80))}; to keep them as they are stored, add ${option}=text`,
  ];
}
