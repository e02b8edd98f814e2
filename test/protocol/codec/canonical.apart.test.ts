// Goal: every codec accepts exactly the bytes that it would write, although it rarely encodes them to check.
// Method: collect all codecs of the source. Draw wire values from their shapes or from seeded cases, damage
// them, and compare each answer with that of a reference which decodes with the library and encodes again.
import { readFileSync } from 'node:fs';
import { decode, encode } from 'cborg';
import { expect, test, vi } from 'vitest';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { type Codec, codec } from '../../../protocol/codec/codec.ts';
import { sizedText } from '../../../protocol/codec/common.ts';
import { CodecError } from '../../../protocol/codec/error.ts';
import { oneOf, type Shape, struct, uint, type Wire } from '../../../protocol/codec/schema.ts';
import { tryOrNull } from '../../../protocol/errors.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';
import { projectFiles } from '../../support/project-files.ts';
import { allWireTypes } from '../../support/spec/all-wire-types.ts';
import { Draw } from '../../support/spec/wire-cases.ts';
import { mutatedWire, wireOfShape } from '../../support/spec/wire-of-form.ts';

const made = vi.hoisted((): Codec<unknown>[] => []);
vi.mock('../../../protocol/codec/codec.ts', async (original) => {
  const real = await original<typeof import('../../../protocol/codec/codec.ts')>();
  const noting: typeof real.codec<unknown> = (...given) => {
    made.push(real.codec(...given));
    return made.at(-1)!;
  };
  return { ...real, codec: noting };
});

const caseCount = 100;
const strictly = {
  strict: true,
  allowIndefinite: false,
  allowNaN: false,
  allowInfinity: false,
  coerceUndefinedToNull: true,
  rejectDuplicateMapKeys: true,
};

/** The code of a rejection, or else null. */
function codeOf(work: () => unknown): string | null {
  try {
    work();
    return null;
  } catch (error) {
    if (error instanceof CodecError) return error.code;
    throw error;
  }
}

/** Rules E1 to E5, as the specification states them. No case has enough items for E6. */
function referenceCode({ shape, bytesMax }: Codec<unknown>, bytes: Uint8Array): string | null {
  if (bytes.length > bytesMax) return 'CODEC_TOO_LONG';
  const parsed = tryOrNull(() => ({ wire: decode(bytes, strictly) as Wire }));
  if (parsed === null) return 'CODEC_MALFORMED';
  const read = () => shape.read(parsed.wire, '');
  const isSame = () => sameBytes(encode(shape.write(read())), bytes);
  return codeOf(read) ?? (tryOrNull(isSame) ? null : 'CODEC_NOT_CANONICAL');
}

/** Invalid UTF-8, a real U+FFFD and a U+FEFF. Each takes the place of as many bytes. */
const oddTexts = [[0xff], [0xef, 0xbf, 0xbd], [0xef, 0xbb, 0xbf], [0xf0, 0x90, 0x80]];

function* casesOf(d: Draw, wire: Wire): Generator<Uint8Array> {
  const valid = Uint8Array.from(encode(wire));
  yield valid;
  yield Uint8Array.from(encode(mutatedWire(d, wire)));
  yield valid.with(d.below(valid.length), d.below(256));
  yield valid.with(d.below(valid.length), d.below(24));
  // Drawn strings consist of this letter.
  const at = Math.max(0, valid.indexOf(0x78, d.flag() ? 0 : d.below(valid.length)));
  const odd = d.pick(oddTexts);
  yield valid.map((byte, index) => odd[index - at] ?? byte);
}

/** Returns the codes that the cases had. */
function compare(format: Codec<unknown>): Set<string | null> {
  const samples = allWireTypes.filter((type) => type.codec === format);
  const codes = new Set<string | null>();
  for (let index = 0; index < caseCount; index++) {
    const d = new Draw(format.name, index);
    const sample = samples[index % (samples.length + 1)];
    const wire = sample
      ? format.shape.write(sample.value(index))
      : (tryOrNull(() => wireOfShape(d, format.shape)) ?? null);
    for (const bytes of casesOf(d, wire)) {
      const expected = referenceCode(format, bytes);
      const found = codeOf(() => format.decode(bytes));
      if (found !== expected) throw new Error(`${format.name}: ${found} for ${hex(bytes)}`);
      codes.add(found);
    }
  }
  return codes;
}

test('all codecs answer as if they encoded each decoded value again', async () => {
  for (const path of projectFiles('{protocol,node}/**/*.ts'))
    if (/\bcodec(<.*>)?\(/.test(readFileSync(`${packageRoot}/${path}`, 'utf8')))
      await import(`${packageRoot}/${path}`);
  const results = made.map((format) => ({ name: format.name, codes: compare(format) }));
  const withCode = (code: string | null) => results.filter(({ codes }) => codes.has(code));
  expect(withCode('CODEC_NOT_CANONICAL').length).toBeGreaterThan(20);
  // Their shapes are written by hand, and have no seeded cases.
  const neverAccepted = results.filter(({ codes }) => !codes.has(null)).map(({ name }) => name);
  expect(neverAccepted.toSorted()).toEqual(['blob request', 'definition']);
});

test('a wrong shape is reported before invalid UTF-8 that precedes it', () => {
  const format = codec('pair', 16, struct({ name: sizedText(8), count: uint(9) }));
  const codeFor = (count: number) =>
    codeOf(() => format.decode(encode([Uint8Array.of(0xff), count])));
  expect([codeFor(9), codeFor(10)]).toEqual(['CODEC_NOT_CANONICAL', 'CODEC_RANGE']);
});

test('a shape that reads two encodings as one value does not make its codec accept both', () => {
  const rounding: Shape<number> = { ...uint(9), read: (wire) => Number(wire) & 6 };
  for (const shape of [rounding, oneOf(['same', 'same'])]) {
    const format = codec<unknown>('twin', 16, shape);
    expect(compare(format)).toContain('CODEC_NOT_CANONICAL');
    const isLenient = (bytes: Uint8Array) => referenceCode(format, bytes) === 'CODEC_NOT_CANONICAL';
    const lenient = {
      ...format,
      decode: (bytes: Uint8Array) => isLenient(bytes) || format.decode(bytes),
    };
    expect(() => compare(lenient)).toThrow('twin: null');
  }
});
