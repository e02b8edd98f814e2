/** Checks the reader's openings against the private fields of a proved row. */
import { hex } from '../../../protocol/bytes.ts';
import { isRecord, parseJson } from '../../../protocol/json.ts';
import type { ProvedStatement } from '../../../protocol/receipt/table/statement-audit.ts';
import { type CheckOutcome, fails, holds } from '../../../protocol/receipt/verdict.ts';
import { InvalidRow, parseJsonText, valueText } from '../../../protocol/table/row.ts';
import { savedText } from '../../base/saved-text.ts';
import { asciiText, oneLine } from '../../base/text.ts';
import { VerifyError } from '../error.ts';
import type { Fact } from '../evidence.ts';
import type { FileContent } from '../request.ts';
import { TableError } from './error.ts';
import { checkOpening, type FieldOpening, isPrivateField, parseOpening } from './opening.ts';

/** A private field that an opening has disclosed. `value` is the canonical JSON that was hashed. */
export type OpenedField = { readonly field: string; readonly value: string };

/** Room for the largest value, written as escapes in UTF-16. */
export const openingFileBytesMax = 256 * 1024;

export const openingCaveat =
  'the validators vouch only for the hash; they never saw the value, unless someone disclosed it';

/** Null unless the file is an opening. */
export function openingInFile(bytes: Uint8Array): FieldOpening | null {
  if (bytes.length > openingFileBytesMax) return null;
  try {
    return parseOpening(parseJsonText(savedText(bytes) ?? ''));
  } catch (error) {
    if (error instanceof InvalidRow || error instanceof TableError) return null;
    throw error;
  }
}

/** @throws VerifyError */
export function readOpening({ name, bytes }: FileContent): FieldOpening {
  const opening = openingInFile(bytes);
  if (opening !== null) return opening;
  throw new VerifyError(
    'opening',
    `${oneLine(name)} is not an opening: a JSON object with a valid table, key, field, salt and value`,
  );
}

const exact = (text: string): string => asciiText(JSON.stringify(text));

/** No finding has the value, because findings are also shown for a file that is not verified. */
export function checkRowOpening(
  proved: Pick<ProvedStatement, 'table' | 'key' | 'value'>,
  opening: FieldOpening,
): CheckOutcome<OpenedField> {
  const { field } = opening;
  const place = { table: hex(proved.table), key: proved.key, field };
  const row = parseJson(proved.value ?? 'null');
  const stored = isRecord(row) && Object.hasOwn(row, field) ? row[field] : undefined;
  if (checkOpening(place, stored, opening))
    return holds(`the opening matches the hash in the field ${exact(field)}`, {
      field,
      value: valueText(opening.value),
    });
  const refuted = (reason: string): CheckOutcome<OpenedField> => fails('AUDIT_OPENING', reason);
  if (opening.table !== place.table)
    return refuted(`the opening is for the table ${opening.table}, not ${place.table}`);
  if (opening.key !== place.key)
    return refuted(`the opening is for the row ${exact(opening.key)}, not ${exact(place.key)}`);
  return isPrivateField(stored)
    ? refuted(`the opening does not match the hash in the field ${exact(field)}`)
    : refuted(`the row has no private field ${exact(field)}`);
}

export function openedFact({ field, value }: OpenedField): Fact {
  return {
    name: 'opening',
    text: oneLine(`${JSON.stringify(field)} is ${value}`),
    details: ['this value matches the hash in that field', openingCaveat],
  };
}
