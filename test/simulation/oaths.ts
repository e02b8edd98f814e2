/** Records everything that honest seats sign, across restarts, and whether they have persisted it. */
import { hex } from '../../protocol/bytes.ts';
import type { Vote } from '../../protocol/consensus/message.ts';
import { sha256 } from '../../protocol/crypto/hash.ts';
import { type SignedStatement, signedStatementCodec } from '../../protocol/job/statement.ts';
import { headerHash } from '../../protocol/ledger/header.ts';
import type { Effect } from '../../protocol/replica/effect.ts';
import { readGossip } from '../../protocol/replica/validate-gossip.ts';

/** Reports a violation: the name of the invariant, and a description of what happened. */
export type Violate = (name: string, detail: string) => void;

/** SIM9: a message is persisted before it is sent. SIM10: no honest seat signs two conflicting messages. */
export type Oaths = {
  /** Records that an effect has been persisted. */
  readonly logged: (seat: number, effect: Effect) => void;
  readonly published: (seat: number, topic: string, bytes: Uint8Array) => void;
};

const voteName = ({
  epoch,
  seat,
  view,
  kind,
}: Pick<Vote, 'epoch' | 'seat' | 'view' | 'kind'>): string => `${epoch}/${seat}/${view}/${kind}`;

/** @param indexOf - Returns the seat of a machine in an epoch, or null if it has none. */
export function oaths(
  violate: Violate,
  indexOf: (machine: number, epoch: number) => number | null,
): Oaths {
  const signed = new Map<string, string>();
  const durable = new Set<string>();
  const once = (about: string, said: string): void => {
    const before = signed.get(about);
    if (before === undefined) signed.set(about, said);
    else if (before !== said) violate('SIM10 equivocation', `${about}: ${before} and ${said}`);
  };
  const never = (about: string, other: string): void => {
    if (signed.has(other)) violate('SIM10 equivocation', `${about} beside ${other}`);
  };

  const logVote = (vote: Vote): void => {
    const { epoch, seat, view, kind, block } = vote;
    once(voteName(vote), hex(block));
    if (kind === 'final') never(voteName(vote), voteName({ epoch, seat, view, kind: 'skip' }));
    if (kind === 'skip') never(voteName(vote), voteName({ epoch, seat, view, kind: 'final' }));
    durable.add(`vote/${voteName(vote)}/${hex(block)}`);
  };
  const logStatement = (said: SignedStatement): void => {
    const { seat, kind, drawId, job, lane } = said.statement;
    const subject = `${seat}/${hex(drawId)}/${hex(job)}/${lane}`;
    const name = hex(sha256(signedStatementCodec.encode(said)));
    once(`${subject}/${kind}`, name);
    if (kind === 'commit') never(`${subject}/${kind}`, `${subject}/abstain`);
    if (kind === 'abstain') never(`${subject}/${kind}`, `${subject}/commit`);
    durable.add(`statement/${name}`);
  };
  const logged = (seat: number, effect: Effect): void => {
    if (effect.kind === 'log-vote') logVote(effect.vote);
    if (effect.kind === 'log-statement') logStatement(effect.signed);
    if (effect.kind === 'log-proposal') {
      const name = hex(headerHash(effect.block.header));
      const { epoch, view } = effect.block.header;
      once(`${seat}/${epoch}/${view}/proposal`, name);
      durable.add(`proposal/${name}`);
    }
  };

  const mustBeLogged = (seat: number, name: string): void => {
    if (!durable.has(name)) violate('SIM9 durable before visible', `seat ${seat}: ${name}`);
  };
  const published = (seat: number, topic: string, bytes: Uint8Array): void => {
    const message = readGossip(topic as 'votes', bytes);
    if (message?.topic === 'votes') {
      const { ballot } = message;
      const said = ballot.kind === 'vote' ? ballot.vote : ballot.certificate;
      const own = ballot.kind === 'vote' ? [ballot.vote.seat] : ballot.certificate.seats;
      const index = indexOf(seat, said.epoch);
      if (index !== null && own.includes(index))
        mustBeLogged(seat, `vote/${voteName({ ...said, seat: index })}/${hex(said.block)}`);
    }
    // A seat publishes only its own statements and proposals.
    // Those of certificate lanes are not evidence, so they are not logged.
    if (
      message?.topic === 'statements' &&
      !['vote', 'certify'].includes(message.signed.statement.kind)
    )
      mustBeLogged(seat, `statement/${hex(sha256(bytes))}`);
    if (message?.topic === 'proposals')
      mustBeLogged(seat, `proposal/${hex(headerHash(message.proposal.header))}`);
  };
  return { logged, published };
}
