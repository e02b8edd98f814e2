// Goal: the rewriter returns a result for any bytes, and if the engine accepts a mutant, it also
// accepts the rewritten mutant.
// Method: every prefix of both example programs, and seeded mutations of them.
import { describe, expect, test } from 'vitest';
import { validateModule } from '../../../node/sandbox/executor/engine.ts';
import { instrument } from '../../../protocol/wasm/instrument.ts';
import { exampleNames, exampleProgram, wide } from '../../support/execution/modules.ts';
import { numbers } from '../../support/execution/random-functions.ts';

const programs = exampleNames.map(exampleProgram);

describe('corrupted programs', () => {
  test('a truncated program is at worst rejected', () => {
    for (const bytes of programs)
      for (let length = 0; length < bytes.length; length++) {
        const made = instrument(bytes.subarray(0, length));
        // A prefix that ends between two sections before the code may be a valid module.
        if (made.kind === 'ok')
          expect(validateModule(made.bytes) || !validateModule(bytes.subarray(0, length))).toBe(
            true,
          );
        else expect(made.offset).toBeLessThanOrEqual(length);
      }
  });

  test('of 4,000 mutants, those that the engine accepts are also valid when rewritten', () => {
    const pick = numbers(1729);
    const seen = { invalidRefused: 0, invalidTaken: 0, validRefused: 0, validTaken: 0 };
    for (const bytes of programs)
      for (let round = 0; round < 2_000; round++) {
        const mutant = bytes.slice();
        for (let change = pick(3); change >= 0; change--) {
          const at = pick(mutant.length);
          if (pick(4) === 0) mutant.copyWithin(at, pick(mutant.length), at + pick(12));
          else mutant[at] = pick(256);
        }
        const valid = validateModule(mutant);
        const made = instrument(mutant, round % 2 === 0 ? {} : { limits: wide, imports: 'any' });
        if (made.kind === 'rejected') seen[valid ? 'validRefused' : 'invalidRefused'] += 1;
        else {
          seen[valid ? 'validTaken' : 'invalidTaken'] += 1;
          if (valid) expect(validateModule(made.bytes), `round ${round}`).toBe(true);
        }
      }
    for (const kind of ['invalidRefused', 'invalidTaken', 'validTaken'] as const)
      expect(seen[kind], kind).toBeGreaterThan(10);
  });
});
