/** Carries directed messages between simulated machines hop by hop, with the faults of large networks. */
import { sameBytes } from '../../protocol/bytes.ts';
import type { Effect } from '../../protocol/replica/effect.ts';
import type { Topic } from '../../protocol/replica/input.ts';
import {
  forward,
  type RouteTable,
  routeHopCountMax,
  routeTable,
} from '../../protocol/replica/routes.ts';
import { readGossip } from '../../protocol/replica/validate-gossip.ts';
import { ballotCodec } from '../../protocol/replica/wire.ts';
import type { SimNode } from './machine.ts';
import type { Chance } from './random.ts';

type Directed = Extract<Effect, { kind: 'send' }>;

/**
 * - silent: advertises routes, but drops all directed messages.
 * - lying: shows its certificates to a third of the machines, and forged ones to the others.
 * - censoring: never takes in the statements of others, so its blocks lack them.
 * - released: knows neither announcements nor direct frames.
 * - unrouted: announces support, but exchanges no direct frames.
 */
export type RoutingFault = 'silent' | 'lying' | 'censoring' | 'released' | 'unrouted';

/** The peers of each machine: a ring, plus random connections up to about `peers` each. */
export function randomLinks(machines: number, peers: number, { below }: Chance): number[][] {
  const links = Array.from({ length: machines }, () => new Set<number>());
  for (let from = 0; from < machines; from++)
    for (let dial = 0; dial < peers / 2; dial++) {
      const to = (from + 1 + (dial === 0 ? 0 : below(machines - 1))) % machines;
      links[from]!.add(to);
      links[to]!.add(from);
    }
  return links.map((some) => [...some]);
}

export class Routing {
  /** The fault of each machine. A test may change them at any time. */
  readonly faults = new Map<number, RoutingFault>();
  /** Selects copies that are lost, in addition to those of the weather. */
  loses: (message: Directed) => boolean = () => false;
  /** Directed messages, their copies on connections, their arrivals, and the hops of those arrivals. */
  readonly counts = { messages: 0, copies: 0, arrivals: 0, hops: 0, unrouted: 0 };
  #tables: ({ table: RouteTable; seatSet: Uint8Array; seat: number | null } | null)[] = [];
  readonly #deps: RoutingDeps;

  constructor(deps: RoutingDeps) {
    this.#deps = deps;
  }

  /** One round in which every machine learns the distances of its peers. */
  review(): void {
    const { nodes, links } = this.#deps;
    this.#tables = nodes.map((node) => {
      if (!this.#isRouter(node)) return null;
      const { ledger, seat } = node.state!.rules;
      const peers = links[node.seat]!.flatMap((peer) => {
        const known = this.#tables[peer];
        if (!known || !sameBytes(known.seatSet, ledger.seatSet)) return [];
        return [{ peer: String(peer), seat: known.seat, distances: known.table.distances }];
      });
      return { table: routeTable(ledger.seats.length, seat, peers), seatSet: ledger.seatSet, seat };
    });
  }

  /** Sends a message. Returns false if its author has to gossip it. */
  send(author: SimNode, message: Directed): boolean {
    this.counts.messages += 1;
    const isRouted = this.#pass(author, author, message, 1);
    if (!isRouted) this.counts.unrouted += 1;
    return isRouted;
  }

  /** What a listener receives of a message, given the faults of both machines. */
  filter(from: SimNode, to: SimNode, topic: Topic, bytes: Uint8Array): Uint8Array | null {
    const sender = this.faults.get(from.seat);
    const listener = this.faults.get(to.seat);
    if (topic === 'presence' && (sender === 'released' || listener === 'released')) return null;
    if (topic === 'statements' && listener === 'censoring') return null;
    const message = sender === 'lying' && to.seat % 3 > 0 ? readGossip(topic, bytes) : null;
    if (message?.topic !== 'votes' || message.ballot.kind !== 'certificate') return bytes;
    const { certificate } = message.ballot;
    const forged = { ...certificate, view: certificate.view + 1 };
    return ballotCodec.encode({ kind: 'certificate', certificate: forged });
  }

  #isRouter({ seat, state }: SimNode): boolean {
    const fault = this.faults.get(seat);
    return state !== null && fault !== 'released' && fault !== 'unrouted';
  }

  #pass(author: SimNode, node: SimNode, message: Directed, hops: number): boolean {
    const { nodes, carry, hear } = this.#deps;
    const known = this.#tables[node.seat];
    if (!known || !sameBytes(known.seatSet, node.state!.rules.ledger.seatSet)) return false;
    return forward(known.table, message, (peer, to) => {
      const next = nodes[Number(peer)]!;
      if (!this.#isRouter(next)) return false;
      this.counts.copies += 1;
      const isSilent = next.role === 'silent' || this.faults.get(next.seat) === 'silent';
      if (isSilent || this.loses(message)) return true;
      carry(node, next, () => {
        const isRecipient = to.includes(next.state!.rules.seat ?? -1);
        if (isRecipient) {
          this.counts.arrivals += 1;
          this.counts.hops += hops;
        }
        if (hops < routeHopCountMax) this.#pass(author, next, { ...message, to }, hops + 1);
        if (isRecipient || message.topic === 'votes') hear(next, message, author);
      });
      return true;
    });
  }
}

type RoutingDeps = {
  readonly nodes: readonly SimNode[];
  readonly links: readonly (readonly number[])[];
  readonly carry: (from: SimNode, to: SimNode, act: () => void) => void;
  readonly hear: (node: SimNode, message: Directed, author: SimNode) => void;
};
