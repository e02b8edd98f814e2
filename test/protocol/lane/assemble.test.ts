// Goal: a seat makes a valid certificate of the earliest votes that are enough, and none of fewer.
// Method: listed answers of the seats of one lane, on a bare ledger.
import { expect, test } from 'vitest';
import type { AbstainClass, VoteAnswer } from '../../../protocol/job/statement.ts';
import { assembleAbstention, assembleClaim } from '../../../protocol/lane/certified/assemble.ts';
import { certificateFault } from '../../../protocol/lane/certified/certificate.ts';
import { enoughPrefix } from '../../../protocol/lane/certified/lane.ts';
import { type ScriptedLane, scriptedLanes } from '../../support/ledger/certified-seats.ts';
import { TableWorld } from '../../support/tables/world.ts';

function laneOf(seats: number): ScriptedLane {
  const world = new TableWorld(seats, 1, { version: 7 });
  const table = world.create({ separator: '/' });
  world.step([1, world.order(table, [['a', { kind: 'deposit', cents: 1 }]])]);
  return scriptedLanes(world)[0]!;
}

type Said = AbstainClass | 'truth' | 'lie';

/** The places in the order of the voters and dissenters, in the certificate that these answers make. */
function assembled(lane: ScriptedLane, said: readonly Said[]) {
  const { rules, draw } = lane;
  const votes = new Map(
    said.map((one, place) => {
      const seat = rules.order[place]!;
      const answer: VoteAnswer =
        one === 'truth' || one === 'lie'
          ? lane.answer(seat, one === 'lie' ? 'value' : null)
          : { kind: 'abstain', class: one };
      return [seat, { answer, signature: lane.signature(seat, answer) }];
    }),
  );
  const result =
    assembleClaim(rules, draw, votes, lane.result()) ?? assembleAbstention(rules, votes);
  if (result === null) return null;
  expect(certificateFault(rules, draw, lane.certificate(result).statement)).toBe(null);
  return [result.voters, result.kind === 'claim' ? result.dissents : []].map((listed) =>
    listed.map(({ seat }) => rules.order.indexOf(seat)).join(''),
  );
}

test('votes make a certificate of the earliest that are enough, with its dissents', () => {
  const lane = laneOf(7);
  const cases: [readonly Said[], string[] | null][] = [
    [
      ['truth', 'truth', 'truth'],
      ['012', ''],
    ],
    [['truth', 'lie', 'truth', 'timeout'], null],
    [
      ['lie', 'truth', 'timeout', 'truth', 'truth', 'truth', 'lie'],
      ['134', '06'],
    ],
    [
      ['lawless', 'timeout', 'lawless', 'truth', 'lawless', 'lawless'],
      ['024', ''],
    ],
    [
      ['truth', 'killed', 'lawless', 'killed', 'timeout', 'killed', 'killed'],
      ['12345', ''],
    ],
    [['truth', 'killed', 'lawless', 'killed', 'timeout'], null],
  ];
  for (const [said, places] of cases) expect(assembled(lane, said), `${said}`).toEqual(places);
});

test('votes make a certificate with at most eight dissents', () => {
  const said: Said[] = [...new Array(10).fill('lie'), ...new Array(6).fill('truth')];
  expect(assembled(laneOf(16), said)![1]).toBe('01234567');
});

test('voters need a longer prefix of the order for each seat to spare', () => {
  const rules = { order: [6, 5, 4, 3, 2, 1, 0], needed: () => 3 };
  const lengths = [0, 1, 4].map((extra) => enoughPrefix(rules, (seat) => seat !== 5, extra));
  expect(lengths).toEqual([4, 5, null]);
  expect(enoughPrefix({ ...rules, needed: (others) => 2 + others }, (seat) => seat !== 5)).toBe(4);
});
