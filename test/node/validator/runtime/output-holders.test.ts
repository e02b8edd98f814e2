// Goal: peers that falsely claim to have a value cannot stop a node from fetching it from a seat that
// has it.
// Method: peers with real key proofs, whose behavior depends on their names. The honest peer answers
// last.
import { expect, test } from 'vitest';
import { nativeKeys, nativeSha256, nativeSuite } from '../../../../node/base/crypto.ts';
import {
  blobRequestCodec,
  encodeBlobAnswer,
} from '../../../../node/validator/network/fetch/blob-codec.ts';
import {
  peerKeys,
  peerSeats,
  seatProof,
} from '../../../../node/validator/network/peers/seat-peers.ts';
import { targetOf } from '../../../../node/validator/network/requests/route.ts';
import { nodeOutputs } from '../../../../node/validator/runtime/outputs.ts';
import { outputTag } from '../../../../node/validator/storage/blobs/kept-outputs.ts';
import { seatRequest } from '../../../../node/validator/tables/page-store/requests.ts';
import { publicSeat } from '../../../../protocol/account/seat.ts';
import { concatBytes, sameBytes, utf8 } from '../../../../protocol/bytes.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';

const value = utf8('the value of a subtask');
const blob = concatBytes(outputTag, value);
const rules = { network: hash('dev', 'network'), suite: nativeSuite };
/** `liar1` and `liar2` share one key. */
const keysOf = (peer: string) => nativeKeys(hash('dev', targetOf(peer).replace(/\d$/, '')));

/** Fetches the value. Returns the peers that were asked for its bytes, in order. */
async function fetchedFrom(peers: readonly string[], seats: readonly string[]): Promise<string[]> {
  const asked: string[] = [];
  const request = async (peer: string, _: string, body: Uint8Array): Promise<Uint8Array> => {
    if (sameBytes(body, seatRequest)) return seatProof(rules.network, targetOf(peer), keysOf(peer));
    const isHonest = targetOf(peer) === 'honest';
    if (blobRequestCodec.decode(body).kind === 'manifest') {
      if (isHonest) await new Promise((resolve) => setTimeout(resolve, 20));
      return encodeBlobAnswer({ kind: 'piece', bytes: blobCid(blob) });
    }
    asked.push(peer);
    return encodeBlobAnswer({ kind: 'piece', bytes: isHonest ? blob : utf8('other bytes') });
  };
  const network = { peers: () => peers, request };
  const seatsOf = peerSeats(peerKeys(network, rules));
  const listed = seats.map((name) => publicSeat(keysOf(name)));
  const parts = { network, outputs: { find: () => null } };
  const outputs = nodeOutputs(parts as unknown as Parameters<typeof nodeOutputs>[0], (waitMs) =>
    seatsOf(listed, waitMs),
  );
  const never = new AbortController().signal;
  expect(await outputs.value(hash('dev', 'job'), nativeSha256(value), never)).toEqual(value);
  return asked;
}

test('a seat is asked before strangers, even if they answer sooner and prove their own keys', async () => {
  expect(await fetchedFrom(['a', 'b', 'c', 'honest'], ['honest'])).toEqual(['honest']);
  expect(await fetchedFrom(['a', 'hub/honest'], ['honest'])).toEqual(['hub/honest']);
});

test('a connected seat is asked before seats behind a relay', async () => {
  expect(await fetchedFrom(['hub/liar', 'honest'], ['liar', 'honest'])).toEqual(['honest']);
});

test('a faulty seat delays a value once, however many peer ids it has', async () => {
  const asked = await fetchedFrom(['liar1', 'liar2', 'liar3', 'honest'], ['liar', 'honest']);
  expect(asked.filter((peer) => peer !== 'honest')).toHaveLength(1);
});

test('a former seat is still asked, in the order in which peers answered', async () => {
  expect(await fetchedFrom(['honest', 'a', 'b'], [])).toEqual(['a', 'b', 'honest']);
});
