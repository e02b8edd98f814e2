/**
 * Translates simple schemas of Valibot and Zod into *patterns*, which compiled code matches for a small part of
 * the schema's fuel (`programs/runtime/javascript/native/patterns.h`).
 *
 * A pattern may reject what its schema accepts, because the schema then runs. A value that matches has the
 * schema's type, lacks no default and has no unknown field. If the pattern is *exact*, the schema would also
 * accept the value, and return an equal one.
 */

import { keepsType, partsOf, type SchemaNode } from './schema-types.ts';
import { probe } from './schemas.ts';
import type { StandardSchema } from './types.ts';

export const patternKinds = {
  string: 0,
  number: 1,
  integer: 2,
  constant: 3,
  array: 4,
  object: 5,
  union: 6,
} as const;

/**
 * The bounds apply to a number or a length. `inner` has the constants, the pattern of the items, one object with
 * the patterns of the fields, or the options. Only the last option can match an array or an object.
 */
export type ValuePattern = readonly [
  kind: number,
  isOptional: boolean,
  min: number,
  max: number,
  ...inner: unknown[],
];

/** Both are null if any part of the schema has no pattern. */
export type SchemaPatterns = {
  readonly typed: ValuePattern | null;
  readonly exact: ValuePattern | null;
};

/** Well below the limits of `typeCheckOf`, which must accept whatever matches. */
const depthMax = 12;
const patternCountMax = 400;
const numberMax = Number.MAX_SAFE_INTEGER;

type ValueBounds = { readonly min?: unknown; readonly max?: unknown; readonly isInteger?: boolean };
/** An action of Valibot, or the definition of a check of Zod. */
type SchemaCheck = Readonly<Record<string, unknown>>;

/** A number that is a little further in a direction, for an exclusive bound. */
function beyond(bound: unknown, sign: 1 | -1): unknown {
  return typeof bound === 'number' ? bound + sign * (Math.abs(bound) + 1) * Number.EPSILON : null;
}

function lengthBounds({
  type,
  check,
  requirement,
  minimum,
  maximum,
  length,
}: SchemaCheck): ValueBounds | null {
  switch (check ?? type) {
    case 'non_empty':
      return { min: 1 };
    case 'min_length':
      return { min: requirement ?? minimum };
    case 'max_length':
      return { max: requirement ?? maximum };
    case 'length':
    case 'length_equals':
      return { min: requirement ?? length, max: requirement ?? length };
    default:
      return null;
  }
}

function numberBounds({
  type,
  check,
  requirement,
  value,
  inclusive,
  format,
}: SchemaCheck): ValueBounds | null {
  switch (check ?? type) {
    case 'finite':
      return {};
    case 'integer':
    case 'safe_integer':
      return { isInteger: true };
    case 'number_format':
      return format === 'safeint' ? { isInteger: true } : null;
    case 'min_value':
      return { min: requirement };
    case 'max_value':
      return { max: requirement };
    case 'gt_value':
    case 'greater_than':
      return { min: inclusive ? value : beyond(requirement ?? value, 1) };
    case 'lt_value':
    case 'less_than':
      return { max: inclusive ? value : beyond(requirement ?? value, -1) };
    default:
      return null;
  }
}

function checksOf(parts: SchemaNode): SchemaCheck[] {
  const { pipe, checks = [] } = parts;
  const isInert = ({ kind, type }: SchemaNode): boolean =>
    kind === 'metadata' || /^(brand|flavor|readonly)$/.test(type!);
  if (Array.isArray(pipe))
    return [...checksOf(pipe[0]), ...pipe.slice(1).filter((one) => !isInert(one))];
  // A format of Zod, such as `z.int()`, is its own check.
  return [...('check' in parts ? [parts] : []), ...checks.map(({ _zod }) => _zod.def)];
}

const optionsOf = (pattern: ValuePattern): ValuePattern[] =>
  pattern[0] === patternKinds.union
    ? (pattern.slice(4) as ValuePattern[]).flatMap(optionsOf)
    : [pattern];
const isContainer = ([kind]: ValuePattern): boolean =>
  kind === patternKinds.array || kind === patternKinds.object;
const hasNull = (pattern: ValuePattern): boolean => pattern.includes(null);
const nullPattern: ValuePattern = [patternKinds.constant, false, 0, 0, null];

function unionOf(
  options: readonly (ValuePattern | null)[],
  isOptional = false,
): ValuePattern | null {
  if (options.includes(null)) return null;
  const all = (options as ValuePattern[]).flatMap(optionsOf);
  // An earlier option could accept an object too, and drop some of its fields.
  const containers = all.filter(isContainer);
  if (containers.length > 1) return null;
  return [
    patternKinds.union,
    isOptional,
    0,
    0,
    ...all.filter((one) => !isContainer(one)),
    ...containers,
  ];
}

function keeps(schema: StandardSchema, value: unknown): boolean {
  const result = probe(schema, value);
  return result !== null && result.issues === undefined && result.value === value;
}

/** Whether a schema can turn a value that its pattern rejects into another. A later option never sees that value. */
function converts(schema: StandardSchema): boolean {
  const parts = partsOf(schema);
  if (Object(parts).coerce || 'fallback' in parts || parts.default !== undefined) return true;
  const inner = parts.type === 'union' ? parts.options! : [parts.wrapped ?? parts.innerType];
  return inner.some((one) => one !== undefined && converts(one as StandardSchema));
}

/** The state of one translation. */
type PatternWalk = {
  isExact: boolean;
  count: number;
  readonly known: Map<StandardSchema, ValuePattern | null>;
};

function boundedPattern(
  walk: PatternWalk,
  kind: number,
  checks: readonly SchemaCheck[],
  ...inner: unknown[]
): ValuePattern {
  const isNumber = kind === patternKinds.number;
  let ownKind = kind;
  let least = isNumber ? -numberMax : 0;
  let most = numberMax;
  for (const check of checks) {
    const bounds = isNumber ? numberBounds(check) : lengthBounds(check);
    const { min, max, isInteger } = { min: least, max: most, ...bounds };
    if (bounds === null || typeof min !== 'number' || typeof max !== 'number') walk.isExact = false;
    else [least, most] = [Math.max(least, min), Math.min(most, max)];
    if (isInteger) ownKind = patternKinds.integer;
  }
  return [ownKind, false, least, most, ...inner];
}

function wrapperPattern(
  schema: StandardSchema,
  parts: SchemaNode,
  inner: ValuePattern | null,
): ValuePattern | null {
  if (inner === null) return null;
  const mayBeNull = keeps(schema, null);
  if (!mayBeNull && optionsOf(inner).some(hasNull)) return null;
  const fillsIn = parts.default !== undefined || 'fallback' in parts;
  const isOptional =
    /^(optional|nullish)$/.test(parts.type!) && !fillsIn && keeps(schema, undefined);
  return unionOf(mayBeNull ? [nullPattern, inner] : [inner], isOptional);
}

function objectPattern(
  parts: SchemaNode,
  patternOf: (schema: StandardSchema) => ValuePattern | null,
): ValuePattern | null {
  if (parts.catchall && !/^(never|unknown)$/.test(partsOf(parts.catchall).type!)) return null;
  const schemas = (parts.entries ?? parts.shape)!;
  const fields = Object.entries(schemas).map(([name, one]) => [name, patternOf(one)] as const);
  // A schema would find an inherited field, and the engine keeps indexes apart from other names.
  const isUsual = fields.every(
    ([name, one]) => one !== null && !(name in Object.prototype) && !/^\d/.test(name),
  );
  const hasSymbols = Reflect.ownKeys(schemas).length > fields.length;
  return isUsual && !hasSymbols
    ? [patternKinds.object, false, 0, 0, Object.fromEntries(fields)]
    : null;
}

function newPattern(walk: PatternWalk, schema: StandardSchema, depth: number): ValuePattern | null {
  const parts = partsOf(schema);
  if (!keepsType(parts) || Object(parts).async === true) return null;
  const patternOf = (inner: StandardSchema) => knownPattern(walk, inner, depth + 1);
  const checks = checksOf(parts);
  const { type } = parts;
  if (type === 'string' || type === 'number')
    return boundedPattern(walk, patternKinds[type], checks);
  if (type === 'array') {
    const item = patternOf((parts.item ?? parts.element)!);
    return item && boundedPattern(walk, patternKinds.array, checks, item);
  }
  if (checks.length > 0) walk.isExact = false;
  switch (type) {
    case 'boolean':
      return [patternKinds.constant, false, 0, 0, false, true];
    case 'null':
      return nullPattern;
    case 'literal':
    case 'picklist':
    case 'enum': {
      const values = [...(Object(schema)._zod?.values ?? parts.options ?? [parts.literal])];
      const isJson = (value: unknown) =>
        value === null || /^(string|boolean)$/.test(typeof value) || Number.isFinite(value);
      return [patternKinds.constant, false, 0, 0, ...values.filter(isJson)];
    }
    case 'optional':
    case 'nullable':
    case 'nullish':
    case 'default':
      return wrapperPattern(schema, parts, patternOf((parts.wrapped ?? parts.innerType)!));
    case 'object':
    case 'strict_object':
    case 'loose_object':
      return objectPattern(parts, patternOf);
    case 'union':
      if ((parts.options as StandardSchema[]).slice(0, -1).some(converts)) walk.isExact = false;
      // An exclusive union of Zod rejects a value that two options accept.
      return Object(parts).inclusive === false
        ? null
        : unionOf((parts.options as StandardSchema[]).map(patternOf));
    default:
      return null;
  }
}

function knownPattern(
  walk: PatternWalk,
  schema: StandardSchema,
  depth: number,
): ValuePattern | null {
  if (depth > depthMax || walk.count++ > patternCountMax) return null;
  if (!walk.known.has(schema)) walk.known.set(schema, newPattern(walk, schema, depth));
  return walk.known.get(schema)!;
}

export const noPatterns: SchemaPatterns = { typed: null, exact: null };
const translated = new WeakMap<StandardSchema, SchemaPatterns>();

export function patternsOf(schema: StandardSchema | undefined): SchemaPatterns {
  if (schema === undefined) return noPatterns;
  if (translated.has(schema)) return translated.get(schema)!;
  const walk: PatternWalk = { isExact: true, count: 0, known: new Map() };
  const typed = knownPattern(walk, schema, 0);
  const patterns = { typed, exact: walk.isExact ? typed : null };
  translated.set(schema, patterns);
  return patterns;
}
