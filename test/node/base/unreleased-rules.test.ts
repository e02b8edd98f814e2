// Goal: a user who chooses rules that may still change is warned, and nobody else is.
// Method: pass the default rules, and the next version.
import { expect, test } from 'vitest';
import { warnIfUnreleased } from '../../../node/base/unreleased-rules.ts';
import { defaultRules } from '../../../protocol/versions.ts';

test('warns only about rules after the default', () => {
  const warnings: string[] = [];
  for (const version of [1, defaultRules, defaultRules + 1])
    warnIfUnreleased(version, (text) => warnings.push(text));
  expect(warnings).toEqual([expect.stringContaining(`rules ${defaultRules + 1} are not released`)]);
});
