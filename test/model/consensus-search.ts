/**
 * Explores every reachable state of the real consensus engines of four seats, within bounds.
 *
 * A Byzantine seat signs every vote. As a leader, it offers two blocks on each earlier block. Any
 * message can arrive at any time, any number of times or never, and any view can time out.
 *
 * Engines affect each other only through their votes, and a vote stays available forever. So between
 * two votes the engines are independent. A *network state* holds each seat's votes, and the set of all
 * *engine states* that the seat can reach without voting again. It stands for every combination of
 * those engine states. Each step of an engine is computed once.
 */
import { hash } from 'node:crypto';
import type { EngineState, Transition } from '../../protocol/consensus/engine.ts';
import type { BlockRef } from '../../protocol/consensus/message.ts';
import {
  type Ballot,
  boot,
  certificateFor,
  childOf,
  describeState,
  feed,
  genesis,
  type Input,
  nameOf,
  numberOf,
  observe,
  seats,
  voteOf,
  votesCast,
} from './consensus-host.ts';
import { type SearchResult, search } from './search.ts';

export type Bounds = {
  readonly views: number;
  /** Seat v leads view v. */
  readonly byzantine: readonly number[];
  /** Any number of restarts, each with the root and the vote log, but no later certificates or headers. */
  readonly restarts: boolean;
  /** Whether votes also arrive one by one, and headers before their bodies. */
  readonly singleMessages: boolean;
};

/** From the specification, so that the engine's own formula is under test. */
const quorum = 3;

/** Sets of ballots are bit masks. */
type Ballots = bigint;

/** Everything that can be proposed or signed within the bounds. A block's number is its index. */
function universe({ views, byzantine }: Bounds) {
  const blocks = [genesis];
  const ballots: Ballot[] = [];
  for (let view = 1; view <= views; view++) {
    ballots.push({ kind: 'skip', view, block: 0 });
    for (const parent of byzantine.includes(view % seats.length)
      ? [...blocks, ...blocks]
      : [...blocks]) {
      const block = blocks.length;
      blocks.push(childOf(parent, block, view));
      ballots.push({ kind: 'notar', view, block }, { kind: 'final', view, block });
    }
  }
  const bits = new Map(ballots.map((ballot, at) => [nameOf(ballot), 1n << BigInt(at)]));
  const maskOf = (list: readonly Ballot[]): Ballots =>
    list.reduce((mask, ballot) => mask | bits.get(nameOf(ballot))!, 0n);
  const listOf = (mask: Ballots): Ballot[] => ballots.filter((_, at) => (mask >> BigInt(at)) & 1n);
  const ancestry = (block: BlockRef): BlockRef[] =>
    block === genesis ? [] : [block, ...ancestry(blocks[numberOf(block.parent)]!)];
  const notarsOf = (list: readonly BlockRef[]): Ballots =>
    maskOf(list.map(({ id, view }) => ({ kind: 'notar', view, block: numberOf(id) })));
  return { blocks, ballots, maskOf, listOf, ancestry, notarsOf };
}

type Universe = ReturnType<typeof universe>;

/** What the network can deliver. An honest leader publishes a block with its Notar vote. */
type Available = {
  readonly votes: readonly Ballots[];
  readonly certified: Ballots;
  readonly published: Ballots;
};

type Move = {
  readonly inputs: readonly Input[] | 'restart';
  isEnabled(available: Available): boolean;
};

function movesOf(seat: number, bounds: Bounds, all: Universe): Move[] {
  const moves: Move[] = [{ inputs: [{ kind: 'tick' }], isEnabled: () => true }];
  if (bounds.restarts) moves.push({ inputs: 'restart', isEnabled: () => true });
  for (const block of all.blocks.slice(1)) {
    const needs = (list: BlockRef[]): Move['isEnabled'] => {
      const mask = all.notarsOf(list);
      return ({ published }) => (published & mask) === mask;
    };
    const chain = all.ancestry(block);
    const header: Input = { kind: 'announced', block };
    moves.push({ inputs: [header, { kind: 'validated', id: block.id }], isEnabled: needs(chain) });
    if (bounds.singleMessages) moves.push({ inputs: [header], isEnabled: needs(chain) });
    if (block.proposer === seat)
      moves.push({ inputs: [{ kind: 'proposed', block }], isEnabled: needs(chain.slice(1)) });
  }
  for (const ballot of all.ballots) {
    const bit = all.maskOf([ballot]);
    moves.push({
      inputs: [{ kind: 'certificate', certificate: certificateFor(seat, ballot) }],
      isEnabled: ({ certified }) => (certified & bit) !== 0n,
    });
    for (const voter of bounds.singleMessages ? seats : [])
      moves.push({
        inputs: [{ kind: 'vote', vote: voteOf(ballot, voter) }],
        isEnabled: ({ votes }) => (votes[voter]! & bit) !== 0n,
      });
  }
  return moves;
}

function cached<K, V>(cache: Map<K, V>, key: K, compute: () => V): V {
  let value = cache.get(key);
  if (value === undefined) cache.set(key, (value = compute()));
  return value;
}

type Engine = {
  readonly id: number;
  readonly state: EngineState;
  /** The host's vote log, after the root. */
  readonly log: readonly Ballot[];
  /** By move. */
  readonly steps: { readonly to: Engine; readonly cast: Ballots }[];
};

/** A set of engine states, with its closure for each set of enabled moves. */
type Group = {
  readonly id: number;
  readonly engines: readonly Engine[];
  readonly closures: Map<readonly number[], Closure>;
};

/** The engine states that are reachable without a vote, their roots, and where each next vote leads. */
type Closure = {
  readonly group: Group;
  readonly roots: readonly number[];
  readonly exits: readonly {
    readonly cast: Ballots;
    readonly action: string;
    readonly to: Group;
  }[];
};

/** The states of one honest seat, computed on demand. */
function seatSpace(seat: number, bounds: Bounds, all: Universe) {
  const moves = movesOf(seat, bounds, all);
  const engines = new Map<string, Engine>();
  const groups = new Map<string, Group>();
  const enabledMoves = new Map<string, number[]>();

  function engineOf(state: EngineState, signed: readonly Ballot[]): Engine {
    const log = signed.filter(({ view }) => view > state.root.view);
    const key = [describeState(observe(state, true)), state.skippedFrom, all.maskOf(log)].join(';');
    return cached(engines, key, () => ({ id: engines.size, state, log, steps: [] }));
  }

  function groupOf(members: Iterable<Engine>): Group {
    const list = [...members];
    const key = hash('sha256', Uint32Array.from(list.map(({ id }) => id)).sort());
    return cached(groups, key, () => ({ id: groups.size, engines: list, closures: new Map() }));
  }

  function run(from: Engine, { inputs }: Move): Engine['steps'][number] {
    let { state } = from;
    const cast: Ballot[] = [];
    const perform = (transition: Transition): void => {
      state = transition.state;
      cast.push(...votesCast(transition));
    };
    if (inputs === 'restart') perform(boot(seat, all.blocks[numberOf(state.root.id)], from.log));
    else
      for (const input of inputs)
        if (input.kind !== 'tick' || state.view <= bounds.views) perform(feed(seat, state, input));
    const to = state === from.state ? from : engineOf(state, [...from.log, ...cast]);
    return { to, cast: all.maskOf(cast) };
  }

  function explore(group: Group, enabled: readonly number[]): Closure {
    const reached = new Set(group.engines);
    const exits = new Map<Ballots, Set<Engine>>();
    const roots = new Set<BlockRef['id']>();
    for (const engine of reached) {
      roots.add(engine.state.root.id);
      for (const move of enabled) {
        const { to, cast } = (engine.steps[move] ??= run(engine, moves[move]!));
        (cast === 0n ? reached : cached(exits, cast, () => new Set<Engine>())).add(to);
      }
    }
    const closed = groupOf(reached);
    return cached(closed.closures, enabled, () => ({
      group: closed,
      roots: [...roots].map(numberOf),
      exits: [...exits].map(([cast, to]) => ({
        cast,
        action: `seat ${seat} votes ${all.listOf(cast).map(nameOf)}`,
        to: groupOf(to),
      })),
    }));
  }

  /** `key` identifies the part of `available` on which the moves depend. */
  function close(group: Group, available: Available, key: string): Closure {
    const enabled = cached(enabledMoves, key, () =>
      moves.flatMap((move, at) => (move.isEnabled(available) ? [at] : [])),
    );
    return cached(group.closures, enabled, () => explore(group, enabled));
  }

  return { seat, engines, close, initial: groupOf([engineOf(boot(seat).state, [])]) };
}

type Network = Available & { readonly closures: readonly Closure[] };

/** The ballots that are in at least `count` of the sets. */
function atLeast(count: number, sets: readonly Ballots[], from = 0): Ballots {
  if (count === 0) return -1n;
  if (sets.length - from < count) return 0n;
  return (sets[from]! & atLeast(count - 1, sets, from + 1)) | atLeast(count, sets, from + 1);
}

/** C9. */
function conflict(a: Ballot, b: Ballot): boolean {
  if (a.view !== b.view) return false;
  return a.kind === b.kind ? a.block !== b.block : a.kind === 'final' && b.kind === 'skip';
}

export function searchConsensus(
  bounds: Bounds,
): SearchResult & { engineStates: number; finalHeight: number } {
  const all = universe(bounds);
  const honest = seats
    .filter((seat) => !bounds.byzantine.includes(seat))
    .map((seat) => seatSpace(seat, bounds, all));
  const proposals = seats.map((seat) =>
    all.notarsOf(all.blocks.slice(1).filter(({ proposer }) => proposer === seat)),
  );
  const evidence = new Map<Ballots, boolean>();
  let finalHeight = 0;

  function networkOf(votes: readonly Ballots[], groups: readonly Group[]): Network {
    const certified = atLeast(quorum, votes);
    const published = votes.reduce((mask, own, seat) => mask | (own & proposals[seat]!), 0n);
    const available = { votes, certified, published };
    const key = bounds.singleMessages ? votes.join() : `${certified},${published}`;
    const closures = honest.map(({ close }, at) => close(groups[at]!, available, key));
    return { votes, certified, published, closures };
  }

  function hasConflict(votes: Ballots): boolean {
    return cached(evidence, votes, () =>
      all.listOf(votes).some((a, _, list) => list.some((b) => conflict(a, b))),
    );
  }

  function violated({ votes, certified, closures }: Network): string | null {
    const finals = [...new Set(closures.flatMap(({ roots }) => roots))].filter(
      (block) => block > 0,
    );
    const chain = all.ancestry(all.blocks[Math.max(0, ...finals)]!);
    finalHeight = Math.max(finalHeight, chain.length);
    for (const block of finals) {
      const ref = all.blocks[block]!;
      if (!chain.includes(ref)) return 'agreement';
      if (!(certified & all.maskOf([{ kind: 'final', view: ref.view, block }])))
        return 'finalHasQuorum';
    }
    return honest.some(({ seat }) => hasConflict(votes[seat]!)) ? 'noEvidence' : null;
  }

  const firstVotes = seats.map((seat) => (bounds.byzantine.includes(seat) ? -1n : 0n));
  const result = search<Network>({
    initial: [
      networkOf(
        firstVotes,
        honest.map(({ initial }) => initial),
      ),
    ],
    key: ({ votes, closures }) => [...votes, ...closures.map(({ group }) => group.id)].join(),
    *next({ votes, closures }) {
      const groups = closures.map(({ group }) => group);
      for (const [at, { seat }] of honest.entries())
        for (const { cast, action, to } of closures[at]!.exits)
          yield [action, networkOf(votes.with(seat, votes[seat]! | cast), groups.with(at, to))];
    },
    violated,
  });
  const engineStates = honest.reduce((sum, { engines }) => sum + engines.size, 0);
  return { ...result, engineStates, finalHeight };
}
