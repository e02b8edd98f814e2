// Goal: a bond is slashed once and completely, wherever it is kept, and no other bond is touched.
// Method: two seats with different bonds join. One of them signs conflicting votes, and is accused at
// each stage of leaving. Compare all balances after the remaining bonds have been returned.
import { expect, test } from 'vitest';
import type { Action } from '../../../../protocol/account/transaction.ts';
import { sameBytes } from '../../../../protocol/bytes.ts';
import { voteCodec, voteMessage } from '../../../../protocol/consensus/message.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import {
  acts,
  changing,
  epochOf,
  funds,
  join,
  keyOf,
  nextEpoch,
  order,
} from '../../../support/ledger/changing-world.ts';
import type { LedgerWorld } from '../../../support/ledger/world.ts';

const offender = 30;
const bystander = 31;
const accusers = [60, 61] as const;

function advance(world: LedgerWorld, epochs: number): void {
  for (let epoch = 0; epoch < epochs; epoch++) nextEpoch(world, 4_000);
}

function doubleVote(world: LedgerWorld): Action {
  const keys = world.keys.seat(offender);
  const seat = world
    .nextRules()
    .seats.findIndex(({ publicKey }) => sameBytes(publicKey, keys.publicKey));
  const vote = (name: string): Uint8Array => {
    const block = hash('dev', name);
    const subject = { kind: 'final', epoch: epochOf(world), view: 9, block } as const;
    const signature = keys.sign(voteMessage(world.rules.network, subject, seat));
    return voteCodec.encode({ ...subject, seat, signature });
  };
  return { kind: 'accuse', about: 'votes', first: vote('one'), second: vote('another') };
}

test.each([
  ['is still a member', 0],
  ['votes for the last time', 1],
  ['has left', 2],
])('the bond of a seat that %s is slashed, and rewards only one accuser', (_, epochs) => {
  // With twenty seats, two can join or leave in one epoch.
  const world = changing(20, 3, 2);
  const both = [offender, bystander];
  order(world, ...both.map((who, at) => acts(world, who, join(world, who, at ? 700n : 1_000n))));
  advance(world, 2);
  const evidence = doubleVote(world);
  order(world, ...both.map((who) => acts(world, who, { kind: 'leave', key: keyOf(world, who) })));
  advance(world, epochs);
  expect(accusers.map((who) => order(world, acts(world, who, evidence)))).toEqual([
    [],
    ['EVIDENCE_KNOWN'],
  ]);
  advance(world, 5 - epochs);
  const cursor = new StateCursor(world.tip.map);
  const gains = [...both, ...accusers].map((who) => cursor.tokens(keyOf(world, who)) - funds);
  // Joining and leaving cost one token each.
  expect(gains).toEqual([-1_002n, -2n, 100n, 0n]);
});
