// Goal: the results of the specification's functions are pinned for sample inputs, in files that can
// check any implementation.
// Method: recompute the values and compare them. `UPDATE_VECTORS=1` rewrites the files, which must be a
// deliberate decision.
import { readFileSync, writeFileSync } from 'node:fs';
import { beforeAll, expect, test } from 'vitest';
import { nativeSha256 } from '../../node/base/crypto.ts';
import { installSha256 } from '../../protocol/crypto/hash.ts';
import { makeSpecVectors } from '../support/spec/vectors.ts';

const fileOf = (name: string): URL => new URL(`../../spec/vectors/${name}.json`, import.meta.url);
let found: ReturnType<typeof makeSpecVectors>;

beforeAll(() => {
  installSha256(nativeSha256);
  found = makeSpecVectors();
  if (process.env.UPDATE_VECTORS === '1')
    for (const [name, vectors] of Object.entries(found))
      writeFileSync(fileOf(name), `${JSON.stringify(vectors, null, 2)}\n`);
});

test.each([
  'types',
  'crypto',
  'merkle',
  'sampling',
  'algebra',
  'receipt',
  'table',
  'trie',
  'time',
  'orders',
  'certificates',
  'scans',
  'machine',
  'stages',
  'signatures',
])('the %s vectors match this implementation', (name) => {
  expect(JSON.parse(readFileSync(fileOf(name), 'utf8'))).toEqual(found[name]);
});

test('the vectors match the worked example of the accept rule', () => {
  const { acceptTable } = found.sampling as Record<
    string,
    { readonly cases: readonly { readonly gives: { readonly needed: readonly number[] } }[] }
  >;
  expect(acceptTable!.cases[0]!.gives.needed.slice(0, 5)).toEqual([11, 12, 13, 14, 14]);
});
