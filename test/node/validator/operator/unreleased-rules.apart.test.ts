// Goal: only a development network can switch to rules that are not released.
// Method: treat the default rules as not released, because no later ones need to exist.
import { expect, test, vi } from 'vitest';
import { checkUpgrade } from '../../../../node/validator/operator/rules-readiness.ts';
import { devGenesis } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules, isReleasedVersion } from '../../../../protocol/versions.ts';

vi.mock('../../../../protocol/versions.ts', { spy: true });

test('only a development network can switch to rules that are not released', () => {
  const terms = { seats: 4, nonce: new Uint8Array(32), timeMs: 0, version: defaultRules - 1 };
  const development = { ...devGenesis(terms), epochMs: 10_000 };
  const production = { ...development, seats: development.seats.toReversed() };
  checkUpgrade(production, defaultRules);

  vi.mocked(isReleasedVersion).mockImplementation((version) => version < defaultRules);
  checkUpgrade(development, defaultRules);
  const detail = { code: 'NETWORK_RULES_UNSUPPORTED', to: defaultRules, possible: [] };
  expect(() => checkUpgrade(production, defaultRules)).toThrow(
    expect.objectContaining({ detail: expect.objectContaining(detail) }),
  );
});
