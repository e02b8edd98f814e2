// Goal: rules VR1 to VR5 hold for everything that the engine signs, in every order of events and across
// restarts from the vote log.
// Method: drive one engine of a four-seat network manually; the test can sign votes for any seat. Also
// ask the signing function to break each rule, which must throw.
import { describe, expect, test } from 'vitest';
import { hex } from '../../../protocol/bytes.ts';
import type { BlockRef, Vote } from '../../../protocol/consensus/message.ts';
import { signVote } from '../../../protocol/consensus/sign-vote.ts';
import { checker } from '../../simulation/engine/checker.ts';
import {
  blockOf,
  busySeat,
  finalOf,
  genesis,
  kinds,
  notarOf,
  only,
  rulesOf,
  type Seat,
  said,
  seatOf,
  skipOf,
  subjectOf,
  voteOf,
} from '../../simulation/engine/seat.ts';

const a = blockOf(1, genesis, 'a');
const b = blockOf(1, genesis, 'b');

describe('VR1: one Notar vote per view', () => {
  test('only the first validated block gets the vote', () => {
    const seat = seatOf(rulesOf(0));
    seat.announce(a);
    seat.announce(b);
    seat.validate(b.id);
    seat.validate(a.id);
    expect(seat.votes.map(({ block }) => hex(block))).toEqual([b.id]);
    expect(() => signVote(seat.state(), subjectOf('notar', 1, a), seat.rules)).toThrow('VR1');
  });

  test('holds after a restart, which repeats the first vote', () => {
    const before = seatOf(rulesOf(0));
    before.give(a);
    const after = seatOf(rulesOf(0), { signed: before.votes });
    expect(only(after.started, 'repeat')[0]!.votes).toEqual(before.votes);
    after.give(b);
    after.give(a);
    expect(after.votes).toEqual([]);
  });

  test('breaks if the vote log is lost, which the checker detects', () => {
    const watch = (lost: boolean): readonly string[] => {
      const seen = checker(4, new Set(), genesis);
      const before = seatOf(rulesOf(0));
      before.give(a);
      const after = seatOf(rulesOf(0), { signed: lost ? [] : before.votes });
      after.give(b);
      for (const vote of [...before.votes, ...after.votes]) seen.signed(vote, true);
      return seen.violations;
    };
    expect(watch(false)).toEqual([]);
    expect(watch(true)).toEqual(['honest seat signed two: notar seat 0 view 1']);
  });

  test('a restarted leader does not propose twice', () => {
    const before = seatOf(rulesOf(1));
    before.feed({ kind: 'proposed', block: a });
    expect(said(before.votes)).toEqual(['notar 1']);
    const after = seatOf(rulesOf(1), { signed: before.votes, blocks: [a] });
    expect(kinds(after.started)).not.toContain('lead');
    expect(kinds(after.feed({ kind: 'proposed', block: b }))).toEqual([]);
    expect(after.line()).toBe('C25');
  });
});

describe('VR2: never Final and Skip', () => {
  test('a seat that skipped accepts a late notarization but does not vote Final', () => {
    const seat = busySeat();
    seat.tick(100);
    expect(said(seat.votes)).toEqual(['skip 1']);
    const late = seat.certify(notarOf(a));
    expect(kinds(late)).toEqual(['relay', 'notarized', 'wanted', 'wake']);
    expect(seat.state().view).toBe(2);
    expect(said(seat.votes)).toEqual(['skip 1']);
    expect(() => signVote(seat.state(), subjectOf('final', 1, a), seat.rules)).toThrow('VR2');
  });

  test('a seat that voted Final does not skip, even if restarted without certificates', () => {
    const seat = busySeat({ signed: [voteOf(0, 'final', 1, a)] });
    expect(seat.state().view).toBe(1);
    expect(kinds(seat.tick(4_000))).toEqual(['wake']);
    expect(seat.votes).toEqual([]);
    expect(() => signVote(seat.state(), subjectOf('skip', 1), seat.rules)).toThrow('VR2');
  });

  test('a restarted seat that skipped does not vote Final', () => {
    const seat = busySeat({ signed: [voteOf(0, 'skip', 1)], certificates: [notarOf(a)] });
    expect(said(seat.votes)).toEqual([]);
    expect(seat.state().view).toBe(2);
    // Control: a seat with an empty log does vote Final.
    expect(said(busySeat({ certificates: [notarOf(a)] }).votes)).toEqual(['final 1']);
  });

  test('a seat signs at most one Skip or one Final vote per view', () => {
    const seat = busySeat();
    seat.tick(100);
    expect(() => signVote(seat.state(), subjectOf('skip', 1), seat.rules)).toThrow('VR1');
    const other = busySeat();
    other.certify(notarOf(a));
    expect(() => signVote(other.state(), subjectOf('final', 1, a), other.rules)).toThrow('VR1');
  });
});

describe('VR3: Notar only for a block that extends the chain', () => {
  const notVoted = (seat: Seat, block: BlockRef): void => {
    expect(seat.votes.filter(({ kind }) => kind === 'notar')).toEqual([]);
    const ask = () => signVote(seat.state(), subjectOf('notar', block.view, block), seat.rules);
    expect(ask).toThrow('VR3');
  };

  test('not before it is validated', () => {
    const seat = seatOf(rulesOf(0));
    seat.announce(a);
    notVoted(seat, a);
  });

  test('not for a block from a seat other than the leader', () => {
    const seat = seatOf(rulesOf(0));
    seat.give({ ...a, proposer: 2 });
    notVoted(seat, a);
  });

  test('not for a block of another view with the same leader', () => {
    const seat = seatOf(rulesOf(0));
    for (const view of [1, 2, 3, 4]) seat.certify(skipOf(view));
    seat.give(a);
    notVoted(seat, { ...a, view: 5 });
    seat.give(blockOf(5, genesis));
    expect(said(seat.votes)).toEqual(['notar 5']);
  });

  test('not on a parent that is not notarized', () => {
    const child = blockOf(2, a);
    const seat = seatOf(rulesOf(0));
    seat.give(a);
    seat.certify(notarOf(b));
    seat.give(child);
    expect(said(seat.votes)).toEqual(['notar 1', 'final 1']);
    expect(() => signVote(seat.state(), subjectOf('notar', 2, child), seat.rules)).toThrow('VR3');
    const good = blockOf(2, b);
    seat.give(good);
    expect(said(seat.votes)).toEqual(['notar 1', 'final 1', 'notar 2']);
  });

  test("not if the block misstates its parent's view", () => {
    const seat = seatOf(rulesOf(0));
    seat.certify(notarOf(a));
    seat.certify(skipOf(2));
    const child = { ...blockOf(3, a), parentView: 2 };
    seat.give(child);
    notVoted(seat, child);
  });

  test('not across a view without a Skip certificate, until that certificate arrives', () => {
    const child = blockOf(4, a);
    const seat = seatOf(rulesOf(0));
    seat.give(a);
    seat.certify(notarOf(a));
    seat.certify(skipOf(3));
    expect(seat.state().view).toBe(4);
    seat.give(child);
    expect(said(seat.votes)).toEqual(['notar 1', 'final 1']);
    expect(() => signVote(seat.state(), subjectOf('notar', 4, child), seat.rules)).toThrow('VR3');
    seat.certify(skipOf(2));
    expect(said(seat.votes)).toEqual(['notar 1', 'final 1', 'notar 4']);
  });

  test('not below the last final block', () => {
    const seat = seatOf(rulesOf(0));
    seat.give(a);
    seat.certify(finalOf(a));
    const fork = blockOf(2, genesis);
    seat.give(fork);
    expect(() => signVote(seat.state(), subjectOf('notar', 2, fork), seat.rules)).toThrow('VR3');
    expect(said(seat.votes)).toEqual(['notar 1']);
  });

  test('an earlier Skip vote does not prevent it', () => {
    const seat = busySeat();
    seat.tick(100);
    seat.give(a);
    expect(said(seat.votes)).toEqual(['skip 1', 'notar 1']);
  });
});

describe('VR4: Final only for a notarized block', () => {
  test('signing Final for any other block throws', () => {
    const seat = seatOf(rulesOf(0));
    seat.give(a);
    expect(() => signVote(seat.state(), subjectOf('final', 1, a), seat.rules)).toThrow('VR4');
    const skipped = busySeat({ certificates: [notarOf(b), skipOf(2)] });
    expect(said(skipped.votes)).toEqual(['final 1']);
    expect(() => signVote(skipped.state(), subjectOf('final', 2, a), skipped.rules)).toThrow('VR4');
  });

  test('a notarization from an earlier view still gets a Final vote, even without the block', () => {
    const seat = seatOf(rulesOf(0));
    seat.certify(skipOf(1));
    expect(seat.state().view).toBe(2);
    expect(kinds(seat.certify(notarOf(a)))).toEqual(['relay', 'notarized', 'wanted', 'vote']);
    expect(said(seat.votes)).toEqual(['final 1']);
  });

  test('nothing is signed for a finalized view or for another epoch', () => {
    const seat = seatOf(rulesOf(0));
    seat.certify(finalOf(a));
    expect(() => signVote(seat.state(), subjectOf('skip', 1), seat.rules)).toThrow('open');
    const other = { ...subjectOf('skip', 2), epoch: 1 };
    expect(() => signVote(seat.state(), other, seat.rules)).toThrow('open');
  });
});

describe('VR5: a vote is emitted before any effect that contains it', () => {
  test('holds within a single step', () => {
    const seat = seatOf(rulesOf(0));
    seat.announce(a);
    for (const voter of [1, 2]) seat.hear(voteOf(voter, 'notar', 1, a));
    for (const voter of [1, 2]) seat.hear(voteOf(voter, 'final', 1, a));
    // Our Notar vote completes the certificate, which triggers our Final vote, which finalizes the
    // block, all in one step.
    const effects = seat.validate(a.id);
    expect(kinds(effects)).toEqual([
      'vote',
      'relay',
      'notarized',
      'vote',
      'relay',
      'finalized',
      'wake',
    ]);
    expect(only(effects, 'relay').map(({ certificate }) => certificate.seats)).toEqual([
      [0, 1, 2],
      [0, 1, 2],
    ]);
  });

  test('startup throws if the vote log is not ours or breaks a rule', () => {
    const boot = (...signed: Vote[]) => seatOf(rulesOf(0), { signed });
    expect(() => boot(voteOf(1, 'skip', 1))).toThrow('another seat');
    expect(() => boot({ ...voteOf(0, 'skip', 1), epoch: 1 })).toThrow('another seat');
    expect(() => boot({ ...voteOf(0, 'skip', 1), signature: new Uint8Array(64) })).toThrow('key');
    expect(() => boot(voteOf(0, 'notar', 1, a), voteOf(0, 'notar', 1, b))).toThrow('VR1');
    expect(() => boot(voteOf(0, 'skip', 1), voteOf(0, 'final', 1, a))).toThrow('VR2');
    expect(() => boot(voteOf(0, 'final', 1, a), voteOf(0, 'skip', 1))).toThrow('VR2');
    // Without the rest of the chain, the logged votes cause no new ones.
    expect(boot(voteOf(0, 'notar', 1, a), voteOf(0, 'skip', 1)).votes).toEqual([]);
  });
});
