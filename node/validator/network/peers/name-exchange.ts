/** Spreads the name statements of validators: each node regularly copies the newer ones from a peer. */
import {
  isValidName,
  isWellFormedName,
  nameListCodec,
  type SignedName,
  signName,
} from '../../../../protocol/account/validator-name.ts';
import { mark } from '../../../../protocol/assert.ts';
import { hex, sameBytes } from '../../../../protocol/bytes.ts';
import { tryDecode } from '../../../../protocol/codec/codec.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';
import type { Signer } from '../../../../protocol/crypto/signature.ts';
import type { Seat } from '../../../../protocol/ledger/genesis.ts';
import { timeMsMax } from '../../../../protocol/params.ts';
import { awakeTimeout } from '../../../base/awake.ts';
import { nativeSuite } from '../../../base/crypto.ts';
import type { Network } from '../../../base/interfaces.ts';

/** Milliseconds between two rounds, before the same peer is asked again, and for its response. */
export const nameRoundMs = 2_000;
const repeatMs = 30_000;
const timeoutMs = 10_000;
/** Maximum signature checks for one response, so that votes are not delayed. Later rounds do the rest. */
const checkCountMax = 256;

export type OwnName = { readonly keys: Signer; readonly name: string; readonly url: string };

export type NameExchange = {
  /** The latest statements of the validators, in the order of their seats. */
  readonly list: () => readonly SignedName[];
  readonly answer: (body: Uint8Array) => Promise<Uint8Array>;
  /** Asks the peer that has waited longest. It never rejects. */
  readonly round: (seats: readonly Pick<Seat, 'publicKey'>[], own: OwnName | null) => Promise<void>;
};

/** @see spec/protocol/network.md W98 */
export function nameExchange(
  peers: Pick<Network, 'peers' | 'request'>,
  network: Uint8Array,
  now: () => number = Date.now,
): NameExchange {
  /** Has an entry for each current seat, and no other. */
  let held = new Map<string, SignedName | undefined>();
  let askedAt = new Map<string, number>();
  let served = encoded([]);

  const publish = (own: OwnName | null): void => {
    if (own !== null) restate(own);
    const names = [...held.values()].filter((one) => one !== undefined);
    const isSame =
      names.length === served.names.length && names.every((one, at) => one === served.names[at]);
    if (!isSame) served = encoded(names);
  };
  /** Supersedes a statement from an earlier configuration, even one that is dated in the future. */
  const restate = ({ keys, name, url }: OwnName): void => {
    const key = hex(keys.publicKey);
    const last = held.get(key)?.statement ?? { name: '', url, timeMs: 0 };
    if (!held.has(key) || (last.name === name && last.url === url)) return;
    const timeMs = Math.min(Math.max(now(), last.timeMs + 1), timeMsMax);
    held.set(key, signName(keys, network, { name, url, timeMs }));
  };
  const merge = (names: readonly SignedName[]): void => {
    let checks = 0;
    for (const signed of names) {
      const { statement } = signed;
      const key = hex(statement.key);
      const isNewer = statement.timeMs > (held.get(key)?.statement.timeMs ?? -1);
      // An honest peer can send a name with letters from a later version of Unicode.
      if (!held.has(key) || !isNewer || !isWellFormedName(statement)) continue;
      if (++checks > checkCountMax || !isValidName(signed, network, nativeSuite.verify)) return;
      held.set(key, signed);
    }
  };
  /** A new peer joins the end of the queue, so that strangers who reconnect cannot starve the others. */
  const nextPeer = (): string | undefined => {
    askedAt = new Map(peers.peers().map((peer) => [peer, askedAt.get(peer) ?? now() - repeatMs]));
    const due = [...askedAt].filter(([, atMs]) => Math.abs(now() - atMs) >= repeatMs);
    return due.sort(([, a], [, b]) => a - b)[0]?.[0];
  };

  return {
    list: () => served.names,
    answer: async (body) => (sameBytes(body, served.digest) ? new Uint8Array(0) : served.bytes),
    round: async (seats, own) => {
      mark('W98');
      held = new Map(
        seats.map(({ publicKey }) => hex(publicKey)).map((key) => [key, held.get(key)]),
      );
      publish(own);
      const peer = nextPeer();
      if (peer === undefined) return;
      askedAt.set(peer, now());
      const response = await peers
        .request(peer, 'names', served.digest, awakeTimeout(timeoutMs), nameListCodec.bytesMax)
        .catch(() => null);
      merge((response && tryDecode(nameListCodec, response))?.names ?? []);
      publish(own);
    },
  };
}

function encoded(
  names: readonly SignedName[],
): Readonly<{ names: readonly SignedName[]; bytes: Uint8Array; digest: Uint8Array }> {
  const bytes = nameListCodec.encode({ names });
  return { names, bytes, digest: sha256(bytes) };
}
