// Goal: a node routes only valid votes and statements, within limits, and monitors seats whose votes it
// does not receive.
// Method: one router and one replica of an 18-seat network, with scripted peers and a fixed clock.
import { expect, test } from 'vitest';
import { seatProof } from '../../../../node/validator/network/peers/seat-peers.ts';
import { judgeByChain } from '../../../../node/validator/runtime/gossip-admission.ts';
import { copiesAtOnceMax, seatRouter } from '../../../../node/validator/runtime/seat-router.ts';
import { clockWord, createSeatClocks } from '../../../../node/validator/runtime/stats/clocks.ts';
import {
  noteActivity,
  type SeatActivity,
} from '../../../../node/validator/runtime/stats/seat-activity.ts';
import { voteMessage } from '../../../../protocol/consensus/message.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { boot, nothingKept } from '../../../../protocol/replica/boot.ts';
import type { Topic } from '../../../../protocol/replica/input.ts';
import {
  type Presence,
  presenceCodec,
  presenceLifeMs,
  presenceMessage,
  receivePresence,
} from '../../../../protocol/replica/presence.ts';
import { directCodec, routeHopCountMax } from '../../../../protocol/replica/routes.ts';
import { judgeGossip } from '../../../../protocol/replica/validate-gossip.ts';
import { ballotCodec } from '../../../../protocol/replica/wire.ts';
import { simulatedNetwork } from '../../../simulation/network.ts';

const { rules, keys, startMs } = simulatedNetwork(18, 1);
const setup = {
  ledger: rules,
  seat: 0,
  keys: keys(0),
  repeatMs: 1_000,
  retryMs: 200,
  standstillMs: 3_000,
};
const judge = (topic: Topic, bytes: Uint8Array) => judgeGossip(topic, bytes, rules);
const subject = { kind: 'notar', epoch: 0, view: 1, block: hash('dev', 'block') } as const;
const signatureOf = (seat: number) => keys(seat).sign(voteMessage(rules.network, subject, seat));
const voteBy = (signer: number) =>
  ballotCodec.encode({
    kind: 'vote',
    vote: { ...subject, seat: 5, signature: signatureOf(signer) },
  });
const seats = Array.from({ length: 13 }, (_, seat) => seat);
const ballot = {
  kind: 'certificate',
  certificate: { ...subject, seats, signatures: seats.map(signatureOf) },
} as const;
const frame = (bytes: Uint8Array, to = [9], hops = 1) =>
  directCodec.encode({ kind: 'message', topic: 'votes', to, hops, bytes });

/** A router whose peer `seat` is seat 1, and whose peer `copier` has copied that proof. */
function routed(seatSet: Uint8Array = rules.seatSet) {
  const peers = ['copier', 'seat'];
  const events: string[] = [];
  const network = {
    self: 'self',
    peers: () => peers,
    publish: () => void events.push('gossip'),
    send: (peer: string, bytes: Uint8Array) =>
      events.push(`${directCodec.decode(bytes).kind} to ${peer}`) > 0,
  };
  const router = seatRouter(
    network,
    () => setup,
    { judge, heard: () => events.push('heard') },
    () => 0,
  );
  const proof = seatProof(rules.network, 'seat', keys(1));
  for (const [peer, distance] of [
    ['copier', 0],
    ['seat', 2],
  ] as const) {
    const distances = new Uint8Array(10).fill(distance);
    router.received(directCodec.encode({ kind: 'routes', seatSet, proof, distances }), peer);
  }
  router.review();
  router.review();
  expect(events.splice(0)).toEqual(['routes to copier', 'routes to seat']);
  const send = (to: number[], topic: 'votes' | 'statements' = 'votes') => {
    events.length = 0;
    router.send({ kind: 'send', topic, to, bytes: voteBy(5) });
    return events;
  };
  return { router, peers, events, send };
}

test('prefers proved seats as routes, and gossips where routes are missing', () => {
  const { router, peers, send } = routed();
  expect(send([1, 8, 9, 17])).toEqual(['message to seat']);
  expect(send([17])).toEqual(['gossip']);
  expect(send([9, 17], 'statements')).toEqual(['message to seat', 'gossip']);
  peers.pop();
  router.review();
  expect(send([9])).toEqual(['message to copier']);
  expect(routed(hash('dev', 'other seats')).send([9])).toEqual(['gossip']);
});

test.each([
  ['a vote for another seat', frame(voteBy(5)), 'accept', ['message to seat', 'heard']],
  ['a vote for this seat', frame(voteBy(5), [0]), 'accept', ['heard']],
  ['a vote for an unknown seat', frame(voteBy(5), [999]), 'accept', ['heard']],
  ['a vote on its last hop', frame(voteBy(5), [9], routeHopCountMax), 'accept', ['heard']],
  ['a repeated recipient', frame(voteBy(5), [9, 9]), 'reject', []],
  ['a forged vote', frame(voteBy(6)), 'reject', []],
  ['a certificate', frame(ballotCodec.encode(ballot)), 'reject', []],
  ['invalid bytes', Uint8Array.of(1, 2), 'reject', []],
])('handles a frame with %s', (_, bytes, verdict, expected) => {
  const { router, events } = routed();
  expect(router.received(bytes, 'copier').verdict).toBe(verdict);
  expect(events).toEqual(expected);
});

test('ignores a peer that exceeds its budget, and no other peer', () => {
  const { router } = routed();
  const wide = frame(voteBy(5), [...new Array(128).keys()], 2);
  for (let sent = 0; sent < copiesAtOnceMax; sent += 128) router.received(wide, 'copier');
  expect(router.received(wide, 'copier')).toMatchObject({ code: 'PEER_TOO_MANY_FRAMES' });
  expect(router.received(wide, 'seat').verdict).toBe('accept');
  expect(router.received(frame(voteBy(5)), 'copier').verdict, 'its own vote').toBe('accept');
});

function presenceOf(change: Partial<Presence> = {}): Presence {
  const fields = {
    epoch: 0,
    seat: 17,
    view: 2,
    startedMs: startMs,
    timeMs: startMs + 1,
    ...change,
  };
  return { ...fields, signature: keys(fields.seat).sign(presenceMessage(rules.network, fields)) };
}

test('relays an announcement only if it is signed, current and new', () => {
  const { state } = boot(setup, nothingKept, startMs);
  const admit = judgeByChain(
    judge,
    () => state,
    () => 0,
  );
  const verdictOf = (one: Presence) => admit('presence', presenceCodec.encode(one), 'peer').verdict;
  expect(verdictOf(presenceOf())).toBe('accept');
  for (const field of ['seat', 'view', 'startedMs', 'timeMs'])
    expect(verdictOf({ ...presenceOf(), [field]: 3 })).toBe('reject');
  expect(verdictOf(presenceOf({ seat: 18 }))).toBe('reject');
  receivePresence(state, presenceOf());
  for (const change of [{}, { view: 66 }, { view: 3, epoch: 1 }])
    expect(verdictOf(presenceOf(change))).toBe('ignore');
});

test('monitors the activity, clock and key of seats that are in no certificate', () => {
  const { state } = boot(setup, nothingKept, startMs);
  const activity: SeatActivity = {
    lastHeard: new Map(),
    clocks: createSeatClocks(0, () => startMs),
    unknownVote: null,
  };
  const announce = (change: Partial<Presence>): void => {
    const presence = presenceOf(change);
    noteActivity(activity, state, { topic: 'presence', presence }, startMs);
    receivePresence(state, presence);
  };
  announce({ timeMs: startMs + 60_000 });
  expect(clockWord(activity.clocks.ahead()).apart).toEqual([{ seat: 17, aheadMs: 60_000 }]);
  const lastMs = startMs + presenceLifeMs(state);
  for (const nowMs of [lastMs, lastMs + 1])
    expect(noteActivity(activity, state, { topic: 'votes', ballot }, nowMs)?.seat).toBe(0);
  expect([12, 16, 17].map((seat) => activity.lastHeard.get(seat))).toEqual([
    lastMs + 1,
    undefined,
    lastMs,
  ]);
  announce({ seat: 0 });
  announce({ seat: 0, startedMs: startMs - 9, timeMs: startMs - 1 });
  expect(activity.unknownVote).toBeNull();
  announce({ seat: 0, startedMs: startMs - 9 });
  expect(activity.unknownVote?.view).toBe(2);
});
