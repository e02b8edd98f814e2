// Goal: a program's manifest is stored inside it, is read back unchanged, and affects nothing else.
// Method: pack arbitrary manifests into a harmless program and read them back.

import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { validateModule } from '../../../node/sandbox/executor/engine.ts';
import { codec, tryDecode } from '../../../protocol/codec/codec.ts';
import { type Shape, struct, text, uint, union } from '../../../protocol/codec/schema.ts';
import { itemBytesMax } from '../../../protocol/params.ts';
import { admitProgram } from '../../../protocol/wasm/admit.ts';
import { ProgramError } from '../../../protocol/wasm/error.ts';
import {
  type CutRule,
  defaultManifest,
  type Manifest,
  manifestSection,
  packProgram,
  programManifest,
} from '../../../protocol/wasm/manifest.ts';
import { custom, program } from '../../fixtures/programs/assemble.ts';
import { rounds } from '../../support/effort.ts';

const real = { validate: validateModule };

/** The same encoding, built with the codec that all other types use. */
const oracle = codec<Manifest>(
  'manifest',
  1_024,
  struct({
    abi: uint(1, 1) as Shape<1>,
    name: text(64),
    version: text(32),
    cut: union({
      lines: struct({}),
      fixed: struct({ bytes: uint(itemBytesMax, 1) }),
      whole: struct({}),
    }),
  }),
);

describe('manifest', () => {
  const cut: fc.Arbitrary<CutRule> = fc.oneof(
    fc.constant<CutRule>({ kind: 'lines' }),
    fc.constant<CutRule>({ kind: 'whole' }),
    fc.integer({ min: 1, max: itemBytesMax }).map((bytes): CutRule => ({ kind: 'fixed', bytes })),
  );
  const manifest: fc.Arbitrary<Manifest> = fc.record({
    abi: fc.constant(1 as const),
    name: fc.string({ maxLength: 64, unit: 'binary' }).filter((name) => name.length <= 64),
    version: fc.string({ maxLength: 32 }),
    cut,
  });

  test('round-trips, and the program is still admitted', () => {
    fc.assert(
      fc.property(manifest, (packed) => {
        const bytes = packProgram(program(), packed);
        expect(programManifest(bytes)).toEqual(packed);
        expect(admitProgram(bytes, real)).toMatchObject({ kind: 'ok', manifest: packed });
      }),
    );
    expect(programManifest(program())).toEqual(defaultManifest);
    for (const name of ['x'.repeat(65), '\ud800'])
      expect(() => packProgram(program(), { ...defaultManifest, name })).toThrow();
    expect(() => programManifest(new Uint8Array(3))).toThrow(ProgramError);
  });

  test('is decoded exactly as the codec would decode it, for any bytes', () => {
    const section = (content: Uint8Array): Uint8Array =>
      program({}, [], { raw: [{ id: 0, content: custom(manifestSection, [...content]) }] });
    const read = (content: Uint8Array): Manifest | null => {
      try {
        return programManifest(section(content));
      } catch (error) {
        if (error instanceof ProgramError && error.code === 'PROGRAM_MANIFEST') return null;
        throw error;
      }
    };
    const seen = { read: 0, refused: 0 };
    const agree = (content: Uint8Array): void => {
      const found = read(content);
      expect(found).toEqual(tryDecode(oracle, content));
      seen[found === null ? 'refused' : 'read'] += 1;
    };
    const change = fc.tuple(fc.nat(), fc.nat(255), fc.constantFrom('set', 'insert', 'drop'));
    fc.assert(
      fc.property(manifest, fc.array(change, { maxLength: 3 }), (packed, changes) => {
        const content = [...oracle.encode(packed)];
        agree(Uint8Array.from(content));
        for (const [place, byte, how] of changes) {
          const at = place % (content.length + 1);
          if (how === 'drop') content.splice(at, 1);
          else content.splice(at, how === 'set' ? 1 : 0, byte);
        }
        agree(Uint8Array.from(content));
      }),
      { numRuns: rounds(3_000) },
    );
    fc.assert(fc.property(fc.uint8Array({ maxLength: 40 }), agree), { numRuns: rounds(3_000) });
    const plain = [...oracle.encode(defaultManifest)];
    for (let at = 0; at < plain.length; at++)
      for (let byte = 0; byte < 256; byte++) agree(Uint8Array.from(plain.with(at, byte)));
    expect(Math.min(seen.read, seen.refused)).toBeGreaterThan(rounds(1_000));
  });
});
