/**
 * Takes rows and settings through their schema, so that a value has its type and only an operation changes it.
 *
 * A schema sees a stored value again at each write, and may have changed since the value was stored. So it may
 * add defaults to a stored value, but must not change it, and the fields that it does not know stay.
 * All values here are JSON. Only the schema sees a `bigint` in place of its stored form.
 */
import { type BigintPlaces, fromStored, toStored } from './bigints.ts';
import { isPlain, isRecord } from './checks.ts';
import { patternsOf, type SchemaPatterns, type ValuePattern } from './patterns.ts';
import { partsOf, type TypeCheck, typeCheckOf } from './schema-types.ts';
import { issueText, probe, type SchemaRun, schemaRunOf } from './schemas.ts';
import { placesOf } from './shapes.ts';
import type { SchemaResult, StandardSchema } from './types.ts';

/** A value as a table would store it, or null if it cannot. A client, which only reads, always says null. */
export type StoredText = (value: unknown) => string | null;

/** The last two are shortcuts, which can always decline with undefined. */
export type ValueFunctions = {
  readonly storedText: StoredText;
  readonly parseStored: (text: string) => unknown;
  readonly matches: (value: unknown, pattern: ValuePattern | null) => true | undefined;
  /** Copies a value that matches, as its schema would. */
  readonly copy: (value: unknown, pattern: ValuePattern | null) => unknown;
};

type FieldPath = readonly (string | number)[];

const fieldOf = (record: Record<string, unknown>, name: string | number): unknown =>
  Object.hasOwn(record, name) ? record[name] : undefined;

/** A copy whose fields are in the order of a stored row. */
export function sorted(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sorted);
  if (!isPlain(value)) return value;
  const names = Object.keys(value).filter((name) => value[name] !== undefined);
  return Object.fromEntries(names.sort().map((name) => [name, sorted(value[name])]));
}

export const sortedText = (value: unknown): string => JSON.stringify(sorted(value));

/** A part of a schema's input that its output has changed, or lacks altogether. */
type ChangedField = {
  readonly path: FieldPath;
  readonly input: unknown;
  readonly isDropped: boolean;
};

/** The output of a schema, with those parts of its input that `keeps` selects. Items are paired by position. */
function merged(
  input: unknown,
  output: unknown,
  keeps: (part: ChangedField) => boolean,
  path: FieldPath = [],
  isDropped = false,
): unknown {
  if (input === undefined || input === output) return sorted(output);
  if (Array.isArray(input) && Array.isArray(output) && input.length === output.length)
    return input.map((item, at) => merged(item, output[at], keeps, [...path, at]));
  if (!isPlain(input) || !isPlain(output))
    return sorted(keeps({ path, input, isDropped }) ? input : output);
  const fieldAt = (name: string): [string, unknown] => {
    const lacks = !Object.hasOwn(output, name);
    return [
      name,
      merged(fieldOf(input, name), fieldOf(output, name), keeps, [...path, name], lacks),
    ];
  };
  const fields = Object.keys({ ...input, ...output })
    .sort()
    .map(fieldAt);
  return Object.fromEntries(fields.filter(([, value]) => value !== undefined));
}

/** A copy without the fields at these paths. */
function without(value: unknown, paths: readonly FieldPath[]): unknown {
  const copy = sorted(value);
  for (const path of paths) {
    const parent = path.slice(0, -1).reduce((part, name) => Object(part)[name], copy);
    Reflect.deleteProperty(Object(parent), path.at(-1)!);
  }
  return copy;
}

const isInArray = (path: FieldPath): boolean => path.some((name) => typeof name === 'number');

/** What a row has at a path, in any item of its arrays, because an operation may have moved those. */
function textsAt(row: unknown, [name, ...rest]: FieldPath): string[] {
  if (name === undefined) return row === undefined ? [] : [sortedText(row)];
  if (Array.isArray(row)) return row.flatMap((item) => textsAt(item, rest));
  return isPlain(row) ? textsAt(fieldOf(row, name), rest) : [];
}

/** A required field that was renamed makes a schema fail, so its output cannot show the old name. */
function undeclaredField(schema: StandardSchema, value: unknown): FieldPath | null {
  const { type, entries, shape, catchall } = partsOf(schema);
  const fields = entries ?? shape;
  const isClosed = (type === 'object' || type === 'strict_object') && catchall === undefined;
  if (!isClosed || fields === undefined || !isRecord(value)) return null;
  const name = Object.keys(value).find((one) => !Object.hasOwn(fields, one));
  return name === undefined ? null : [name];
}

export type StoredValues = {
  readonly patterns: SchemaPatterns;
  readonly bigints: BigintPlaces | null;
  /** Like `sorted`, but in compiled code if a table could store the value. */
  readonly sortedCopy: (value: unknown) => unknown;
  /** Returns a stored value with its defaults, and never changes its argument. */
  readonly read: (stored: unknown, key: string, refuse: (text: string) => never) => unknown;
  /** Returns the value to store. `storedOf` returns the value that it replaces, or null. */
  readonly write: (
    given: unknown,
    key: string,
    storedOf: () => unknown,
    refuse: (text: string) => never,
  ) => unknown;
  /** The path of a field that the schema does not know. In a value that it rejects, only at the top level. */
  readonly unknownField: (stored: unknown) => FieldPath | null;
};

/** Transactions and bulk operations share these, because each message pays for the memory of both. */
const knownChecks = new WeakMap<StandardSchema, TypeCheck>();

function sharedTypeCheck(schema: StandardSchema): TypeCheck {
  if (!knownChecks.has(schema)) knownChecks.set(schema, typeCheckOf(schema, probe));
  return knownChecks.get(schema)!;
}

function onStoredForm(run: SchemaRun, bigints: BigintPlaces | null): SchemaRun {
  if (bigints === null) return run;
  return (value) => {
    const result = run(fromStored(value, bigints));
    return result.issues === undefined ? { value: toStored(result.value, bigints) } : result;
  };
}

/** @param subject - The name of the collection, or `settings`. */
export function storedValues(
  schema: StandardSchema | undefined,
  subject: string,
  { storedText: textOf, parseStored, matches, copy }: ValueFunctions,
): StoredValues {
  const patterns = patternsOf(schema);
  const bigints = placesOf(schema);
  const run = onStoredForm(schemaRunOf(schema, subject), bigints);
  const hasType = schema === undefined ? () => false : sharedTypeCheck(schema);
  const changeText = (key: string, path: FieldPath): string =>
    `the schema would change the stored value of ${[key, ...path].join('.')}`;

  /** Adds the fields that the schema does not know to its output. `isUnknown` selects them, or refuses. */
  const withUnknown = (
    input: unknown,
    output: unknown,
    isUnknown: (part: ChangedField) => boolean,
    refuseAt: (path: FieldPath) => never,
  ): unknown => {
    const kept: FieldPath[] = [];
    let mayHaveMovedItems = false;
    const result = merged(input, output, (part) => {
      if (isUnknown(part)) return kept.push(part.path) > 0;
      mayHaveMovedItems ||= isInArray(part.path);
      return false;
    });
    if (kept.length === 0) return result;
    if (mayHaveMovedItems && kept.some(isInArray)) refuseAt(kept.find(isInArray)!);
    // A field that has any influence on the output is not unknown, but renamed or converted.
    const rest = run(without(input, kept));
    const hasInfluence = rest.issues !== undefined || sortedText(rest.value) !== sortedText(output);
    return hasInfluence ? refuseAt(kept[0]!) : result;
  };

  const read: StoredValues['read'] = (stored, key, refuse) => {
    if (matches(stored, patterns.typed) || hasType(stored)) return stored;
    const text = textOf(stored);
    // A schema may change its argument.
    const result = run(text === null ? sorted(stored) : parseStored(text));
    if (result.issues !== undefined)
      return refuse(
        `a stored value does not match its schema, at ${issueText(key, result.issues)}`,
      );
    if (text !== null && textOf(result.value) === text) return stored;
    const refuseAt = (path: FieldPath): never => refuse(changeText(key, path));
    return withUnknown(
      stored,
      result.value,
      (part) => part.isDropped || refuseAt(part.path),
      refuseAt,
    );
  };

  const write: StoredValues['write'] = (given, key, storedOf, refuse) => {
    const copied = copy(given, patterns.exact);
    if (copied !== undefined) return copied;
    const givenText = textOf(given);
    const result = run(given);
    if (result.issues !== undefined) return refuse(issueText(subject, result.issues));
    const text = textOf(result.value);
    // If it cannot be stored, the runtime names the field.
    if (text === givenText || text === null) return result.value;
    const again = run(JSON.parse(text));
    if (again.issues !== undefined || textOf(again.value) !== text) {
      const cause = again.issues ? issueText(subject, again.issues) : 'it has a transform';
      refuse(`the schema of ${subject} must accept its own output unchanged, but ${cause}`);
    }
    const stored = storedOf();
    if (stored === null) return result.value;
    const refuseAt = (path: FieldPath): never => refuse(changeText(key, path));
    let known: SchemaResult | undefined;
    /** Compares the part with the stored row, and with what the schema makes of that. */
    const isUnknown = ({ path, input, isDropped }: ChangedField): boolean => {
      const before = textsAt(stored, path);
      if (before.length === 0) return false;
      known ??= run(sorted(stored));
      const after = known.issues === undefined ? textsAt(known.value, path) : [];
      // The items of a union or a tuple have different schemas, so one may keep a value that another loses.
      const inputText = sortedText(input);
      const countIn = (texts: string[]): number => texts.filter((one) => one === inputText).length;
      const isPassedOn = countIn(after) < countIn(before);
      if (isPassedOn) return isDropped || refuseAt(path);
      // Neither a changed unknown field can be kept, nor those in an array that the schema has shortened.
      const losesFields = isDropped
        ? after.length < before.length
        : Array.isArray(input) && `${before}` !== `${after}`;
      return losesFields && refuseAt(path);
    };
    const input = givenText === null ? given : JSON.parse(givenText);
    return withUnknown(input, result.value, isUnknown, refuseAt);
  };

  const unknownField: StoredValues['unknownField'] = (stored) => {
    const result = matches(stored, patterns.typed) ? null : run(sortedCopy(stored));
    if (result === null) return null;
    if (result.issues !== undefined) return undeclaredField(schema!, stored);
    const dropped: FieldPath[] = [];
    merged(stored, result.value, ({ path, isDropped }) => isDropped && dropped.push(path) > 0);
    return dropped[0] ?? null;
  };

  const sortedCopy = (value: unknown): unknown => {
    const text = textOf(value);
    return text === null ? sorted(value) : parseStored(text);
  };

  return { patterns, bigints, sortedCopy, read, write, unknownField };
}
