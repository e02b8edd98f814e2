// Goal: a follower or mirror asks for an upgrade if a proof has later rules, and does not blame the node.
// Method: a stubbed node responds with the start of a state proof.
import { expect, test } from 'vitest';
import { provedEntry } from '../../../../node/client/tables/recency.ts';
import { concatBytes, utf8 } from '../../../../protocol/bytes.ts';
import { stateProofMagic } from '../../../../protocol/receipt/state/proof.ts';
import { latestRules } from '../../../../protocol/versions.ts';

test.each([
  [latestRules() + 1, 'STATE_PROOF_VERSION', 'upgrade Anwansi'],
  [latestRules(), 'STATE_PROOF_MALFORMED', 'is invalid'],
])('a truncated proof of rules %i fails with %s', async (rules, code, text) => {
  const start = Uint8Array.of(0x88, 0x60 + stateProofMagic.length);
  const proof = concatBytes(start, utf8(stateProofMagic), Uint8Array.of(rules));
  const session = { node: { stateProof: async () => proof }, trust: null } as never;
  await expect(provedEntry(session, new Uint8Array(32))).rejects.toMatchObject({
    code,
    message: expect.stringContaining(text),
  });
});
