/**
 * Structs that have changed between versions. The number of fields on the wire tells the version, and the
 * decoded value names it in *tags*, which are not stored. Code that reads the value asks for a tag, and never
 * whether a field is present.
 */
import { assert } from '../assert.ts';
import { CodecError } from './error.ts';
import type { Shape, ShapeOf, StructLayout } from './schema.ts';

type Tags = Readonly<Record<string, string | number | boolean | null>>;
type Variant<T> = Shape<T> & { readonly tags: Tags; readonly layouts: readonly StructLayout[] };

/** A struct whose values also have these tags. */
export function variant<T extends object, const Own extends Tags>(
  shape: Shape<T>,
  tags: Own,
): Variant<T & Own> {
  assert(shape.form?.kind === 'struct', 'a variant is a struct');
  return {
    tags,
    layouts: shape.form.layouts,
    write: (value) => shape.write(value),
    read: (wire, at) => Object.assign(shape.read(wire, at), tags),
  };
}

/**
 * A struct that has one variant for each version. List the variant with the fewest fields first. Reading
 * chooses a variant by the number of fields, and writing chooses the first one whose tags match the value.
 */
export function layouts<const All extends readonly Variant<object>[]>(
  ...variants: All
): Shape<ShapeOf<All[number]>> {
  const byLength = new Map<number, Variant<object>>();
  for (const one of variants)
    for (const layout of one.layouts) {
      const { length } = Object.keys(layout);
      assert(!byLength.has(length), 'each layout has its own number of fields');
      byLength.set(length, one);
    }
  const tagsOfEach = variants.map(({ tags }) => Object.entries(tags));
  return {
    form: { kind: 'struct', layouts: variants.flatMap((one) => one.layouts) },
    write: (value) => {
      const index = tagsOfEach.findIndex((tags) =>
        tags.every(([name, tag]) => (value as Tags)[name] === tag),
      );
      const expected = 'the tags of a known layout';
      if (index < 0) throw new CodecError({ code: 'CODEC_SHAPE', at: '', expected });
      return variants[index]!.write(value as object);
    },
    // The shortest variant reports a wrong number of fields.
    read: (wire, at) => {
      const found = Array.isArray(wire) ? byLength.get(wire.length) : undefined;
      return (found ?? variants[0]!).read(wire, at) as ShapeOf<All[number]>;
    },
  };
}

/** `Omit` for each variant of a tagged type. */
export type OmitEach<T, Name extends PropertyKey> = T extends unknown ? Omit<T, Name> : never;
