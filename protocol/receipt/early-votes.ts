/** Finds votes of a future epoch in a receipt or state proof; their signers can be slashed for them. */
import type { ActionOf } from '../account/transaction.ts';
import { hex } from '../bytes.ts';
import { voteCodec, voteMessage } from '../consensus/message.ts';
import type { LedgerRules } from '../ledger/chain.ts';
import { headerHash } from '../ledger/header.ts';
import { followHandovers } from './handover.ts';
import type { Receipt } from './job/receipt.ts';

/**
 * One accusation for each key that has voted in an epoch above `epoch`. A vote identifies its seat only
 * by index, so this tries the key at that index in the file's seats and in the current seats.
 * @param first - The rules of the genesis.
 * @param present - The keys of the seats of `epoch`, in their order.
 */
export function earlyVotes(
  { final, votes, handovers = [] }: Pick<Receipt, 'final' | 'votes' | 'handovers'>,
  { network, suite, seats, seatSet }: LedgerRules,
  epoch: number,
  present: readonly Uint8Array[],
): readonly ActionOf<'accuse'>[] {
  const found = new Map<string, ActionOf<'accuse'>>();
  let set = { digest: seatSet, seats };
  const accuse = ({ header, votes: signed }: { header: Receipt['final']; votes: typeof votes }) => {
    if (header.epoch <= epoch) return;
    const { view } = header;
    const subject = {
      kind: 'final',
      epoch: header.epoch,
      view,
      block: headerHash(header),
    } as const;
    for (const { seat, signature } of signed) {
      const message = voteMessage(network, subject, seat);
      const key = [set.seats[seat]?.publicKey, present[seat]].find(
        (one) => one !== undefined && suite.verify(one, message, signature),
      );
      if (key === undefined) continue;
      const first = voteCodec.encode({ ...subject, seat, signature });
      found.set(hex(key), { kind: 'accuse', about: 'early', first, second: key });
    }
  };
  for (const handover of handovers) {
    accuse(handover);
    const sets = followHandovers(set, [handover], { id: network, suite });
    if (typeof sets !== 'string') set = sets.at(-1)!;
  }
  accuse({ header: final, votes });
  return [...found.values()];
}
