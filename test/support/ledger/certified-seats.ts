/** Scripted seats in the certificate lanes of a bare ledger. Every seat that is not silent runs every lane. */
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import type {
  CertifiedResult,
  LaneCertificate,
  SignedOf,
  VoteAnswer,
} from '../../../protocol/job/statement.ts';
import { statementMessage } from '../../../protocol/job/statement.ts';
import {
  assembleAbstention,
  assembleClaim,
  type ComputedResult,
  type HeardVotes,
} from '../../../protocol/lane/certified/assemble.ts';
import { answerFor, laneVote } from '../../../protocol/lane/certified/certificate.ts';
import type { CertifiedDraw, CertifiedRules } from '../../../protocol/lane/certified/lane.ts';
import type { ChainState, LedgerRules } from '../../../protocol/ledger/chain.ts';
import { seatsOf } from '../../../protocol/ledger/epochs/epoch-change.ts';
import type { Seat } from '../../../protocol/ledger/genesis.ts';
import type { JobRecord } from '../../../protocol/ledger/job-record.ts';
import {
  certifiedDrawOf,
  certifiedRulesOf,
  earlyDraws,
} from '../../../protocol/ledger/jobs/certified-draw.ts';
import { certifiedEntry } from '../../../protocol/ledger/jobs/lane-entry.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { inlineValueBytesMax } from '../../../protocol/params.ts';

type Lie = 'value' | 'fuel' | null;

/** What the seats need from a `LedgerWorld`. */
type Chain = {
  readonly tip: ChainState;
  readonly chains: readonly ChainState[];
  readonly rules: LedgerRules;
  readonly roles: ReadonlyMap<number, string>;
  nextRules(): LedgerRules;
  holder(seat: Seat): SeatKeys;
  claimOf(
    job: Uint8Array,
    record: JobRecord,
    lane: number,
    slot: { seat: number; wave: number },
    drawId: Uint8Array,
    lie: Lie,
  ): ComputedResult;
};

/** A lane that the next block could close, and what its seats can sign about it. */
export class ScriptedLane {
  readonly world: Chain;
  readonly record: JobRecord;
  readonly rules: CertifiedRules;
  readonly draw: CertifiedDraw;
  readonly seats: readonly Seat[];

  constructor(world: Chain, job: Uint8Array, record: JobRecord, lane: number) {
    const rules = world.nextRules();
    this.world = world;
    this.record = record;
    this.seats = seatsOf(new StateCursor(world.tip.map), record.plan!, rules);
    this.rules = certifiedRulesOf(job, record, lane, {
      ...rules,
      id: rules.network,
      seats: this.seats,
    });
    this.draw = certifiedDrawOf(record, world.chains[record.includedHeight]!.hash, rules.network);
  }

  result(lie: Lie = null): ComputedResult {
    const { job, lane, needsValue } = this.rules;
    const { claim, value } = this.world.claimOf(
      job,
      this.record,
      lane,
      { seat: 0, wave: 0 },
      this.draw.drawId,
      lie,
    );
    const isInline = value !== null && (needsValue || value.length <= inlineValueBytesMax);
    return { claim, value: isInline ? value : null };
  }

  answer(seat: number, lie: Lie = null): Extract<VoteAnswer, { kind: 'claim' }> {
    return answerFor(this.rules, this.draw, seat, this.result(lie).claim);
  }

  signature(seat: number, answer: VoteAnswer = this.answer(seat)): Uint8Array {
    const vote = laneVote(this.rules, this.draw, seat, answer);
    return this.world
      .holder(this.seats[seat]!)
      .sign(statementMessage(vote, this.world.rules.network));
  }

  /** A result with these voters, whether or not they are enough. */
  votedBy(seats: readonly number[], lie: Lie = null): Extract<CertifiedResult, { kind: 'claim' }> {
    const voters = seats.map((seat) => ({
      seat,
      signature: this.signature(seat, this.answer(seat, lie)),
    }));
    return { kind: 'claim', ...this.result(lie), voters, dissents: [] };
  }

  certificate(
    result: CertifiedResult,
    changes: Partial<LaneCertificate> = {},
  ): SignedOf<LaneCertificate> {
    const { job, lane } = this.rules;
    const seat = result.voters[0]!.seat;
    const statement = {
      kind: 'certify',
      seat,
      job,
      lane,
      wave: 0,
      ...this.draw,
      result,
      ...changes,
    } as const;
    const message = statementMessage(statement, this.world.rules.network);
    return { statement, signature: this.world.holder(this.seats[statement.seat]!).sign(message) };
  }

  /** The votes that the seats give by their roles. */
  votes(): HeardVotes {
    const votes = this.rules.order.flatMap((seat) => {
      const answer = this.#answerOfRole(seat);
      return answer === null
        ? []
        : [[seat, { answer, signature: this.signature(seat, answer) }] as const];
    });
    return new Map(votes);
  }

  #answerOfRole(seat: number): VoteAnswer | null {
    switch (this.world.roles.get(seat)) {
      case 'silent':
        return null;
      case 'abstain':
        return { kind: 'abstain', class: 'unavailable' };
      case 'lie':
        return this.answer(seat, 'value');
      case 'miscount':
        return this.answer(seat, 'fuel');
      case 'unproven':
        return { ...this.answer(seat), proof: this.draw.drawId };
      default:
        return this.answer(seat);
    }
  }

  /** The certificate that the seats can make. Liars go first, so a lie is certified whenever it can be. */
  due(): SignedOf<LaneCertificate> | null {
    const { rules, draw } = this;
    const votes = this.votes();
    const roles = [...this.world.roles.values()];
    const lies = [roles.includes('lie') && 'value', roles.includes('miscount') && 'fuel'] as const;
    const results = [...lies.filter((lie) => lie !== false), null].map((lie) =>
      assembleClaim(rules, draw, votes, this.result(lie)),
    );
    const result = results.find((one) => one !== null) ?? assembleAbstention(rules, votes);
    return result && this.certificate(result);
  }
}

/** The certificate lanes that the next block could close. */
export function scriptedLanes(world: Chain): readonly ScriptedLane[] {
  const { tip } = world;
  const cursor = new StateCursor(tip.map);
  const early = earlyDraws(cursor, { ...tip.header, hash: tip.hash }, world.nextRules());
  const lanesOf = ({ plan }: JobRecord): number[] =>
    Array.from({ length: plan?.lanes ?? 0 }, (_, lane) => lane);
  return [
    ...early.flatMap(({ id, record }) =>
      lanesOf(record).map((lane) => new ScriptedLane(world, id, record, lane)),
    ),
    ...cursor.open().flatMap((id) => {
      const record = cursor.job(id)!;
      return lanesOf(record)
        .filter((lane) => certifiedEntry(cursor, id, lane).get()?.outcome === 'open')
        .map((lane) => new ScriptedLane(world, id, record, lane));
    }),
  ];
}
