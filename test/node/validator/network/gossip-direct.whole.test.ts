// Goal: in a small network each node receives a message once. A missing link, a false peer list or a
// node that does not support lists does not cut any node off.
// Method: real hosts on loopback, which count received messages before duplicates are dropped.

import { expect, onTestFinished, test } from 'vitest';
import { wait } from '../../../../node/base/async.ts';
import { startGossip } from '../../../../node/validator/network/gossip/gossip.ts';
import type { GossipInternals } from '../../../../node/validator/network/patches/gossip-internals.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { accept } from '../../../../protocol/errors.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { eventually } from '../interfaces/network.ts';
import { bare, hostParts, names } from './hosts.ts';

reachEveryLine('network', linesElsewhere('network', [[63, 64]]));

async function startOne() {
  const host = await bare();
  const inside = host.services.pubsub as unknown as GossipInternals;
  const seen = { copies: 0, messages: 0 };
  const handlers = { judge: () => accept, heard: () => void seen.messages++ };
  const gossip = startGossip(
    host.services.pubsub,
    names,
    handlers,
    () => {},
    () => {},
    hostParts(false).budgets,
  );
  onTestFinished(async () => {
    gossip.stop();
    await host.stop();
  });
  const handle = inside.handleReceivedMessage;
  inside.handleReceivedMessage = (from, message) => {
    if (message.topic === names.topic('votes')) seen.copies++;
    return handle(from, message);
  };
  Object.assign(inside.opts, { floodPublish: false });
  const isDirect = (): boolean => (inside.opts as { floodPublish: boolean }).floodPublish;
  return { host, inside, gossip, seen, isDirect };
}

/**
 * Connects four hosts, calls `prepare`, and publishes from the first. Returns how many copies each of
 * the others received.
 */
async function copiesAmong(
  isLinked: (a: number, b: number) => boolean,
  prepare: (all: Awaited<ReturnType<typeof startOne>>[]) => unknown = () => {},
  isOld = false,
): Promise<number[]> {
  const all = await Promise.all([0, 1, 2, 3].map(startOne));
  if (isOld) all[3]!.inside.publish = async () => undefined;
  for (const [a, { host }] of all.entries())
    for (const [b, other] of all.entries())
      if (a < b && isLinked(a, b)) await host.dial(other.host.getMultiaddrs());
  await eventually('all gossip', () => all.every(({ gossip }) => gossip.mesh('votes').length >= 2));
  // A node without peers is already in direct mode.
  await wait(1_200);
  if (!isOld) await eventually('all are direct', () => all.every(({ isDirect }) => isDirect()));
  // Wait for the last lists to arrive and for the meshes to fill.
  await wait(1_200);
  prepare(all);
  all[0]!.gossip.publish('votes', utf8('a vote'));
  await eventually('all hear', () => all.slice(1).every(({ seen }) => seen.messages === 1));
  await wait(300);
  return all.slice(1).map(({ seen }) => seen.copies);
}

test('each node receives exactly one copy', async () => {
  expect(await copiesAmong(() => true)).toEqual([1, 1, 1]);
});

test('if a node sends no peer list, the mesh delivers duplicates', async () => {
  const copies = await copiesAmong(() => true, undefined, true);
  expect(copies.reduce((sum, count) => sum + count)).toBeGreaterThan(3);
});

test('a node without a link to the publisher receives the message from the others', async () => {
  expect(await copiesAmong((a, b) => b - a !== 3)).toEqual([1, 1, 2]);
});

test('a node that is falsely listed as a recipient requests the message', async () => {
  const leaveOut: Parameters<typeof copiesAmong>[1] = ([first, , , last]) => {
    const peers = first!.inside.topics.get(names.topic('votes')) as Set<string>;
    peers.delete(last!.host.peerId.toString());
    first!.inside.emitGossip = () => {};
  };
  expect((await copiesAmong(() => true, leaveOut)).slice(0, 2)).toEqual([1, 1]);
});
