// Goal: an update cannot duplicate a single-use capability, and pays for each revocation.
// Method: compare handwritten updates of one account with the closest update that is allowed.
import { expect, test } from 'vitest';
import { hash } from '../../../protocol/crypto/hash.ts';
import { madeBy } from '../../../protocol/machine/capability.ts';
import { accountFor, type Owner } from '../../../protocol/machine/update.ts';
import {
  type Capability,
  emptyUpdate,
  jsonValue,
  type Update,
} from '../../../protocol/machine/value.ts';
import {
  conservationCases,
  conservationVector,
} from '../../support/machines/conservation-cases.ts';

const address = hash('dev', 'owner');
const foreign = madeBy(hash('dev', 'maker'), 'note', 'note');

/** The balance after updating an account that holds `held` under key `a`, or the error code. */
function after(held: Capability, tokens: bigint, update: Partial<Update>): bigint | string {
  const entry = { value: jsonValue(0, [held]), deposit: 0n, envelope: null };
  const owner: Owner = {
    ...{ address, isAccount: true, tokens, price: 3n },
    entry: (key) => (key === 'a' ? entry : null),
  };
  const received = { messages: [], payer: address, budget: 0n };
  const accounted = accountFor(owner, received, { ...emptyUpdate, ...update });
  return typeof accounted === 'string' ? accounted : accounted.tokens;
}

test.each(['once', 'linear'] as const)(
  'a capability with use %s can be moved but not copied',
  (use) => {
    const held = { ...foreign, use };
    const write = (...placed: Capability[]) =>
      after(held, 100n, { writes: [{ key: 'a', value: jsonValue(1, placed) }] });
    expect(write(held)).toBeTypeOf('bigint');
    expect(write(held, held)).toBe('CAPABILITY_NOT_HELD');
    expect(write(held, { ...held, use: 'many' })).toBe('CAPABILITY_NOT_HELD');
  },
);

test.each(Object.entries(conservationCases))(
  'the conservation vectors that expect %s',
  (code, cases) => {
    for (const [name, setting] of Object.entries(cases)) {
      const { gives } = conservationVector(name, setting);
      expect(typeof gives === 'string' ? gives : 'allowed', name).toBe(code);
    }
  },
);

test('each revocation takes its deposit from the balance', () => {
  const revokes = ['one', 'another'];
  expect(after(foreign, 6n, { revokes })).toBe(0n);
  expect(after(foreign, 5n, { revokes })).toBe('UPDATE_TOKENS');
});
