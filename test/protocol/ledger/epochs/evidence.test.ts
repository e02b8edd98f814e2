// Goal: no pair of messages that an honest seat may sign can cost it its bond.
// Method: valid evidence with one field changed and re-signed is rejected. The original is then
// accepted.
import { expect, test } from 'vitest';
import type { ActionOf } from '../../../../protocol/account/transaction.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { type Commit, signedStatementCodec } from '../../../../protocol/job/statement.ts';
import {
  type Header,
  proposalMessage,
  sealedHeaderCodec,
} from '../../../../protocol/ledger/header.ts';
import { acts, changing, order } from '../../../support/ledger/changing-world.ts';
import { type LedgerWorld, smallProgram } from '../../../support/ledger/world.ts';

const another = hash('dev', 'another');

function accuse(
  world: LedgerWorld,
  about: ActionOf<'accuse'>['about'],
  first: Uint8Array,
  second: Uint8Array,
): readonly string[] {
  return order(world, acts(world, 60, { kind: 'accuse', about, first, second }));
}

test('commits for different lanes, jobs or draws are not evidence', () => {
  const world = changing(5);
  world.block([{ kind: 'job', signed: world.job(smallProgram, { slowItemMs: 10_000 }) }]);
  world.block();
  const { statement } = world.due()[0]!;
  if (statement.kind !== 'commit') throw new Error('a drawn seat commits first');
  const commit = (change: Partial<Commit>): Uint8Array =>
    signedStatementCodec.encode(world.sign({ ...statement, ...change }));
  const beside = (change: Partial<Commit>) =>
    accuse(world, 'commits', commit({}), commit({ digest: another, ...change }));
  for (const change of [{ lane: statement.lane + 1 }, { job: another }, { drawId: another }])
    expect(beside(change)).toEqual(['EVIDENCE_INVALID']);
  expect(beside({})).toEqual([]);
});

test('proposals for different networks, epochs or views are not evidence', () => {
  const world = changing(5);
  const own = { ...world.tip.header, view: 3, proposer: 4 };
  const proposal = (change: Partial<Header>): Uint8Array => {
    const header = { ...own, ...change };
    const signature = world.keys.seat(4).sign(proposalMessage(header));
    return sealedHeaderCodec.encode({ header, signature });
  };
  for (const change of [{ network: another }, { epoch: 1 }, { view: 4 }]) {
    expect(accuse(world, 'proposals', proposal({}), proposal(change))).toEqual([
      'EVIDENCE_INVALID',
    ]);
    expect(accuse(world, 'proposals', proposal(change), proposal({}))).toEqual([
      'EVIDENCE_INVALID',
    ]);
  }
  expect(accuse(world, 'proposals', proposal({}), proposal({ timeMs: 1 }))).toEqual([]);
});
