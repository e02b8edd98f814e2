/** Seeded values of the wire types that rules 7 add or extend. */
import {
  abstainClasses,
  type CertifiedResult,
  signedStatementCodec,
  type VoteAnswer,
} from '../../../protocol/job/statement.ts';
import { certifiedLaneCodec, certifiedVerdicts } from '../../../protocol/lane/certified/lane.ts';
import { recordCodec } from '../../../protocol/ledger/job-record.ts';
import { groupLogCodec, groupResultCodec } from '../../../protocol/table/encoding/orders.ts';
import { transactionLog, trieGroupResult } from './table-cases.ts';
import { claim, type Draw, recordInFour, signer, type WireType, wireType } from './wire-cases.ts';

const height = (d: Draw) => d.int(2 ** 48);
const subject = (d: Draw) => ({
  seat: d.int(4_095),
  job: d.digest(),
  lane: d.int(65_535),
  wave: 0,
  drawId: d.digest(),
  base: height(d),
});
const named = (d: Draw) => ({ name: d.digest(), proof: d.digest() });
const reason = (d: Draw) => ({ class: d.pick(abstainClasses) });

const answer = (d: Draw): VoteAnswer =>
  d.flag() ? { kind: 'claim', ...named(d) } : { kind: 'abstain', ...reason(d) };

function result(d: Draw): CertifiedResult {
  if (d.flag())
    return { kind: 'abstain', voters: d.many(3, () => ({ ...signer(d), ...reason(d) }), 1) };
  return {
    kind: 'claim',
    claim: claim(d),
    value: d.maybe(() => d.bytes(d.below(40))),
    voters: d.many(3, () => signer(d), 1),
    dissents: d.many(2, () => ({ ...signer(d), ...named(d) })),
  };
}

export const groupProfile = (d: Draw) => ({
  calls: d.int(2 ** 32, 1),
  fuel: d.big(2n ** 40n),
  reads: d.int(2 ** 32),
  conflicts: d.int(2 ** 32),
  keys: d.many(3, () => ({ key: d.pick(['', 'a/1', 'é']), count: d.int(2 ** 32) })),
});

export const sevenTypes: readonly WireType[] = [
  wireType(
    signedStatementCodec,
    (d) => ({
      statement: { kind: 'vote' as const, ...subject(d), answer: answer(d) },
      signature: d.bytes(64),
    }),
    'signed statement that votes',
  ),
  wireType(
    signedStatementCodec,
    (d) => ({
      statement: { kind: 'certify' as const, ...subject(d), result: result(d) },
      signature: d.bytes(64),
    }),
    'signed statement that certifies',
  ),
  wireType(certifiedLaneCodec, (d) => ({
    outcome: d.pick(['open', 'accepted', 'abstained', 'expired'] as const),
    base: height(d),
    drawId: d.digest(),
    dueMs: d.int(2 ** 48),
    overdue: d.maybe(() => height(d)),
    closed: d.maybe(() => height(d)),
    claim: d.maybe(() => claim(d)),
    abstained: d.maybe(() => d.pick(abstainClasses)),
    slots: d.many(3, () => ({
      seat: d.int(4_095),
      verdict: d.pick(certifiedVerdicts),
      isPaid: d.flag(),
    })),
    log: d.many(1, () => ({
      kind: 'certify' as const,
      seat: d.int(4_095),
      wave: 0,
      height: height(d),
      message: d.digest(),
    })),
  })),
  wireType(
    recordCodec,
    (d) => ({
      ...recordInFour(d),
      lossExponent: d.int(33, 1),
      tier: 'ledger' as const,
      rules: d.int(255, 7),
      isDrawnEarly: d.flag(),
      lifeMs: d.int(2 ** 48),
    }),
    'job record in rules 7',
  ),
  wireType(groupLogCodec, (d) => transactionLog(d, d.int(255, 7)), 'group log in rules 7'),
  wireType(
    groupResultCodec,
    (d) => ({ ...trieGroupResult(d), profile: groupProfile(d) }),
    'group result in rules 7',
  ),
];
