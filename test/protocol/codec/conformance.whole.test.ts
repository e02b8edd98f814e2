// Goal: every wire type has one encoding, which is the same in every implementation of version 1.
// Method: generate 1,024 seeded values of each wire type and pin their encodings with one hash per type
// in spec/vectors/conformance.json (UPDATE_VECTORS=1 rewrites it). Check the same law for all types.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { describe, expect, test } from 'vitest';
import { concatBytes, hex, sameBytes } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { sha256, uint64 } from '../../../protocol/crypto/hash.ts';
import { projectFiles } from '../../support/project-files.ts';
import { allWireTypes as wireTypes } from '../../support/spec/all-wire-types.ts';

const caseCount = 1_024;
const root = fileURLToPath(new URL('../../..', import.meta.url));
const file = join(root, 'spec/vectors/conformance.json');

/** The pinned data of a type: the hash of all cases, and the first case as a starting point. */
type Pin = {
  readonly cases: number;
  readonly bytes: number;
  readonly sha256: string;
  readonly first: string;
};

const encodings = new Map(
  wireTypes.map(({ name, codec, value }) => [
    name,
    Array.from({ length: caseCount }, (_, index) => codec.encode(value(index))),
  ]),
);

/** SHA-256 over the length (8 bytes, big-endian) and the bytes of each case, in order. */
function pin(cases: readonly Uint8Array[]): Pin {
  const framed = cases.flatMap((bytes) => [uint64(bytes.length), bytes]);
  const bytes = cases.reduce((sum, { length }) => sum + length, 0);
  const digest = hex(sha256(concatBytes(...framed)));
  return { cases: cases.length, bytes, sha256: digest, first: hex(cases[0]!) };
}

const pins = Object.fromEntries([...encodings].map(([name, cases]) => [name, pin(cases)]));
const { UPDATE_VECTORS } = process.env;
if (UPDATE_VECTORS === '1') writeFileSync(file, `${JSON.stringify(pins, null, 2)}\n`);
const pinned = JSON.parse(readFileSync(file, 'utf8')) as Record<string, Pin>;

test('there are vectors for every wire type and for nothing else', () => {
  expect(Object.keys(pinned)).toEqual(wireTypes.map(({ name }) => name));
  expect(new Set(Object.values(pinned).map((one) => one.sha256)).size).toBe(wireTypes.length);
});

test('every codec that the core exports is listed as a wire type', async () => {
  const found: string[] = [];
  for (const path of projectFiles('protocol/**/*.ts')) {
    const module = await import(pathToFileURL(join(root, path)).href);
    for (const value of Object.values<{ decode?: unknown; bytesMax?: number; name?: string }>(
      module,
    ))
      if (typeof value?.decode === 'function' && typeof value.bytesMax === 'number')
        found.push(value.name!);
  }
  expect(new Set(found)).toEqual(new Set(wireTypes.map(({ codec }) => codec.name)));
});

/** Variants of an array of fewer than 24 entries that are valid CBOR but that we reject. */
function otherForms(bytes: Uint8Array, name: string): readonly Uint8Array[] {
  // A further null would make the result of a group in table format 2.
  const extra = name === 'group result' ? 0xf4 : 0xf6;
  const [head = 0, ...rest] = bytes;
  const count = head - 0x80;
  return [
    Uint8Array.from([0x98, count, ...rest]), // a head that is longer than needed
    Uint8Array.from([0x9f, ...rest, 0xff]), // indefinite length.
    Uint8Array.from([0xc1, ...bytes]), // a tag
    Uint8Array.from([head + 1, ...rest, extra]), // an extra field.
    Uint8Array.from([0x81, ...bytes]), // wrapped in an extra array.
  ];
}

describe.each(wireTypes)('$name', ({ name, codec, value }) => {
  const cases = encodings.get(name)!;

  test('matches its pinned encoding', () => {
    expect(pins[name]).toEqual(pinned[name]);
    const different = new Set(cases.map((bytes) => hex(sha256(bytes))));
    expect(different.size).toBeGreaterThan(caseCount / 2);
  });

  test('round-trips, and no other bytes decode to the same value', () => {
    const refused = (bytes: Uint8Array): boolean => tryDecode(codec, bytes) === null;
    for (const [index, bytes] of cases.entries()) {
      const decoded = codec.decode(bytes);
      if (index % 16 === 0) expect(decoded).toEqual(value(index));
      expect(sameBytes(codec.encode(decoded), bytes)).toBe(true);
      if (index % 4 !== 0) continue;
      const cut = (index / 4) % bytes.length;
      expect(refused(bytes.subarray(0, cut)), `case ${index} cut to ${cut}`).toBe(true);
      expect(refused(concatBytes(bytes, Uint8Array.of(index & 255))), `case ${index}`).toBe(true);
      if (index % 16 === 0)
        for (const [form, other] of otherForms(bytes, name).entries())
          expect(refused(other), `case ${index}, form ${form}`).toBe(true);
      // Flipping a bit gives a different value or an error, never the same value.
      const at = (index * 7) % bytes.length;
      const bent = tryDecode(codec, bytes.with(at, bytes[at]! ^ (1 << (index % 8))));
      if (bent !== null) expect(sameBytes(codec.encode(bent), bytes)).toBe(false);
    }
  });

  test('is rejected without parsing when over its size limit', () => {
    expect(() => codec.decode(new Uint8Array(codec.bytesMax + 1))).toThrow('bytes, but at most');
    expect(tryDecode(codec, new Uint8Array())).toBeNull();
  });
});

test('changing one byte of one case changes the pinned hash', () => {
  const [first] = wireTypes;
  const cases = [...encodings.get(first!.name)!];
  expect(pin(cases)).toEqual(pinned[first!.name]);
  cases[512] = cases[512]!.with(0, cases[512]![0]! ^ 1);
  expect(pin(cases).sha256).not.toBe(pinned[first!.name]!.sha256);
  expect(pin(cases.slice(1))).not.toEqual(pinned[first!.name]);
});
