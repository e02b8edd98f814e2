/**
 * Takes rows and settings through their schema, so that a value has its type and only an operation changes it.
 *
 * A schema sees a stored value again at each write, and may have changed since the value was stored. So it may
 * add defaults to a stored value, but must not change it, and the fields that it does not know stay.
 */
import { isRecord } from './checks.ts';
import { typeCheckOf } from './schema-types.ts';
import { issueText, probe, schemaRunOf } from './schemas.ts';
import type { SchemaResult, StandardSchema } from './types.ts';

/** A value as a table would store it, or null if it cannot. */
export type StoredText = (value: unknown) => string | null;

type FieldPath = readonly (string | number)[];

const isPlain = (value: unknown): value is Record<string, unknown> =>
  isRecord(value) && [Object.prototype, null].includes(Object.getPrototypeOf(value));

const fieldOf = (record: Record<string, unknown>, name: string | number): unknown =>
  Object.hasOwn(record, name) ? record[name] : undefined;

/** A copy whose fields are in the order of a stored row. */
export function sorted(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sorted);
  if (!isPlain(value)) return value;
  const names = Object.keys(value).filter((name) => value[name] !== undefined);
  return Object.fromEntries(names.sort().map((name) => [name, sorted(value[name])]));
}

/** Gets each part of a schema's input that its output lacks or has changed, and returns the part to keep. */
type PartResolver = (path: FieldPath, input: unknown, output: unknown) => unknown;

function merged(
  input: unknown,
  output: unknown,
  resolve: PartResolver,
  path: FieldPath = [],
): unknown {
  if (input === undefined || input === output) return sorted(output);
  if (Array.isArray(input) && Array.isArray(output) && input.length === output.length)
    return input.map((item, at) => merged(item, output[at], resolve, [...path, at]));
  if (!isPlain(input) || !isPlain(output)) return resolve(path, input, output);
  const fields = Object.keys({ ...input, ...output })
    .sort()
    .map((name) => [
      name,
      merged(fieldOf(input, name), fieldOf(output, name), resolve, [...path, name]),
    ]);
  return Object.fromEntries(fields.filter(([, value]) => value !== undefined));
}

/** What a row has at a path, in any item of its arrays, because an operation may have moved those. */
function textsAt(row: unknown, [name, ...rest]: FieldPath): string[] {
  if (name === undefined) return row === undefined ? [] : [JSON.stringify(row)];
  if (Array.isArray(row)) return row.flatMap((item) => textsAt(item, rest));
  return isPlain(row) ? textsAt(fieldOf(row, name), rest) : [];
}

export type StoredValues = {
  /** Returns a stored value with its defaults, and never changes its argument. */
  readonly read: (stored: unknown, key: string, refuse: (text: string) => never) => unknown;
  /** Returns the value to store. `storedOf` returns the value that it replaces, or null. */
  readonly write: (
    given: unknown,
    key: string,
    storedOf: () => unknown,
    refuse: (text: string) => never,
  ) => unknown;
};

/** @param subject - The name of the collection, or `settings`. */
export function storedValues(
  schema: StandardSchema | undefined,
  subject: string,
  textOf: StoredText,
): StoredValues {
  const run = schemaRunOf(schema, subject);
  const hasType = schema === undefined ? () => false : typeCheckOf(schema, probe);
  const changeText = (key: string, path: FieldPath): string =>
    `the schema would change the stored value of ${[key, ...path].join('.')}`;

  const read: StoredValues['read'] = (stored, key, refuse) => {
    if (hasType(stored)) return stored;
    const text = textOf(stored)!;
    // A schema may change its argument.
    const result = run(JSON.parse(text));
    if (result.issues !== undefined)
      return refuse(
        `a stored value does not match its schema, at ${issueText(key, result.issues)}`,
      );
    if (textOf(result.value) === text) return stored;
    return merged(stored, result.value, (path, input, output) =>
      output === undefined ? sorted(input) : refuse(changeText(key, path)),
    );
  };

  const write: StoredValues['write'] = (given, key, storedOf, refuse) => {
    const givenText = textOf(given);
    const result = run(given);
    if (result.issues !== undefined) return refuse(issueText(subject, result.issues));
    const text = textOf(result.value);
    // If it cannot be stored, the runtime names the field.
    if (text === givenText || text === null) return result.value;
    const again = run(JSON.parse(text));
    if (again.issues !== undefined || textOf(again.value) !== text)
      refuse(
        `the schema of ${subject} must accept its own output unchanged: move its transforms to the schema of an input`,
      );
    const stored = storedOf();
    if (stored === null || givenText === null) return result.value;
    let known: SchemaResult | undefined;
    return merged(JSON.parse(givenText), result.value, (path, input, output) => {
      const before = textsAt(stored, path);
      if (before.length === 0) return output;
      known ??= run(sorted(stored));
      const after = known.issues === undefined ? textsAt(known.value, path) : [];
      const inputText = JSON.stringify(input);
      const isFromStored = before.includes(inputText) && !after.includes(inputText);
      if (isFromStored) return output === undefined ? input : refuse(changeText(key, path));
      const isUnknown = output === undefined && after.length === 0;
      return isUnknown
        ? refuse(`${[key, ...path].join('.')} is not in the schema, so it cannot change`)
        : output;
    });
  };

  return { read, write };
}
