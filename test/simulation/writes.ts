/** A world with one table and a steady network, in which a test times writes and watches their lanes. */
import { parametersFor } from '../../node/validator/runtime/parameters.ts';
import { assert } from '../../protocol/assert.ts';
import type { LaneMessage } from '../../protocol/job/statement.ts';
import type { EndedJob } from '../../protocol/ledger/jobs/end.ts';
import type { Duty, Effect } from '../../protocol/replica/effect.ts';
import type { LaneOutcome } from '../../protocol/replica/input.ts';
import type { Voting } from '../../protocol/replica/voting/state.ts';
import { type TableChange, tableAddress } from '../../protocol/table/encoding/change.ts';
import { TrieView } from '../../protocol/table/trie/view.ts';
import { signedTransfer } from '../support/ledger/transactions.ts';
import { type BatchLine, linesOf, TableHost } from '../support/tables/model.ts';
import { type StepLine, steppingProgram } from '../support/tables/parts.ts';
import { bankId } from '../support/tables/world.ts';
import { laneMessageOf } from './coalition.ts';
import { type Machine, realMachine } from './machine.ts';
import { type Actor, holder, sceneOf } from './mixed-clients.ts';
import { MixedLaws } from './mixed-laws.ts';
import { chance } from './random.ts';
import { type TaskRunner, taskRunner } from './tasks.ts';
import { weathers } from './weather.ts';
import { type Plan, World } from './world.ts';

export const hopMs = 60;
export const workMs = 10;
/** An execution that takes this long never ends. */
export const stalledMs = 10 ** 7;
const limitMs = 60_000;

const tableTerms = { program: bankId, writers: null, lossExponent: 9, adversary: 'max' } as const;
const writeTerms = { program: bankId, fuel: 10_000n, rounds: 1, expected: null, budget: 10n ** 6n };
export const bulkTerms = { ...writeTerms, each: null, isEdit: false };
/** The first batch makes several pages, so that the second has enough parts for several lanes. */
export const wideBatchSizes = [16, 1_200] as const;

export const deposits = (count: number): BatchLine[] =>
  Array.from({ length: count }, (_, at) => [`k${at % 16}`, { kind: 'deposit', cents: 1 }]);

type Logged<Kind> = Extract<Effect, { kind: Kind }> & {
  readonly seat: number;
  readonly ms: number;
};

export const median = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[values.length >> 1]!;

export class Writes {
  readonly world: World;
  readonly host = new TableHost();
  readonly runTask: TaskRunner = taskRunner(this.host);
  /** A test may replace these at any time. */
  workMs: (duty: Duty) => number = () => workMs;
  outcome: (duty: Duty) => LaneOutcome = (duty) => this.runTask(duty, null);
  isLost: (message: LaneMessage, listener: number) => boolean = () => false;
  /** Each holder stores a new version this much later than the one before it. */
  holderGapMs = 0;
  /** The tasks that have ended at the first node, which takes all writes. */
  readonly ended: EndedJob[] = [];
  /** The milliseconds that each ended order took, by tag. */
  readonly tookMs = new Map<bigint, number>();
  readonly #sentMs = new Map<bigint, number>();
  readonly #log: Logged<Effect['kind']>[] = [];
  readonly #laws: MixedLaws;
  readonly #holders: readonly Actor[];
  readonly #table: Uint8Array;
  #serial = 0n;

  constructor({ seats = 4, machine = realMachine, ...plan }: Partial<Plan> = {}) {
    const step: Machine['step'] = (state, input) => {
      const signed = input.kind === 'heard' && laneMessageOf(input.topic, input.bytes);
      const isLost = signed && this.isLost(signed.statement, state.rules.seat!);
      return machine.step(state, isLost ? { kind: 'tick', now: input.now } : input);
    };
    const world = new World({
      seed: 1,
      seats,
      version: 7,
      weather: { ...weathers.calm, delayMinMs: hopMs, delaySpreadMs: 0 },
      genesis: { epochMs: 3_600_000, leastBond: 1n, parameters: parametersFor(7, seats) },
      machine: { ...machine, step },
      runTask: (duty) => this.outcome(duty),
      workMs: (duty) => this.workMs(duty),
      ...plan,
    });
    this.world = world;
    world.watchers.push(({ seat }, effect) => {
      if (effect.kind !== 'wake') this.#log.push({ ...effect, seat, ms: world.now });
      if (seat !== 0 || effect.kind !== 'finalize') return;
      this.ended.push(...effect.ended);
      for (const event of effect.events!.flat())
        if (event.kind === 'order-ended' && 'tag' in event)
          this.tookMs.set(event.tag, world.now - this.#sentMs.get(event.tag)!);
    });
    this.#laws = new MixedLaws(world, this.host);
    const parts = { world, laws: this.#laws, host: this.host, capacity: Infinity };
    const scene = sceneOf({ ...parts, pick: chance(1, 'writes') });
    this.#table = tableAddress(world.network.rules.network, this.#keys.publicKey, 'bank');
    scene.tables.push(this.#table);
    this.#holders = world.nodes.map((node) => holder(scene, node));
    this.#send({ kind: 'create', name: 'bank', ...tableTerms });
    this.pass(2_000);
  }

  get #keys() {
    return this.world.network.keys(1_000);
  }

  #send(change: TableChange): void {
    const actions = [{ kind: 'table', change } as const];
    const fields = { actions, nonce: ++this.#serial, price: 1n, priceMax: 10_000n };
    this.world.transact(
      0,
      signedTransfer(this.#keys, this.#keys.publicKey, this.#laws.top, fields),
    );
  }

  #expect(lines: readonly BatchLine[]): bigint {
    const tag = ++this.#serial;
    this.#laws.expectBatch(this.#table, tag, { lines, each: null, rounds: 1 });
    return tag;
  }

  /** Sends an order, and returns its tag. */
  order(): bigint {
    const lines = deposits(1);
    const tag = this.#expect(lines);
    this.#sentMs.set(tag, this.world.now);
    this.#send({ kind: 'order', table: this.#table, tag, lines: linesOf(lines), ...writeTerms });
    return tag;
  }

  /** Creates a table of format 2, which the laws do not follow. Returns a function that makes one write to it. */
  transactions(): (lines: readonly StepLine[]) => { readonly ms: number; readonly job: EndedJob } {
    const send = this.transactionSender('steps');
    return (lines) => {
      const tag = send(lines);
      this.until(() => this.tookMs.has(tag));
      this.pass(4 * hopMs);
      return { ms: this.tookMs.get(tag)!, job: this.ended.at(-1)! };
    };
  }

  /** Creates such a table. Returns a function that sends an order to it, and returns the order's tag. */
  transactionSender(name: string): (lines: readonly StepLine[]) => bigint {
    const table = tableAddress(this.world.network.rules.network, this.#keys.publicKey, name);
    this.host.tries.add(new TrieView('/', null));
    this.host.transaction = steppingProgram;
    this.#send({ kind: 'create', name, ...tableTerms, separator: '/' });
    this.pass(2_000);
    return (lines) => {
      const tag = ++this.#serial;
      const large = { entry: 'transact', fuel: 2n ** 24n, fuelMax: 2n ** 30n } as const;
      this.#sentMs.set(tag, this.world.now);
      this.#send({ kind: 'order', table, tag, lines: linesOf(lines), ...writeTerms, ...large });
      return tag;
    };
  }

  /** Starts a bulk transition. */
  bulk(messages: number): void {
    const lines = deposits(messages);
    const tag = this.#expect(lines);
    this.#send({
      kind: 'apply',
      table: this.#table,
      tag,
      batch: this.host.batch(lines),
      ...bulkTerms,
    });
  }

  pass(ms: number): void {
    this.world.run(ms, () => false);
  }

  /** Runs in small steps until a condition holds. */
  until(holds: () => boolean): void {
    for (const startMs = this.world.now; !holds(); this.pass(10)) {
      const passedMs = this.world.now - startMs;
      assert(passedMs < limitMs, 'what a test waits for happens');
      for (const [at, actor] of this.#holders.entries())
        if (passedMs >= at * this.holderGapMs) actor.next();
    }
  }

  /** Runs until all writes have ended and the network is quiet. Returns how they ended. */
  finish(): readonly string[] {
    this.until(() => this.#laws.unfinished() === 0);
    this.pass(4 * hopMs);
    return this.#laws.ends;
  }

  /** Makes writes one after another, and returns what each took. */
  lone(
    count: number,
  ): { readonly ms: number; readonly blocks: number; readonly executions: number }[] {
    return Array.from({ length: count }, () => {
      const before = {
        height: this.#laws.top.header.height,
        executions: this.effects('execute').length,
      };
      const tag = this.order();
      this.finish();
      return {
        ms: this.tookMs.get(tag)!,
        blocks: this.#laws.top.header.height - before.height,
        executions: this.effects('execute').length - before.executions,
      };
    });
  }

  /** Sends an order, and runs until every node follows its lane. Returns the lane as the first node has it. */
  open(): Voting {
    this.order();
    this.until(() => this.world.nodes.every(({ state }) => state?.votings.lanes.size !== 0));
    return [...this.world.nodes[0]!.state!.votings.lanes.values()][0]!;
  }

  /** The effects of one kind that honest seats have had so far. */
  effects<Kind extends Effect['kind']>(kind: Kind): readonly Logged<Kind>[] {
    return this.#log.filter((effect) => effect.kind === kind) as never;
  }
}
