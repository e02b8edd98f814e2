// Goal: a node learns the key of a validator that had none when it was last asked, as during a restore.
// Method: a stub peer starts to answer with a real proof.
import { expect, test } from 'vitest';
import { nativeKeys, nativeSuite } from '../../../../node/base/crypto.ts';
import { peerKeys, seatProof } from '../../../../node/validator/network/peers/seat-peers.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';

test('a recheck finds the key of a peer that has started to vote', async () => {
  const network = sha256(Uint8Array.of(1));
  const keys = nativeKeys(new Uint8Array(32).fill(1));
  let proof = seatProof(network, 'peer', null);
  const keysOf = peerKeys(
    { peers: () => ['peer'], request: async () => proof },
    { network, suite: nativeSuite },
  );
  await keysOf(1_000);
  proof = seatProof(network, 'peer', keys);
  expect((await keysOf(1_000)).get('peer')).toBeNull();
  expect((await keysOf(1_000, true)).get('peer')).toBe(hex(keys.publicKey));
});

test('the request for a proof, which goes to every peer, allows no longer answer', async () => {
  const network = sha256(Uint8Array.of(1));
  const proof = seatProof(network, 'peer', nativeKeys(new Uint8Array(32).fill(1)));
  const limits: unknown[] = [];
  const request = async (...args: unknown[]): Promise<Uint8Array> => {
    limits.push(args[4]);
    return proof;
  };
  await peerKeys({ peers: () => ['peer'], request }, { network, suite: nativeSuite })(1_000);
  expect(limits).toEqual([proof.length]);
});
