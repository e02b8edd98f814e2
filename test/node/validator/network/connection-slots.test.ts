// Goal: whatever strangers do, the limits on sockets hold, and a seat or a quiet address keeps its place.
// Method: seeded sequences of handshakes and connections, with the real limits; scripted proofs of seats.
import { multiaddr } from '@multiformats/multiaddr';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  addressConnectionCountMax,
  connectionCountMax,
  handshakeCountMax,
  watchGraceMs,
} from '../../../../node/validator/network/limits.ts';
import {
  type SocketSlot,
  surplusSocket,
} from '../../../../node/validator/network/peers/connection-slots.ts';
import {
  addressOf,
  preferredPeers,
} from '../../../../node/validator/network/peers/preferred-peers.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';

reachEveryLine('network', linesElsewhere('network', [[115, 116]]));

/** Adds sockets as the budgets do, one for each millisecond. */
function slots() {
  const all: SocketSlot[] = [];
  let nowMs = 0;
  const add = (socket: Partial<SocketSlot>): SocketSlot => {
    const added = {
      address: 'a',
      isInbound: true,
      isPreferred: false,
      peer: `${++nowMs}`,
      openedMs: nowMs,
      ...socket,
    };
    all.push(added);
    const surplus = surplusSocket(all, added, nowMs);
    if (surplus !== undefined) all.splice(all.indexOf(surplus), 1);
    return added;
  };
  const addMany = (count: number, socket: Partial<SocketSlot> = {}) =>
    Array.from({ length: count }, () => add(socket));
  return { all, add, addMany, wait: (ms: number) => void (nowMs += ms) };
}

test('floods from a few addresses never displace a seat, a dialed peer or another address', () => {
  const flood = fc.record({
    address: fc.constantFrom('a', 'b', 'c'),
    isHandshake: fc.boolean(),
    count: fc.integer({ min: 1, max: 200 }),
    waitMs: fc.nat(2 * watchGraceMs),
  });
  fc.assert(
    fc.property(fc.array(flood, { minLength: 4, maxLength: 6 }), (floods) => {
      const { all, add, addMany, wait } = slots();
      const honest = floods.flatMap(({ address, isHandshake, count, waitMs }) => {
        wait(waitMs);
        addMany(count, isHandshake ? { address, peer: null } : { address });
        return [
          add({ address, isPreferred: true }),
          add({ address, isPreferred: true, peer: null }),
          add({ address, isInbound: false }),
          add({ address: 'quiet' }),
          add({ address: 'quiet', peer: null }),
        ];
      });
      expect(honest.filter((one) => !all.includes(one))).toEqual([]);
      const strangers = all.filter(({ isInbound, isPreferred }) => isInbound && !isPreferred);
      expect(strangers.filter(({ peer }) => !peer).length).toBeLessThanOrEqual(handshakeCountMax);
      expect(all.filter(({ peer, isInbound }) => peer && isInbound).length).toBeLessThanOrEqual(
        connectionCountMax,
      );
      for (const ofAddress of Map.groupBy(strangers, ({ address }) => address).values())
        expect(ofAddress.filter(({ peer }) => peer).length).toBeLessThanOrEqual(
          addressConnectionCountMax,
        );
    }),
    { numRuns: 15 },
  );
});

test('at a full address, a newcomer displaces the newest stranger that has had time to prove a seat', () => {
  const { all, add, addMany, wait } = slots();
  const old = addMany(addressConnectionCountMax - 1);
  wait(watchGraceMs + 1);
  const young = addMany(2);
  expect(all).toEqual([...old.slice(0, -1), ...young]);
  expect(all).toContain(add({}));
});

test('a burst of new connections does not displace an old one at the same address', () => {
  const { all, add, addMany, wait } = slots();
  const old = add({});
  wait(watchGraceMs + 1);
  addMany(2 * addressConnectionCountMax);
  expect(all).toContain(old);
  expect(all).toHaveLength(addressConnectionCountMax);
});

test('a connection is refused only if all others are preferred', () => {
  const { all, add, addMany } = slots();
  const seats = addMany(connectionCountMax, { isPreferred: true });
  add({});
  add({ isPreferred: true });
  expect(all).toEqual(seats);
});

test('a seat stays preferred while it is away, but not for long without its proof', () => {
  const { nameOf, isKnownAddress, review } = preferredPeers(() => []);
  const here = new Map([
    ['seat', 'home'],
    ['stranger', 'elsewhere'],
  ]);
  review(here, new Map([['seat', 'key']]));
  for (let count = 0; count < 100; count++) review(new Map(), new Map());
  expect([nameOf('seat'), nameOf('stranger')]).toEqual(['key', null]);
  expect([isKnownAddress('home'), isKnownAddress('elsewhere')]).toEqual([true, false]);
  for (let count = 0; count < 60; count++) review(here, new Map());
  expect(nameOf('seat')).toBe('key');
  review(here, new Map());
  expect([nameOf('seat'), isKnownAddress('home')]).toEqual([null, false]);
});

test('a seat that signs several peer ids gets one preferred, which can change once it has left', () => {
  const { nameOf, review } = preferredPeers(() => []);
  const prove = (...peers: string[]) =>
    review(
      new Map(peers.map((peer) => [peer, 'home'])),
      new Map(peers.map((peer) => [peer, 'key'])),
    );
  prove('one');
  prove('two', 'one', 'three');
  expect(['one', 'two', 'three'].map(nameOf)).toEqual(['key', null, null]);
  prove('two');
  expect(['one', 'two'].map(nameOf)).toEqual([null, 'key']);
});

test('a configured peer and its address are preferred before it has ever connected', () => {
  const target = multiaddr('/ip4/192.0.2.7/tcp/1');
  const { nameOf, isKnownAddress, review } = preferredPeers(() => [{ peer: 'given', target }]);
  review(new Map(), new Map());
  expect([nameOf('given'), isKnownAddress('192.0.2.7')]).toEqual(['given', true]);
});

test.each([
  ['/ip4/192.0.2.7/tcp/1', '192.0.2.7'],
  ['/ip6/::ffff:c000:207/tcp/1', '192.0.2.7'],
  ['/ip6/2001:db8:0:1::5/tcp/1', '2001:db8:0:1'],
  ['/ip6zone/eth0/ip6/fe80::1/tcp/1', 'fe80:0:0:0'],
  ['/dns4/node.example/tcp/1', 'node.example'],
])('the address of %s is %s', (text, address) => expect(addressOf(multiaddr(text))).toBe(address));
