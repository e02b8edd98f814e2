// Goal: the signing function rejects a block that is not from the leader, even if intake accepted it.
// Method: insert a validated block directly into an engine's state, once for each proposer.
import { expect, test } from 'vitest';
import { signVote } from '../../../protocol/consensus/sign-vote.ts';
import { withBlock } from '../../../protocol/consensus/state.ts';
import { blockOf, rulesOf, seatOf, subjectOf } from '../../simulation/engine/seat.ts';

test("Notar is signed only for the leader's block", () => {
  const seat = seatOf(rulesOf(0));
  const sign = (proposer: number) => {
    const ref = { ...blockOf(1), proposer };
    const state = withBlock(seat.state(), { ref, validated: true });
    return signVote(state, subjectOf('notar', 1, ref), seat.rules);
  };
  expect(sign(1)).toMatchObject({ kind: 'notar', view: 1, seat: 0 });
  for (const proposer of [0, 2, 3]) expect(() => sign(proposer)).toThrow('VR3');
});
