/** A bare ledger with tables, whose seats compute in memory and keep the pages of their buckets. */

import { taskOutcome } from '../../../node/validator/runtime/machines/turns.ts';
import { publicSeat } from '../../../protocol/account/seat.ts';
import type { Action } from '../../../protocol/account/transaction.ts';
import { total } from '../../../protocol/big-integers.ts';
import { hex, sameBytes, utf8 } from '../../../protocol/bytes.ts';
import { codec, tryDecode } from '../../../protocol/codec/codec.ts';
import { tokensShape } from '../../../protocol/codec/common.ts';
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import { growingWaves } from '../../../protocol/lane/phases.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { recordCodec, rulesOfLane } from '../../../protocol/ledger/job-record.ts';
import { emptySize } from '../../../protocol/ledger/legacy/tables.ts';
import { machineStore } from '../../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import {
  type EndedOrder,
  type OrderStore,
  orderEntryCodec,
  orderStore,
} from '../../../protocol/ledger/tables/order-store.ts';
import {
  laneTaskOf,
  runTableLane,
  type TableLaneResult,
} from '../../../protocol/ledger/tables/run-lane.ts';
import {
  type TableHead,
  type TableStore,
  type TransitionRecord,
  tableStore,
} from '../../../protocol/ledger/tables/store.ts';
import { tableHolders } from '../../../protocol/ledger/tables/storing.ts';
import type { TableTask } from '../../../protocol/ledger/tasks/store.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { mapEntries } from '../../../protocol/merkle/map.ts';
import { waveCountMin } from '../../../protocol/params.ts';
import {
  type TableChange,
  type TableChangeOf,
  tableAddress,
} from '../../../protocol/table/encoding/change.ts';
import { formatOf } from '../../../protocol/table/encoding/format.ts';
import { groupResultCodec } from '../../../protocol/table/encoding/orders.ts';
import type { PageLimits } from '../../../protocol/table/encoding/page.ts';
import { gatheredCodec } from '../../../protocol/table/encoding/rounds.ts';
import { tableFailure } from '../../../protocol/table/failure.ts';
import { bucketOf } from '../../../protocol/table/holders.ts';
import { steppedCodec } from '../../../protocol/table/legacy/rounds.ts';
import { TrieView } from '../../../protocol/table/trie/view.ts';
import { signedTransfer } from '../ledger/transactions.ts';
import { fakeKeys, hiddenWorld, LedgerWorld } from '../ledger/world.ts';
import { linesOf, TableHost } from './model.ts';

export const smallPages: PageLimits = { rows: 4, bytes: 200 };
export const bankId = blobCid(utf8('the bank'));
/** After this many empty blocks, `settle` is waiting for a deadline, and takes the longest steps. */
const idleBlockCount = 4;
const accountCount = 3;
const funds = 10n ** 9n;

export type RequestChanges = Partial<Omit<TableChangeOf<'apply'>, 'kind' | 'table'>>;

/** The life of a lane whose seats are silent. A wave has its window, a block to end, and one to be drawn. */
function expiryMs(commitWindowMs: number, stepMs: number): number {
  let totalMs = 0;
  for (let wave = 0; wave < waveCountMin; wave++)
    totalMs += commitWindowMs * 2 ** Math.min(wave, growingWaves) + 2 * stepMs;
  return totalMs;
}

export class TableWorld extends LedgerWorld {
  readonly host = new TableHost();
  /** The pages that each seat stores, by its key. A liar confirms pages without storing them. */
  readonly disks = new Map<string, Set<string>>();
  /** The seats that compute but do not store pages. */
  readonly full = new Set<number>();
  stepMs = 1_000;
  /** Lets every seat replace the honest value of a lane, as in a captured lane. */
  forge: (task: TableTask, value: Uint8Array) => Uint8Array = (_, value) => value;
  readonly #tables = new Map<string, Uint8Array>();
  readonly #results = new Map<string, TableLaneResult>();
  #serial = 1n;
  #burnt = 0n;

  constructor(seats = 4, seed = 1, changes: Partial<Genesis> = {}, keys = fakeKeys(seed)) {
    const accounts = Array.from({ length: accountCount }, (_, at) => ({
      key: keys.account(at).publicKey,
      tokens: funds,
    }));
    const { genesis } = hiddenWorld(seats, seed, { accounts, ...changes });
    super(keys, { ...genesis, seats: genesis.seats.map((_, at) => publicSeat(keys.seat(at))) });
  }

  get store(): TableStore {
    return tableStore(new StateCursor(this.tip.map));
  }

  address(account: number): Uint8Array {
    return this.keys.account(account).publicKey;
  }

  head(table: Uint8Array): TableHead {
    return this.store.head(table).get()!;
  }

  records(table: Uint8Array): readonly TransitionRecord[] {
    const { transition } = this.store;
    return Array.from(
      { length: this.head(table).transitions },
      (_, at) => transition(table, at).get()!,
    );
  }

  signed(keys: SeatKeys, action: Action, isFree = false) {
    const pay = isFree ? { price: 0n } : { price: 1n, priceMax: 10_000n };
    const signed = signedTransfer(keys, keys.publicKey, this.tip, {
      nonce: this.#serial++,
      actions: [action],
      ...pay,
    });
    return { kind: 'transaction', signed } as const;
  }

  /**
   * Builds a block with account actions and all due statements. Returns each action's error code, or
   * null.
   */
  step(
    ...actions: readonly (readonly [account: number, action: Action | TableChange])[]
  ): readonly (string | null)[] {
    const items = actions.map(([account, one]) =>
      this.signed(
        this.keys.account(account),
        'table' in one || 'name' in one ? { kind: 'table', change: one } : one,
      ),
    );
    const said = this.due().map((signed) => ({ kind: 'statement', signed }) as const);
    const left = this.block([...said, ...this.#stored(), ...items], { stepMs: this.stepMs });
    const cursor = new StateCursor(this.tip.map);
    return items.map((one) => {
      const refusal = left.find(({ item }) => item === one)?.code;
      if (refusal !== undefined) return refusal;
      const { account, nonce } = one.signed.transaction;
      const charge = cursor.charge(account, nonce).get();
      this.#burnt += charge?.tokens ?? 1n;
      return charge?.failure ?? null;
    });
  }

  #stored() {
    const rules = this.nextRules();
    return [...this.#tables.values()].flatMap((table) => {
      const stage = this.store.run(table).get()?.stage;
      if (stage?.kind !== 'storing') return [];
      const holders = tableHolders(this.head(table), rules);
      // Liars go first, because they want their confirmations to be enough.
      const seats = [...rules.seats.entries()].sort(
        ([a], [b]) => Number(this.roles.has(b)) - Number(this.roles.has(a)),
      );
      const said = seats.flatMap(([seat, one]) => {
        const role = this.roles.get(seat);
        if (
          role === 'silent' ||
          this.full.has(seat) ||
          stage.stored.some((key) => sameBytes(key, one.publicKey))
        )
          return [];
        return [{ seat, one, role }];
      });
      // One confirmation per block, so that only seats whose confirmation was needed have the pages.
      return said.slice(0, 1).map(({ seat, one, role }) => {
        const disk = this.disks.get(hex(one.publicKey)) ?? new Set();
        const hasPages = role !== 'lie' && formatOf(stage) === 1;
        for (const { prefix, cid } of hasPages ? this.host.pages(stage.root) : [])
          if (holders[bucketOf(table, prefix)]!.includes(seat)) disk.add(hex(cid));
        this.disks.set(hex(one.publicKey), disk);
        return this.signed(
          this.holder(one),
          {
            kind: 'table',
            change: { kind: 'stored', table, root: stage.root, seatSet: rules.seatSet },
          },
          true,
        );
      });
    });
  }

  creation(asked: Partial<TableChangeOf<'create'>> = {}): TableChangeOf<'create'> {
    return {
      kind: 'create',
      name: 'bank',
      program: bankId,
      writers: null,
      lossExponent: 9,
      adversary: 'max',
      ...asked,
    };
  }

  /** Creates a table as account 0. */
  create(asked: Partial<TableChangeOf<'create'>> = {}): Uint8Array {
    const change = this.creation(asked);
    const [refusal] = this.step([0, change]);
    if (refusal !== null) throw new Error(`no table: ${refusal}`);
    const table = tableAddress(this.rules.network, this.address(0), change.name);
    this.#tables.set(hex(table), table);
    if (change.separator !== undefined) this.host.tries.add(new TrieView(change.separator, null));
    return table;
  }

  request(
    table: Uint8Array,
    lines: readonly unknown[],
    options: RequestChanges = {},
  ): TableChangeOf<'apply'> {
    return {
      ...{ kind: 'apply', table, tag: this.#serial++, batch: this.host.batch(lines), each: null },
      program: options.isEdit ? null : bankId,
      ...{
        isEdit: false,
        fuel: 10_000n,
        rounds: 8,
        expected: null,
        budget: 1_000_000n,
        ...options,
      },
    };
  }

  order(
    table: Uint8Array,
    lines: readonly unknown[],
    options: Partial<TableChangeOf<'order'>> = {},
  ): TableChangeOf<'order'> {
    const terms = { fuel: 10_000n, rounds: 8, expected: null, budget: 10_000n };
    return {
      kind: 'order',
      table,
      tag: this.#serial++,
      lines: linesOf(lines),
      program: bankId,
      ...terms,
      ...options,
    };
  }

  conversion(table: Uint8Array, budget = 1_000_000n): TableChangeOf<'convert'> {
    return { kind: 'convert', table, tag: this.#serial++, budget };
  }

  orders(table: Uint8Array): OrderStore {
    return orderStore(new StateCursor(this.tip.map), table);
  }

  /** Null while the order waits. */
  outcome(account: number, { table, tag }: TableChangeOf<'order'>): EndedOrder | null {
    const entry = this.orders(table)
      .order({ writer: this.address(account), tag })
      .get();
    return entry?.kind === 'ended' ? entry : null;
  }

  /**
   * Builds blocks until the table reaches a stage, or by default until it has no running transition.
   * Throws if that takes longer than `expiries` of its jobs would take to expire.
   */
  settle(table: Uint8Array, stage: 'storing' | null = null, expiries = 1): void {
    const { stepMs } = this;
    const { stepMaxMs, commitWindowMs } = this.genesis.parameters;
    const beganMs = this.tip.header.timeMs;
    let windowMs = commitWindowMs;
    let idleBlocks = 0;
    while ((this.store.run(table).get()?.stage.kind ?? null) !== stage) {
      windowMs = Math.max(windowMs, ...this.#commitWindowsMs());
      if (this.tip.header.timeMs - beganMs > expiries * expiryMs(windowMs, stepMaxMs))
        throw new Error('a transition does not end');
      this.stepMs = idleBlocks < idleBlockCount ? stepMs : stepMaxMs;
      this.step();
      idleBlocks = this.bodies.at(-1)!.length === 0 ? idleBlocks + 1 : 0;
    }
    this.stepMs = stepMs;
  }

  #commitWindowsMs(): number[] {
    const cursor = new StateCursor(this.tip.map);
    return cursor.open().flatMap((id) => {
      const record = cursor.job(id)!;
      return record.plan ? rulesOfLane(id, record, this.genesis.parameters, 0).commitWindowMs : [];
    });
  }

  /** Applies a batch as account 0. Returns `done`, or the code of its refusal or failure. */
  apply(table: Uint8Array, lines: readonly unknown[], options: RequestChanges = {}): string {
    const [refusal] = this.step([0, this.request(table, lines, options)]);
    this.settle(table);
    return refusal ?? endOf(this.records(table).at(-1)!);
  }

  /** All tokens, including burned ones, minus those of the genesis. */
  surplus(): bigint {
    const cursor = new StateCursor(this.tip.map);
    const { head, run, queue } = this.store;
    const entries = [...mapEntries(this.tip.map)];
    const values = (front: string) => {
      const prefix = utf8(front);
      return entries
        .filter(({ key }) => prefix.every((byte, at) => key[at] === byte))
        .map(({ value }) => value);
    };
    return total([
      ...values('account/').map(codec('tokens', 16, tokensShape).decode),
      ...values('order/')
        .map(orderEntryCodec.decode)
        .map((entry) => (entry.kind === 'waiting' ? entry.order.budget : 0n)),
      ...values('job/').map((bytes) => recordCodec.decode(bytes).escrow),
      ...[...this.#tables.values()].flatMap((table) => [
        head(table).get()!.deposit,
        ...[run(table).get() ?? [], queue(table).get() ?? []].flat().map(({ budget }) => budget),
      ]),
      ...cursor.members().map(({ bond }) => bond),
      ...cursor.changes().map((one) => (one.kind === 'join' ? one.member.bond : 0n)),
      ...cursor.bonds().map(({ tokens }) => tokens),
      this.#burnt - BigInt(accountCount) * funds,
    ]);
  }

  override claimOf(...all: Parameters<LedgerWorld['execute']>): ReturnType<LedgerWorld['claimOf']> {
    const [id, record, lane, , drawId, lie] = all;
    if (this.jobs.has(hex(id))) return super.claimOf(...all);
    const task = machineStore(new StateCursor(this.tip.map)).task(id).get() as TableTask;
    const name = `${hex(id)}/${lane}`;
    const honest = this.#results.get(name) ?? this.#compute(task, lane, record.plan!.lanes);
    this.#results.set(name, honest);
    const value = lie === 'value' ? lies[task.kind] : this.forge(task, honest.value);
    this.host.put(value);
    const fuel = lie === 'fuel' ? honest.fuel ^ 1n : honest.fuel;
    return { ...taskOutcome(value, fuel), saltKey: drawId, value };
  }

  /** In format 2, the host gets each new version only from its patch. */
  #compute(task: TableTask, lane: number, lanes: number): TableLaneResult {
    const whole = laneTaskOf(new StateCursor(this.tip.map), task);
    const result = this.host.run(runTableLane(whole, { lane, lanes }, smallPages));
    const made =
      tryDecode(groupResultCodec, result.value) ?? tryDecode(gatheredCodec, result.value);
    if (made !== null && 'patch' in made) this.host.follow(made);
    return result;
  }
}

const nothing = { parts: [], messages: 0, partBytes: 0, refusals: null, refused: 0 };
const lies = {
  group: groupResultCodec.encode({
    ...emptySize,
    profile: null,
    schedule: null,
    log: { cid: bankId, bytes: 1 },
    results: [
      {
        entry: 'step',
        failure: null,
        fuel: 2n ** 40n,
        growth: 0,
        round: 1,
        messages: 1,
        refusals: null,
        refused: 0,
      },
    ],
  }),
  scan: utf8('{"sum":{"made up":"1"}}'),
  gather: gatheredCodec.encode({ kind: 'done', ...emptySize, ...nothing }),
  step: steppedCodec.encode([{ kind: 'failed', part: 0, failure: tableFailure('MADE_UP') }]),
};

export function endOf({ outcome }: TransitionRecord): string {
  return outcome.kind === 'done' ? 'done' : outcome.failure.code;
}
