// Goal: no proof shows a nonce as unused if a block has used it or can still use it.
// Method: real blocks around a deadline, proofs from each of their states, and proofs with swapped parts.
import { expect, test } from 'vitest';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import {
  auditExpiryProof,
  type ExpiryProof,
  expiryProofCodec,
} from '../../../protocol/receipt/state/expiry-proof.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { signedTransfer } from '../../support/ledger/transactions.ts';
import { expiryChain } from '../../support/receipt/expiry-chain.ts';

const keys = devAccount(0);
const used = { account: keys.publicKey, nonce: 1n, latestMs: 2_500 };
const unused = { ...used, nonce: 2n };

/** Block 2 orders a transfer at its very deadline, and block 4 forgets the nonce. */
function scene(version: number, changes: Parameters<typeof signedTransfer>[3] | null = {}) {
  const chain = expiryChain(version);
  const signed = signedTransfer(keys, keys.publicKey, chain.chains[0]!, { ...used, ...changes });
  chain.grow(2_000);
  chain.grow(2_500, ...(changes === null ? [] : [signed]));
  for (const timeMs of [2_750, 3_000, 4_000]) chain.grow(timeMs);
  return chain;
}

test.each([2, 4])('under rules %i, only the states at the deadline prove anything', (version) => {
  const { genesis, prove } = scene(version);
  const fates = (signed: typeof used) =>
    [1, 2, 3, 4].map(
      (height) => auditExpiryProof(prove(signed, height), genesis, signed)?.isUsed ?? null,
    );
  expect(fates(used)).toEqual([null, true, true, null]);
  expect(fates(unused)).toEqual([null, false, false, null]);
});

test('rejects a proof with a part from elsewhere', () => {
  const actions = [{ kind: 'transfer', to: keys.publicKey, tokens: 2n ** 60n }] as const;
  const { genesis, prove, stateProof } = scene(4, { actions, priceMax: 2n });
  const { decode, encode } = expiryProofCodec;
  const proof = decode(prove(used));
  const audit = (changes: Partial<ExpiryProof>) =>
    auditExpiryProof(encode({ ...proof, ...changes }), genesis, used);
  expect(audit({})).toEqual({
    isUsed: true,
    charge: { tokens: 2n, failure: 'TRANSACTION_TOKENS' },
  });
  const anchor = stateProofCodec.decode(proof.anchor);
  const forgeries: Record<string, Partial<ExpiryProof>> = {
    'a hidden nonce': { nonce: { ...proof.nonce, value: null } },
    'a hidden failure': { charge: { ...proof.charge, value: null } },
    'another nonce': decode(prove(unused)),
    'an earlier state': { ...decode(prove(used, 1)), next: proof.next, nextProof: proof.nextProof },
    'blocks that are not final': { ...decode(scene(4, null).prove(used)), anchor: proof.anchor },
    'an anchor for another key': { anchor: stateProof(stateKeys.seat(9)) },
    'an anchor without votes': { anchor: stateProofCodec.encode({ ...anchor, final: proof.next }) },
  };
  for (const [name, changes] of Object.entries(forgeries)) expect(audit(changes), name).toBeNull();
  expect(auditExpiryProof(encode(proof), { ...genesis, timeMs: 1 }, used)).toBeNull();
  expect(auditExpiryProof(encode(proof).subarray(1), genesis, used)).toBeNull();
});

test.each([
  [3_000, null],
  [60_000, { isUsed: false, charge: null }],
])('blocks past the end of an epoch prove nothing: epochs of %i ms', (epochMs, fate) => {
  const { genesis, growPast, prove } = expiryChain(4, { epochMs });
  const signed = { ...unused, latestMs: 9_000 };
  growPast(signed.latestMs);
  expect(auditExpiryProof(prove(signed), genesis, signed)).toEqual(fate);
});
