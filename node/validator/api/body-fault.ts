/**
 * Says which field of a request body is missing, unknown or wrong, and what was expected.
 *
 * The codec alone decides whether a body is valid. Its own messages are short and must not change, because
 * results can contain them. This file follows a rejected body down to the part that its shape rejects.
 */
import { decode as decodeCbor } from 'cborg';
import { assert } from '../../../protocol/assert.ts';
import { CodecError } from '../../../protocol/codec/error.ts';
import type { Shape, ShapeForm, StructLayout, Wire } from '../../../protocol/codec/schema.ts';
import type { BodyCodec } from '../../api-schema/routes/declaration.ts';
import { RulingError } from './error.ts';

/** Keeps the code and the status. An error that the body's encoding did not cause is returned as it is. */
export function explainedBodyError(
  error: unknown,
  codecs: readonly BodyCodec[],
  body: Uint8Array,
): unknown {
  if (!(error instanceof CodecError)) return error;
  const faults = codecs.map((codec) => bodyFault(codec, body));
  if (faults.includes(null)) return error;
  return new RulingError({ code: error.code, status: 400 }, faults.join('. Or, as a '));
}

/** Null if the codec accepts the body. */
export function bodyFault({ name, shape, decode }: BodyCodec, body: Uint8Array): string | null {
  const error = rejectionBy(() => decode(body));
  if (error === null) return null;
  if (error.code === 'CODEC_SHAPE' || error.code === 'CODEC_RANGE')
    return faultIn(shape, decodeCbor(body, { coerceUndefinedToNull: true }), name);
  return `${name}: ${error.message}; expected ${expectedText(shape)}`;
}

function rejectionBy(read: () => unknown): CodecError | null {
  try {
    read();
    return null;
  } catch (error) {
    if (error instanceof CodecError) return error;
    throw error;
  }
}

export function formOf({ form }: Shape<unknown>): ShapeForm {
  assert(form !== undefined, 'every shape in a body of the API has a form');
  return form;
}

type BodyField = { readonly shape: Shape<unknown>; readonly wire: Wire; readonly at: string };

const isRejected = ({ shape, wire }: BodyField): boolean =>
  rejectionBy(() => shape.read(wire, '')) !== null;

/** @param wire - A value that the shape rejects. */
function faultIn(shape: Shape<unknown>, wire: Wire, at: string): string {
  const form = formOf(shape);
  const part = partsOf(form, wire, at).find(isRejected);
  if (part !== undefined) return faultIn(part.shape, part.wire, part.at);
  const inner = form.kind === 'nullable' ? formOf(form.shape) : form;
  const hint = Array.isArray(wire) ? arrayHint(inner, wire) : '';
  return `${at}: expected ${expectedText(shape)}, but found ${foundText(wire)}${hint}`;
}

/** Empty unless the value is an array of a valid length and kind. */
function partsOf(form: ShapeForm, wire: Wire, at: string): BodyField[] {
  if (!Array.isArray(wire)) return [];
  switch (form.kind) {
    case 'nullable':
      return partsOf(formOf(form.shape), wire, at);
    case 'list':
      if (wire.length > form.max) return [];
      return wire.map((entry, index) => ({
        shape: form.shape,
        wire: entry,
        at: `${at}[${index}]`,
      }));
    case 'struct': {
      const layout = form.layouts.find((one) => Object.keys(one).length === wire.length);
      return fieldsOf(layout ?? {}, wire, `${at}.`);
    }
    case 'union': {
      const hasKind = wire.length === 2 && typeof wire[0] === 'number';
      const variant = hasKind ? Object.entries(form.variants)[wire[0]] : undefined;
      return variant ? [{ shape: variant[1], wire: wire[1], at: `${at}.${variant[0]}` }] : [];
    }
    default:
      return [];
  }
}

function fieldsOf(layout: StructLayout, wire: readonly Wire[], prefix: string): BodyField[] {
  return Object.entries(layout)
    .slice(0, wire.length)
    .map(([name, shape], index) => ({ shape, wire: wire[index]!, at: prefix + name }));
}

/** Fields have no names in a body, so a gap shows as the first entry that does not fit its field. */
function arrayHint(form: ShapeForm, wire: readonly Wire[]): string {
  if (form.kind === 'union' && wire.length === 2) return ` whose kind is ${foundText(wire[0]!)}`;
  if (form.kind !== 'struct') return '';
  const longer = form.layouts.find((one) => Object.keys(one).length > wire.length);
  const layout = longer ?? form.layouts.at(-1)!;
  const misfit = fieldsOf(layout, wire, '').find(isRejected);
  if (misfit !== undefined) return `; the first field that is missing or wrong is ${misfit.at}`;
  const names = Object.keys(layout);
  if (longer !== undefined) return `; missing: ${names.slice(wire.length).join(', ')}`;
  return names.length === 0 ? '' : `; the entries after ${names.at(-1)} are unknown`;
}

/** Never repeats a string, which could be long or secret. */
function foundText(wire: Wire): string {
  if (wire instanceof Uint8Array) return `a byte string of length ${wire.length}`;
  if (Array.isArray(wire)) return `an array of length ${wire.length}`;
  if (typeof wire === 'string') return `a text string of length ${wire.length}`;
  return typeof wire === 'object' && wire !== null ? 'a map' : String(wire);
}

/** Large limits are powers of two, or one less. */
function limitText(limit: number | bigint): string {
  const value = BigInt(limit);
  const power = (value + 1n).toString(2).length - 1;
  if (power > 20 && value === 2n ** BigInt(power)) return `2^${power}`;
  if (power > 20 && value + 1n === 2n ** BigInt(power)) return `2^${power} - 1`;
  return value.toLocaleString('en-US');
}

function rangeText({ min, max }: Readonly<Record<'min' | 'max', number | bigint>>): string {
  return min === max ? limitText(min) : `${limitText(min)} to ${limitText(max)}`;
}

const numbered = (words: readonly string[]): string =>
  words.map((word, index) => `${index} (${word})`).join(', ');

/** What a shape accepts, without the details of its parts. The reference uses the same words. */
export function expectedText(shape: Shape<unknown>): string {
  const form = formOf(shape);
  switch (form.kind) {
    case 'integer':
      return `${form.min === form.max ? 'the integer' : 'an integer from'} ${rangeText(form)}`;
    case 'bytes':
      return `a byte string of ${rangeText(form)} bytes`;
    case 'utf8':
      return `a byte string of ${rangeText(form)} bytes of UTF-8`;
    case 'text':
      return `a text string of up to ${limitText(form.max)} UTF-16 units`;
    case 'boolean':
      return 'true or false';
    case 'enumeration':
      return `one of the integers ${numbered(form.words)}`;
    case 'nullable':
      return `null or ${expectedText(form.shape)}`;
    case 'list':
      return `an array of ${rangeText(form)} entries`;
    case 'struct': {
      const counts = form.layouts.map((layout) => Object.keys(layout).length).join(' or ');
      const names = Object.keys(form.layouts.at(-1)!).join(', ');
      return names === '' ? 'an empty array' : `an array of length ${counts} [${names}]`;
    }
    case 'union':
      return `an array [kind, fields] with one of the kinds ${numbered(Object.keys(form.variants))}`;
  }
}
