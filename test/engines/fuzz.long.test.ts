// Goal: the validator and the compilers agree on a million mutated modules.
// Method: run the fuzzer of `npm run test:engines` in a process with the stack size that it needs.
import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { rounds } from '../support/effort.ts';

test('the mutants show no difference', () => {
  const count = rounds(1_000_000, 10_000);
  const words = ['--stack-size=3900', `${import.meta.dirname}/fuzz.ts`, `${count}`, '1'];
  expect(execFileSync(process.execPath, words, { encoding: 'utf8' })).toContain(`${count} mutants`);
});
