// Goal: the audit page finds the network that a proof of rows claims in table format 2.
// Method: read the claim of a valid proof without a browser, and audit the proof under that claim.
import { expect, test } from 'vitest';
import { claimedNetwork } from '../../pages/audit/claim.ts';
import { auditRowsProof } from '../../protocol/verify.ts';
import { trieScene } from '../support/tables/trie-scene.ts';

test('a proof of rows in table format 2 names its network', () => {
  const { latest } = trieScene().honest;
  const claimed = claimedNetwork(latest);
  expect(claimed).not.toBeNull();
  expect(auditRowsProof(latest, claimed).verdict).toBe('verified');
});
