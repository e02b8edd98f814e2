// Goal: a peer that lies to a node that is catching up can only waste its time. No wrong block becomes
// final or counts as certified, nothing throws, and one honest peer is enough.
// Method: give one replica an honest history and a liar that tells every possible lie about block
// ranges and blocks, alone and among honest responses. Without the certificate check, the test must
// fail.

import { describe, expect, test } from 'vitest';
import { hex } from '../../../protocol/bytes.ts';
import { headerHash } from '../../../protocol/ledger/header.ts';
import type { Effect } from '../../../protocol/replica/effect.ts';
import type { SyncResponse } from '../../../protocol/replica/wire.ts';
import { type Lone, laboratory, lone, only } from '../../simulation/lone.ts';
import { realMachine } from '../../simulation/machine.ts';
import { loadMachine } from '../../simulation/mutant.ts';
import { chance } from '../../simulation/random.ts';
import { blockLies, past, stretchLies, truth } from '../../simulation/sync-liar.ts';
import { rounds } from '../../support/effort.ts';

const lab = laboratory(4);
const length = 40;
const history = past(lab, length);
const retryMs = 300;

type Question = Extract<Effect, { kind: 'request' }>;
/** A peer's response, or undefined if it never responds. */
type Peer = (question: Question) => SyncResponse | null | undefined;
const honest: Peer = ({ request }) => truth(history, request);
const names = Object.keys(stretchLies);

/** A peer that tells the named lie about block ranges, or random lies if `name` is null. */
function liar(name: string | null, seed = 1): Peer {
  const { below } = chance(seed, 'lies');
  const some = <T>(all: readonly T[]): T => all[below(all.length)]!;
  return ({ request }) => {
    if (name === 'silence') return below(2) === 0 ? undefined : null;
    if (request.kind === 'certificates') return { kind: 'certificates', certificates: [] };
    if (request.kind === 'block')
      return blockLies[some(Object.keys(blockLies))]!(history, request.hash);
    const said = truth(history, request);
    if (said.kind !== 'final' || said.certificate === null) return said;
    return stretchLies[name ?? some(names)]!(said, history, lab);
  };
}

/** Checks that no wrong block is final or counts as certified, and that memory is bounded. */
function lawful(one: Lone, effects: readonly Effect[]): void {
  for (const { blocks } of only(effects, 'finalize'))
    for (const { header } of blocks)
      expect(history.places.get(hex(headerHash(header)))).toBe(header.height - 1);
  const { tree, orphans, wanted, asked } = one.state();
  for (const [id, { vouched }] of [...tree, ...orphans])
    if (vouched) expect(history.places.has(id), 'a vouched block is final').toBe(true);
  expect(tree.size + orphans.size).toBeLessThanOrEqual(length + 4);
  expect(wanted.size + asked.size).toBeLessThanOrEqual(2 * length + 8);
}

/** Catches up. Returns the number of requests needed, or null if `questionsMax` was not enough. */
function caughtUp(peer: Peer, questionsMax: number, machine = realMachine): number | null {
  const one = lone(lab, { seat: null, machine });
  let questions = 0;
  let asked: Question[] = [];
  const look = (effects: readonly Effect[]): void => {
    lawful(one, effects);
    asked.push(...only(effects, 'request'));
  };
  look(one.hear('proposals', history.fork.proposal));
  look(one.certified(history.finals.at(-1)!));
  while (one.state().final.header.height < length) {
    const open = asked;
    asked = [];
    for (const question of open) {
      if (++questions > questionsMax) return null;
      const response = peer(question);
      if (response !== undefined) look(one.feed({ kind: 'answered', id: question.id, response }));
    }
    // An unanswered request counts as lost after a few retry intervals.
    if (asked.length === 0) look(one.tick(retryMs));
  }
  expect(hex(one.state().final.hash)).toBe(hex(history.made.at(-1)!.hash));
  return questions;
}

describe('a liar', () => {
  test.each([...names, 'silence'])('%s: on its own, it gets no wrong block accepted', (name) => {
    caughtUp(liar(name), 120);
  });

  test.each([...names, 'silence'])(
    '%s: the replica catches up if there is also an honest peer',
    (name) => {
      const lies = liar(name);
      let turn = 0;
      const peers: Peer = (question) => (turn++ % 2 === 0 ? lies(question) : honest(question));
      expect(caughtUp(peers, 6 * length)).not.toBeNull();
    },
  );

  test('telling all lies cannot stop catch-up if one response in four is honest', () => {
    for (let seed = 0; seed < rounds(20); seed++) {
      const lies = liar(null, seed);
      const { below } = chance(seed, 'peers');
      const peers: Peer = (question) => (below(4) === 0 ? honest(question) : lies(question));
      expect(caughtUp(peers, 20 * length), `seed ${seed}`).not.toBeNull();
    }
  });

  test('gets its fork accepted if the certificate check is removed', async () => {
    const machine = await loadMachine([
      {
        file: 'replica/sync.ts',
        text: 'if (checkCertificate(certificate, rules.engine) !== null) return nothing;',
        by: '',
      },
    ]);
    expect(() => caughtUp(liar('a fork that the liar alone signed'), 120, machine)).toThrow();
  });
});
