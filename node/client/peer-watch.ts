/**
 * The adapter that tells machines of the loss and return of a node's peers.
 *
 * A subscription is a message `watch [PEER, …]` with the peers that its sender takes to be connected. It
 * stays in the inbox until that is wrong. So the adapter keeps nothing, and after a crash it still tells
 * each subscriber what that one lacks.
 */
import { type Adapter, MachineError } from '../program/machine.ts';
import type { Client } from './http.ts';
import { type ListenOptions, notYet } from './listen.ts';
import { retryWhileDown } from './retry.ts';

/** Milliseconds between two questions to the node, however many messages come. */
const lookMsMin = 1_000;
/** Changes in one answer, which then is short enough for the adapter to pay. */
const toldCountMax = 8;
/** A node has at most 256 connections, and knows some hundred other peers. */
const pageCountMax = 4;

export function peerWatch(node: Pick<Client, 'peers'>): {
  readonly adapter: Adapter;
  readonly hasChanged: NonNullable<ListenOptions['hasChanged']>;
} {
  let connected: readonly string[] = [];
  let lookedMs = Number.NEGATIVE_INFINITY;
  return {
    hasChanged: async (signal) => {
      if (performance.now() - lookedMs < lookMsMin) return false;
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
      [connected, lookedMs] = [now, performance.now()];
      return now.join() !== before.join();
    },
    adapter: ({ method, value }) => {
      const isList =
        Array.isArray(value) &&
        value.every((id) => typeof id === 'string' && /^\w{1,64}$/.test(id));
      if (method !== 'watch' || !isList)
        throw new MachineError('MESSAGE_INVALID', 'expected watch [PEER, …], with peer ids');
      const lost = value.filter((id) => !connected.includes(id)).slice(0, toldCountMax);
      const found = connected.filter((id) => !value.includes(id));
      if (lost.length + found.length === 0) return notYet;
      return { lost, found: found.slice(0, toldCountMax - lost.length) };
    },
  };
}
