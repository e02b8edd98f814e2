/** Replays traces of spec/model/parts.qnt with real merges and blocks, and compares the group after every step. */
import { taskOutcome } from '../../node/validator/runtime/machines/turns.ts';
import { present } from '../../protocol/assert.ts';
import { hex, textOf, utf8 } from '../../protocol/bytes.ts';
import { builtInAddress } from '../../protocol/crypto/built-in-addresses.ts';
import type { ComputedResult } from '../../protocol/lane/certified/assemble.ts';
import { answerFor, certificateFault } from '../../protocol/lane/certified/certificate.ts';
import { quickParameters } from '../../protocol/ledger/genesis.ts';
import { machineStore } from '../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { laneTaskOf, runTableLane } from '../../protocol/ledger/tables/run-lane.ts';
import type { TableTask } from '../../protocol/ledger/tasks/store.ts';
import { groupResultCodec, rateFuel } from '../../protocol/table/encoding/orders.ts';
import { partsOfLane } from '../../protocol/table/parts/division.ts';
import { piecesOfValue, recordsOfParts } from '../../protocol/table/parts/lane-value.ts';
import type { TransactCall } from '../../protocol/table/transact/message.ts';
import { scriptedLanes } from '../support/ledger/certified-seats.ts';
import { TableWorld } from '../support/tables/world.ts';
import { type Comparison, firstMismatch } from './compare-states.ts';
import type { Trace } from './quint.ts';
import { storedTraces } from './stored-traces.ts';

type Call = { source: number; target: number; part: number };
type World = { n: number; lanes: number; calls: Call[]; cut: number; liars: number[] };
type Input = {
  kind: string;
  seat: number;
  own: number[];
  heard: number[];
  lane: number;
  voters: number[];
  isLie: boolean;
};
type Ledger = {
  hasEnded: boolean;
  rows: number[];
  counts: number[];
  charges: number[];
  payouts: { lane: number; seat: number; tokens: number }[];
};

export type PartsTrace = Trace<{
  world: World;
  ledger: Ledger;
  last: { input: Input; isValid: boolean; runs: number };
}>;

const partCount = 3;
/** PT1 makes one part for this many calls. */
const partSize = 8;
/** The model's DECLARED_FUEL. Its unit is the fuel for which a seat earns one token. */
const declaredFuel = 100n * rateFuel;

/** A call of the model, the table's first rows, or null for a call that only fills its part. */
type Message = (Call & { id: number }) | number[] | null;

const write = (row: number, value: number): string => `=["r/${row}",${value}]`;

function programOf(onCall: () => void): TransactCall {
  return (input, _limit, read) => {
    const { message } = JSON.parse(textOf(input)) as { message: Message };
    const output = (fuel: bigint, ...lines: string[]) =>
      ({ kind: 'ok', value: utf8(`${[...lines, '<0'].join('\n')}\n`), fuel }) as const;
    if (message === null) return output(1n);
    if (Array.isArray(message))
      return output(2n ** 23n, ...message.map((value, row) => write(row, value)));
    onCall();
    const { id, source, target } = message;
    const get = (row: number): number => Number(textOf(read(utf8(`"r/${row}"`))!));
    const had = get(source);
    const writes = had === 0 ? [] : [write(source, had - 1), write(target, get(target) + 1)];
    // The second reply is the fallback of the addition.
    return output(had === 0 ? rateFuel : 2n * rateFuel, `+["c/${id}",1,0,9,0]`, ...writes, '<0');
  };
}

/** Writes the first rows with a heavy group, and then orders the model's calls. */
function begin({ n, calls, cut }: World, rows: number[], program: TransactCall) {
  const world = new TableWorld(n, 1, { version: 7, parameters: quickParameters });
  world.stepMs = 100;
  world.host.transaction = program;
  // A host that lacks rows would repeat calls, which the replay counts.
  world.host.view = (root) => world.host.tries.get(root)!;
  const table = world.create({ separator: '/' });
  const orderOf = (lines: readonly (readonly [Message, hint: number])[], fuelMax: bigint) =>
    world.order(
      table,
      lines.map(([message]) => ['k', message]),
      {
        entry: 'transact',
        fuel: 2n ** 24n,
        fuelMax,
        hints: Uint8Array.from(lines, ([, hint]) => hint),
      },
    );
  world.step([1, orderOf(Array(2 * partSize).fill([rows, 0]), 2n ** 30n)]);
  world.settle(table);

  // Equally frequent hints are ranked by their value, so each call gets the part that the model gave it.
  const fillers = Array.from({ length: partCount }, (_, part) =>
    Array(partSize - calls.filter((call) => call.part === part).length).fill([null, part + 1]),
  );
  const lines = [...calls.map((call, id) => [{ ...call, id }, call.part + 1]), ...fillers.flat()];
  const cuts = cut < calls.length ? [lines.slice(0, cut), lines.slice(cut)] : [lines];
  const orders = cuts.map((some) => orderOf(some, declaredFuel));
  world.step(...orders.map((order) => [1, order] as const));
  return { world, table, orders };
}

function* replay(trace: PartsTrace): Iterable<Comparison> {
  const first = trace[0]!.state;
  let runs = 0;
  const program = programOf(() => runs++);
  const { world, table, orders } = begin(first.world, first.ledger.rows, program);
  const { host } = world;
  const lanes = scriptedLanes(world);
  const { job } = present(lanes[0], 'the lanes of the group').rules;
  const start = new StateCursor(world.tip.map);
  const task = laneTaskOf(start, machineStore(start).task(job).get() as TableTask);
  const lies = lanes.map((lane) => lane.result('value'));
  const truths = lanes.map((lane) => lane.result());
  const votes = new Map<number, ComputedResult>();
  const certified = new Map<number, Uint8Array>();
  const keys = [builtInAddress('null'), ...world.genesis.seats.map(({ publicKey }) => publicKey)];
  const hasEnded = (): boolean => world.record(job)?.ended !== null;

  function certifiedRecords(lane: number): (readonly [number, readonly string[]])[] {
    const parts = partsOfLane(partCount, lanes.length, lane);
    const pieces = piecesOfValue(certified.get(lane)!)!.map((cid) => host.get(cid));
    const records = host.run(recordsOfParts(pieces, Array(parts.length).fill(partSize)))!;
    return parts.map((part, at) => [part, records[at]!]);
  }

  /** Returns whether the seat's claim is that of the serial run. */
  function merge({ seat, own, heard }: Input): boolean {
    const theirs = new Map(heard.flatMap(certifiedRecords));
    host.onParts = ({ parts }, record) => {
      const records = parts.map((part, at) =>
        own.includes(at) ? record(part) : (theirs.get(at) ?? null),
      );
      runs = 0;
      return { records };
    };
    const { value, fuel } = host.run(runTableLane(task, { lane: 0, lanes: lanes.length }));
    host.follow(groupResultCodec.decode(value));
    votes.set(seat, { claim: taskOutcome(value, fuel).claim, value });
    return hex(value) === hex(truths[0]!.value!);
  }

  /** Returns whether the certificate is valid. A voter signs what it has computed, or its lie. */
  function certify({ kind, seat: leader, lane: number, voters, isLie }: Input): boolean {
    const lane = lanes[number]!;
    const { rules, draw } = lane;
    const computedBy = (place: number): ComputedResult | undefined => {
      if (isLie && place === first.world.liars[number]) return lies[number];
      return number > 0 ? truths[number] : votes.get(place);
    };
    const result = (isLie ? lies[number] : computedBy(voters[0]!)) ?? truths[number]!;
    const signers = voters.map((place) => {
      const seat = rules.order[place]!;
      const own = computedBy(place);
      const answer = own && answerFor(rules, draw, seat, own.claim);
      return {
        seat,
        signature: lane.signature(seat, answer ?? { kind: 'abstain', class: 'unavailable' }),
      };
    });
    const signed = lane.certificate({ kind: 'claim', ...result, voters: signers, dissents: [] });
    const isCertified = certificateFault(rules, draw, signed.statement) === null;
    if (isCertified) certified.set(number, result.value!);
    if (kind === 'gossip') return isCertified;
    const nextView = world.tip.header.view + 1;
    let skip = 0;
    while (skip < 1_000 && world.leader(nextView + skip) !== rules.order[leader]) skip++;
    return world.block([{ kind: 'statement', signed }], { stepMs: 100, skip }).length === 0;
  }

  function perform(input: Input): boolean {
    if (input.kind === 'merge') return merge(input);
    if (input.kind === 'gossip' || input.kind === 'order') return certify(input);
    for (let block = 0; input.kind === 'expire' && block < 50 && !hasEnded(); block++)
      world.block([], { stepMs: quickParameters.stepMaxMs });
    return true;
  }

  for (const { state } of trace) {
    const { ledger, last } = state;
    const isValid = perform(last.input);
    const cursor = new StateCursor(world.tip.map);
    const rows = host.rows(world.head(table).root);
    const gains = keys.map(() => 0);
    for (const { lane, seat, tokens } of ledger.payouts)
      gains[seat < 0 ? 0 : 1 + lanes[lane]!.rules.order[seat]!]! += tokens;
    yield {
      input: last.input,
      model: {
        lanes: first.world.lanes,
        isValid: last.isValid,
        runs: last.runs,
        hasEnded: ledger.hasEnded,
        rows: ledger.rows,
        counts: ledger.counts,
        charges: ledger.charges,
        gains,
        surplus: 0n,
      },
      code: {
        lanes: lanes.length,
        isValid,
        runs: last.input.kind === 'merge' ? runs : 0,
        hasEnded: hasEnded(),
        rows: ledger.rows.map((_, row) => rows.get(`r/${row}`)),
        counts: ledger.counts.map((_, id) => rows.get(`c/${id}`) ?? 0),
        charges: orders.flatMap((order) => world.outcome(1, order)?.cost.work ?? []).map(Number),
        gains: keys.map((key) => Number(cursor.tokens(key) - start.tokens(key))),
        surplus: world.surplus(),
      },
    };
  }
}

export function partsMismatch(
  traces: readonly PartsTrace[] = storedTraces('parts'),
): string | null {
  return firstMismatch(traces.map(replay));
}
