/**
 * Finds out quickly that a stored value has the type of its schema, by looking into schemas of Valibot and Zod.
 *
 * This only saves fuel, because running a schema on every row that is read would use up a call's limit. The
 * check says no to whatever it does not know, and `stored.ts` then runs the schema.
 */
import { type BuildFlags, isStoredBigint } from './bigints.ts';
import { isRecord } from './checks.ts';
import type { SchemaResult, StandardSchema } from './types.ts';

export type TypeCheck = (value: unknown) => boolean;

/** A recursive schema can create new schemas without end, so a walk stops at this many, or this deep. */
export const schemaCountMax = 1_000;
const depthMax = 24;

/** A schema of Valibot, or the definition of one of Zod. Each library uses some of these names. */
export type SchemaNode = {
  readonly type?: string;
  readonly kind?: string;
  readonly pipe?: readonly SchemaNode[];
  readonly options?: readonly unknown[];
  readonly literal?: unknown;
  readonly default?: unknown;
  readonly items?: readonly StandardSchema[];
  readonly getter?: () => StandardSchema;
  readonly checks?: readonly { readonly _zod: { readonly def: { readonly check: string } } }[];
} & Readonly<Partial<Record<'wrapped' | 'innerType' | 'item' | 'element', StandardSchema>>> &
  Readonly<Partial<Record<'key' | 'keyType' | 'value' | 'valueType', StandardSchema>>> &
  Readonly<Partial<Record<'entries' | 'shape', Readonly<Record<string, StandardSchema>>>>> &
  Readonly<Partial<Record<'rest' | 'catchall' | 'in' | 'out' | 'left' | 'right', StandardSchema>>>;

export function partsOf(schema: StandardSchema): SchemaNode {
  const { vendor } = Object(schema['~standard']);
  if (vendor === 'valibot') return schema as SchemaNode;
  return (vendor === 'zod' && Object(schema)._zod?.def) || {};
}

/** The schemas directly inside one of Zod. */
export function innerSchemas(schema: StandardSchema): StandardSchema[] {
  if (!('_zod' in schema)) return [];
  const parts = partsOf(schema);
  const { innerType, element, valueType, shape = {}, options = [] } = parts;
  const inner = [innerType, element, valueType, parts.in, parts.out, ...Object.values(shape)];
  return [...inner, ...options].filter((one) => one !== undefined) as StandardSchema[];
}

const primitives = ['string', 'number', 'boolean'];
/** The transformations of Valibot that keep a value's type. */
const typeKeeping = /^(brand|flavor|readonly|normalize|trim(_start|_end)?|to_(lower|upper)_case)$/;

export function keepsType({ type: own, pipe, checks = [] }: SchemaNode): boolean {
  // A check of Zod keeps the type, but this one could reorder an array, which a write would not notice.
  const overwrites = checks.some(({ _zod }) => _zod.def.check === 'overwrite');
  if (overwrites && !primitives.includes(own!)) return false;
  if (pipe === undefined || !Array.isArray(pipe)) return true;
  const isHarmless = ({ kind, type }: SchemaNode): boolean =>
    kind === 'validation' || kind === 'metadata' || typeKeeping.test(type!);
  return keepsType(pipe[0]!) && pipe.slice(1).every(isHarmless);
}

const isUnknown: TypeCheck = () => false;

/** Most fields are primitive, and a call for each would double the cost. */
function objectCheck(
  fields: Readonly<Record<string, StandardSchema>>,
  checkOf: (schema: StandardSchema) => TypeCheck,
): TypeCheck {
  const typeOf = (name: string): string | undefined => {
    const parts = partsOf(fields[name]!);
    return primitives.find((type) => type === parts.type && keepsType(parts));
  };
  const names = Object.keys(fields);
  const types = names.map(typeOf);
  const checks = names.map((name) => checkOf(fields[name]!));
  return (value) => {
    if (!isRecord(value)) return false;
    for (let at = 0; at < names.length; at++) {
      const field = value[names[at]!];
      if (typeof field !== types[at] && !checks[at]!(field)) return false;
    }
    return true;
  };
}

/**
 * True means that a value has the schema's type and lacks no default. It says nothing about limits and refinements,
 * or about fields that the schema does not know.
 */
export function typeCheckOf(
  outermost: StandardSchema,
  probe: (schema: StandardSchema, value: unknown) => SchemaResult | null,
): TypeCheck {
  const known = new Map<StandardSchema, TypeCheck>();
  let depth = 0;
  const checkOf = (schema: StandardSchema): TypeCheck => {
    if (known.has(schema)) return known.get(schema)!;
    if (depth >= depthMax || known.size >= schemaCountMax) return isUnknown;
    // A schema that contains itself gets this entry.
    known.set(schema, (value) => check(value));
    depth++;
    const check = newCheckOf(schema);
    depth--;
    known.set(schema, check);
    return check;
  };
  const keeps = (schema: StandardSchema, value: unknown): boolean => {
    const result = probe(schema, value);
    return result !== null && result.issues === undefined && result.value === value;
  };
  const newCheckOf = (schema: StandardSchema): TypeCheck => {
    const parts = partsOf(schema);
    const type = keepsType(parts) ? parts.type : undefined;
    switch (type) {
      case 'string':
      case 'number':
      case 'boolean':
        return (value) => typeof value === type;
      case 'bigint':
        return (globalThis as BuildFlags).omitsBigints ? isUnknown : isStoredBigint;
      case 'null':
        return (value) => value === null;
      case 'any':
      case 'unknown':
        return (value) => value !== undefined;
      case 'literal':
      case 'picklist':
      case 'enum': {
        const values = [...(Object(schema)._zod?.values ?? parts.options ?? [parts.literal])];
        return (value) => values.includes(value);
      }
      case 'optional':
      case 'nullable':
      case 'nullish':
      case 'default':
      case 'prefault':
      case 'catch':
      case 'exact_optional':
      case 'readonly': {
        const inner = checkOf((parts.wrapped ?? parts.innerType)!);
        const mayBeAbsent =
          type === 'exact_optional' ? parts.default === undefined : keeps(schema, undefined);
        const mayBeNull = keeps(schema, null);
        return (value) => {
          if (value == null) return value === null ? mayBeNull : mayBeAbsent;
          return inner(value);
        };
      }
      case 'array': {
        const item = checkOf((parts.item ?? parts.element)!);
        return (value) => Array.isArray(value) && value.every(item);
      }
      case 'tuple': {
        const items = parts.items!.map(checkOf);
        return (value) =>
          Array.isArray(value) &&
          value.length === items.length &&
          items.every((item, at) => item(value[at]));
      }
      case 'record': {
        const keySchema = (parts.key ?? parts.keyType)!;
        const key = checkOf(keySchema);
        const item = checkOf((parts.value ?? parts.valueType)!);
        // A record of Zod whose keys are an enum has all of them.
        const required: string[] = [...(Object(keySchema)._zod?.values ?? [])];
        return (value) =>
          isRecord(value) &&
          Object.keys(value).every((name) => key(name) && item(value[name])) &&
          required.every((name) => Object.hasOwn(value, name));
      }
      case 'pipe':
        return checkOf(parts.out!);
      case 'lazy':
        // A getter of Valibot can depend on the value.
        return parts.getter!.length > 0 ? isUnknown : checkOf(parts.getter!());
      case 'object':
      case 'strict_object':
      case 'loose_object': {
        const typesOthers =
          parts.catchall && !/^(never|unknown)$/.test(partsOf(parts.catchall).type!);
        return typesOthers ? isUnknown : objectCheck((parts.entries ?? parts.shape)!, checkOf);
      }
      case 'union':
      case 'variant': {
        const options = (parts.options as readonly StandardSchema[]).map(checkOf);
        return (value) => options.some((option) => option(value));
      }
      case 'intersect':
      case 'intersection': {
        const sides = ((parts.options ?? [parts.left, parts.right]) as StandardSchema[]).map(
          checkOf,
        );
        return (value) => sides.every((side) => side(value));
      }
      default:
        return isUnknown;
    }
  };
  return checkOf(outermost);
}
