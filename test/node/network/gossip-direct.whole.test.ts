// Goal: in a small network each node gets a message once; a missing link, a false list or a node that
// knows no lists cuts nobody off.
// Method: real hosts on the loopback, whose receptions are counted before duplicates are dropped.
import { expect, onTestFinished, test } from 'vitest';
import { wait } from '../../../node/async.ts';
import { startGossip } from '../../../node/network/gossip.ts';
import type { GossipInternals } from '../../../node/network/gossip-patches.ts';
import { utf8 } from '../../../protocol/brand.ts';
import { accept } from '../../../protocol/errors.ts';
import { eventually } from '../../ports/network.ts';
import { linesElsewhere } from '../../support/line-shares.ts';
import { reachEveryLine } from '../../support/lines.ts';
import { bare, names } from './hosts.ts';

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
  );
  onTestFinished(async () => {
    const end = gossip.stop();
    await host.stop();
    end();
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

/** Four hosts. The first publishes, once `prepare` has seen them linked; returns the copies of each. */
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
  // Without any peer a node is direct.
  await wait(1_200);
  if (!isOld) await eventually('all are direct', () => all.every(({ isDirect }) => isDirect()));
  // The last lists are on their way, and meshes fill.
  await wait(1_200);
  prepare(all);
  all[0]!.gossip.publish('votes', utf8('a vote'));
  await eventually('all hear', () => all.slice(1).every(({ seen }) => seen.messages === 1));
  await wait(300);
  return all.slice(1).map(({ seen }) => seen.copies);
}

test('each gets one copy', async () => {
  expect(await copiesAmong(() => true)).toEqual([1, 1, 1]);
});

test('beside a node that tells no list, the mesh brings several', async () => {
  const copies = await copiesAmong(() => true, undefined, true);
  expect(copies.reduce((sum, count) => sum + count)).toBeGreaterThan(3);
});

test('one without a link to the publisher gets it from the others', async () => {
  expect(await copiesAmong((a, b) => b - a !== 3)).toEqual([1, 1, 2]);
});

test('one that a list names falsely asks for it', async () => {
  const leaveOut: Parameters<typeof copiesAmong>[1] = ([first, , , last]) => {
    const peers = first!.inside.topics.get(names.topic('votes')) as Set<string>;
    peers.delete(last!.host.peerId.toString());
    first!.inside.emitGossip = () => {};
  };
  expect((await copiesAmong(() => true, leaveOut)).slice(0, 2)).toEqual([1, 1]);
});
