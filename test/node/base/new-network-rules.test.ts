// Goal: old rules are refused for a new network, and a user who chooses rules that may still change is warned.
// Only a development network can switch to those.
// Method: pass the default rules, and the versions on both sides.
import { expect, test } from 'vitest';
import { checkNewNetworkRules } from '../../../node/base/new-network-rules.ts';
import { warnIfUnreleased } from '../../../node/base/unreleased-rules.ts';
import { checkUpgrade } from '../../../node/validator/operator/rules-readiness.ts';
import { devGenesis } from '../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules, isReleasedVersion, rulesVersions } from '../../../protocol/versions.ts';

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

test('only a development network can switch to rules that are not released', () => {
  const terms = { seats: 4, nonce: new Uint8Array(32), timeMs: 0, version: defaultRules - 1 };
  const development = { ...devGenesis(terms), epochMs: 10_000 };
  const production = { ...development, seats: development.seats.toReversed() };
  checkUpgrade(production, defaultRules);
  for (const to of rulesVersions.filter((version) => !isReleasedVersion(version))) {
    checkUpgrade(development, to);
    const detail = { code: 'NETWORK_RULES_UNSUPPORTED', to, possible: [defaultRules] };
    expect(() => checkUpgrade(production, to)).toThrow(
      expect.objectContaining({ detail: expect.objectContaining(detail) }),
    );
  }
});
