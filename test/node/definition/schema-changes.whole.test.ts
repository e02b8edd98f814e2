// Goal: a definition's source and its built program agree on rows whose schema changes.
// Method: run the seeded steps of schema-changes.test.ts on both, and compare their outcomes and rows.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import {
  builtProgram,
  type MemoryProgram,
} from '../../../node/authoring/memory-table/memory-access.ts';
import { sourceProgram } from '../../../node/authoring/memory-table/source-sandbox.ts';
import { generatedDefinition, versionCount } from '../../support/definition/generated.ts';
import { buildDefinition } from '../../support/definition/model.ts';
import { runSchemaChanges } from '../../support/definition/schema-changes.ts';
import { rounds } from '../../support/effort.ts';

const firstSeed = Number(process.env.SEED ?? 0);
const seeds = Array.from({ length: Math.max(2, rounds(12)) }, (_, at) => firstSeed + at);
const generator = join(import.meta.dirname, '../../support/definition/generated.ts');

test.each(seeds)('seed %i', async (seed) => {
  const folder = mkdtempSync(join(tmpdir(), 'anwansi-schemas-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const built: MemoryProgram[] = [];
  for (let version = 0; version < versionCount; version++) {
    const source = `import { generatedDefinition } from './${relative(folder, generator)}';
      export default generatedDefinition(${seed}, ${version});`;
    writeFileSync(join(folder, 'program.ts'), source);
    built.push(await builtProgram(await buildDefinition('program.ts', { folder })));
  }
  const fromSource = (version: number) => sourceProgram(generatedDefinition(seed, version));
  const expected = await runSchemaChanges(seed, fromSource, 300);
  expect(await runSchemaChanges(seed, async (version) => built[version]!, 300)).toEqual(expected);
});
