// Goal: strangers that never answer do not slow a node's catch-up, but one that has the blocks is asked.
// Method: three seats among forty silent strangers, under a simulated clock.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { fired } from '../../../../node/base/async.ts';
import type { Network } from '../../../../node/base/interfaces.ts';
import { NetworkError } from '../../../../node/validator/network/error.ts';
import { havePruned, peerSource } from '../../../../node/validator/runtime/snapshots/peers.ts';
import { askPeers } from '../../../../node/validator/runtime/sync.ts';
import { syncResponseCodec } from '../../../../protocol/replica/wire.ts';
import { laboratory } from '../../../simulation/lone.ts';
import { past, truth } from '../../../simulation/sync-liar.ts';

const request = { kind: 'final', from: 2 } as const;
const blocks = truth(past(laboratory(4), 4), request);
const { signal } = new AbortController();

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

type Manner = 'answers' | 'silent' | 'pruned';

function networkOf(seats: readonly Manner[], strangers: readonly Manner[]) {
  const manners = new Map<string, Manner>([
    ...seats.map((manner, at) => [`seat ${at}`, manner] as const),
    ...strangers.map((manner, at) => [`stranger ${at}`, manner] as const),
  ]);
  const asked: Manner[] = [];
  const network: Pick<Network, 'peers' | 'isPreferred' | 'request'> = {
    peers: () => [...manners.keys()],
    isPreferred: (peer) => peer.startsWith('seat'),
    request: async (peer, doing, _body, stop) => {
      const manner = manners.get(peer)!;
      asked.push(manner);
      if (manner === 'answers') return syncResponseCodec.encode(blocks);
      if (manner === 'pruned')
        throw new NetworkError({ code: 'NETWORK_REFUSED', peer, reason: 'HISTORY_NOT_KEPT' });
      await fired(stop);
      throw new NetworkError({ code: 'NETWORK_TIMEOUT', peer, doing });
    },
  };
  return { network: network as Network, asked };
}

const times = (count: number, manner: Manner): Manner[] => new Array(count).fill(manner);

async function settled<T>(work: Promise<T>): Promise<T> {
  work.catch(() => undefined);
  await vi.advanceTimersByTimeAsync(100_000);
  return work;
}

async function fetchBlocks(network: Network, prefer: string | null = null) {
  return (await settled(askPeers(network, { kind: 'request', id: 1, prefer, request }))).response;
}

test('blocks come from a seat at once, even if a stranger has announced them', async () => {
  const { network, asked } = networkOf(times(3, 'answers'), times(40, 'silent'));
  for (let turn = 0; turn < 10; turn++) await fetchBlocks(network, turn % 2 ? 'stranger 0' : null);
  expect(asked).toEqual(times(10, 'answers'));
});

test('a stranger is still asked if no seat has the blocks', async () => {
  const { network, asked } = networkOf(times(5, 'pruned'), ['answers']);
  expect(await fetchBlocks(network)).toEqual(blocks);
  expect(asked).toEqual([...times(3, 'pruned'), 'answers']);
});

test('a peer that was silent is asked last', async () => {
  const { network, asked } = networkOf([], ['silent', 'answers']);
  for (let turn = 0; turn < 3; turn++) await fetchBlocks(network, 'stranger 0');
  expect(asked).toEqual(['silent', ...times(3, 'answers')]);
});

test('the pieces of a snapshot come from a seat at once', async () => {
  const { network, asked } = networkOf(times(3, 'answers'), times(40, 'silent'));
  const source = peerSource(network, { signal, lied: () => undefined });
  for (let turn = 0; turn < 10; turn++)
    await settled(source({ kind: 'history', height: 1 }, (bytes) => bytes));
  expect(asked).toEqual(times(10, 'answers'));
});

test.each([
  [times(3, 'pruned'), true],
  [['pruned', 'answers', 'silent'], false],
  [['pruned'], false],
] as const)('with the seats %j among silent strangers, pruning is seen: %s', async (seats, is) => {
  const { network } = networkOf(seats, times(40, 'silent'));
  expect(await settled(havePruned(network, 2, signal))).toBe(is);
});
