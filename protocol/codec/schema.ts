/** Shapes: descriptions of the types that can be encoded, each with its bounds. */
import { CodecError } from './error.ts';

/** The dag-cbor values that we use: integers, strings, bytes, booleans, null, and arrays of them. */
export type Wire = number | bigint | string | boolean | null | Uint8Array | readonly Wire[];

/** How one type is encoded and decoded. `read` rejects anything that `write` would not produce. */
export type Shape<T> = {
  // These are methods, so that the shape of a struct is assignable to `Shape<unknown>`.
  write(value: T): Wire;
  read(wire: Wire, at: string): T;
  /** Absent in a shape whose `read` is written by hand. It has no effect on the encoding. */
  readonly form?: ShapeForm;
};

/** The fields of a struct, in the order of their encoding. */
export type StructLayout = Readonly<Record<string, Shape<unknown>>>;

/** What a shape accepts, as data from which documentation and error messages are made. */
export type ShapeForm = Readonly<
  | { kind: 'integer'; min: number | bigint; max: number | bigint }
  | { kind: 'bytes' | 'utf8'; min: number; max: number }
  | { kind: 'text'; max: number }
  | { kind: 'boolean' }
  | { kind: 'enumeration'; words: readonly string[] }
  | { kind: 'nullable'; shape: Shape<unknown> }
  | { kind: 'list'; shape: Shape<unknown>; min: number; max: number }
  /** A struct has one layout for each number of fields that it can have, the shortest first. */
  | { kind: 'struct'; layouts: readonly StructLayout[] }
  | { kind: 'union'; variants: Readonly<Record<string, Shape<unknown>>> }
>;

/** The value type of a shape. */
export type ShapeOf<S> = S extends Shape<infer T> ? T : never;

function refuse(at: string, expected: string): never {
  throw new CodecError({ code: 'CODEC_SHAPE', at, expected });
}

/** An integer in `min..max`, at most 2^53 - 1. */
export function uint(max: number, min = 0): Shape<number> {
  return {
    form: { kind: 'integer', min, max },
    write: (value) => {
      if (!Number.isSafeInteger(value) || value < min || value > max)
        throw new CodecError({ code: 'CODEC_RANGE', at: '', value: String(value), min, max });
      return value;
    },
    read: (wire, at) => {
      if (typeof wire !== 'number' || !Number.isSafeInteger(wire)) refuse(at, 'an integer');
      if (wire < min || wire > max)
        throw new CodecError({ code: 'CODEC_RANGE', at, value: String(wire), min, max });
      return wire;
    },
  };
}

/** An integer in `min..max` that may exceed 2^53; written like every other CBOR integer. */
export function bigUint(max: bigint, min = 0n): Shape<bigint> {
  const range = (value: bigint, at: string): never => {
    throw new CodecError({
      code: 'CODEC_RANGE',
      at,
      value: String(value),
      min: Number(min),
      max: String(max),
    });
  };
  return {
    form: { kind: 'integer', min, max },
    write: (value) => (value < min || value > max ? range(value, '') : value),
    read: (wire, at) => {
      if (typeof wire !== 'bigint' && !Number.isSafeInteger(wire)) refuse(at, 'an integer');
      const value = BigInt(wire as number | bigint);
      return value < min || value > max ? range(value, at) : value;
    },
  };
}

/** Exactly `length` bytes. */
export function fixedBytes(length: number): Shape<Uint8Array> {
  return bytesUpTo(length, length);
}

/** Between `min` and `max` bytes. */
export function bytesUpTo(max: number, min = 0): Shape<Uint8Array> {
  const check = (value: Wire, at = ''): Uint8Array => {
    if (!(value instanceof Uint8Array)) refuse(at, 'bytes');
    if (value.length < min || value.length > max)
      throw new CodecError({ code: 'CODEC_RANGE', at, value: `${value.length} bytes`, min, max });
    return value;
  };
  return { form: { kind: 'bytes', min, max }, write: check, read: check };
}

/** Like {@link markedText}, but refuses to write a leading U+FEFF, which no other node would accept. */
export function text(max: number): Shape<string> {
  const { write, read } = markedText(max);
  return {
    form: { kind: 'text', max },
    write: (value) =>
      value.startsWith('\ufeff')
        ? refuse('', 'text that does not begin with U+FEFF')
        : write(value),
    read,
  };
}

/**
 * A string of at most `max` UTF-16 units, without lone surrogates. Only a `localCodec` reads a leading
 * U+FEFF.
 */
export function markedText(max: number): Shape<string> {
  const check = (value: string, at: string): string => {
    if (value.length > max)
      throw new CodecError({ code: 'CODEC_RANGE', at, value: `${value.length}`, min: 0, max });
    if (!value.isWellFormed()) refuse(at, 'well-formed text');
    return value;
  };
  return {
    write: (value) => check(value, ''),
    read: (wire, at) => (typeof wire === 'string' ? check(wire, at) : refuse(at, 'text')),
  };
}

export const bool: Shape<boolean> = {
  form: { kind: 'boolean' },
  write: (value) => value,
  read: (wire, at) => (typeof wire === 'boolean' ? wire : refuse(at, 'true or false')),
};

/** One of a fixed list of strings, encoded as its index in the list. */
export function oneOf<const W extends string>(words: readonly W[]): Shape<W> {
  return {
    form: { kind: 'enumeration', words },
    write: (value) => {
      const index = words.indexOf(value);
      return index < 0 ? refuse('', `one of ${words.join(', ')}`) : index;
    },
    read: (wire, at) =>
      (typeof wire === 'number' ? words[wire] : undefined) ??
      refuse(at, `one of ${words.join(', ')}`),
  };
}

/** A value, or null. */
export function nullable<T>(shape: Shape<T>): Shape<T | null> {
  return {
    form: { kind: 'nullable', shape },
    write: (value) => (value === null ? null : shape.write(value)),
    read: (wire, at) => (wire === null ? null : shape.read(wire, at)),
  };
}

/** Between `min` and `max` values of one shape. */
export function list<T>(shape: Shape<T>, max: number, min = 0): Shape<readonly T[]> {
  const check = (length: number, at: string): void => {
    if (length < min || length > max)
      throw new CodecError({ code: 'CODEC_RANGE', at, value: `${length} entries`, min, max });
  };
  return {
    form: { kind: 'list', shape, min, max },
    write: (values) => {
      check(values.length, '');
      return values.map((value) => shape.write(value));
    },
    read: (wire, at) => {
      if (!Array.isArray(wire)) refuse(at, 'a list');
      check(wire.length, at);
      return (wire as Wire[]).map((entry, index) => shape.read(entry, `${at}[${index}]`));
    },
  };
}

export type Fields<T> = { readonly [K in keyof T]: Shape<T[K]> };

/** Named fields, written as an array in the order given here. */
export function struct<T extends Record<string, unknown>>(fields: Fields<T>): Shape<Readonly<T>> {
  const names = Object.keys(fields);
  const shapes: Shape<unknown>[] = Object.values(fields);
  return {
    form: { kind: 'struct', layouts: [fields] },
    write: (value) => {
      const wire: Wire[] = [];
      for (let index = 0; index < names.length; index++)
        wire.push(shapes[index]!.write(value[names[index]!]));
      return wire;
    },
    read: (wire, at) => {
      if (!Array.isArray(wire) || wire.length !== names.length)
        refuse(at, `${names.length} fields`);
      const value: Record<string, unknown> = {};
      for (let index = 0; index < names.length; index++)
        value[names[index]!] = shapes[index]!.read(wire[index], `${at}.${names[index]}`);
      return value as T;
    },
  };
}

type Extensions<All> = All extends readonly [infer First, ...infer Rest]
  ? { readonly [K in keyof First]?: ShapeOf<First[K]> } & Extensions<Rest>
  : unknown;

/**
 * A struct to which groups of fields have been added. A group is present as a whole, and only together with
 * all groups before it. Without any group, the encoding equals that of the original struct.
 *
 * This suits optional settings and exported types. If the fields tell a version, use `layouts.ts`.
 */
export function extended<
  T extends Record<string, unknown>,
  const All extends readonly StructLayout[],
>(fields: Fields<T>, ...groups: All): Shape<Readonly<T> & Extensions<All>> {
  const layouts: StructLayout[] = [fields];
  for (const group of groups) layouts.push({ ...layouts.at(-1), ...group });
  const shapes = layouts.map((layout) => struct<Record<string, unknown>>(layout));
  const lengths = layouts.map((layout) => Object.keys(layout).length);
  const added = groups.map((group) => Object.keys(group));
  return {
    form: { kind: 'struct', layouts },
    write: (value) => {
      const last = added.findLastIndex((names) => names.some((name) => name in value));
      return shapes[last + 1]!.write(value);
    },
    read: (wire, at) => {
      const index = Array.isArray(wire) ? lengths.indexOf(wire.length) : 0;
      return shapes[Math.max(index, 0)]!.read(wire, at) as never;
    },
  };
}

/** A struct whose value omits one nullable field instead of having null in it. */
export function omittingNull<T extends object, Name extends keyof T & string>(
  shape: Shape<T>,
  name: Name,
): Shape<Omit<T, Name> & { readonly [K in Name]?: NonNullable<T[K]> }> {
  return {
    ...shape,
    write: (value) => shape.write({ [name]: null, ...value } as T),
    read: (wire, at) => {
      const { [name]: given, ...others } = shape.read(wire, at);
      return (given === null ? others : { ...others, [name]: given }) as never;
    },
  };
}

/**
 * Like {@link extended} with two groups, but `last` can be present without `more`, which must be one field. That field
 * is then written as null.
 */
export function extendedEither<
  T extends Record<string, unknown>,
  M extends Record<string, unknown>,
  L extends Record<string, unknown>,
>(
  fields: Fields<T>,
  more: Fields<M>,
  last: Fields<L>,
): Shape<Readonly<T> & Readonly<Partial<M>> & Readonly<Partial<L>>> {
  const [name, shape] = Object.entries(more)[0] as [string, Shape<unknown>];
  const all = { ...fields, [name]: nullable(shape), ...last };
  const short: Shape<object> = extended(fields, more as StructLayout);
  const long = omittingNull(struct<Record<string, unknown>>(all as never), name);
  const names = Object.keys(last);
  const length = Object.keys(all).length;
  return {
    form: { kind: 'struct', layouts: [fields, { ...fields, ...more }, all] },
    write: (value) => (names.some((one) => one in value) ? long : short).write(value as never),
    read: (wire, at) =>
      (Array.isArray(wire) && wire.length === length ? long : short).read(wire, at) as never,
  };
}

type Variants = Record<string, Shape<unknown>>;
type Union<V extends Variants> = {
  [K in keyof V & string]: { readonly kind: K } & ShapeOf<V[K]>;
}[keyof V & string];

/** One of several structs. `kind` selects the variant and is encoded as its index in the list. */
export function union<const V extends Variants>(variants: V): Shape<Union<V>> {
  const kinds = Object.keys(variants) as (keyof V & string)[];
  return {
    form: { kind: 'union', variants },
    write: (value) => {
      const shape = variants[value.kind] ?? refuse('', `one of ${kinds.join(', ')}`);
      return [kinds.indexOf(value.kind), shape.write(value)];
    },
    read: (wire, at) => {
      if (!Array.isArray(wire) || wire.length !== 2) refuse(at, 'a kind and its fields');
      const [index, fields] = wire as [Wire, Wire];
      const kind = typeof index === 'number' ? kinds[index] : undefined;
      if (kind === undefined) return refuse(at, `one of ${kinds.join(', ')}`);
      const shape = variants[kind] as Shape<object>;
      return { kind, ...shape.read(fields, `${at}.${kind}`) } as unknown as Union<V>;
    },
  };
}
