/** Plays all seats but one in consensus: signs their blocks, votes, certificates and announcements. */
import { wait } from '../../../node/base/async.ts';
import { hex } from '../../../protocol/bytes.ts';
import {
  type Certificate,
  certificateId,
  type Vote,
  voteMessage,
} from '../../../protocol/consensus/message.ts';
import { leaderOf, quorum } from '../../../protocol/consensus/seats.ts';
import type { Digest } from '../../../protocol/crypto/hash.ts';
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import type { BlockItem } from '../../../protocol/ledger/block.ts';
import { type ChainState, genesisChain, type LedgerRules } from '../../../protocol/ledger/chain.ts';
import { proposalCodec, proposalMessage } from '../../../protocol/ledger/header.ts';
import { applyBlock, draftBlock } from '../../../protocol/ledger/transition.ts';
import { leadDistances } from '../../../protocol/replica/collectors.ts';
import { presenceCodec, presenceMessage } from '../../../protocol/replica/presence.ts';
import { pushedBytesMax } from '../../../protocol/replica/propose.ts';
import { ballotCodec, pushedBlockCodec } from '../../../protocol/replica/wire.ts';
import { beaconInput, nextBeacon } from '../../../protocol/sampling/beacon.ts';
import { realSeat, type SimulatedPeers } from './peers.ts';

const searchedViewsMax = 100_000;

const certificateBallot = (certificate: Certificate): Uint8Array =>
  ballotCodec.encode({ kind: 'certificate', certificate });

export class SimulatedSeats {
  readonly rules: LedgerRules;
  readonly keys: readonly SeatKeys[];
  readonly peers: SimulatedPeers;
  chain: ChainState;
  #notar: Certificate | null = null;
  #announced = 0;

  constructor(rules: LedgerRules, keys: readonly SeatKeys[], peers: SimulatedPeers) {
    this.rules = rules;
    this.keys = keys;
    this.peers = peers;
    this.chain = genesisChain(rules);
  }

  leader(view: number): number {
    const { network, leaderSeed } = this.rules;
    return leaderOf({ network, leaderSeed, epoch: 0, view, seats: this.keys.length });
  }

  /** Whether the real node leads one of `count` views. */
  leads(first: number, count: number): boolean {
    return Array.from({ length: count }, (_, at) => this.leader(first + at)).includes(realSeat);
  }

  seal(parent: Uint8Array, view: number) {
    const proposer = this.leader(view);
    const parentBeacon = parent as Digest;
    const { proof, output } = this.keys[proposer]!.vrfProve(beaconInput(parentBeacon, 0, view));
    const beacon = nextBeacon({ parentBeacon, epoch: 0, view, output });
    return { view, proposer, beacon, vrfProof: proof };
  }

  /** The next seat announces that it supports collectors. */
  async announce(): Promise<void> {
    const seat = 1 + (this.#announced++ % (this.keys.length - 1));
    const view = this.chain.header.view + 1;
    const fields = { epoch: 0, seat, view, startedMs: 0, timeMs: Date.now() };
    const signature = this.keys[seat]!.sign(presenceMessage(this.rules.network, fields));
    await this.peers.gossip('presence', presenceCodec.encode({ ...fields, signature }));
  }

  /** Finalizes a block in the next view. Returns the items that did not fit. */
  async block(offered: readonly BlockItem[]): Promise<readonly BlockItem[]> {
    const view = this.chain.header.view + 1;
    const { left, isPushed } = this.leads(view, 1)
      ? await this.#follow(view)
      : await this.#propose(view, offered);
    this.#notar = await this.#vote('notar');
    // On average, a node serves a large block as often as it requests one.
    if (!isPushed) await this.peers.requestBlock(this.chain.hash);
    await this.#vote('final');
    await this.#finalized();
    return left;
  }

  /** Finalizes an empty block in the first suitable view, so that a rare role need not be waited for. */
  async jump(isSuitable: (view: number) => boolean): Promise<void> {
    const first = this.chain.header.view + 1;
    let view = first;
    while (this.leads(view, 1) || !isSuitable(view))
      if (++view > first + searchedViewsMax) throw new Error('no view is suitable');
    await this.#propose(view, []);
    this.#notar = this.#certify(this.#votes('notar'), 0);
    for (const certificate of [this.#notar, this.#certify(this.#votes('final'), 0)])
      await this.peers.gossip('votes', certificateBallot(certificate));
    await this.#finalized();
  }

  async #finalized(): Promise<void> {
    const { height } = this.chain.header;
    await this.peers.until(`finalize block ${height}`, () => this.peers.report!.height >= height);
  }

  async #follow(view: number) {
    const { header, items } = await this.peers.until('propose', () =>
      this.peers.proposals.get(view),
    );
    const applied = applyBlock(this.chain, header, items, this.rules);
    if (!applied.ok) throw new Error(`the node's block is invalid: ${applied.code}`);
    this.chain = applied.chain;
    return { left: [], isPushed: true };
  }

  async #propose(view: number, offered: readonly BlockItem[]) {
    const { stepMinMs, stepMaxMs } = this.rules.genesis.parameters;
    const parent = this.chain.header;
    const earliestMs = parent.timeMs + stepMinMs;
    await wait(Math.max(0, earliestMs - Date.now()));
    const timeMs = Math.min(Math.max(Date.now(), earliestMs), parent.timeMs + stepMaxMs);
    const seal = { ...this.seal(parent.beacon, view), timeMs };
    const { header, items, left, chain } = draftBlock(this.chain, seal, offered, this.rules);
    if (items.length === 0 && left.length > 0)
      throw new Error(`an item was refused: ${left[0]!.code}`);
    const signature = this.keys[seal.proposer]!.sign(proposalMessage(header));
    const block = { header, signature, items };
    this.chain = chain;
    this.peers.served.set(hex(chain.hash), block);
    const isPushed = items.reduce((sum, item) => sum + item.length, 0) <= pushedBytesMax;
    if (isPushed && items.length > 0)
      await this.peers.gossip('proposals', pushedBlockCodec.encode({ block }));
    const rests = this.#notar === null ? [] : [certificateId(this.#notar)];
    await this.peers.gossip('proposals', proposalCodec.encode({ header, signature, rests }));
    return { left: left.map(({ item }) => item), isPushed };
  }

  #votes(kind: 'notar' | 'final'): readonly Vote[] {
    const subject = { kind, epoch: 0, view: this.chain.header.view, block: this.chain.hash };
    return this.keys.flatMap(({ sign }, seat) =>
      seat === realSeat
        ? []
        : [{ ...subject, seat, signature: sign(voteMessage(this.rules.network, subject, seat)) }],
    );
  }

  /** Each variant has slightly different voters. */
  #certify(votes: readonly Vote[], variant: number): Certificate {
    const chosen = votes.toSpliced(variant, 1).slice(0, quorum(this.keys.length));
    const { kind, epoch, view, block } = votes[0]!;
    const signatures = chosen.map(({ signature }) => signature);
    return { kind, epoch, view, block, seats: chosen.map(({ seat }) => seat), signatures };
  }

  async #vote(kind: 'notar' | 'final'): Promise<Certificate> {
    const { peers } = this;
    const { view } = this.chain.header;
    const votes = this.#votes(kind);
    const isCollector = peers.isDirected && this.leads(view, 2);
    const sent = (what: string) => peers.until(`send ${what}`, () => peers.ballots.has(what));
    // An earlier certificate would spare the node its own vote.
    if (!isCollector) await sent(`vote/${kind}/${view}`);
    const nextLeaders =
      kind === 'notar' ? leadDistances.map((ahead) => this.leader(view + ahead)) : [];
    for (const vote of votes) {
      const bytes = () => ballotCodec.encode({ kind: 'vote', vote });
      if (!peers.isDirected || nextLeaders.includes(vote.seat))
        await peers.gossip('votes', bytes());
      else if (isCollector) await peers.send('votes', bytes(), realSeat);
      else if (peers.isTurn('relays a vote', 2 * peers.relayCount()))
        await peers.send('votes', bytes(), this.leader(view));
    }
    if (isCollector) await sent(`certificate/${kind}/${view}`);
    const variant = (at: number) => certificateBallot(this.#certify(votes, at));
    if (peers.isDirected) await peers.gossip('votes', variant(0), variant(1));
    else for (const [at, host] of peers.hosts.entries()) host.publish('votes', variant(at));
    return this.#certify(votes, 0);
  }
}
