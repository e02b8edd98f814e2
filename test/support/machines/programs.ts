/** Builds the programs of machines, for tests and benchmarks. */
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildProgram } from '../../../node/authoring/build.ts';

/** @param folder - Contains `program.ts`. The path is absolute or relative to the project root. */
export function buildMachine(folder: string): Promise<Uint8Array> {
  const sources = [resolve(fileURLToPath(new URL('../../..', import.meta.url)), folder)] as const;
  return buildProgram({
    name: 'machine',
    version: '1',
    language: 'ts',
    cut: { kind: 'whole' },
    sources,
    entry: 'program.ts',
  });
}
