/** The code that decides safety, and the tests that belong to a source file. */
import { globSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { projectFiles } from '../support/project-files.ts';

/** Each area gets the same share of the sample. */
export const areas: Readonly<Record<string, readonly string[]>> = {
  consensus: ['protocol/consensus'],
  lanes: ['protocol/lane', 'protocol/sampling'],
  money: ['contracts-sim', 'protocol/ledger/accounts', 'protocol/ledger/jobs'],
  epochs: ['protocol/ledger/epochs'],
  receipts: ['protocol/receipt'],
  snapshots: ['protocol/snapshot'],
  stages: ['node/engines/sql/stages/check.ts', 'node/engines/sql/stages/exchange.ts'],
  verifier: [...projectFiles('node/verifier/*.ts'), 'node/verifier/jobs', 'node/verifier/tables'],
  queries: ['node/verifier/sql'],
  scripts: ['node/verifier/python'],
};

export function sourceFiles(path: string): readonly string[] {
  return statSync(path).isDirectory() ? projectFiles(join(path, '**/*.ts')) : [join(path)];
}

/** `test/` is laid out like the code. A folder without tests of its own uses those of its parent. */
export function testFolder(file: string): string {
  // The verifier's tests cover its subfolders too.
  if (file.startsWith('node/verifier/')) return 'test/node/verifier/';
  let folder = dirname(join('test', file));
  while (globSync(join(folder, '*.test.ts')).length === 0) folder = dirname(folder);
  return `${folder}/`;
}

/** Moves the tests whose paths share the most words with a source file to the front. */
export function closestFirst(tests: readonly string[], file: string): readonly string[] {
  const words = (path: string): Set<string> => new Set(path.split('.')[0]!.split(/[-/]/));
  const shared = (test: string): number =>
    [...words(test)].filter((word) => words(file).has(word)).length;
  return tests.toSorted((a, b) => shared(b) - shared(a));
}
