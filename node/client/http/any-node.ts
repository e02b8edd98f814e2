/** Makes the verification of an answer part of its request, so that a list of nodes can pass over a liar. */
import { sightingAfter } from './block-age.ts';
import type { Client } from './http.ts';
import { nothingProved, type ProvedState, retryWhileBehind } from './proved.ts';
import {
  type AttemptTerms,
  memberKey,
  nodeListOf,
  type Transport,
  transportOf,
} from './transport.ts';

const memberClients = new WeakMap<Transport, Client>();

/**
 * Runs `read` with a client for one node, and with those for the others while it throws. It waits for
 * nodes that are behind.
 * @param read - It must be safe to repeat, and throw only for what the node has answered.
 */
export function askAnyNode<Node extends Partial<Client>, T>(
  client: Node,
  read: (node: Node | Client) => Promise<T>,
  terms: AttemptTerms<T>,
): Promise<T> {
  const attempt = (member: Transport): Promise<T> => {
    if (!memberClients.has(member)) memberClients.set(member, Object(client)[memberKey](member));
    return read(memberClients.get(member)!);
  };
  return (
    nodeListOf(client)?.again(attempt, terms) ?? retryWhileBehind(() => read(client), terms.signal)
  );
}

/** A client that a user has written remembers nothing. */
export function provedBy(client: object | undefined): ProvedState {
  return transportOf(client ?? {})?.proved ?? nothingProved();
}

/** Call this with the time of each verified block, so that a caller reads its own writes on any node. */
export function noteProved(client: object | undefined, timeMs: number): void {
  const proved = provedBy(client);
  proved.timeMs = Math.max(proved.timeMs, timeMs);
  proved.sighting = sightingAfter(proved.sighting, timeMs);
}
