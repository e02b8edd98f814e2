/** Describes the values of a schema of Valibot or Zod as plain data, without its limits and refinements. */
import { type BigintPlaces, type BuildFlags, isStoredBigint, toStored } from './bigints.ts';
import { isRecord } from './checks.ts';
import { keepsType, partsOf, schemaCountMax } from './schema-types.ts';
import { probe } from './schemas.ts';
import type { StandardSchema } from './types.ts';

/** Programs store shapes, so a reader treats a type that it does not know as `unknown`. */
export type ValueShape = {
  /** The value can be omitted. It then gets its `default`, if it has one. */
  readonly optional?: true;
  readonly default?: unknown;
} & (
  | { readonly type: 'unknown' | 'string' | 'number' | 'bigint' | 'boolean' }
  | { readonly type: 'enum'; readonly values: readonly unknown[] }
  | { readonly type: 'array'; readonly item: ValueShape }
  | { readonly type: 'tuple'; readonly items: readonly ValueShape[] }
  | { readonly type: 'union'; readonly options: readonly ValueShape[] }
  | ObjectShape
);

/** `rest` describes all other fields. Without it, the schema does not know any others. */
export type ObjectShape = {
  readonly type: 'object';
  readonly fields: Readonly<Record<string, ValueShape>>;
  readonly rest?: ValueShape;
};

/** What a schema accepts, or what it returns. */
type SchemaSide = 'input' | 'output';

const unknownShape: ValueShape = { type: 'unknown' };
const nullShape: ValueShape = { type: 'enum', values: [null] };

export function mapValues<From, To>(
  record: Readonly<Record<string, From>>,
  convert: (value: From) => To,
): Record<string, To> {
  return Object.fromEntries(Object.entries(record).map(([name, one]) => [name, convert(one)]));
}

function objectShape(
  schema: StandardSchema,
  inner: (one: StandardSchema) => ValueShape,
): ObjectShape {
  const { type, entries, shape, rest, catchall, value, valueType } = partsOf(schema);
  const others = rest ?? catchall ?? value ?? valueType;
  const isOpen = others === undefined ? type === 'loose_object' : partsOf(others).type !== 'never';
  return {
    type: 'object',
    fields: mapValues(entries ?? shape ?? {}, inner),
    ...(isOpen && { rest: others === undefined ? unknownShape : inner(others) }),
  };
}

function requiredShape(
  schema: StandardSchema,
  side: SchemaSide,
  inner: (one: StandardSchema) => ValueShape,
): ValueShape {
  const parts = partsOf(schema);
  const { type } = parts;
  if (side === 'output' && !keepsType(parts)) return unknownShape;
  const wrapped = parts.wrapped ?? parts.innerType;
  switch (type) {
    case 'string':
    case 'number':
    case 'bigint':
    case 'boolean':
      return { type };
    case 'null':
      return nullShape;
    case 'literal':
    case 'picklist':
    case 'enum': {
      const values = [...(Object(schema)._zod?.values ?? parts.options ?? [parts.literal])];
      const others = values.filter((one) => typeof one !== 'bigint');
      if (others.length === values.length) return { type: 'enum', values };
      return { type: 'union', options: [{ type: 'bigint' }, { type: 'enum', values: others }] };
    }
    case 'nullable':
    case 'nullish':
      return { type: 'union', options: [inner(wrapped!), nullShape] };
    case 'array':
      return { type, item: inner((parts.item ?? parts.element)!) };
    case 'tuple':
    case 'strict_tuple':
      return parts.rest ? unknownShape : { type: 'tuple', items: parts.items!.map(inner) };
    case 'object':
    case 'strict_object':
    case 'loose_object':
    case 'object_with_rest':
    case 'record':
      return objectShape(schema, inner);
    case 'union':
    case 'variant':
      return { type: 'union', options: (parts.options as StandardSchema[]).map(inner) };
    case 'pipe':
      return inner((side === 'input' ? parts.in : parts.out)!);
    case 'lazy':
      // A getter of Valibot can depend on the value.
      return parts.getter!.length > 0 ? unknownShape : inner(parts.getter!());
    default:
      return wrapped === undefined || type === 'success' ? unknownShape : inner(wrapped);
  }
}

/** Empty if the schema needs a value. A default has its stored form. */
function omissionOf(
  schema: StandardSchema,
  shape: ValueShape,
): Pick<ValueShape, 'optional' | 'default'> {
  const { type, default: given } = partsOf(schema);
  const result = type === 'exact_optional' ? { value: given } : probe(schema, undefined);
  if (result === null || result.issues !== undefined) return {};
  const value = toStored(result.value, placesIn([shape]));
  const isJson = !['undefined', 'function', 'bigint'].includes(typeof value);
  return { optional: true, ...(isJson && { default: value }) };
}

/** Where a schema contains itself, and beyond `schemaCountMax` schemas, the shape is `unknown`. */
export const shapeOf = (schema: StandardSchema, side: SchemaSide = 'output'): ValueShape =>
  walkedShape(schema, side, omissionOf);

function walkedShape(
  outermost: StandardSchema,
  side: SchemaSide,
  omission?: typeof omissionOf,
): ValueShape {
  const enclosing = new Set<unknown>();
  let count = 0;
  const inner = (schema: StandardSchema): ValueShape => {
    const identity = partsOf(schema).getter ?? schema;
    if (enclosing.has(identity) || ++count > schemaCountMax)
      return { ...unknownShape, ...omission?.(schema, unknownShape) };
    enclosing.add(identity);
    const { optional: _, default: __, ...shape } = requiredShape(schema, side, inner);
    enclosing.delete(identity);
    return { ...shape, ...omission?.(schema, shape) };
  };
  return inner(outermost);
}

/** The shape of an item or a field. */
export function innerShape(shape: ValueShape | undefined, at: string): ValueShape | undefined {
  if (shape?.type === 'object')
    return Object.hasOwn(shape.fields, at) ? shape.fields[at] : shape.rest;
  if (shape?.type === 'tuple') return shape.items[Number(at)];
  return shape?.type === 'array' ? shape.item : undefined;
}

const optionsOf = (shape: ValueShape): readonly ValueShape[] =>
  shape.type === 'union' ? shape.options.flatMap(optionsOf) : [shape];

/** The places at which any of the shapes has a `bigint`. */
export function placesIn(shapes: readonly (ValueShape | undefined)[]): BigintPlaces | null {
  const options = shapes.flatMap((one) => (one === undefined ? [] : optionsOf(one)));
  if (options.length === 0) return null;
  const rest = placesIn(options.map((one) => Object(one).item ?? Object(one).rest));
  const names = options.flatMap((one) =>
    Object.keys(Object(one).fields ?? Object(one).items ?? {}),
  );
  const fields = new Map<string, BigintPlaces | null>();
  for (const name of new Set(names)) {
    const inner = placesIn(options.map((one) => innerShape(one, name)));
    if (inner !== null || rest !== null) fields.set(name, inner);
  }
  if (!options.some(({ type }) => type === 'bigint'))
    return fields.size === 0 && rest === null ? null : { here: null, fields, rest };
  const isMixed = options.some((one) =>
    one.type === 'enum'
      ? one.values.some((value) => value !== null)
      : /^(string|number|unknown)$/.test(one.type),
  );
  return { here: isMixed ? 'mixed' : 'alone', fields, rest };
}

const knownPlaces = new WeakMap<StandardSchema, BigintPlaces | null>();

function placesOfSides(schema: StandardSchema): BigintPlaces | null {
  if (!knownPlaces.has(schema))
    knownPlaces.set(
      schema,
      placesIn([walkedShape(schema, 'input'), walkedShape(schema, 'output')]),
    );
  return knownPlaces.get(schema)!;
}

/** The places at which a schema accepts or returns a `bigint`. It runs no schema. */
export const placesOf = (schema: StandardSchema | undefined): BigintPlaces | null =>
  (globalThis as BuildFlags).omitsBigints || schema === undefined ? null : placesOfSides(schema);

function fits(value: unknown, shape: ValueShape | undefined, isExact: boolean): boolean {
  if (shape === undefined) return !isExact;
  if (!isExact && value === shape.default && shape.optional) return true;
  if (value === undefined)
    return shape.optional === true && (!isExact || shape.default === undefined);
  const allFit = (parts: object): boolean =>
    Object.keys(parts).every((at) => fits(Object(value)[at], innerShape(shape, at), isExact));
  switch (shape.type) {
    case 'string':
    case 'number':
    case 'boolean':
      return typeof value === shape.type;
    case 'bigint':
      return isStoredBigint(value);
    case 'enum':
      return shape.values.includes(value);
    case 'union':
      return shape.options.some((option) => fits(value, option, isExact));
    case 'array':
    case 'tuple':
      return Array.isArray(value) && allFit(shape.type === 'array' ? value : shape.items);
    case 'object':
      return isRecord(value) && allFit({ ...shape.fields, ...value });
    default:
      return true;
  }
}

/** Whether a stored value could be the output of a schema, which has all defaults and no unknown field. */
export const hasShape = (value: unknown, shape: ValueShape): boolean => fits(value, shape, true);

/** Unlike `hasShape`, this allows missing defaults and unknown fields, as a schema does. */
export const isReadable = (value: unknown, shape: ValueShape | undefined): boolean =>
  fits(value, shape, false);
