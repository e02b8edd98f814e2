// Goal: what a peer says in identify and in gossip leaves only bounded records in the libraries.
// Method: a hostile peer on loopback sends it to one of our hosts, and to a bare host as a control.
// These tests fail if an update renames a private member that our bounds use.
import { multiaddr } from '@multiformats/multiaddr';
import { expect, test, vi } from 'vitest';
import {
  addressBytesMax,
  backoffSecondsMax,
  controlCountMax,
  foundAddressCountMax,
  scoredPeerCountMax,
  seenCountMax,
} from '../../../../node/validator/network/limits.ts';
import type { GossipInternals } from '../../../../node/validator/network/patches/gossip-internals.ts';
import { until } from '../../../support/until.ts';
import { attacker, control, victim } from './budget-rig.ts';
import { bare, names } from './hosts.ts';

type Library = GossipInternals & {
  readonly idontwants: Map<string, Map<string, number>>;
  readonly backoff: Map<string, Map<string, number>>;
  readonly seenCache: { put: (id: string) => void; has: (id: string) => boolean };
  readonly score: {
    readonly score: (peer: string) => number;
    readonly scoreCache: Map<string, unknown>;
    readonly peerIPs: Map<string, unknown>;
    validateMessage: (id: string) => void;
    addPeer: (peer: string) => void;
    removePeer: (peer: string) => void;
    refreshScores: () => void;
  };
};
const libraryOf = (host: { services: { pubsub: unknown } }) => host.services.pubsub as Library;
const votes = names.topic('votes');

test('a record keeps few addresses and no invented protocol, and goes when its peer does', async () => {
  const node = await victim();
  const plain = await bare();
  const peer = await attacker(node, async (host) => {
    const { addressManager } = (host as unknown as { components: { addressManager: object } })
      .components;
    const many = Array.from({ length: 100 }, (_, at) => multiaddr(`/ip4/127.0.0.1/tcp/${at + 1}`));
    const long = multiaddr(`/dns4/${'a'.repeat(addressBytesMax)}.invalid/tcp/1`);
    Object.assign(addressManager, { getAddresses: () => [long, ...many] });
    await host.peerStore.patch(host.peerId, { peerRecordEnvelope: undefined as never });
    await host.handle('/invented', () => {});
  });
  await plain
    .dial(peer.host.getMultiaddrs()[0]!)
    .catch(() => peer.host.dial(plain.getMultiaddrs()));
  const recordIn = async ({ peerStore }: Pick<typeof plain, 'peerStore'>) => {
    const read = () => peerStore.get(peer.host.peerId).catch(() => null);
    await until(
      'it is identified',
      async () => (await read())?.protocols.includes(names.protocol('sync')) === true,
    );
    return (await read())!;
  };
  const ours = await recordIn(node.host);
  const theirs = await recordIn(plain);
  expect(theirs.addresses.length).toBeGreaterThan(foundAddressCountMax);
  expect(theirs.protocols).toContain('/invented');
  expect(ours.addresses).toHaveLength(foundAddressCountMax);
  const hasLong = ({ addresses }: typeof ours): boolean =>
    addresses.some(({ multiaddr }) => multiaddr.bytes.length > addressBytesMax);
  expect([hasLong(ours), hasLong(theirs)]).toEqual([false, true]);
  expect(ours.protocols).not.toContain('/invented');
  expect([ours.metadata.size, ours.peerRecordEnvelope]).toEqual([0, undefined]);

  node.forgetPeers();
  expect(await node.host.peerStore.has(peer.host.peerId)).toBe(true);
  await peer.connection.close();
  await until('it is forgotten', async () => {
    node.forgetPeers();
    return !(await node.host.peerStore.has(peer.host.peerId));
  });
});

test('PRUNE writes no record and sets a short backoff, and a frame has few of them', async () => {
  const node = await victim();
  const peer = await attacker(node);
  const merge = vi.spyOn(node.host.peerStore, 'merge');
  const { backoff } = libraryOf(node.host);
  const prunes = (topicID: string, count: number) =>
    control({ prune: new Array(count).fill({ topicID, peers: [], backoff: 2 ** 31 }) });
  peer.sendFrame(prunes(names.topic('jobs'), controlCountMax + 1));
  peer.sendFrame(prunes(votes, controlCountMax));
  await until('it is pruned', () => backoff.has(votes));
  expect([...backoff.keys()]).toEqual([votes]);
  expect(backoff.get(votes)!.get(peer.id)).toBeLessThanOrEqual(
    Date.now() + 1_000 * backoffSecondsMax,
  );
  const tags = merge.mock.calls.flatMap(([, data]) => Object.keys(data.tags ?? {}));
  expect(tags).not.toContain(votes);
});

test('only ids of the right length are remembered as unwanted', async () => {
  const node = await victim();
  const peer = await attacker(node);
  const messageIDs = [new Uint8Array(100_000), new Uint8Array(32)];
  peer.sendFrame(control({ idontwant: [{ messageIDs }] }));
  const unwanted = () => [...(libraryOf(node.host).idontwants.get(peer.id)?.keys() ?? [])];
  await until('it has arrived', () => unwanted().length > 0);
  expect(unwanted().map(({ length }) => length)).toEqual([32]);
  expect(libraryOf(node.host).score.peerIPs.size).toBe(0);
});

test('a heartbeat forgets the oldest message ids and scores beyond their limits', async () => {
  const library = libraryOf((await victim()).host);
  const { seenCache, score } = library;
  for (let at = 0; at <= seenCountMax; at++) {
    seenCache.put(`${at}`);
    score.validateMessage(`${at}`);
  }
  for (let at = 0; at <= scoredPeerCountMax; at++) {
    score.addPeer(`${at}`);
    score.removePeer(`${at}`);
  }
  const kept = (id: string) => [
    seenCache.has(id),
    score.deliveryRecords.records.has(id),
    score.peerStats.has(id),
  ];
  expect(kept('0')).toEqual([true, true, true]);
  library.dispatchEvent(new CustomEvent('gossipsub:heartbeat'));
  score.refreshScores();
  expect([kept('0'), kept('1')]).toEqual([
    [false, false, false],
    [true, true, true],
  ]);
});

test('a seat outside the mesh is sent what the node publishes, and a stranger is not', async () => {
  const node = await victim();
  const seat = await attacker(node);
  const stranger = await attacker(node);
  seat.proveSeat();
  const inside = node.host.services.pubsub as unknown as GossipInternals;
  for (const peer of [seat, stranger])
    peer.sendFrame(control({ prune: [{ topicID: votes, peers: [] }] }));
  await until('both have left the mesh', () => libraryOf(node.host).backoff.get(votes)?.size === 2);
  const inMesh = await attacker(node);
  await until('another is in it', () => inside.getMeshPeers(votes).includes(inMesh.id));
  // With a mesh of one, the library adds no peers of its own choice.
  Object.assign(inside.opts, { D: 1 });
  const published = await inside.publish(votes, new Uint8Array(9), { floodPublish: false });
  expect(JSON.parse(JSON.stringify(published))).toEqual({ recipients: [inMesh.id, seat.id] });
});

test('what the library takes for bad behavior does not lower a score', async () => {
  const node = await victim();
  const peer = await attacker(node);
  const library = libraryOf(node.host);
  const inside = library as unknown as GossipInternals;
  await until('the node can answer', () => inside.streamsOutbound.has(peer.id));
  peer.sendFrame(control({ prune: [{ topicID: votes, peers: [], backoff: 60 }] }));
  await until('the backoff has begun', () => library.backoff.get(votes)?.has(peer.id) === true);
  peer.sendFrame(control({ graft: Array.from({ length: 64 }, () => ({ topicID: votes })) }));
  const { score } = library;
  await until('it is counted', () => Object(score.peerStats.get(peer.id)).behaviourPenalty > 50);
  score.scoreCache.clear();
  expect(score.score(peer.id)).toBeGreaterThanOrEqual(0);
});
