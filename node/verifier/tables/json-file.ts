/** Reads messages and exported rows from files of JSON objects, in any encoding or compression. */
import { parseJson } from '../../../protocol/json.ts';
import { plainText } from '../../base/text.ts';
import { decoded } from '../../engines/reader/decode.ts';
import { jsonObjects } from '../../engines/reader/json.ts';
import { type LossOptions, lossCheck } from '../../engines/reader/losses.ts';
import { unpacked } from '../../program/decompress.ts';
import type { InputFile } from '../../program/input.ts';
import type { TableMessage, TableRow } from './batch.ts';
import { quoted, TableError } from './error.ts';
import { keepsDigits } from './exact-number.ts';

export type ReadingOptions = LossOptions & {
  /** Receives notes about the file, each time the file is read. */
  readonly note: (text: string) => void;
  readonly signal?: AbortSignal;
  /** Whether a key may be a list, or come from several columns. It then becomes the JSON of that list. */
  readonly hasIdParts?: boolean;
};

export function refuse({ path }: InputFile, line: number | null, what: string): never {
  const place = line === null ? path : `line ${line} of ${path}`;
  throw new TableError('TABLE_FILE', `${place} ${what}`, { line });
}

export function textOf(file: InputFile, { note, signal }: ReadingOptions) {
  return decoded(unpacked(file.open(signal), file), note);
}

type Fields = Readonly<Record<string, unknown>>;

/** The first number in a JSON text that has more digits than a row preserves. */
export function roundedNumber(json: string): string | undefined {
  if (!/[\d.]{17}|\d[eE]-\d{3}/.test(json)) return undefined;
  const numbers = json
    .replace(/\\./g, '')
    .replace(/"[^"]*"/g, '')
    .match(/-?\d[\d.eE+-]*/g);
  return numbers?.find((text) => !keepsDigits(text));
}

export async function* objectsOf(file: InputFile, options: ReadingOptions) {
  const lose = lossCheck(file.path, options.accept, options.note);
  let rounded: string | undefined;
  for await (const some of jsonObjects(textOf(file, options), (...why) => refuse(file, ...why)))
    yield some.map(([text, line]): readonly [Fields, number] => {
      if (rounded === undefined) {
        rounded = roundedNumber(text);
        if (rounded !== undefined)
          lose(
            'rounding',
            `line ${line} has the number ${quoted(rounded)}, which is rounded to ${Number(rounded)}: write it as a string`,
          );
      }
      try {
        return [parseJson(text) as Record<string, unknown>, line];
      } catch (error) {
        const cause = plainText((error as Error).message, 200);
        return refuse(file, line, `begins an object that is not JSON; in that object: ${cause}`);
      }
    });
}

export const severalKeysAdvice = (key: string): string =>
  key.includes(',') ? '; only an import into a collection with idParts takes several' : '';

/** Reads an object's key. An integer is converted to its decimal string. */
export function keyIn(
  file: InputFile,
  object: Fields,
  field: string,
  line: number,
  mayBeList = false,
): string {
  const key = Object.hasOwn(object, field) ? object[field] : undefined;
  if (typeof key === 'string' || Number.isSafeInteger(key)) return `${key}`;
  if (mayBeList && Array.isArray(key)) return JSON.stringify(key);
  if (key === undefined)
    refuse(file, line, `has no field ${quoted(field)} for its key${severalKeysAdvice(field)}`);
  return refuse(file, line, 'has a key that is neither a string nor a whole number below 2^53');
}

/**
 * Reads objects that have a `key` and either a `message` or a `value`, and no other field.
 * @param advice - Follows the error for an object of neither form.
 */
export async function* messagesIn(
  file: InputFile,
  field: 'message' | 'value',
  options: ReadingOptions,
  advice = '',
): AsyncGenerator<TableMessage & TableRow> {
  for await (const some of objectsOf(file, options))
    for (const [object, line] of some) {
      const isPair = Object.keys(object).length === 2 && 'key' in object;
      if (!(isPair && field in object)) {
        const isOtherForm = isPair && ('message' in object || 'value' in object);
        refuse(file, line, `is not of the form {"key":…,"${field}":…}${isOtherForm ? '' : advice}`);
      }
      const value = object[field];
      yield {
        key: keyIn(file, object, 'key', line, options.hasIdParts),
        message: value,
        value,
        line,
      };
    }
}

/**
 * The rows of an export. Other fields, such as annotations, are ignored.
 * @param onIgnored - Receives a clause about the first such field.
 * @throws TableError TABLE_FILE
 */
export async function* exportedRows(
  file: InputFile,
  options: ReadingOptions,
  onIgnored: (text: string) => void = options.note,
): AsyncGenerator<TableRow> {
  let isNoted = false;
  for await (const some of objectsOf(file, options))
    for (const [object, line] of some) {
      if (!('key' in object && 'value' in object))
        refuse(file, line, 'is not of the form {"key":…,"value":…}');
      const other = Object.keys(object).find((name) => name !== 'key' && name !== 'value');
      if (other !== undefined && !isNoted) {
        isNoted = true;
        onIgnored(`line ${line} has the field ${quoted(other)}, and only key and value are read`);
      }
      yield { key: keyIn(file, object, 'key', line), value: object.value, line };
    }
}
