/**
 * The adapter that notifies machines when a node's peers disconnect or reconnect.
 *
 * A subscription is a message `watch [PEER, …]` that lists the peers that its sender believes to be
 * connected. It stays in the inbox until that list is out of date. The adapter therefore stores nothing,
 * and after a crash it still sends each subscriber the changes that it has missed.
 */
import { type Adapter, MachineError } from '../../program/machine.ts';
import type { Client } from '../http/http.ts';
import { retryWhileDown } from '../http/retry.ts';
import { type ListenOptions, notYet } from './listen.ts';

/** Minimum interval between requests to the node, in milliseconds, however many messages arrive. */
const pollMsMin = 1_000;
/** Maximum changes per answer, which keeps the answer short enough for the adapter to pay for it. */
const changeCountMax = 8;
/** A node has at most 256 connections, and knows a few hundred other peers. */
const pageCountMax = 4;

export function peerWatch(node: Pick<Client, 'peers'>): {
  readonly adapter: Adapter;
  readonly hasChanged: NonNullable<ListenOptions['hasChanged']>;
} {
  let connected: readonly string[] = [];
  let polledMs = Number.NEGATIVE_INFINITY;
  return {
    hasChanged: async (signal) => {
      if (performance.now() - polledMs < pollMsMin) return false;
      const before = connected;
      const now = [] as string[];
      let cursor: string | undefined;
      for (let pages = 0; pages < pageCountMax; pages++) {
        const page = await retryWhileDown(() => node.peers({ cursor, limit: 500, signal }), {
          signal,
        });
        now.push(...page.data.filter((peer) => peer.connected).map(({ id }) => id));
        if (page.next === null) break;
        cursor = page.next;
      }
      [connected, polledMs] = [now, performance.now()];
      return now.join() !== before.join();
    },
    adapter: ({ method, value }) => {
      const isList =
        Array.isArray(value) &&
        value.every((id) => typeof id === 'string' && /^\w{1,64}$/.test(id));
      if (method !== 'watch' || !isList)
        throw new MachineError('MESSAGE_INVALID', 'expected watch [PEER, …], with peer ids');
      const lost = value.filter((id) => !connected.includes(id)).slice(0, changeCountMax);
      const found = connected.filter((id) => !value.includes(id));
      if (lost.length + found.length === 0) return notYet;
      return { lost, found: found.slice(0, changeCountMax - lost.length) };
    },
  };
}
