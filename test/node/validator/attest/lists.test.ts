// Goal: a node stores only valid signatures, of a list's signers, for the list from its own chain.
// Method: scripted peers offer signatures. The result is read back from the store, as after a restart.
import { expect, test } from 'vitest';
import { listBook, listChange } from '../../../../node/validator/attest/lists.ts';
import { signedListCodec } from '../../../../protocol/attest/formats.ts';
import { signersDigest } from '../../../../protocol/attest/messages.ts';
import { evmSigner } from '../../../../protocol/attest/signatures.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';
import { openMemoryStore } from '../../../support/storage/memory-store.ts';

const id = (number: number) => sha256(Uint8Array.of(number));
const signers = [0, 1, 2, 3, 4].map((seat) => evmSigner(id(seat)));
const list = { epoch: 1, time: 1, signers: signers.slice(0, 4).map(({ address }) => address) };
const later = { ...list, time: 2 };
const by = (seat: number, signed = list, network = id(9)) =>
  signers[seat]!.sign(signersDigest(network, signed));
const offer = (...signatures: ReturnType<typeof by>[]) =>
  signedListCodec.encode({ list, signatures });

async function storedAfter(...answers: Uint8Array[]) {
  const store = openMemoryStore();
  await store.batch([listChange({ list, signatures: [] })], { durable: true });
  const host = {
    store,
    node: { rules: { network: id(9) } },
    signer: { evm: () => signers[0] },
    signal: new AbortController().signal,
    seats: async () => new Map(answers.map((_, at) => [`${at}`, [`${at}`]])),
    network: { request: async (peer: string) => answers[Number(peer)] },
  };
  await listBook(host as never).round();
  const restarted = listBook({ ...host, signer: null, seats: async () => new Map() } as never);
  await restarted.round();
  return restarted.lists();
}

test.each([
  ['bytes that are not a list', Uint8Array.of(255)],
  ['a signature under another address', offer({ ...by(4), address: by(1).address })],
  ['the signature of a stranger', offer(by(4))],
  ['a signature for another network', offer(by(3, list, id(8)))],
  [
    'another list for the epoch',
    signedListCodec.encode({ list: later, signatures: [by(3, later)] }),
  ],
  ['the same signature twice', offer(by(1), by(1))],
])('a peer that sends %s does not change what is stored', async (_, hostile) => {
  expect(await storedAfter(hostile, offer(by(1), by(2)))).toEqual([
    { list, signatures: [by(0), by(1), by(2)] },
  ]);
});
