/**
 * Plays the seats that misbehave in certificate lanes.
 *
 * *Plotters* count toward K. Their replicas take part in consensus and finish no task, because the coalition
 * speaks for them in lanes.
 * It sees each lane and each message as soon as an honest seat does, and computes any result at once.
 */
import type { Action } from '../../protocol/account/transaction.ts';
import { type Hex, hex } from '../../protocol/bytes.ts';
import {
  type CertifiedResult,
  type LaneMessage,
  type SignedOf,
  statementMessage,
  type VoteAnswer,
} from '../../protocol/job/statement.ts';
import { assembleClaim, type ComputedResult } from '../../protocol/lane/certified/assemble.ts';
import { answerFor, laneVote } from '../../protocol/lane/certified/certificate.ts';
import { sameClaim } from '../../protocol/lane/common.ts';
import { type BlockItem, transactionsIn } from '../../protocol/ledger/block.ts';
import type { ChainState } from '../../protocol/ledger/chain.ts';
import { type Header, headerHash, proposalMessage } from '../../protocol/ledger/header.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import type { draftBlock } from '../../protocol/ledger/transition.ts';
import type { Duty } from '../../protocol/replica/effect.ts';
import { seatIndex } from '../../protocol/replica/epoch.ts';
import type { Topic } from '../../protocol/replica/input.ts';
import { chainAt } from '../../protocol/replica/tree.ts';
import { readGossip } from '../../protocol/replica/validate-gossip.ts';
import { offeredCertificates } from '../../protocol/replica/voting/offer.ts';
import type { Voting } from '../../protocol/replica/voting/state.ts';
import type { SealedBlock } from '../../protocol/replica/wire.ts';
import { signedTransfer } from '../support/ledger/transactions.ts';
import { type Asked, linesOf } from '../support/tables/model.ts';
import { type Adversary, equivocator, signedStatement } from './adversaries.ts';
import type { Lie } from './lane.ts';
import type { Scene } from './mixed-clients.ts';
import type { SimulatedNetwork } from './network.ts';
import type { TaskRunner } from './tasks.ts';

/**
 * - lying: votes at once for the coalition's wrong claim, and certifies it with whatever votes there are.
 * - echoing: repeats the first honest answer.
 * - copying: votes once it has seen a certificate, and certifies the claim again with its own vote.
 *   As leaders, both kinds of seat omit the certificates of others.
 * - equivocating: tells a third of the seats each of the lie, the truth, and that the program is inadmissible.
 * - twinning: proposes two blocks whose groups differ, and votes and certifies only in the second.
 */
export const plotters = ['lying', 'echoing', 'copying', 'equivocating', 'twinning'] as const;
/**
 * - abstaining: gives a temporary reason in every lane.
 * - withholding: sends no certificate.
 * - selective: sends no vote, and its certificates to half of the seats.
 */
export const bystanders = [
  'dead',
  'silent',
  'slow',
  'abstaining',
  'withholding',
  'selective',
] as const;
export type Conduct = (typeof plotters)[number] | (typeof bystanders)[number];

export const isPlotter = (conduct?: Conduct): boolean => plotters.some((one) => one === conduct);

export function laneMessageOf(topic: Topic, bytes: Uint8Array): SignedOf<LaneMessage> | null {
  const message = topic === 'statements' ? readGossip(topic, bytes) : null;
  if (message?.topic !== 'statements') return null;
  const { statement, signature } = message.signed;
  return statement.kind === 'vote' || statement.kind === 'certify'
    ? { statement, signature }
    : null;
}

/** A lane, the votes that the coalition knows in it, and the result that it wants to have certified. */
type Plot = {
  readonly voting: Voting;
  readonly votes: Voting['votes'];
  readonly wanted: ComputedResult;
  readonly isTwin: boolean;
};

const forgedOrder: Asked = {
  lines: [['k0', { kind: 'deposit', cents: 77 }]],
  each: null,
  rounds: 4,
};

export class Coalition {
  /** Pairs of blocks whose groups have one job id and different orders. */
  twinGroups = 0;
  readonly #conducts: ReadonlyMap<number, Conduct>;
  readonly #runTask: TaskRunner;
  readonly #draft: typeof draftBlock;
  readonly #plots = new Map<string, Plot>();
  readonly #twins = new Map<Hex, SealedBlock | null>();
  readonly #twinHashes = new Set<Hex>();
  /** The tags of orders that only second blocks have. */
  readonly #forgedTags = new Set<bigint>();
  #scene!: Scene;

  constructor(
    conducts: ReadonlyMap<number, Conduct>,
    runTask: TaskRunner,
    draft: typeof draftBlock,
  ) {
    this.#draft = draft;
    this.#conducts = conducts;
    this.#runTask = runTask;
  }

  /** Filters what the replica of a faulty seat sends. */
  script(seat: number, network: SimulatedNetwork): Adversary {
    const conduct = this.#conducts.get(seat)!;
    const inner =
      conduct === 'twinning'
        ? equivocator(network, network.keys(seat), (header) => this.#twinOf(seat, header))
        : null;
    const speak: Adversary['speak'] = (topic, bytes, listener) => {
      const kind = laneMessageOf(topic, bytes)?.statement.kind;
      if (kind === undefined) return inner?.speak(topic, bytes, listener) ?? [bytes];
      const isDropped =
        isPlotter(conduct) ||
        (conduct === 'withholding' && kind === 'certify') ||
        (conduct === 'selective' && (kind === 'vote' || listener % 2 === 0));
      return isDropped ? [] : [bytes];
    };
    return { speak, twins: inner?.twins ?? new Map() };
  }

  /** Starts to watch the honest seats of a world. */
  join(scene: Scene): void {
    this.#scene = scene;
    const { world, laws } = scene;
    for (const machine of this.#machines('echoing', 'copying'))
      world.routing.faults.set(machine, 'censoring');
    world.watchers.push((node, effect) => {
      if (effect.kind === 'execute') {
        const voting = node.state?.votings.lanes.get(effect.duty.key);
        if (voting !== undefined) this.#begin(voting, effect.duty);
      }
      const signed = 'topic' in effect && laneMessageOf(effect.topic, effect.bytes);
      if (signed) this.#overhear(signed);
    });
    world.checker.onNewHeight.unshift(({ blocks }) => {
      for (const { transaction } of blocks.flatMap(({ items }) => transactionsIn(items)))
        for (const one of transaction.actions)
          if (
            one.kind === 'table' &&
            one.change.kind === 'order' &&
            this.#forgedTags.delete(one.change.tag)
          )
            laws.expectBatch(one.change.table, one.change.tag, forgedOrder);
    });
  }

  #machines(...conducts: readonly Conduct[]): number[] {
    return [...this.#conducts].flatMap(([machine, one]) => (conducts.includes(one) ? machine : []));
  }

  /** A machine's seat can have another number in each epoch, or be gone. */
  #seatOf({ voting }: Plot, machine: number): number | null {
    return seatIndex(voting.seats, this.#scene.world.network.keys(machine));
  }

  #seats(plot: Plot, conduct: Conduct): number[] {
    return this.#machines(conduct).flatMap((machine) => this.#seatOf(plot, machine) ?? []);
  }

  #machineOf(plot: Plot, seat: number): number {
    return [...this.#conducts.keys()].find((machine) => this.#seatOf(plot, machine) === seat)!;
  }

  #compute(duty: Duty, lie: Lie | null): ComputedResult {
    const outcome = this.#runTask(duty, lie);
    if (outcome.kind !== 'done') throw new Error('a simulated task has no result');
    return { claim: outcome.claim, value: outcome.inlineValue };
  }

  #begin(voting: Voting, duty: Duty): void {
    const { key, rules, draw, earlyBlock } = voting;
    const isTwin = earlyBlock !== null && this.#twinHashes.has(hex(earlyBlock));
    if (this.#plots.has(`${key}/${isTwin}`)) return;
    const truth = this.#compute(duty, null);
    const forged = this.#compute(duty, 'value');
    // Some tasks never call the program, so only their fuel can be falsified.
    const { mapFuel } = truth.claim;
    const miscounted = { ...truth, claim: { ...truth.claim, mapFuel: mapFuel > 0n ? 0n : 1n } };
    const lie = sameClaim(forged.claim, truth.claim) ? miscounted : forged;
    const plot: Plot = { voting, votes: new Map(), wanted: isTwin ? truth : lie, isTwin };
    this.#plots.set(`${key}/${isTwin}`, plot);
    const answer = (seat: number, { claim }: ComputedResult) => answerFor(rules, draw, seat, claim);
    for (const seat of this.#seats(plot, 'equivocating')) {
      this.#vote(plot, seat, { kind: 'abstain', class: 'inadmissible' }, (to) => to % 3 === 0);
      this.#vote(plot, seat, answer(seat, truth), (to) => to % 3 === 1);
      this.#vote(plot, seat, answer(seat, lie), (to) => to % 3 === 2);
    }
    const backers = this.#seats(plot, isTwin ? 'twinning' : 'lying');
    for (const seat of backers) this.#vote(plot, seat, answer(seat, plot.wanted));
    if (isTwin || backers.length === 0) return;
    const voters = rules.order.flatMap((seat) => {
      const vote = plot.votes.get(seat);
      return vote === undefined ? [] : { seat, signature: vote.signature };
    });
    const tooFew = { kind: 'claim', ...lie, voters, dissents: [] } as const;
    this.#certify(plot, backers[0]!, assembleClaim(rules, draw, plot.votes, lie) ?? tooFew);
  }

  #overhear({ statement, signature }: SignedOf<LaneMessage>): void {
    for (const plot of this.#plots.values()) {
      const { rules, draw } = plot.voting;
      const isOfPlot =
        rules.lane === statement.lane &&
        hex(draw.drawId) === hex(statement.drawId) &&
        hex(rules.job) === hex(statement.job);
      if (!isOfPlot) continue;
      const unheard = (conduct: Conduct) =>
        this.#seats(plot, conduct).filter((seat) => !plot.votes.has(seat));
      if (statement.kind === 'vote') {
        plot.votes.set(statement.seat, { answer: statement.answer, signature });
        for (const seat of unheard('echoing')) this.#vote(plot, seat, statement.answer);
        const result = plot.isTwin && assembleClaim(rules, draw, plot.votes, plot.wanted);
        if (result) this.#certify(plot, this.#seats(plot, 'twinning')[0]!, result);
      } else if (statement.result.kind === 'claim') {
        const { claim, value, voters } = statement.result;
        const copiers = unheard('copying');
        for (const { seat, signature } of voters)
          plot.votes.set(seat, { answer: answerFor(rules, draw, seat, claim), signature });
        for (const seat of copiers) this.#vote(plot, seat, answerFor(rules, draw, seat, claim));
        if (copiers.length > 0)
          this.#certify(
            plot,
            copiers[0]!,
            assembleClaim(rules, draw, plot.votes, { claim, value })!,
          );
      }
    }
  }

  #vote(plot: Plot, seat: number, answer: VoteAnswer, hears?: (to: number) => boolean): void {
    const { keys, rules } = this.#scene.world.network;
    const vote = laneVote(plot.voting.rules, plot.voting.draw, seat, answer);
    plot.votes.set(seat, {
      answer,
      signature: keys(this.#machineOf(plot, seat)).sign(statementMessage(vote, rules.network)),
    });
    this.#say(plot, vote, hears);
  }

  #certify(plot: Plot, seat: number, result: CertifiedResult): void {
    const { rules, draw } = plot.voting;
    this.#say(plot, {
      kind: 'certify',
      seat,
      job: rules.job,
      lane: rules.lane,
      wave: 0,
      ...draw,
      result,
    });
  }

  #say(plot: Plot, message: LaneMessage, hears: (to: number) => boolean = () => true): void {
    const { world } = this.#scene;
    const machine = this.#machineOf(plot, message.seat);
    const bytes = signedStatement(world.network, world.network.keys(machine), message);
    for (const to of world.nodes)
      if (hears(to.seat)) world.whisper(world.nodes[machine]!, to, bytes);
  }

  #twinOf(seat: number, header: Header): SealedBlock | null {
    const id = hex(headerHash(header));
    if (!this.#twins.has(id)) this.#twins.set(id, this.#rebuild(seat, header));
    return this.#twins.get(id) ?? null;
  }

  /** The same block, except that the leader has replaced each order with one of its own. */
  #rebuild(seat: number, header: Header): SealedBlock | null {
    const { world, serial } = this.#scene;
    const state = world.nodes[seat]!.state;
    const first = state?.tree.get(hex(headerHash(header)));
    const parent = state && chainAt(state, hex(header.parent));
    if (!parent || !first?.items || !first.chain) return null;
    const keys = world.network.keys(seat);
    const replaced = (action: Action): Action[] => {
      if (action.kind !== 'table' || action.change.kind !== 'order') return [];
      const tag = serial();
      // The model of a table of transactions reads its orders from the chain.
      if ('entry' in action.change) return [{ kind: 'table', change: { ...action.change, tag } }];
      this.#forgedTags.add(tag);
      return [
        { kind: 'table', change: { ...action.change, tag, lines: linesOf(forgedOrder.lines) } },
      ];
    };
    let hasForged = false;
    const transactions = transactionsIn(first.items).map((signed): BlockItem => {
      const actions = signed.transaction.actions.flatMap(replaced);
      hasForged ||= actions.length > 0;
      const fields = { actions, nonce: serial(), price: 100n, priceMax: 10_000n };
      const own = actions.length > 0 && signedTransfer(keys, keys.publicKey, parent, fields);
      return { kind: 'transaction', signed: own || signed };
    });
    if (!hasForged) return null;
    const items = [...offeredCertificates(state, parent), ...transactions];
    const { view, proposer, timeMs, beacon, vrfProof } = header;
    const seal = { view, proposer, timeMs, beacon, vrfProof };
    const draft = this.#draft(parent, seal, items, state.rules.ledger);
    const jobsOf = ({ map }: ChainState): string => new StateCursor(map).ordered().map(hex).join();
    if (jobsOf(draft.chain) !== '' && jobsOf(draft.chain) === jobsOf(first.chain))
      this.twinGroups += 1;
    this.#twinHashes.add(hex(draft.chain.hash));
    return {
      header: draft.header,
      signature: keys.sign(proposalMessage(draft.header)),
      items: draft.items,
    };
  }
}
