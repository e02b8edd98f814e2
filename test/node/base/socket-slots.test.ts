// Goal: a full server makes room at the expense of the address that has the most sockets.
// Method: sockets that never connect, with invented addresses.
import { once } from 'node:events';
import { Socket } from 'node:net';
import { expect, test } from 'vitest';
import { socketSlots } from '../../../node/base/socket-slots.ts';

const from = (value: string): Socket =>
  Object.defineProperty(new Socket(), 'remoteAddress', { value });

test.each([
  ['192.0.2.1', '192.0.2.1', true],
  ['192.0.2.1', '192.0.2.2', false],
  ['::ffff:192.0.2.1', '::ffff:192.0.2.2', false],
  ['2001:db8::1', '2001:db8:0:0:1:2:3:4', true],
  ['2001:db8::1', '2001:db8:0:1::', false],
  ['2001::1:2:3:4:5', '2001::2:2:3:4:5', false],
])('when %s has all slots, is %s refused: %s', (first, second, isRefused) => {
  const slots = socketSlots(3);
  const crowd = [from(first), from(first), from(first)];
  expect(crowd.map(slots.add)).toEqual([undefined, undefined, undefined]);
  const late = from(second);
  expect(slots.add(late)).toBe(isRefused ? late : crowd[2]);
  expect([...crowd, late].filter(({ destroyed }) => destroyed)).toHaveLength(1);
});

test('a closed socket frees its slot', async () => {
  const slots = socketSlots(1);
  const first = from('192.0.2.1');
  slots.add(first);
  expect(slots.add(from('192.0.2.2')), 'the twin').toBeDefined();
  await once(first.destroy(), 'close');
  expect(slots.add(from('192.0.2.2'))).toBeUndefined();
});
