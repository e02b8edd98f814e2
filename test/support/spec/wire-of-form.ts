/** Draws wire values from what a shape says about itself, and damages them. It needs no list of fields. */
import { utf8 } from '../../../protocol/bytes.ts';
import type { Shape, Wire } from '../../../protocol/codec/schema.ts';
import type { Draw } from './wire-cases.ts';

/** A valid wire value. Lists and strings are short, and every layout of a struct is equally likely. */
export function wireOfShape(d: Draw, { form }: Shape<unknown>): Wire {
  if (form === undefined) throw new Error('the shape does not describe itself');
  const lengthIn = (min: number, max: number): number => d.int(Math.min(max, min + 2), min);
  switch (form.kind) {
    case 'integer':
      return d.int(Math.min(Number(form.max), 2 ** 52), Number(form.min));
    case 'bytes':
      return d.bytes(lengthIn(form.min, form.max));
    case 'utf8':
      return utf8('x'.repeat(lengthIn(form.min, form.max)));
    case 'text':
      return 'x'.repeat(lengthIn(0, form.max));
    case 'boolean':
      return d.flag();
    case 'enumeration':
      return d.below(form.words.length);
    case 'nullable':
      return d.maybe(() => wireOfShape(d, form.shape));
    case 'list':
      return Array.from({ length: lengthIn(form.min, form.max) }, () => wireOfShape(d, form.shape));
    case 'struct':
      return Object.values(d.pick(form.layouts)).map((field) => wireOfShape(d, field));
    case 'union': {
      const variants = Object.values(form.variants);
      const kind = d.below(variants.length);
      return [kind, wireOfShape(d, variants[kind]!)];
    }
  }
}

/** Replaces, removes or adds entries at one place, most often at the end of an array, where layouts differ. */
export function mutatedWire(d: Draw, wire: Wire): Wire {
  const other = (): Wire => d.pick<Wire>([null, 0, 1, 2, 3, true, [], d.bytes(32), d.bytes(36)]);
  if (!Array.isArray(wire)) return other();
  const arrays = [...wire.keys()].filter((at) => Array.isArray(wire[at]));
  if (arrays.length > 0 && d.flag()) {
    const at = d.pick(arrays);
    return wire.with(at, mutatedWire(d, wire[at]));
  }
  const count = 1 + d.below(4);
  const change = d.pick(['remove', 'add', 'replace']);
  if (change === 'remove') return wire.slice(0, -count);
  if (change === 'add' || wire.length === 0) return [...wire, ...d.many(count, other, count)];
  return wire.with(d.flag() ? Math.max(0, wire.length - count) : d.below(wire.length), other());
}

/** A value without the tags that its layouts imply, which is what another implementation decodes. */
export function withoutTags(value: unknown, shape: Shape<unknown>): unknown {
  const { form } = shape;
  if (value === null || form === undefined) return value;
  switch (form.kind) {
    case 'nullable':
      return withoutTags(value, form.shape);
    case 'list':
      return (value as unknown[]).map((entry) => withoutTags(entry, form.shape));
    case 'union': {
      const { kind } = value as { kind: string };
      return { kind, ...(withoutTags(value, form.variants[kind]!) as object) };
    }
    case 'struct': {
      const { length } = shape.write(value) as Wire[];
      const layout = form.layouts.find((one) => Object.keys(one).length === length)!;
      const stored = Object.entries(value as object).filter(([name]) => name in layout);
      return Object.fromEntries(
        stored.map(([name, field]) => [name, withoutTags(field, layout[name]!)]),
      );
    }
    default:
      return value;
  }
}
