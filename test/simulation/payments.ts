/** A table of transactions in a simulated world: its program, its writers, its seats' merges, and its model. */
import { isDeepStrictEqual } from 'node:util';
import { sameBytes, textOf, utf8 } from '../../protocol/bytes.ts';
import { transactionsIn } from '../../protocol/ledger/block.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { type OrderName, orderStore } from '../../protocol/ledger/tables/order-store.ts';
import { tableStore } from '../../protocol/ledger/tables/store.ts';
import { unpaced } from '../../protocol/pace.ts';
import { dutyKey } from '../../protocol/replica/duty.ts';
import type { Duty } from '../../protocol/replica/effect.ts';
import type { SealedBlock } from '../../protocol/replica/wire.ts';
import { tableAddress } from '../../protocol/table/encoding/change.ts';
import { partsOfLane } from '../../protocol/table/parts/division.ts';
import { piecesOfValue, recordsOfParts } from '../../protocol/table/parts/lane-value.ts';
import type { TransactCall } from '../../protocol/table/transact/message.ts';
import { TrieView } from '../../protocol/table/trie/view.ts';
import { linesOf, type TableHost } from '../support/tables/model.ts';
import { bankId, endOf } from '../support/tables/world.ts';
import { type Actor, type Scene, send } from './mixed-clients.ts';
import { type TaskRunner, taskRunner } from './tasks.ts';

/** With this much fuel for each call, any group that has parts is heavy unless it has many conflicts. */
const callFuel = 2n ** 23n;
const keyCount = 128;

/** Adds the message to its row. The reply depends on the row, so a stale record changes a group's result. */
const paying =
  (surplus: number): TransactCall =>
  (input, _limit, read) => {
    const { key, message } = JSON.parse(textOf(input));
    const answer = read(utf8(JSON.stringify(key)));
    if (answer === null) return { kind: 'failed', class: 'trap' };
    const cents = (JSON.parse(textOf(answer)) ?? 0) + message + surplus;
    const value = utf8(`=${JSON.stringify([key, cents])}\n<${cents}\n`);
    return { kind: 'ok', value, fuel: callFuel };
  };

/** Like `taskRunner`, and every transaction is a payment. */
export function paymentRunner(host: TableHost): TaskRunner {
  const runTask = taskRunner(host);
  host.tries.add(new TrieView('/', null));
  return (duty, lie) => {
    host.transaction = paying(Number(lie === 'value'));
    return runTask(duty, lie);
  };
}

type Payment = readonly [key: string, cents: number];

export class Payments {
  readonly table: Uint8Array;
  /** The orders that were applied, and the lanes of parts whose records a seat has merged. */
  readonly counts = { orders: 0, mergedLanes: 0 };
  readonly #scene: Scene;
  readonly #owner: number;
  /** The orders of final blocks that have not ended, by tag. */
  readonly #open = new Map<bigint, { readonly name: OrderName; readonly lines: Uint8Array }>();
  readonly #rows = new Map<string, number>();
  /** The certified values of lanes of parts, by machine, life and lane. */
  readonly #heard = new Map<string, Uint8Array | null>();
  #height = 0;

  constructor(scene: Scene, owner: number) {
    const { world, tables } = scene;
    const { rules, keys } = world.network;
    this.#scene = scene;
    this.#owner = owner;
    this.table = tableAddress(rules.network, keys(owner).publicKey, 'payments');
    tables.push(this.table);
    world.checker.onNewHeight.push(({ blocks }) => {
      this.#noteOrders(blocks);
      this.#check();
    });
    world.watchers.push(({ seat, life }, effect) => {
      if (effect.kind === 'parts-certified')
        this.#heard.set(`${seat}/${life}/${effect.key}`, effect.value);
    });
  }

  #head() {
    return tableStore(new StateCursor(this.#scene.laws.top.map)).head(this.table).get();
  }

  /** Sends one order after another while `goesOn` holds. The owner first creates the table. */
  *writer(account: number, goesOn: () => boolean): Actor {
    const scene = this.#scene;
    const { below } = scene.pick;
    if (account === this.#owner) {
      const terms = { writers: null, lossExponent: 9, adversary: 'max', separator: '/' } as const;
      const change = { kind: 'create', name: 'payments', program: bankId, ...terms } as const;
      yield* send(scene, account, [{ kind: 'table', change }]);
    }
    while (this.#head() === null) yield;
    while (goesOn()) {
      const tag = scene.serial();
      const payments = Array.from(
        { length: 16 + below(9) },
        (): Payment => [`p/${below(keyCount)}`, 1 + below(99)],
      );
      const change = {
        kind: 'order',
        entry: 'transact',
        table: this.table,
        tag,
        lines: linesOf(payments),
        program: bankId,
        fuel: 2n * callFuel,
        fuelMax: 2n ** 30n,
        rounds: 1,
        expected: null,
        budget: 10n ** 6n,
      } as const;
      yield* send(scene, account, [{ kind: 'table', change }]);
      while (this.#open.has(tag)) yield;
    }
  }

  /** Runs a task on a machine, which uses the records of the awaited lanes whose certificates it has heard. */
  merging<T>(machine: number, duty: Duty, run: () => T): T {
    const { host, world } = this.#scene;
    const { onParts } = host;
    host.onParts = ({ parts }) => {
      const records: (readonly string[] | null)[] = parts.map(() => null);
      for (const lane of duty.awaitedLanes ?? []) {
        const key = dutyKey(duty.drawId, duty.job, lane);
        const value = this.#heard.get(`${machine}/${world.nodes[machine]!.life}/${key}`);
        const pieces = value && piecesOfValue(value)?.map((cid) => host.get(cid));
        if (!pieces) continue;
        const theirs = partsOfLane(parts.length, duty.lanes, lane);
        const sizes = theirs.map((part) => parts[part]!.calls);
        const found = unpaced(recordsOfParts(pieces, sizes));
        for (const [at, part] of theirs.entries()) records[part] = found?.[at] ?? null;
        this.counts.mergedLanes += Number(found !== null);
      }
      return { records };
    };
    const result = run();
    host.onParts = onParts;
    return result;
  }

  #noteOrders(blocks: readonly SealedBlock[]): void {
    const fresh = blocks.filter(({ header }) => header.height > this.#height);
    this.#height = blocks.at(-1)!.header.height;
    for (const { transaction } of fresh.flatMap(({ items }) => transactionsIn(items)))
      for (const action of transaction.actions) {
        if (action.kind !== 'table' || action.change.kind !== 'order') continue;
        const { table, tag, lines } = action.change;
        if (sameBytes(table, this.table))
          this.#open.set(tag, { name: { writer: transaction.account, tag }, lines });
      }
  }

  /** Each order is applied, exactly once, in the block that ends it. */
  #check(): void {
    const { world, laws, host } = this.#scene;
    const head = this.#head();
    if (head === null) return;
    const store = orderStore(new StateCursor(laws.top.map), this.table);
    for (const [tag, { name, lines }] of this.#open) {
      const entry = store.order(name).get();
      if (entry?.kind !== 'ended') continue;
      this.#open.delete(tag);
      this.counts.orders += 1;
      const end = endOf(entry.record);
      if (end !== 'done') world.checker.violate('payments', `an order ended with ${end}`);
      for (const [key, cents] of host.lines<Payment>(host.put(lines)))
        this.#rows.set(key, (this.#rows.get(key) ?? 0) + cents);
    }
    if (!isDeepStrictEqual(host.rows(head.root), this.#rows))
      world.checker.violate('payments', `version ${head.version} has other rows than the model`);
  }
}
