/** Declares the tests that every model has. */
import { describe, expect, test } from 'vitest';
import { counterexample, hasQuint, type Model, simulate } from './quint.ts';

export function checkModel(model: Model): void {
  // Quint is installed separately.
  describe.skipIf(!hasQuint)(`${model.name}.qnt (needs npm install --prefix test/model)`, () => {
    test('the invariants hold in random traces', () => {
      expect(simulate(model).violation).toBeNull();
    });

    test('each invariant has a weakened rule', () => {
      const violated = model.weakenedRules.map(({ violates }) => violates);
      expect(new Set(violated)).toEqual(new Set(model.invariants));
    });

    test.each(model.witnesses)('some trace reaches %s', (witness) => {
      expect(counterexample(model, `not(${witness})`)).not.toBeNull();
    });

    test.each(model.weakenedRules)('$violates fails if $name', (rule) => {
      expect(counterexample(model, rule.violates, rule)).not.toBeNull();
    });
  });
}
