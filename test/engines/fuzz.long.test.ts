// Goal: the validator and the compilers agree on a million mutated modules.
// Method: run the fuzzer of `npm run test:engines` in a process with the stack size that it needs.
import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';

test('a million mutants show no difference', () => {
  const words = ['--stack-size=3900', `${import.meta.dirname}/fuzz.ts`, '1000000', '1'];
  expect(execFileSync(process.execPath, words, { encoding: 'utf8' })).toContain('1000000 mutants');
});
