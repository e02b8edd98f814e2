/**
 * Warns where a query changes the names, types or spelling of the values in a network's table.
 *
 * Choosing the types for the user would change the ids that contracts pin, and validators do not attest
 * a query that has reading options.
 */
import { parseJson } from '../../../../protocol/json.ts';
import { linesOfBytes } from '../../../../protocol/table/row.ts';
import { shellWord } from '../../../base/text.ts';
import type { DecidedColumn } from '../../../engines/reader/column-type.ts';
import type { FileWithWarnings } from '../../../engines/sql/table-reader.ts';
import { type InputVersion, rowsFile } from '../../../verifier/tables/input.ts';

export function storedRowsFile(version: InputVersion): FileWithWarnings {
  const fields = new Set<string>();
  const seenPages = new Set<number>();
  let hasPlainValues = false;
  const page: InputVersion['page'] = async (index) => {
    const bytes = await version.page(index);
    if (seenPages.has(index)) return bytes;
    seenPages.add(index);
    for (const [, value] of parseJson(`[${linesOfBytes(bytes).join()}]`) as [string, unknown][]) {
      if (typeof value !== 'object' || Array.isArray(value)) hasPlainValues = true;
      else for (const field in value) fields.add(field);
    }
    return bytes;
  };
  const renamedWarnings = ({ name }: DecidedColumn): string[] => {
    const isWrapped = name === 'value' && hasPlainValues;
    if (name === 'key' || seenPages.size === 0 || (fields.has(name) && !isWrapped)) return [];
    const cause = isWrapped ? 'holds rows that are not objects' : 'has another name in the rows';
    return [
      `the column ${JSON.stringify(name)} of ${version.name} ${cause}; for rows that you will write back, use table export`,
    ];
  };
  return {
    ...rowsFile({ ...version, page }),
    warningsOf: (column) => [...retypedWarnings(column, version.name), ...renamedWarnings(column)],
  };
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
