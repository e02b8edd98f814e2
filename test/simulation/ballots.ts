/** Counts all votes in a simulated world, honest or not, and detects quorums that must never form. */
import { hex } from '../../protocol/bytes.ts';
import { type Certificate, type Vote, voteMessage } from '../../protocol/consensus/message.ts';
import { readGossip } from '../../protocol/replica/validate-gossip.ts';
import type { SimulatedNetwork } from './network.ts';
import type { Violate } from './oaths.ts';

/** SIM4: a view never has two certificates of one kind, nor both a Final and a Skip certificate. */
export type Ballots = {
  /** Records a message on the wire, from any sender. */
  readonly heard: (topic: string, bytes: Uint8Array) => void;
  /** Whether a certificate is a Final certificate for the block, with a quorum of valid signatures. */
  readonly certifies: (certificate: Certificate, block: string) => boolean;
};

export function ballots({ rules, book }: SimulatedNetwork, violate: Violate): Ballots {
  // A faulty node can be the first to vote in an epoch, before `book` knows the epoch's seats.
  const quorumOf = (epoch: number): number =>
    Math.floor((2 * (book.seats(epoch)?.length ?? Infinity)) / 3) + 1;
  const voters = new Map<string, Set<number>>();
  const certified = new Map<string, string>();

  const count = ({ kind, epoch, view: number, block, seat }: Vote): void => {
    const view = `${epoch}/${number}`;
    const subject = `${kind}/${view}/${hex(block)}`;
    const said = voters.get(subject) ?? new Set<number>();
    voters.set(subject, said.add(seat));
    if (said.size < quorumOf(epoch)) return;
    const before = certified.get(`${kind}/${view}`);
    if (before !== undefined && before !== hex(block))
      violate('SIM4 certificates', `two ${kind} certificates in view ${view}`);
    certified.set(`${kind}/${view}`, hex(block));
    if (certified.has(`final/${view}`) && certified.has(`skip/${view}`))
      violate('SIM4 certificates', `Final and Skip certified in view ${view}`);
  };
  const heard = (topic: string, bytes: Uint8Array): void => {
    const message = topic === 'votes' ? readGossip('votes', bytes) : null;
    if (message?.topic === 'votes' && message.ballot.kind === 'vote') count(message.ballot.vote);
  };
  const certifies = (certificate: Certificate, block: string): boolean => {
    const { kind, epoch, seats, signatures } = certificate;
    const holders = book.seats(epoch);
    const quorum = quorumOf(epoch);
    return (
      kind === 'final' &&
      holders !== null &&
      hex(certificate.block) === block &&
      new Set(seats).size === quorum &&
      seats.length === quorum &&
      seats.every((seat, i) =>
        rules.suite.verify(
          holders[seat]!.publicKey,
          voteMessage(rules.network, certificate, seat),
          signatures[i]!,
        ),
      )
    );
  };
  return { heard, certifies };
}
