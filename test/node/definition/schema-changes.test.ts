// Goal: a row has the type of its schema, and no value changes unless an operation changed it.
// Method: seeded schemas with defaults, transforms and optional fields, and seeded writes and schema changes.
// A model that knows no schema library predicts each stored row.
import { expect, test } from 'vitest';
import { sourceProgram } from '../../../node/authoring/memory-table/source-sandbox.ts';
import { generatedDefinition } from '../../support/definition/generated.ts';
import { runSchemaChanges } from '../../support/definition/schema-changes.ts';
import { rounds } from '../../support/effort.ts';

const firstSeed = Number(process.env.SEED ?? 0);

test('each call keeps the values that it does not change, or fails and names the row', async () => {
  const seen = new Set<string>();
  for (let seed = firstSeed; seed < firstSeed + rounds(400, 12); seed++) {
    const programOf = (version: number) => sourceProgram(generatedDefinition(seed, version));
    for (const step of (await runSchemaChanges(seed, programOf, 120)).steps) seen.add(step);
  }
  const expected = ['get', 'client', 'update', 'Change', 'Skip'].map(
    (one) => `${one} with defaults`,
  );
  expect([...seen]).toEqual(
    expect.arrayContaining([...expected, 'update fails with TABLE_CALL_REFUSED']),
  );
});
