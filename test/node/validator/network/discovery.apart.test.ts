// Goal: a host that knows one peer finds all peers of its network, and no others. A rejected peer learns
// the reason. Peers advertised by strangers cost little and are eventually forgotten.
// Method: real hosts on loopback, with a control that has discovery turned off. The limits are tested on
// a host that cannot reach any peer, with a fake clock.

import { generateKeyPairFromSeed } from '@libp2p/crypto/keys';
import { KEEP_ALIVE, type Libp2p } from '@libp2p/interface';
import { multiaddr } from '@multiformats/multiaddr';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { createHost, type Host } from '../../../../node/validator/network/libp2p-host.ts';
import {
  foundMsMax,
  foundPeerCountMax,
  wantedPeerCountMax,
} from '../../../../node/validator/network/limits.ts';
import { networkNames } from '../../../../node/validator/network/names.ts';
import { stopHost } from '../../../../node/validator/network/patches/host-internals.ts';
import {
  addressBook,
  protectedMs,
  rememberedPeerCountMax,
} from '../../../../node/validator/network/peers/address-book.ts';
import { createRedial, type Redial } from '../../../../node/validator/network/peers/dial-peers.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';
import { reachEveryLine, specLines } from '../../../support/spec/lines.ts';
import { eventually } from '../interfaces/network.ts';
import { hostParts, logged, names, networkId, type Ours, ours, quiet } from './hosts.ts';

// This file covers peer discovery; test/node/validator/network/network.whole.test.ts lists where the other spec
// lines are reached.
const own = [38, 39, 40, 41];
const others = specLines('network').filter((line) => !own.includes(Number(line.slice(1))));
reachEveryLine(
  'network',
  Object.fromEntries(others.map((line) => [line, 'network.whole.test.ts'])),
);

/** Starts hosts. `knows` returns the index of the host whose address each host is given. */
async function running(
  count: number,
  knows: (place: number) => number,
  discover = true,
): Promise<Ours[]> {
  const hosts: Ours[] = [];
  for (let place = 0; place < count; place++) {
    const peers = place === 0 ? [] : [hosts[knows(place)]!.addresses()[0]!];
    const one = await ours(`searcher ${place}`, { peers, discover });
    await one.start(quiet);
    hosts.push(one);
  }
  return hosts;
}

const everybody = (hosts: readonly Ours[]): boolean =>
  hosts.every((one) => one.peers().length === hosts.length - 1);

describe('peer discovery', () => {
  test('five hosts that know only the first find each other; a foreign host finds none', async () => {
    const hosts = await running(5, () => 0);
    const [first] = hosts as [Ours];
    const foreignId = sha256(utf8('another network'));
    const foreign = await ours('foreign', {
      network: foreignId,
      peers: [first.addresses()[0]!],
      discover: true,
    });
    await foreign.start(quiet);
    await eventually('all have found all', () => everybody(hosts));
    for (const one of hosts) {
      const here = one.known().filter(({ connected }) => connected);
      expect(here.map(({ id }) => id).sort()).toEqual([...one.peers()].sort());
      expect(here.every(({ reason, addresses }) => reason === null && addresses.length > 0)).toBe(
        true,
      );
    }
    await eventually('both know why', () =>
      [foreign, first].every((one) => logged(one, 'stranger').length > 0),
    );
    const [theirs, own] = [foreignId, networkId].map((id) => hex(id).slice(0, 16));
    expect(foreign.known()).toMatchObject([{ id: first.self, connected: false }]);
    expect(foreign.known()[0]!.reason).toBe(
      `it belongs to another network: its genesis begins with ${own}, ours with ${theirs}`,
    );
    expect(foreign.unreachable()[0]!.reason).toBe(foreign.known()[0]!.reason);
    expect(first.known().find(({ id }) => id === foreign.self)).toMatchObject({
      connected: false,
      reason: `it belongs to another network: its genesis begins with ${theirs}, ours with ${own}`,
    });
    expect(foreign.peers()).toEqual([]);
    expect(
      hosts.slice(1).flatMap((one) => logged(one, 'stranger')),
      'nobody named it',
    ).toEqual([]);
  });

  test('a chain becomes fully connected; a star without discovery stays a star', async () => {
    const [chain, star] = [
      await running(4, (place) => place - 1),
      await running(4, () => 0, false),
    ];
    await eventually('all have found all', () => everybody(chain));
    await eventually('the star is complete', () => star[0]!.peers().length === 3);
    expect(star.slice(1).map((one) => one.peers())).toEqual([1, 2, 3].map(() => [star[0]!.self]));
    const [gone] = chain.splice(3, 1) as [Ours];
    await gone.stop();
    await eventually('it is missed', () => everybody(chain));
    await gone.start(quiet);
    await eventually('it is dialled again', () => everybody([...chain, gone]));
  });
});

test('discovery does not tag peers for automatic redial, since they may be banned', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  const parts = hostParts(true);
  const hosts = await Promise.all(
    ['tagger', 'tagged'].map(async (word) => {
      const key = await generateKeyPairFromSeed('Ed25519', sha256(utf8(word)));
      return (await createHost(key, ['/ip4/127.0.0.1/tcp/0'], parts)).host;
    }),
  );
  const [one, other] = hosts as [Host, Host];
  try {
    await Promise.all(hosts.map((host) => host.start()));
    await one.dial(other.getMultiaddrs());
    let tags: string[] = [];
    const look = async (): Promise<void> => {
      // The library tags nearby peers every five seconds.
      vi.advanceTimersByTime(5_000);
      tags = [...(await one.peerStore.get(other.peerId)).tags.keys()];
    };
    await eventually('it is tagged as near', () => {
      void look();
      return tags.includes('kad-close');
    });
    expect(tags.filter((tag) => tag.startsWith(KEEP_ALIVE))).toEqual([]);
  } finally {
    vi.useRealTimers();
    await Promise.all(hosts.map(stopHost));
  }
});

test('explains in one sentence why a peer is incompatible', () => {
  const { strangerReason } = names;
  expect(strangerReason([names.protocol('sync'), '/x'])).toBeNull();
  const other = networkNames(sha256(utf8('another network'))).protocol('sync');
  expect(strangerReason(['/x', other])).toMatch(/^it belongs to another network: .*[0-9a-f]{16}$/);
  expect(strangerReason([other.replace('/1/', '/2/')])).toBe(
    'it speaks version 2 of the protocol, but this node speaks version 1',
  );
  expect(strangerReason(['/ipfs/id/1.0.0'])).toBe(
    'it is not an Anwansi node: it speaks none of our protocols',
  );
});

describe('peers advertised by strangers', () => {
  afterEach(() => void vi.useRealTimers());

  const name = (place: number): string => `12D3KooWpeer${String(place).padStart(4, '0')}`;
  const address = multiaddr('/ip4/192.0.2.1/tcp/9');
  const self = '12D3KooWzzzz';

  /** A redial whose host fails every dial and is connected to the `present` peers. */
  function alone(
    present: () => string[] = () => [],
    direction = 'outbound',
    seats: string[] = [],
  ): { redial: Redial; dials: number[] } {
    const dials: number[] = [];
    const host = {
      getPeers: () => present(),
      getConnections: () => present().map((remotePeer) => ({ remotePeer, direction })),
      dial: async () => {
        dials.push(performance.now());
        throw new Error('connect ECONNREFUSED');
      },
    } as unknown as Libp2p;
    const isHere = (peer: string): boolean => present().includes(peer);
    return {
      redial: createRedial(
        () => host,
        self,
        isHere,
        () => undefined,
        undefined,
        false,
        (peer) => seats.includes(peer),
      ),
      dials,
    };
  }

  test('are limited in number, dialed with backoff, and eventually forgotten', async () => {
    vi.useFakeTimers();
    const { redial, dials } = alone();
    for (let place = 0; place < 3 * foundPeerCountMax; place++)
      redial.found(name(place), [address]);
    expect(redial.wanted()).toHaveLength(foundPeerCountMax);
    redial.found(self, [address]);
    redial.found(name(9_999), []);
    await vi.advanceTimersByTimeAsync(60_000);
    const early = dials.length;
    expect(redial.wanted()[0]).toMatchObject({
      id: name(0),
      reason: 'nothing is listening there (connection refused)',
    });
    // Each new peer replaces one that could not be reached.
    for (let place = 1_000; place < 1_010; place++) redial.found(name(place), [address]);
    expect(redial.wanted()).toHaveLength(foundPeerCountMax);
    expect(redial.wanted().map(({ id }) => id)).toContain(name(1_009));
    await vi.advanceTimersByTimeAsync(60_000);
    expect(dials.length - early, 'less in the second minute').toBeLessThan(early);
    await vi.advanceTimersByTimeAsync(foundMsMax + 60_000);
    expect(redial.wanted(), 'all are forgotten').toEqual([]);
    const end = dials.length;
    await vi.advanceTimersByTimeAsync(600_000);
    expect(dials.length).toBe(end);
  });

  test('cannot displace or redirect a remembered peer, which outlasts a long partition', async () => {
    vi.useFakeTimers();
    const { redial, dials } = alone();
    const own = '/ip4/192.0.2.7/tcp/7';
    redial.remember(name(0), [multiaddr(own)]);
    await vi.advanceTimersByTimeAsync(60_000);
    for (let place = 0; place < 2 * foundPeerCountMax; place++)
      redial.found(name(place), [address]);
    await vi.advanceTimersByTimeAsync(3 * foundMsMax);
    expect(redial.wanted()).toMatchObject([{ id: name(0), addresses: [own, `${address}`] }]);
    expect(dials.at(-1)).toBeGreaterThan(performance.now() - 61_000);
    redial.blame(name(0), 'it belongs to another network');
    await vi.advanceTimersByTimeAsync(61_000);
    expect(redial.wanted()).toEqual([]);
  });

  test('that connect replace only remembered peers that have long been gone', () => {
    vi.useFakeTimers();
    const book = addressBook((peer) => peer === name(0));
    const first = Array.from({ length: rememberedPeerCountMax }, (_, place) => name(place));
    for (const peer of [...first, name(999)]) book.remember(peer, [address]);
    expect(book.peers()).toEqual(first);
    vi.advanceTimersByTime(protectedMs + 1);
    book.disconnected(name(1));
    book.remember(name(999), [address]);
    expect(book.peers()).toEqual([...first.toSpliced(2, 1), name(999)]);
  });

  test('never displace a configured peer, which is redialed forever', async () => {
    vi.useFakeTimers();
    const { redial, dials } = alone();
    await redial.add(`/ip4/192.0.2.7/tcp/9/p2p/${name(7)}`).catch(() => undefined);
    redial.found(name(7), [address]);
    expect(redial.wanted()).toHaveLength(1);
    expect([redial.knows(name(7)), redial.knows(name(8))]).toEqual([true, false]);
    redial.found(name(8), [address]);
    expect(redial.knows(name(8)), 'a found one may be shut out').toBe(false);
    expect(redial.unreachable(), 'nobody asked for the found one').toHaveLength(1);
    await vi.advanceTimersByTimeAsync(2 * foundMsMax);
    const before = dials.length;
    await vi.advanceTimersByTimeAsync(60_000);
    expect(dials.length).toBeGreaterThan(before);
    expect(redial.wanted().map(({ id }) => id)).toEqual([name(7)]);
    await redial.stop();
  });

  test('are not dialed when enough peers are connected, but are with one peer fewer', async () => {
    vi.useFakeTimers();
    for (const [count, dialled] of [
      [wantedPeerCountMax, 0],
      [wantedPeerCountMax - 1, 1],
    ] as const) {
      const here = Array.from({ length: count }, (_, place) => name(place));
      const { redial, dials } = alone(() => here);
      redial.found(name(500), [address]);
      await vi.advanceTimersByTimeAsync(0);
      expect(dials).toHaveLength(dialled);
      await redial.stop();
    }
  });

  const crowd = Array.from({ length: wantedPeerCountMax }, (_, place) => name(place));
  test.each([
    ['are dialed even if many strangers have dialed this node', 'inbound', [], 1],
    ['are not dialed if many seats have dialed this node', 'inbound', crowd, 0],
    ['are dialed if they are seats, and the others are not', 'outbound', [name(500)], 1],
    ['are not dialed if they are seats, like all the others', 'outbound', [...crowd, name(500)], 0],
  ])('%s', async (_, direction, seats, dialed) => {
    vi.useFakeTimers();
    const { redial, dials } = alone(() => crowd, direction, seats);
    redial.found(name(500), [address]);
    await vi.advanceTimersByTimeAsync(0);
    expect(dials).toHaveLength(dialed);
    await redial.stop();
  });
});
