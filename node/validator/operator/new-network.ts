/** Finds out whether a network has yet to start, in which case a restored validator must not wait for it. */
import { mark } from '../../../protocol/assert.ts';
import { hex } from '../../../protocol/bytes.ts';
import { quorum } from '../../../protocol/consensus/seats.ts';
import type { LedgerRules } from '../../../protocol/ledger/chain.ts';
import { snapshotRequestCodec } from '../../../protocol/snapshot/wire.ts';
import { wait } from '../../base/async.ts';
import type { Network } from '../../base/interfaces.ts';
import { peerKeys, peerSeats } from '../network/peers/seat-peers.ts';

const roundPauseMs = 250;
/** The answers have less than 100 bytes. */
const answerMsMax = 5_000;
/** A node stores this hash with its first final block, and never prunes it. */
const firstHashRequest = snapshotRequestCodec.encode({ kind: 'history', height: 1 });

/**
 * Resolves to true once seats that form a quorum with ours report that they have no final block, and to
 * false once any seat reports one.
 * @throws the signal's reason
 * @see spec/protocol/sync.md Y22
 */
export async function isNewNetwork(
  network: Pick<Network, 'peers' | 'request'>,
  rules: LedgerRules,
  ownKey: Uint8Array,
  signal: AbortSignal,
): Promise<boolean> {
  mark('Y22');
  const { seats } = rules.genesis;
  const seatsOfPeers = peerSeats(peerKeys(network, rules));
  for (;;) {
    const empty = new Set([hex(ownKey)]);
    const reports = [...(await seatsOfPeers(seats, answerMsMax))].map(async ([peer, key]) => {
      const answer = await network
        .request(peer, 'snapshot', firstHashRequest, AbortSignal.timeout(answerMsMax))
        .catch(() => null);
      if (answer?.length === 0) empty.add(key);
      return answer !== null && answer.length > 0;
    });
    if ((await Promise.all(reports)).includes(true)) return false;
    const count = seats.filter(({ publicKey }) => empty.has(hex(publicKey))).length;
    if (count >= quorum(seats.length)) return true;
    await wait(roundPauseMs, signal);
  }
}
