/** Signs the signer lists that the node has stored, and fetches the signatures of the other validators. */
import {
  type EvmSignature,
  type SignedList,
  signedListCodec,
} from '../../../protocol/attest/formats.ts';
import { signersDigest } from '../../../protocol/attest/messages.ts';
import { isEvmSignature, packSignatures } from '../../../protocol/attest/signatures.ts';
import {
  isSet,
  listsToKeep,
  recentListCount,
  replacedSigners,
} from '../../../protocol/attest/signer-list.ts';
import { hex } from '../../../protocol/bytes.ts';
import { uint64 } from '../../../protocol/crypto/hash.ts';
import { immediate } from '../../base/async.ts';
import type { StoreChange } from '../../base/interfaces.ts';
import { shortAnswer, transfer } from '../network/requests/silence.ts';
import { type AttestHost, attestMessageCodec } from './wire.ts';

/** Signatures are fetched for this many of the newest lists. */
const exchangedCountMax = 32;
const silenceMs = 3_000;

export function listChange(signed: SignedList): StoreChange {
  return {
    bucket: 'signers',
    key: uint64(signed.list.epoch),
    value: signedListCodec.encode(signed),
  };
}

export type ListBook = {
  /** Oldest first. */
  readonly lists: () => readonly SignedList[];
  /** Reads new lists from the store, and adds the signatures that can be had now. */
  readonly round: () => Promise<void>;
};

export function listBook(host: AttestHost): ListBook {
  const { store, signer, node, signal } = host;
  let lists: SignedList[] = [];

  const load = async (): Promise<void> => {
    const stored = await store.range('signers', {
      from: uint64((lists.at(-1)?.list.epoch ?? -1) + 1),
    });
    if (stored.length === 0) return;
    const all = [...lists, ...stored.map(([, value]) => signedListCodec.decode(value))];
    const kept = new Set(listsToKeep(all));
    lists = [...kept];
    await store.batch(
      all.filter((one) => !kept.has(one)).map((one) => ({ ...listChange(one), value: null })),
      { durable: false },
    );
  };

  /** The addresses whose signatures for a list would be of use, and are missing. */
  const missingAt = (at: number): Set<string> => {
    const { list, signatures } = lists[at]!;
    const missing = new Set(
      [...replacedSigners(lists, at), ...list.signers].filter(isSet).map(hex),
    );
    for (const { address } of signatures) missing.delete(hex(address));
    return missing;
  };

  const add = (at: number, signature: EvmSignature): void => {
    lists[at] = { ...lists[at]!, signatures: [...lists[at]!.signatures, signature] };
  };

  /** Only a list that this node has derived from its own chain is signed, or accepts signatures. */
  const complete = async (at: number): Promise<void> => {
    const { list, signatures } = lists[at]!;
    const missing = missingAt(at);
    if (missing.size === 0) return;
    const digest = signersDigest(node.rules.network, list);
    if (signer !== null && missing.delete(hex(signer.evm().address)))
      add(at, signer.evm().sign(digest));
    const isNeeded =
      at >= lists.length - recentListCount ||
      packSignatures(replacedSigners(lists, at), signatures) === null;
    for (const offered of isNeeded ? await offeredSignatures(host, list.epoch) : [])
      for (const one of offered.filter(({ address }) => missing.has(hex(address)))) {
        await immediate();
        // A peer wastes at most one check, of a few milliseconds.
        if (!isEvmSignature(digest, one) || !missing.delete(hex(one.address))) break;
        add(at, one);
      }
    if (lists[at]!.signatures !== signatures)
      await store.batch([listChange(lists[at]!)], { durable: true });
  };

  return {
    lists: () => lists,
    round: async () => {
      await load();
      const first = Math.max(0, lists.length - exchangedCountMax);
      for (let at = lists.length - 1; at >= first && !signal.aborted; at--) await complete(at);
    },
  };
}

async function offeredSignatures(
  { network, seats, signal }: AttestHost,
  epoch: number,
): Promise<readonly (readonly EvmSignature[])[]> {
  const message = attestMessageCodec.encode({ kind: 'list', epoch });
  const limits = { ...shortAnswer(silenceMs, signal), bytesMax: signedListCodec.bytesMax };
  return Promise.all(
    [...(await seats()).values()]
      .flatMap((peers) => peers.slice(0, 2))
      .map((peer) =>
        transfer(network, peer, 'attest', message, limits)
          .then((bytes) => signedListCodec.decode(bytes).signatures)
          .catch(() => []),
      ),
  );
}
