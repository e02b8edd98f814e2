/** Watches a simulated world and reports anything that the theorems forbid. */
import { hex, sameBytes } from '../../protocol/bytes.ts';
import { signedStatementCodec } from '../../protocol/job/statement.ts';
import { type ChainState, genesisChain } from '../../protocol/ledger/chain.ts';
import { headerHash } from '../../protocol/ledger/header.ts';
import type { Effect, Notice } from '../../protocol/replica/effect.ts';
import type { ReplicaState } from '../../protocol/replica/state.ts';
import { tokenChange } from '../support/ledger/tokens.ts';
import { ballots } from './ballots.ts';
import type { SimulatedNetwork } from './network.ts';
import { oaths, type Violate } from './oaths.ts';

/** A violation: the invariant's name, and a description of what happened. */
export type Violation = { readonly name: string; readonly detail: string };

export type Finalized = Extract<Effect, { kind: 'finalize' }>;

export type Checker = {
  readonly violations: readonly Violation[];
  /** Records one effect of an honest seat. Call it in the order in which the effects are performed. */
  readonly performed: (seat: number, effect: Effect) => void;
  /** Records an effect that was persisted but never performed, because the node crashed first. */
  readonly durable: (seat: number, effect: Effect) => void;
  /** Records that a seat continues from a snapshot or from the genesis, which must be of the one chain. */
  readonly jumped: (seat: number, chain: ChainState) => void;
  /** Records a message on the wire, from any sender. */
  readonly heard: (topic: string, bytes: Uint8Array) => void;
  /**
   * Reports a refused message of an honest seat. Such messages must pass every honest node's
   * validation.
   */
  readonly refused: (seat: number, code: string) => void;
  readonly bounded: (seat: number, state: ReplicaState) => void;
  readonly violate: Violate;
  /** The hashes of final blocks by height, as reported by the first seat to finalize each. */
  readonly finals: ReadonlyMap<number, string>;
  /** Called when an honest seat is the first to finalize a height, even if it crashes immediately. */
  readonly onNewHeight: ((effect: Finalized) => void)[];
  /** How often honest seats refused a block, by error code. */
  readonly notices: ReadonlyMap<string, number>;
};

/** The maximum number of violations reported for one invariant. */
const reportedCountMax = 3;

/**
 * Creates the checker for one world. It has its own rules, and takes no verdict from the code under
 * test.
 */
export function checker(network: SimulatedNetwork, faulty: ReadonlySet<number>): Checker {
  const seats = network.rules.genesis.seats.length;
  const violations: Violation[] = [];
  const violate: Violate = (name, detail) => {
    const reported = violations.filter((each) => each.name === name).length;
    if (reported < reportedCountMax) violations.push({ name, detail });
  };
  const { keys, book } = network;
  const { logged, published } = oaths(violate, (machine, epoch) => {
    const key = hex(keys(machine).publicKey);
    const index = book.seats(epoch)?.findIndex(({ publicKey }) => hex(publicKey) === key) ?? -1;
    return index < 0 ? null : index;
  });
  const { heard, certifies } = ballots(network, violate);
  const { finals, finalize, jumped, onNewHeight } = chainWatch(network, certifies, violate);
  const notices = new Map<string, number>();
  const noticed = (notice: Notice): void => {
    // With epochs, seat numbers change, so epoch-laws.ts checks this by key instead.
    const isFixed = (network.rules.genesis.epochMs ?? 0) === 0;
    if (notice.kind === 'equivocation' && isFixed && !faulty.has(notice.seat))
      violate('SIM8 accusation', `seat ${notice.seat} is honest and was accused`);
    if (notice.kind === 'block-refused')
      notices.set(notice.code, (notices.get(notice.code) ?? 0) + 1);
  };
  const durable = (seat: number, effect: Effect): void => {
    logged(seat, effect);
    if (effect.kind === 'finalize') finalize(seat, effect);
  };
  return {
    violations,
    performed: (seat, effect) => {
      durable(seat, effect);
      if (effect.kind === 'publish' || effect.kind === 'send')
        published(seat, effect.topic, effect.bytes);
      if (effect.kind === 'notice') noticed(effect.notice);
    },
    durable,
    jumped,
    heard,
    refused: (seat, code) => violate('SIM5 judges', `seat ${seat} sent what is refused: ${code}`),
    bounded: (seat, state) => {
      for (const [name, size, limit] of sizes(state, seats))
        if (size > limit) violate('SIM19 bounds', `seat ${seat} holds ${size} ${name}`);
    },
    violate,
    finals,
    onNewHeight,
    notices,
  };
}

/** Checks SIM1 (agreement), SIM2 (validity), SIM3 (permanent finality) and SIM7 (conservation of tokens). */
function chainWatch(
  { rules, book }: SimulatedNetwork,
  certifies: ReturnType<typeof ballots>['certifies'],
  violate: Violate,
) {
  const finals = new Map<number, string>();
  const heights = new Map<number, number>();
  const onNewHeight: Checker['onNewHeight'] = [];
  let highest = genesisChain(rules).map;
  const mayDestroy = (rules.genesis.epochMs ?? 0) > 0;
  const finalize = (seat: number, effect: Finalized): void => {
    let last = '';
    const { height: top } = effect.chain.header;
    const news = !finals.has(top);
    for (const { header } of effect.blocks) {
      const { height } = header;
      last = hex(headerHash(header));
      const parent = finals.get(height - 1);
      if (height !== (heights.get(seat) ?? 0) + 1)
        violate('SIM3 finality', `seat ${seat} made height ${height} final out of turn`);
      if (height > 1 && parent !== undefined && parent !== hex(header.parent))
        violate('SIM2 validity', `height ${height} does not extend the final block below it`);
      const known = finals.get(height);
      if (known === undefined) finals.set(height, last);
      else if (known !== last) violate('SIM1 agreement', `two final blocks at height ${height}`);
      heights.set(seat, height);
    }
    if (last !== hex(effect.chain.hash))
      violate('SIM2 validity', `the chain of height ${top} is not that of its block`);
    book.learn(effect.chain);
    const above = effect.overrun.at(-1);
    const certified = above === undefined ? last : hex(headerHash(above.header));
    if (!certifies(effect.certificate, certified))
      violate('SIM4 certificates', `seat ${seat} made height ${top} final without a certificate`);
    // Equal blocks have equal states, so one check for each height is enough.
    if (news) {
      const change = tokenChange(highest, effect.chain.map);
      highest = effect.chain.map;
      // Transactions and slashed bonds burn tokens. Without them, the total must not fall either.
      if (change > 0n || (change < 0n && !mayDestroy))
        violate('SIM7 conservation', `tokens came or went up to height ${top}`);
      for (const listener of onNewHeight) listener(effect);
    }
  };
  const jumped: Checker['jumped'] = (seat, { header, hash }) => {
    if (header.height > 0 && finals.get(header.height) !== hex(hash))
      violate('SIM1 agreement', `seat ${seat} has a snapshot of another chain`);
    heights.set(seat, header.height);
  };
  return { finals, finalize, jumped, onNewHeight };
}

/**
 * The sizes of a replica's collections, with their limits. Most limits grow with the number of views
 * since the last final block.
 */
export function sizes(
  state: ReplicaState,
  seats: number,
): readonly (readonly [name: string, size: number, limit: number])[] {
  const open = Math.max(state.engine.view - state.finalRef.view, 1);
  const window = open + 4 * seats + 64;
  return [
    ['blocks', state.tree.size, 2 * window + 512],
    ['orphans', state.orphans.size, 2 * window + 512],
    ['certificates', state.certificates.size, 6 * (open + 2)],
    ['questions', state.wanted.size, 32 + 4 * open],
    ['questions out', state.asked.size, 32 + 4 * open],
    ['proposals', state.proposed.size, window],
    ['statements', state.pool.statements.size, 2_048 * seats],
    ['jobs waiting', state.pool.jobs.size, 4_096],
    ['jobs', state.jobs.size, 4_096 + 64 * window],
    ['statements of its own', state.said.size, 4_096],
    ['directed votes', state.sentVotes.size, 2 * open + 2],
    ['directed statements', state.sentStatements.size, 4_096],
    ['duties', state.duties.size, 4_096],
    ['disconnected seats', state.disconnected.size, state.rules.ledger.seats.length],
    ...votingSizes(state),
  ];
}

/** What a replica holds about certificate lanes, counted from the messages themselves. */
function votingSizes({ votings, final }: ReplicaState): ReturnType<typeof sizes> {
  const early = [...votings.early.ofLane.values()].flatMap((ofLane) => [...ofLane.values()]);
  const bySeat = Map.groupBy(early, ({ signed }) => signed.statement.seat);
  const ahead = early.map(({ signed }) => signed.statement.base - final.header.height);
  const lost = [...votings.lanes.values()].filter(
    ({ earlyBlock, draw }) =>
      earlyBlock !== null &&
      draw.base === final.header.height &&
      !sameBytes(earlyBlock, final.hash),
  );
  return [
    ['certificate lanes', votings.lanes.size, 4_096],
    ['lanes of lost forks', lost.length, 0],
    ['draws with early messages', votings.early.ofLane.size, early.length],
    ['early messages of other heights', ahead.filter((by) => by < 0 || by > 64).length, 0],
    ...[...votings.lanes.values()].flatMap(({ votes, refused, seats }) => [
      ['votes in a lane', votes.size, seats.length] as const,
      ['refused seats in a lane', refused.size, seats.length] as const,
    ]),
    ...[...bySeat.values()].flatMap((messages) => {
      const lengths = messages.map(({ signed }) => signedStatementCodec.encode(signed).length);
      return [
        ['early messages of a seat', messages.length, 256] as const,
        ['early bytes of a seat', lengths.reduce((a, b) => a + b), 256 * 1_024] as const,
      ];
    }),
  ];
}
