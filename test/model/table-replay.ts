/** Replays traces of spec/model/table.qnt as blocks of a real ledger, and compares the states after every step. */
import assert from 'node:assert';
import { offerSeat } from '../../protocol/account/seat.ts';
import { sameBytes } from '../../protocol/bytes.ts';
import type { SignedStatement } from '../../protocol/job/statement.ts';
import { devParameters } from '../../protocol/ledger/genesis.ts';
import { machineStore } from '../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { queuedOrders } from '../../protocol/ledger/tables/order-queue.ts';
import { isGroup } from '../../protocol/ledger/tables/order-store.ts';
import { sweepPlace } from '../../protocol/ledger/tables/outcome-sweep.ts';
import { settingsId } from '../../protocol/ledger/tables/owners.ts';
import { epochMsMin } from '../../protocol/params.ts';
import type { TableChange } from '../../protocol/table/encoding/change.ts';
import { formatOf } from '../../protocol/table/encoding/format.ts';
import { fakeKeys } from '../support/ledger/world.ts';
import { bankId, endOf, TableWorld } from '../support/tables/world.ts';
import { type Comparison, firstMismatch } from './compare-states.ts';
import type { Trace } from './quint.ts';
import { storedTraces } from './stored-traces.ts';

const messages = {
  deposit: { kind: 'deposit', cents: 20 },
  pay: { cents: 10, to: 'b' },
  bounce: { cents: 13, to: 'b' },
  // The seats abstain instead of running it.
  unrunnable: { kind: 'touch' },
  convert: null,
};
/** An outcome is kept for more than one period, and less than two. */
const periodMs = 16 * 86_400_000;
/** The class in which the seats of a job abstain. Only `killed` splits a group (Z168). */
const abstentions = { endJob: null, failJob: 'inadmissible', unrunnable: 'killed' } as const;

type Request = {
  writer: number;
  tag: number;
  message: keyof typeof messages;
  rounds: number;
  expected: number;
};
type Outcome = { request: Request; code: string };
type Change = {
  kind: 'order' | 'apply' | 'convert' | 'cancel' | 'open' | 'restrict' | 'delete' | 'create';
  request: Request;
  replaces: { isPublic: boolean; creation: number }[];
};
type Input = {
  kind:
    | 'init'
    | 'changes'
    | keyof typeof abstentions
    | 'jump'
    | 'replaceSeat'
    | 'timeout'
    | 'current'
    | 'otherRoot'
    | 'otherSeats';
  changes: Change[];
  seat: number;
};
type Table = {
  version: number;
  rows: { a: number; b: number };
  isDeleted: boolean;
  isPublic: boolean;
  batches: Request[];
  orders: Request[];
  running: {
    stage: string;
    isOrdered: boolean;
    isCanceled: boolean;
    members: Outcome[];
    round: number;
    confirmed: number[];
  };
  records: { tag: number; version: number; code: string }[];
  outcomes: Outcome[];
  answers: string[];
  format: number;
  halves: number[][];
  period: number;
  sent: Request[];
  entries: { request: Request }[];
  removed: number[];
};
export type TableTrace = Trace<{ table: Table; input: Input }>;

const short = (code: string): string => code.replace('TABLE_', '');
const tags = (requests: readonly { tag: number | bigint }[]) =>
  requests.map(({ tag }) => Number(tag));
/** The model and the code number halves differently, so each half is named by its first place in the queue. */
const placesOfHalves = (halves: readonly number[]): number[] =>
  halves.map((half) => (half < 0 ? half : halves.indexOf(half)));

/** Blocks take a millisecond, so epochs end and deadlines pass only when the trace says so. */
class ReplayWorld extends TableWorld {
  readonly table: Uint8Array;
  /** Every order that was submitted. */
  readonly #orders: Request[] = [];
  /** The heights at which the table was created. */
  readonly #creations = new Set<number>();
  #nextSeat = 4;

  constructor() {
    const keys = fakeKeys(1);
    const funded = [keys.account(0), keys.account(1), keys.account(2), keys.seat(3)];
    super(4, 1, {
      accounts: funded.map(({ publicKey }) => ({ key: publicKey, tokens: 10n ** 12n })),
      version: 6,
      epochMs: epochMsMin,
      parameters: { ...devParameters, stepMinMs: 1, stepMaxMs: 600_000, commitWindowMs: 600_000 },
    });
    this.stepMs = 1;
    this.table = this.create();
  }

  get #cursor(): StateCursor {
    return new StateCursor(this.tip.map);
  }

  get #stage() {
    return this.store.run(this.table).get()?.stage;
  }

  /** Returns the rejection of each table change, or the empty string. */
  perform({ kind, changes, seat }: Input, period: number): string[] {
    this.#creations.add(this.head(this.table).createdHeight);
    if (kind === 'changes') return this.#submit(changes.map((change) => this.#transaction(change)));
    if (kind === 'endJob' || kind === 'failJob' || kind === 'unrunnable')
      this.#endJob(abstentions[kind]);
    else if (kind === 'jump') this.#jump(period - this.#periodOf(this.tip.header.timeMs));
    else if (kind === 'replaceSeat') this.#replaceSeat(seat);
    else if (kind === 'timeout') this.#endEpoch(121_000);
    else if (kind !== 'init') return this.#confirm(seat, kind);
    return [];
  }

  #transaction({ kind, request, replaces: [named] }: Change) {
    const { table } = this;
    const { writer, rounds, expected, message } = request;
    const tag = BigInt(request.tag);
    const terms = { tag, rounds, expected: expected < 0 ? null : expected };
    const lines = [['a', messages[message]]];
    const by = (account: number, change: TableChange) =>
      this.signed(this.keys.account(account), { kind: 'table', change });
    switch (kind) {
      case 'order':
        this.#orders.push(request);
        return by(writer, this.order(table, lines, terms));
      case 'apply':
        return by(writer, this.request(table, lines, terms));
      case 'convert':
        return by(writer, { ...this.conversion(table), tag });
      case 'cancel':
        return by(writer, { kind, table, writer: this.address(writer), tag });
      case 'create':
        return by(0, this.creation());
      case 'delete':
        return by(0, { kind, table });
      case 'open':
      case 'restrict':
        return by(0, {
          kind: 'configure',
          table,
          program: bankId,
          writers: kind === 'open' ? null : [],
          ...(named && { replaces: this.#settingsId(named) }),
        });
    }
  }

  #settingsId({ isPublic, creation }: Change['replaces'][number]): Uint8Array {
    return settingsId(this.table, {
      ...this.head(this.table),
      writers: isPublic ? null : [],
      createdHeight: [...this.#creations][creation]!,
    });
  }

  #periodOf(timeMs: number): number {
    return Math.floor((timeMs - this.genesis.timeMs) / periodMs);
  }

  /** The jump can come in the middle of a pass of the sweep, so a whole pass follows that one. */
  #jump(periods: number): void {
    this.block([], { stepMs: periods * periodMs });
    for (let blocks = 0, passes = 0; passes < 2; blocks++) {
      assert(blocks < 100, 'the sweep ends its passes');
      this.#submit([]);
      if (sweepPlace(this.#cursor).get() === null) passes++;
    }
  }

  /** The block also finishes the jobs of transitions that have ended, which must have no effect (Z35). */
  #submit(
    items: ReturnType<TableWorld['signed']>[],
    statements: readonly SignedStatement[] = [],
  ): string[] {
    const stage = this.#stage;
    const isStale = (job: Uint8Array) => stage?.kind !== 'computing' || !sameBytes(job, stage.job);
    const stale = this.#cursor.open().some(isStale)
      ? this.due().filter(({ statement }) => isStale(statement.job))
      : [];
    const stated = [...stale, ...statements].map(
      (signed) => ({ kind: 'statement', signed }) as const,
    );
    const left = this.block([...stated, ...items], { stepMs: 1 });
    return items.map((one) => {
      const { account, nonce } = one.signed.transaction;
      const refusal = left.find(({ item }) => item === one)?.code;
      return short(refusal ?? this.#cursor.charge(account, nonce).get()?.failure ?? '');
    });
  }

  #endJob(reason: 'inadmissible' | 'killed' | null): void {
    const stage = this.#stage;
    assert(stage?.kind === 'computing');
    const answer = (honest: SignedStatement): SignedStatement => {
      if (reason === null) return honest;
      const { seat, job, lane, wave, drawId } = honest.statement;
      return this.sign({ kind: 'abstain', seat, job, lane, wave, drawId, class: reason });
    };
    // The job may need a block for its draw, and `killed` ends it only once all seats were drawn (H20).
    for (let blocks = 0; this.record(stage.job)!.ended === null; blocks++) {
      assert(blocks < 10, 'the job ends');
      const due = this.due().filter(({ statement }) => sameBytes(statement.job, stage.job));
      this.#submit([], due.map(answer));
    }
  }

  #confirm(seat: number, kind: Input['kind']): string[] {
    const { table } = this;
    const { seats, seatSet } = this.nextRules();
    const change = {
      kind: 'stored',
      table,
      root: kind === 'otherRoot' ? bankId : this.#stage!.root,
      seatSet: kind === 'otherSeats' ? table : seatSet,
    } as const;
    return this.#submit([this.signed(this.holder(seats[seat]!), { kind: 'table', change }, true)]);
  }

  /** New keys take effect after two epochs (G10). */
  #replaceSeat(seat: number): void {
    const owner = this.keys.seat(seat);
    const next = this.keys.seat(this.#nextSeat++);
    const key = () => this.nextRules().seats[seat]!.publicKey;
    const offer = offerSeat(next, owner.publicKey, this.rules.network);
    this.#submit([this.signed(owner, { kind: 'rekey', key: key(), ...offer })]);
    this.#endEpoch(epochMsMin);
    this.#endEpoch(epochMsMin);
    assert(sameBytes(key(), next.publicKey), 'the seat has its new keys');
  }

  /** A closing block orders no task, so the two blocks together act like one block of the model. */
  #endEpoch(stepMs: number): void {
    this.block([], { stepMs });
    this.#submit([]);
  }

  view(): ReturnType<typeof modelView> {
    const { table } = this;
    const { version, root, isDeleted, writers } = this.head(table);
    const rows = this.host.rows(root);
    const orders = this.orders(table);
    const group = orders.group().get();
    const run = this.store.run(table).get();
    const stage = run?.stage;
    const job = stage?.kind === 'computing' ? stage.job : null;
    const records = this.records(table).map((record) => ({
      tag: Number(record.tag),
      version: record.version,
      code: short(endOf(record)),
    }));
    const outcomes = new Map(records.flatMap(({ tag, code }) => (tag === 0 ? [] : [[tag, code]])));
    for (const { writer, tag } of this.#orders) {
      const entry = orders.order({ writer: this.address(writer), tag: BigInt(tag) }).get();
      if (entry?.kind === 'ended') outcomes.set(tag, short(endOf(entry.record)));
      else outcomes.delete(tag);
    }
    return {
      head: { version, isDeleted, isPublic: writers === null, format: formatOf(this.head(table)) },
      rows: { a: rows.get('a')?.cents ?? 0, b: rows.get('b')?.cents ?? 0 },
      batches: tags(this.store.queue(table).get() ?? []),
      orders: tags(queuedOrders(orders)),
      halves: placesOfHalves(queuedOrders(orders).map(({ half = -1 }) => half)),
      removed: [0, 1, 2].map((writer) => {
        const removedMs = orders.kept(this.address(writer)).get()?.removedMs ?? 0;
        return removedMs === 0 ? -1 : this.#periodOf(removedMs);
      }),
      running: {
        stage: job ? machineStore(this.#cursor).task(job).get()!.kind : (stage?.kind ?? 'idle'),
        isOrdered: job !== null && this.record(job) !== null,
        isCanceled: group?.isCanceled ?? false,
        members: tags(run && !isGroup(run) ? [run] : (group?.orders ?? [])),
        round: run?.round ?? 0,
        confirmations: stage?.kind === 'storing' ? stage.stored.length : 0,
      },
      records,
      outcomes,
    };
  }
}

function modelView(table: Table) {
  const { version, isDeleted, isPublic, format } = table;
  const kept = tags(table.entries.map(({ request }) => request));
  const swept = tags(table.sent).filter((tag) => !kept.includes(tag));
  const outcomes = table.outcomes.filter(({ request }) => !swept.includes(request.tag));
  const { stage, isOrdered, isCanceled, members, round, confirmed } = table.running;
  return {
    head: { version, isDeleted, isPublic, format },
    rows: table.rows,
    batches: tags(table.batches),
    orders: tags(table.orders),
    halves: placesOfHalves(
      table.orders.map(({ tag }) => table.halves.findLastIndex((half) => half.includes(tag))),
    ),
    removed: table.removed,
    running: {
      stage,
      isOrdered,
      isCanceled,
      members: members.map(({ request }) => request.tag),
      round,
      confirmations: confirmed.length,
    },
    records: table.records,
    outcomes: new Map(outcomes.map(({ request, code }) => [request.tag, code])),
  };
}

function* replay(trace: TableTrace): Iterable<Comparison> {
  const world = new ReplayWorld();
  for (const { state } of trace) {
    const { input, table } = state;
    const answers = world.perform(input, table.period);
    yield {
      input,
      model: { answers: table.answers, ...modelView(table) },
      code: { answers, ...world.view() },
    };
  }
}

export function tableMismatch(traces = storedTraces<TableTrace>('table')): string | null {
  return firstMismatch(traces.map(replay));
}
