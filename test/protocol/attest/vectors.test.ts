// Goal: the bytes on which deployed contracts depend are pinned, in a file that can check any implementation.
// Method: recompute spec/vectors/attestations.json. Each case is followed by a twin with a changed input,
// which must not give the same output. `UPDATE_VECTORS=1` rewrites the file; released cases must not change.
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { attestVectors } from '../../support/spec/attest-vectors.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine(
  'outputs',
  linesElsewhere('outputs', [
    [11, 18],
    [25, 27],
  ]),
);

const file = new URL('../../../spec/vectors/attestations.json', import.meta.url);
const stored = (): ReturnType<typeof attestVectors> => JSON.parse(readFileSync(file, 'utf8'));

test('the vectors match this implementation', () => {
  const found = attestVectors();
  if (process.env.UPDATE_VECTORS === '1')
    writeFileSync(file, `${JSON.stringify(found, null, 2)}\n`);
  expect(found).toEqual(stored());
});

test('each case is accepted, and its twin is refused or gives another output', () => {
  for (const [name, { cases }] of Object.entries(stored()))
    for (let at = 0; at < cases.length; at += 2) {
      const { gives } = cases[at]!;
      expect(JSON.stringify(gives), `${name} ${at}`).not.toMatch(/^(null|false|"ATTEST_\w+")$/);
      expect(cases[at + 1]!.gives, `${name} ${at + 1}`).not.toEqual(gives);
    }
});
