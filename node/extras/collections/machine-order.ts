/** Cuts that are ordered by a machine: consensus decides, and every peer checks a state proof. */
import { hex, sameBytes, unhex } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { CollectionError } from '../../../protocol/collections/error.ts';
import { machineKeys } from '../../../protocol/ledger/machines/store.ts';
import { ownedEntryCodec } from '../../../protocol/machine/value.ts';
import { auditStateProof } from '../../../protocol/receipt/state/audit.ts';
import { stateProofBytesMax } from '../../../protocol/receipt/state/proof.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import type { Client } from '../../client/http/http.ts';
import type { MachineAccount } from '../../client/machines/machines.ts';
import { claimedBlob, putBlob } from './blobs.ts';
import type { Collection } from './collection.ts';
import type { Sequencer } from './cuts.ts';

/** Who makes cuts: an account, and its name for a capability to the machine. */
export type CutProposer = {
  readonly node: Client;
  readonly account: MachineAccount;
  readonly name: string;
};

/**
 * A sequencer for the order `machine:NETWORK:ADDRESS`, where the machine runs programs/machines/sequencer.
 * Reading cuts needs no network.
 */
export function machineOrder(trust: Trust, proposer?: CutProposer): Sequencer {
  const known = new Map<string, string>();
  const decided: Sequencer['decided'] = async (collection, number, value) => {
    const cacheKey = JSON.stringify([collection.id, number, value]);
    if (known.has(cacheKey)) return known.get(cacheKey)!;
    const proof = await claimedBlob(collection, value, stateProofBytesMax);
    if (proof === null) return null;
    const { proved, verdict, code } = auditStateProof(proof, trust, { nowMs: Date.now() });
    if (verdict === 'cannot-tell')
      return notOrderer(`cut ${number} cannot be verified with this trust file: ${code}`);
    const { network, key } = placeOf(collection, number);
    if (!proved?.value || hex(proved.network) !== network || !sameBytes(proved.key, key))
      return null;
    const text = tryDecode(ownedEntryCodec, proved.value)?.value.text ?? '';
    const [, id = null] = /^"([0-9a-f]{64})"$/.exec(text) ?? [];
    if (id !== null) known.set(cacheKey, id);
    return id;
  };
  return {
    decided,
    decide: async (collection, number, id) => {
      const { address, key } = placeOf(collection, number);
      if (proposer === undefined || hex(await proposer.account.locate(proposer.name)) !== address)
        throw notOrderer(`making a cut needs a capability to the machine ${address}`);
      await proposer.account.send(proposer.name, 'cut', { collection: collection.id, number, id });
      const value = await putBlob(collection, await proposer.node.stateProof(key));
      if (typeof (await decided(collection, number, value)) === 'string') return value;
      throw notOrderer(`the proof of cut ${number} does not verify with this trust file`);
    },
  };
}

function placeOf({ id, definition }: Collection, number: number) {
  const [, network, address] = definition.order!.split(':');
  return { network, address, key: machineKeys.entry(unhex(address!)!, `${id}/${number}`) };
}

const notOrderer = (reason: string): CollectionError =>
  new CollectionError('COLLECTION_NOT_ORDERER', reason);
