// Goal: old rules are refused for a new network, and a user who chooses rules that may still change is warned.
// Method: pass the default rules, and the versions on both sides.
import { expect, test } from 'vitest';
import { checkNewNetworkRules } from '../../../node/base/new-network-rules.ts';
import { warnIfUnreleased } from '../../../node/base/unreleased-rules.ts';
import { defaultRules } from '../../../protocol/versions.ts';

test('refuses only rules that are no longer live', () => {
  for (const version of [7, defaultRules, defaultRules + 1]) checkNewNetworkRules(version);
  for (const version of [1, 6])
    expect(() => checkNewNetworkRules(version)).toThrow(
      expect.objectContaining({ code: 'NETWORK_RULES_TOO_OLD' }),
    );
});

test('warns only about rules after the default', () => {
  const warnings: string[] = [];
  for (const version of [1, defaultRules, defaultRules + 1])
    warnIfUnreleased(version, (text) => warnings.push(text));
  expect(warnings).toEqual([expect.stringContaining(`rules ${defaultRules + 1} are not released`)]);
});
