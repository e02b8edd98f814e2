/** Compares each final state of a mixed world with sequential models of its tokens, tables and machines. */

import { type Transaction, transactionId } from '../../protocol/account/transaction.ts';
import { type Hex, hex, sameBytes } from '../../protocol/bytes.ts';
import { transactionsIn } from '../../protocol/ledger/block.ts';
import type { ChainState } from '../../protocol/ledger/chain.ts';
import { machineStore } from '../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { isGroup, type OrderName, orderStore } from '../../protocol/ledger/tables/order-store.ts';
import { type TransitionRecord, tableStore } from '../../protocol/ledger/tables/store.ts';
import { builtInAt } from '../../protocol/machine/capability.ts';
import { tokenChange } from '../support/ledger/tokens.ts';
import { outerCodes, textOf } from '../support/tables/laws.ts';
import {
  type Asked,
  interpret,
  type Rows,
  rootOf,
  type TableHost,
} from '../support/tables/model.ts';
import { endOf, smallPages } from '../support/tables/world.ts';
import type { Finalized } from './checker.ts';
import type { World } from './world.ts';

type TableModel = {
  readonly address: Uint8Array;
  /** The batches that have no record yet, by tag. */
  readonly open: Map<bigint, Asked>;
  rows: Rows;
  root: Uint8Array;
  records: number;
};

/** The values that the chain has delivered to a machine, in chain order. */
type MachineModel = { readonly address: Uint8Array; readonly log: string[] };

const nonceName = ({ account, nonce }: Pick<Transaction, 'account' | 'nonce'>): string =>
  `${hex(account)}/${nonce}`;

export class MixedLaws {
  /** The highest final block of any honest node. */
  top: ChainState;
  /** How each transition ended: `done`, or the code of its failure. */
  readonly ends: string[] = [];
  groupedOrders = 0;
  readonly #orders: OrderName[] = [];
  readonly #ordered = new Map<string, string | null>();
  readonly #tables = new Map<Hex, TableModel>();
  readonly #machines = new Map<Hex, MachineModel>();
  readonly #host: TableHost;
  readonly #violate: World['checker']['violate'];

  constructor(world: World, host: TableHost) {
    // A node can crash while it boots.
    this.top = world.nodes.find(({ state }) => state !== null)!.state!.final;
    this.#host = host;
    this.#violate = world.checker.violate;
    world.checker.onNewHeight.push((effect) => this.#follow(effect));
  }

  /** Tells the model what the batch with a tag contains. */
  expectBatch(address: Uint8Array, tag: bigint, asked: Asked): void {
    const rows: Rows = new Map();
    const table = this.#tables.get(hex(address)) ?? {
      address,
      open: new Map(),
      rows,
      root: rootOf(rows, smallPages),
      records: 0,
    };
    table.open.set(tag, asked);
    this.#tables.set(hex(address), table);
  }

  /** Undefined until a final block has the transaction. Then null, or the code of its failure. */
  outcomeOf(transaction: Pick<Transaction, 'account' | 'nonce'>): string | null | undefined {
    return this.#ordered.get(nonceName(transaction));
  }

  /** The number of batches that have not ended, plus messages that their machine has not applied. */
  unfinished(): number {
    const batches = [...this.#tables.values()].map(({ open }) => open.size);
    const messages = [...this.#machines.values()].map(
      ({ address, log }) => log.length - this.#logOf(address).length,
    );
    return [...batches, ...messages].reduce((sum, count) => sum + count, 0);
  }

  /** The number of messages that machines have applied. */
  applied(): number {
    return [...this.#machines.values()].flatMap(({ address }) => this.#logOf(address)).length;
  }

  #follow({ blocks, chain, charges }: Finalized): void {
    const before = this.top;
    this.top = chain;
    let burned = 0n;
    const fresh = blocks.filter(({ header }) => header.height > before.header.height);
    for (const { transaction } of fresh.flatMap(({ items }) => transactionsIn(items))) {
      const charge = charges?.get(hex(transactionId(transaction)));
      burned += charge?.tokens ?? transaction.price;
      this.#noteOrdered(transaction, charge?.failure ?? null);
    }
    // Jobs have no entry fee here, and the faulty seat has no bond to lose.
    const surplus = tokenChange(before.map, chain.map) + burned;
    if (surplus !== 0n)
      this.#violate('tokens', `${surplus} tokens appeared up to height ${chain.header.height}`);
    for (const table of this.#tables.values()) this.#checkTable(table);
    for (const { address, log } of this.#machines.values()) {
      const found = this.#logOf(address);
      if (found.some((value, place) => value !== log[place]))
        this.#violate('messages', `a machine applied [${found}] and was sent [${log}]`);
    }
  }

  #noteOrdered(transaction: Transaction, failure: string | null): void {
    if (this.#ordered.has(nonceName(transaction)))
      this.#violate('nonces', `two transactions were ordered with nonce ${transaction.nonce}`);
    this.#ordered.set(nonceName(transaction), failure);
    if (failure !== null) return;
    for (const one of transaction.actions)
      if (one.kind === 'table' && one.change.kind === 'order')
        this.#orders.push({ tag: one.change.tag, writer: transaction.account });
    const sends = transaction.actions.flatMap((one) => (one.kind === 'update' ? one.sends : []));
    for (const { to, value } of sends.filter(({ to }) => builtInAt(to.to) === null)) {
      const machine = this.#machines.get(hex(to.to)) ?? { address: to.to, log: [] };
      machine.log.push(JSON.parse(value.text));
      this.#machines.set(hex(to.to), machine);
    }
  }

  #logOf(machine: Uint8Array): readonly string[] {
    const entry = machineStore(new StateCursor(this.top.map)).entry(machine, 'log').get();
    return JSON.parse(entry?.value.text ?? '[]');
  }

  #checkTable(table: TableModel): void {
    const store = tableStore(new StateCursor(this.top.map));
    const head = store.head(table.address).get();
    if (head === null) return;
    for (; table.records < head.transitions; table.records++) {
      const record = store.transition(table.address, table.records).get()!;
      if (isGroup(record)) this.#checkGroup(table, record);
      else this.#checkTransition(table, record);
    }
    if (!sameBytes(head.root, table.root) || head.rows !== table.rows.size)
      this.#violate('rows', `the head at version ${head.version} is not that of the model's rows`);
  }

  #checkGroup(table: TableModel, { number, outcome }: TransitionRecord): void {
    const store = orderStore(new StateCursor(this.top.map), table.address);
    const ended = this.#orders
      .map((name) => store.order(name).get())
      .filter((entry) => entry?.kind === 'ended')
      .filter(({ record }) => record.number === number)
      .sort((a, b) => a.place - b.place);
    this.groupedOrders += ended.length;
    for (const { record } of ended) this.#checkTransition(table, record, false);
    if (outcome.kind === 'done' && !sameBytes(outcome.root, table.root))
      this.#violate('rows', `group ${number} has another result than in the model`);
  }

  /** There is no root between the orders of a group. */
  #checkTransition(table: TableModel, record: TransitionRecord, hasRoot = true): void {
    const end = endOf(record);
    const asked = table.open.get(record.tag);
    this.ends.push(end);
    if (asked === undefined) {
      this.#violate('rows', `batch ${record.tag} ended twice, or nobody sent it`);
      return;
    }
    table.open.delete(record.tag);
    const expected = interpret(table.rows, asked);
    if (record.outcome.kind !== 'done') {
      if (expected !== null && !outerCodes.includes(end))
        this.#violate('rows', `batch ${record.tag} failed with ${end}, but succeeds in the model`);
      return;
    }
    const found = {
      rows: hasRoot ? this.#host.rows(record.outcome.root) : (expected?.rows ?? table.rows),
      refusals: this.#host.lines(record.refusals),
      messages: record.messages,
    };
    if (expected === null || textOf(found) !== textOf(expected))
      this.#violate('rows', `batch ${record.tag} has another result than in the model`);
    table.rows = expected?.rows ?? table.rows;
    table.root = rootOf(table.rows, smallPages);
  }
}
