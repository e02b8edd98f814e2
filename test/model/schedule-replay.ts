/** Replays traces of spec/model/schedule.qnt as blocks of a real ledger, and compares the states after every step. */
import assert from 'node:assert';
import { sameBytes, utf8 } from '../../protocol/bytes.ts';
import { assembleAbstention } from '../../protocol/lane/certified/assemble.ts';
import type { BlockItem } from '../../protocol/ledger/block.ts';
import { devParameters } from '../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { queuedOrders } from '../../protocol/ledger/tables/order-queue.ts';
import { isGroup } from '../../protocol/ledger/tables/order-store.ts';
import {
  firstWakeMs,
  schedulePlace,
  wakeTickMs,
} from '../../protocol/ledger/tables/schedule-store.ts';
import { blobCid } from '../../protocol/merkle/blob.ts';
import type { TableChange } from '../../protocol/table/encoding/change.ts';
import { isDueOrder } from '../../protocol/table/encoding/schedule.ts';
import { scriptedLanes } from '../support/ledger/certified-seats.ts';
import { startMs } from '../support/ledger/world.ts';
import { TableHost } from '../support/tables/model.ts';
import { TableWorld } from '../support/tables/world.ts';
import { type Comparison, firstMismatch } from './compare-states.ts';
import type { Trace } from './quint.ts';
import {
  type Call,
  failingDueOrder,
  modelProgram,
  resultText,
  rowOf,
  startRows,
  type Write,
} from './schedule-program.ts';
import { storedTraces } from './stored-traces.ts';

type Scan = { version: number; hasEnded: boolean; value: { sum: number; failed: number } };
type Order = { write: Write; isAlone: boolean };
type Table = {
  now: number;
  isDeleted: boolean;
  balance: number;
  rows: {
    data: number[];
    calls: Call[];
    requests: { id: number }[];
    log: { kind: string; id: number; time: number; scan: Scan }[];
  };
  versions: unknown[];
  entry: Record<
    'due' | 'slices' | 'failedScans' | 'failedOrders' | 'pausedUntil' | 'tick',
    number
  > &
    Record<'isStored' | 'hasOrder', boolean> & { scan: Scan };
  wakes: number[];
  orders: Order[];
  running: { stage: string };
  jobs: { scan: Scan; lanes: number[] }[];
};
type Input = { kind: string; write: Write; version: number; number: number; isShort: boolean };
export type ScheduleTrace = Trace<{ table: Table; input: Input }>;

// The model's NONE and NO_FAILURE.
const none = -1;
const noFailure = 9;

const programOf = (number: number) => (number === none ? null : blobCid(utf8(`${number}`)));
/** The model counts from the genesis, and keeps the time 0. */
const modelTime = (timeMs: number | null): number =>
  timeMs === null ? none : timeMs && timeMs - startMs;
const modelTick = (timeMs: number | null): number =>
  timeMs === null ? none : modelTime(timeMs) / wakeTickMs;

/** Six seats give a scan up to three lanes. No job reaches its deadline. */
class ReplayWorld extends TableWorld {
  readonly table: Uint8Array;
  readonly #firstVersion: number;

  constructor({ rows, balance }: Table) {
    const parameters = { ...devParameters, stepMinMs: 1, commitWindowMs: 600_000 };
    super(6, 1, { version: 8, parameters });
    this.stepMs = 1;
    this.host.transaction = modelProgram(false);
    this.table = this.create({ separator: '/', program: programOf(1) });
    assert.equal(this.apply(this.table, startRows(rows.data), { isEdit: true }), 'done');
    if (balance > 0) this.block([this.#transfer(balance)], { stepMs: 1 });
    this.#firstVersion = this.head(this.table).version;
  }

  get #cursor(): StateCursor {
    return new StateCursor(this.tip.map);
  }

  get #run() {
    return this.store.run(this.table).get();
  }

  perform(input: Input, now: number): void {
    const { kind, isShort } = input;
    this.host.transaction = modelProgram(isShort);
    const run = TableHost.prototype.run.bind(this.host);
    this.host.run = (work) => run(kind === 'failDueOrder' ? failingDueOrder(work) : work);
    this.forge = (_, value) => (kind === 'damageGroup' ? Uint8Array.of(0) : value);
    const items = this.#itemsOf(input);
    this.block(items, { stepMs: startMs + now - this.tip.header.timeMs });
  }

  #itemsOf({ kind, write, version, number }: Input): BlockItem[] {
    const { table } = this;
    const by = (account: number, change: TableChange) => [
      this.signed(this.keys.account(account), { kind: 'table', change }),
    ];
    const { program } = this.head(table);
    switch (kind) {
      case 'wait':
        return [];
      case 'order': {
        const terms = { entry: 'transact', fuel: 2n ** 24n, fuelMax: 2n ** 33n } as const;
        const lines = [['write', { row: rowOf(write) }]];
        return by(1, this.order(table, lines, { ...terms, program: program! }));
      }
      case 'edit':
        return by(0, this.request(table, [rowOf(write)], { isEdit: true }));
      case 'cancelEdit':
        return by(0, { kind: 'cancel', table, writer: this.address(0), tag: this.#run!.tag });
      case 'endEdit':
        return this.#confirmations();
      case 'transfer':
        return [this.#transfer(number)];
      case 'configure':
        return by(0, { kind, table, program: programOf(number), writers: null });
      case 'delete':
        return by(0, { kind, table });
      case 'certify':
      case 'failScan':
        return [this.#certificate(this.#scanJobs().get(version)!, number, kind === 'failScan')];
      default:
        return [this.#certificate(this.#job!, 0, kind === 'failGroup')];
    }
  }

  #transfer(tokens: number): BlockItem {
    const action = { kind: 'transfer', to: this.table, tokens: BigInt(tokens) } as const;
    return this.signed(this.keys.account(2), action);
  }

  get #job(): Uint8Array | null {
    const stage = this.#run?.stage;
    return stage?.kind === 'computing' ? stage.job : null;
  }

  #openLanes(job: Uint8Array) {
    return scriptedLanes(this).filter(({ rules }) => sameBytes(rules.job, job));
  }

  /** Seats that abstain call the program inadmissible, which does not split a group (Z168). */
  #certificate(job: Uint8Array, number: number, abstains: boolean): BlockItem {
    const lane = this.#openLanes(job).find(({ rules }) => rules.lane === number)!;
    if (!abstains) return { kind: 'statement', signed: lane.due()! };
    const answer = { kind: 'abstain', class: 'inadmissible' } as const;
    const votes = lane.rules.order.map(
      (seat) => [seat, { answer, signature: lane.signature(seat, answer) }] as const,
    );
    const result = assembleAbstention(lane.rules, new Map(votes))!;
    return { kind: 'statement', signed: lane.certificate(result) };
  }

  /** The jobs of an edit end in blocks of one millisecond, which pass no tick. */
  #confirmations(): BlockItem[] {
    for (let blocks = 0; this.#job !== null; blocks++) {
      assert(blocks < 10, 'the jobs of an edit end');
      const due = this.#openLanes(this.#job).map(
        (lane) => ({ kind: 'statement', signed: lane.due()! }) as const,
      );
      this.block(due, { stepMs: 1 });
    }
    const { seats, seatSet } = this.nextRules();
    const { root } = this.#run!.stage;
    const change = { kind: 'stored', table: this.table, root, seatSet } as const;
    return seats.map((seat) => this.signed(this.holder(seat), { kind: 'table', change }, true));
  }

  /** The jobs of all scans so far, by the model's number of their version. */
  #scanJobs(): Map<number, Uint8Array> {
    const events = this.events.flat().filter((event) => event.kind === 'scan-job');
    return new Map(events.map(({ version, job }) => [version - this.#firstVersion, job]));
  }

  #rowsView() {
    const { root, version } = this.head(this.table);
    const rows: ReadonlyMap<string, unknown> = this.host.rows(root);
    const idsOf = (prefix: string) =>
      [...rows]
        .filter(([key]) => key.startsWith(prefix))
        .map(([, row]) => (row as { message: { id: number } }).message.id);
    return {
      version: version - this.#firstVersion,
      data: [0, 1, 2].map((place) => Number(rows.get(`d${place}/0`))),
      calls: new Set(idsOf('_schedule/')),
      requests: new Set(idsOf('_scans/')),
      log: `${rows.get('log')}`.trimEnd(),
    };
  }

  view() {
    const cursor = this.#cursor;
    const entry = schedulePlace(cursor, this.table).get();
    const run = this.#run;
    const groupStage = this.#job && this.record(this.#job) ? 'group' : 'task';
    const jobs = [...this.#scanJobs()].map(
      ([version, job]) =>
        [version, new Set(this.#openLanes(job).map(({ rules }) => rules.lane))] as const,
    );
    return {
      rows: this.head(this.table).isDeleted ? null : this.#rowsView(),
      stage: run === null ? 'idle' : isGroup(run) ? groupStage : 'edit',
      orders: queuedOrders(this.orders(this.table)).map((order) => ({
        isDue: isDueOrder(order),
        isAlone: order.half !== undefined,
      })),
      jobs: new Map(jobs.filter(([, lanes]) => lanes.size > 0)),
      entry: entry && {
        due: modelTime(entry.dueMs),
        slices: entry.slices ?? none,
        scan: entry.scan && {
          version: entry.scan.version - this.#firstVersion,
          result: entry.scan.result && resultText(JSON.parse(entry.scan.result)),
        },
        failedScans: entry.failedScans,
        failedOrders: entry.failedOrders,
        hasOrder: entry.tag !== null,
        pausedUntil: modelTime(entry.pausedUntilMs),
        tick: modelTick(entry.tick && entry.tick * wakeTickMs),
      },
      firstWake: modelTick(firstWakeMs(cursor)),
      balance: Number(cursor.tokens(this.table)),
    };
  }

  /** The version that the program sees for one of the model. */
  versionOf({ version }: Scan): number {
    return this.#firstVersion + version;
  }
}

function valueText({ value: { sum, failed } }: Scan): string {
  if (failed === none) return 'unavailable';
  return failed === noFailure ? `${sum}` : `lane ${failed}`;
}

function modelView(table: Table, world: ReplayWorld): ReturnType<ReplayWorld['view']> {
  const { data, calls, requests, log } = table.rows;
  const { isStored, scan, ...entry } = table.entry;
  const lines = log.map(({ kind, id, time, scan }) => {
    const result = kind === 'finish' ? ` of ${world.versionOf(scan)}: ${valueText(scan)}` : '';
    return kind === 'cancel' ? '' : `${id} at ${time}${result};`;
  });
  const rows = {
    version: table.versions.length - 1,
    data,
    calls: new Set(calls.map(({ id }) => id)),
    requests: new Set(requests.map(({ id }) => id)),
    log: lines.join(''),
  };
  const current = { version: scan.version, result: scan.hasEnded ? valueText(scan) : null };
  return {
    rows: table.isDeleted ? null : rows,
    stage: table.running.stage,
    orders: table.orders.map(({ write, isAlone }) => ({ isDue: write.kind === 'none', isAlone })),
    jobs: new Map(table.jobs.map((job) => [job.scan.version, new Set(job.lanes)])),
    entry: isStored ? { ...entry, scan: scan.version === none ? null : current } : null,
    firstWake: table.wakes[0] ?? none,
    balance: table.balance,
  };
}

function* replay(trace: ScheduleTrace): Iterable<Comparison> {
  const world = new ReplayWorld(trace[0]!.state.table);
  for (const { state } of trace) {
    const { input, table } = state;
    world.perform(input, table.now);
    yield { input, model: modelView(table, world), code: world.view() };
  }
}

export function scheduleMismatch(traces = storedTraces<ScheduleTrace>('schedule')): string | null {
  return firstMismatch(traces.map(replay));
}
