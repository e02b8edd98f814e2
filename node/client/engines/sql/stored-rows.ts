/**
 * Warns where a query changes the type or spelling of the values in a network's table.
 *
 * Choosing the types for the user would change the ids that contracts pin, and validators do not attest
 * a query that has reading options.
 */
import { shellWord } from '../../../base/text.ts';
import type { DecidedColumn } from '../../../engines/reader/column-type.ts';
import type { FileWithWarnings } from '../../../engines/sql/table-reader.ts';
import { type InputVersion, rowsFile } from '../../../verifier/tables/input.ts';

export function storedRowsFile(version: InputVersion): FileWithWarnings {
  return { ...rowsFile(version), warningsOf: (column) => retypedWarnings(column, version.name) };
}

function retypedWarnings(
  { name, type, notation, given, evidence: { examples } }: DecidedColumn,
  table: string,
): string[] {
  if (given.type !== undefined) return [];
  const { declaredString, number, declaredBoolean, respelled, marker, infinite } = examples;
  const column = `the column ${JSON.stringify(name)} of ${table}`;
  const option = `--type ${shellWord(name)}`;
  const nested = examples.nested ?? examples['nested[]'] ?? examples['null[]'];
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
