/** Starts the real node, and the libp2p peers that carry the messages of all other seats. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { copyFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { immediate, wait } from '../../../node/base/async.ts';
import type { NetworkHandlers, Topic } from '../../../node/base/interfaces.ts';
import { wantedPeerCountMax } from '../../../node/validator/network/limits.ts';
import {
  createLibp2pNetwork,
  type Libp2pNetwork,
} from '../../../node/validator/network/network.ts';
import { hex } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { accept } from '../../../protocol/errors.ts';
import type { SignedStatement } from '../../../protocol/job/statement.ts';
import type { LedgerRules } from '../../../protocol/ledger/chain.ts';
import { genesisCodec } from '../../../protocol/ledger/genesis.ts';
import { devSeatSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { isCollectorSize } from '../../../protocol/replica/presence.ts';
import { directCodec } from '../../../protocol/replica/routes.ts';
import { readGossip } from '../../../protocol/replica/validate-gossip.ts';
import {
  type SealedBlock,
  syncRequestCodec,
  syncResponseCodec,
} from '../../../protocol/replica/wire.ts';
import { programFile } from '../../jobs/job.ts';
import type { NodeReport } from './real-node.ts';

export const realSeat = 0;
/** The usual size of a gossip mesh. Each message arrives from all but one of these peers. */
const meshPeerCount = 5;
/** Long enough for gossipsub to build its mesh, and for the peers to exchange their lists. */
const meshMs = 2_500;
const waitMsMax = 60_000;

type DirectTopic = 'votes' | 'statements';

export class SimulatedPeers {
  /** The votes and certificates of the real node, as `vote/notar/VIEW`. */
  readonly ballots = new Set<string>();
  /** Its statements, as `KIND/JOB`, and its blocks by view. */
  readonly statements = new Map<string, SignedStatement>();
  readonly proposals = new Map<number, Pick<SealedBlock, 'header' | 'items'>>();
  /** The blocks that it may request, by hash. */
  readonly served = new Map<string, SealedBlock>();
  readonly hosts: Libp2pNetwork[] = [];
  report: NodeReport | undefined;
  /** Whether it offers routes, which a release without collectors does not. */
  isDirected = false;
  directVoteCount = 0;
  readonly #rules: LedgerRules;
  readonly #isSmall: boolean;
  readonly #owed = new Map<string, number>();
  #child: ChildProcess | undefined;
  #turn = 0;

  constructor(rules: LedgerRules) {
    this.#rules = rules;
    this.#isSmall = !isCollectorSize(rules.seats.length);
  }

  async start(checkout: string, directory: string): Promise<void> {
    const { genesis, network, seats, seatSet } = this.#rules;
    await writeFile(join(directory, 'genesis'), genesisCodec.encode(genesis));
    await writeFile(join(directory, 'seed'), devSeatSeed(realSeat));
    await copyFile(programFile('primes'), join(directory, 'program'));
    this.#child = fork(join(import.meta.dirname, 'real-node.ts'), [checkout, directory]);
    this.#child.on('message', (report: NodeReport) => {
      this.report = report;
    });
    const { address } = await this.until('start', () => this.report);
    for (let at = 0; at < (this.#isSmall ? seats.length - 1 : meshPeerCount); at++) {
      const host = await createLibp2pNetwork({ network, privateKeySeed: hash('dev', 'mesh', at) });
      // A small network is fully connected, so that nobody has to relay.
      const others = this.#isSmall ? this.hosts.flatMap((other) => other.addresses()) : [];
      this.hosts.push(host);
      await host.start(this.#handlers());
      for (const one of [address, ...others]) await host.dial(one);
    }
    await wait(meshMs);
    const distances = new Uint8Array(seats.length).fill(1);
    const routes = directCodec.encode({
      kind: 'routes',
      seatSet,
      proof: new Uint8Array(0),
      distances,
    });
    if (this.isDirected) for (const host of this.hosts) host.send!(this.#nodeId(), routes);
  }

  async stop(): Promise<void> {
    await Promise.all(this.hosts.map((host) => host.stop()));
    if (!this.#child?.connected) return;
    this.#child.disconnect();
    await once(this.#child, 'exit');
  }

  /** Waits until the real node has done something. */
  async until<T>(what: string, find: () => T | undefined | false): Promise<T> {
    for (const endMs = Date.now() + waitMsMax; Date.now() < endMs && this.#child!.connected; ) {
      const found = find();
      if (found) return found;
      await wait(2);
    }
    throw new Error(`the node did not ${what}`);
  }

  /** The processor time of the real node so far. */
  async cpuMs(): Promise<number> {
    const before = this.report;
    this.#child!.send('report');
    return (await this.until('report', () => this.report !== before && this.report)).cpuMs;
  }

  /** Delivers a gossiped message as often as the network would. Peers take turns among its variants. */
  async gossip(topic: Topic, ...variants: readonly Uint8Array[]): Promise<void> {
    const chosen = this.#turn % this.hosts.length;
    for (const [at, host] of this.hosts.entries())
      if ((at === chosen) === this.#isSmall) host.publish(topic, variants[at % variants.length]!);
    await this.#pause();
  }

  /** Hands the real node a directed message, which it forwards unless it is the recipient. */
  async send(topic: DirectTopic, bytes: Uint8Array, to: number): Promise<void> {
    const frame = directCodec.encode({ kind: 'message', topic, to: [to], hops: 1, bytes });
    if (!this.hosts[this.#turn % this.hosts.length]!.send!(this.#nodeId(), frame))
      throw new Error('the node accepts no directed messages');
    await this.#pause();
  }

  /** Whether an event that reaches `nodes` of all nodes reaches the real one this time. */
  isTurn(event: string, nodes: number): boolean {
    const owed = (this.#owed.get(event) ?? 0) + nodes / this.#rules.seats.length;
    this.#owed.set(event, owed % 1);
    return owed >= 1;
  }

  /** The expected number of nodes between two seats, if each is connected to random peers. */
  relayCount(): number {
    const seats = this.#rules.seats.length;
    const notAdjacent = Math.max(0, 1 - wantedPeerCountMax / seats);
    return notAdjacent * (1 + Math.exp(-(wantedPeerCountMax ** 2) / seats));
  }

  async requestBlock(blockHash: Uint8Array): Promise<void> {
    const body = syncRequestCodec.encode({ kind: 'block', hash: blockHash });
    await this.hosts[0]!.request(this.#nodeId(), 'sync', body, AbortSignal.timeout(waitMsMax));
  }

  #nodeId(): string {
    return this.report!.address.split('/').at(-1)!;
  }

  /** Messages of different seats arrive at different times, so at most two share a packet. */
  async #pause(): Promise<void> {
    if (this.#turn++ % 2 === 0) await immediate();
  }

  #handlers(): NetworkHandlers {
    return {
      judge: () => accept,
      heard: (topic, bytes, from) => {
        if (from === this.#nodeId()) this.#hear(topic, bytes);
      },
      received: (bytes) => {
        const frame = directCodec.decode(bytes);
        if (frame.kind === 'routes') this.isDirected = true;
        else if (frame.hops === 1) {
          if (frame.topic === 'votes') this.directVoteCount++;
          this.#hear(frame.topic, frame.bytes);
        }
        return accept;
      },
      answer: async (protocol, body) => {
        const request = protocol === 'sync' ? syncRequestCodec.decode(body) : null;
        if (request?.kind !== 'block') return new Uint8Array(0);
        return syncResponseCodec.encode({
          kind: 'block',
          block: this.served.get(hex(request.hash)) ?? null,
        });
      },
    };
  }

  #hear(topic: Topic, bytes: Uint8Array): void {
    const message = readGossip(topic, bytes);
    if (message?.topic === 'votes') {
      const { ballot } = message;
      const { kind, view } = ballot.kind === 'vote' ? ballot.vote : ballot.certificate;
      if (ballot.kind !== 'vote' || ballot.vote.seat === realSeat)
        this.ballots.add(`${ballot.kind}/${kind}/${view}`);
    } else if (message?.topic === 'statements') {
      const { seat, kind, job } = message.signed.statement;
      if (seat === realSeat) this.statements.set(`${kind}/${hex(job)}`, message.signed);
    } else if (message?.topic === 'proposals') {
      const { header } = message.proposal;
      if (header.proposer === realSeat && !this.proposals.has(header.view))
        this.proposals.set(header.view, { header, items: message.items ?? [] });
    }
  }
}
