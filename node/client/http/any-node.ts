/** Makes the verification of an answer part of its request, so that a list of nodes can pass over a liar. */
import type { Client } from './http.ts';
import {
  type AttemptTerms,
  memberKey,
  nodeListOf,
  type Transport,
  transportOf,
} from './transport.ts';

const memberClients = new WeakMap<Transport, Client>();

/**
 * Runs `read` with a client for one node, and with those for the others while it throws.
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
  return nodeListOf(client)?.again(attempt, terms) ?? read(client);
}

/** Call this with the time of each verified block, so that a caller reads its own writes on any node. */
export function noteProved(client: object | undefined, timeMs: number): void {
  transportOf(client ?? {})?.noteProved?.(timeMs);
}
