/** Random schedules, scans and writes on the table of `agenda.ts`, and a serial model without indexes. */
import { memoryTable } from 'anwansi/table/test';
import fc from 'fast-check';
import { expect } from 'vitest';
import agenda, { type AgendaHolding, type AgendaWrite } from './agenda.ts';

type HoldingId = [string, number];
type HoldingRows = Map<string, { readonly id: HoldingId; readonly value: AgendaHolding }>;
type AgendaList = { prefix?: [string]; index?: string; group?: string; min?: number; max?: number };
type ModelCall = { readonly id: string; readonly name: string; readonly input: unknown };

export const agendaStartMs = Date.UTC(2027, 0, 1);
export const openAgenda = (program: Uint8Array | null = null) =>
  memoryTable(agenda, { program, timeMs: agendaStartMs });
type AgendaTable = Awaited<ReturnType<typeof openAgenda>>;

export const ranOn = async (table: Pick<AgendaTable, '$events'>): Promise<unknown[]> =>
  (await table.$events.ran.read()).events.map(({ value }) => value);

const plain = { noNullPrototype: true };
const bond = fc.constantFrom('a', 'b/"');
const bank = fc.constantFrom('north', '__proto__', '7', 'é/');
const units = fc.integer({ min: -5, max: 5 });
const id = fc.tuple(bond, fc.integer({ min: -2, max: 12 }));
const value = fc.option(fc.record({ bank, units }, plain));
const bounds = fc.record({ min: units, max: units }, { requiredKeys: [] });
export const agendaList: fc.Arbitrary<AgendaList> = fc.oneof(
  bond.map((one): AgendaList => ({ prefix: [one] })),
  fc.constant({ index: 'all' }),
  bounds.map((range) => ({ index: 'byUnits', ...range })),
  fc.tuple(bank, bounds).map(([group, range]) => ({ index: 'byBank', group, ...range })),
);
export const agendaWrites = (own: fc.Arbitrary<HoldingId | null> = id, maxLength = 10) =>
  fc.array(fc.record({ id: fc.oneof(id, own), value }, plain), { maxLength });

const call = fc.oneof(
  fc.record({ name: fc.constant('bump'), input: id }),
  fc.record({ name: fc.constant('tally'), input: agendaList }),
);
const action = fc.oneof(
  fc.record({ put: agendaWrites() }),
  fc.record({
    plan: fc.array(fc.tuple(call, fc.constantFrom(-5, 0, 1, 2, 70_000)), {
      minLength: 1,
      maxLength: 4,
    }),
    isSigned: fc.boolean(),
    end: fc.constantFrom(undefined, undefined, undefined, 'cancel', 'refuse', 'overdraw'),
  }),
  fc.record({ cancel: fc.nat() }),
  fc.record({ waitMs: fc.constantFrom(1, 2, 70_000) }),
  fc.record({ isHeld: fc.boolean() }),
);
export const agendaActions = fc.array(action, { minLength: 10, maxLength: 30 });
type AgendaAction = typeof action extends fc.Arbitrary<infer Action> ? Action : never;

export function writeRows(rows: HoldingRows, writes: readonly AgendaWrite[]): void {
  for (const { id, value } of writes)
    if (value === null) rows.delete(`${id}`);
    else rows.set(`${id}`, { id: id!, value });
}

/** In the order of the list. Two rows compare like their `place`. */
export function listedRows(rows: HoldingRows, { prefix, index, group, min, max }: AgendaList) {
  const isSorted = index === 'byUnits' || index === 'byBank';
  return [...rows.values()]
    .filter(
      ({ id, value }) => (prefix?.[0] ?? id[0]) === id[0] && (group ?? value.bank) === value.bank,
    )
    .filter(({ value: { units } }) => units >= (min ?? units) && units <= (max ?? units))
    .map((row) => ({
      ...row,
      place: `${isSorted ? 5_000 + row.value.units : ''} ${row.id[0]} ${5_000 + row.id[1]}`,
    }))
    .sort((a, b) => (a.place < b.place ? -1 : 1));
}

export function tallyOf(rows: HoldingRows, list: AgendaList) {
  const found = listedRows(rows, list);
  const by = (
    nameOf: (row: (typeof found)[number]) => string,
    total: (some: typeof found) => unknown,
  ) =>
    Object.fromEntries(
      [...Map.groupBy(found, nameOf)].map(([name, some]) => [name, `${total(some)}`]),
    );
  const unitsOf = (some: typeof found) => some.map(({ value }) => value.units);
  return {
    sums: by(
      ({ value }) => value.bank,
      (some) => BigInt(unitsOf(some).reduce((a, b) => a + b)) * 10n ** 20n,
    ),
    least: by(
      () => 'number',
      (some) => Math.min(...some.map(({ id }) => id[1])),
    ),
    most: by(
      ({ id }) => id[0],
      (some) => Math.max(...unitsOf(some)),
    ),
  };
}

export async function fillAgenda(table: AgendaTable, count: number): Promise<HoldingRows> {
  const banks = ['north', '__proto__', '7'];
  const filled = Array.from({ length: count }, (_, at) => ({
    id: [at % 5 === 0 ? 'b/"' : 'a', at] as HoldingId,
    value: { bank: banks[at % 3]!, units: (at % 11) - 5 },
  }));
  if (count > 0) await table.load(filled);
  return new Map(filled.map((row) => [`${row.id}`, row]));
}

class AgendaModel {
  waiting: ModelCall[] = [];
  scans: ModelCall[] = [];
  running: { readonly id: string; readonly tally: unknown } | null = null;
  readonly ran: unknown[] = [];
  readonly failed: string[] = [];
  readonly rows: HoldingRows;

  constructor(rows: HoldingRows) {
    this.rows = rows;
  }

  /** The end of a group starts the first scan. */
  endGroup(): void {
    const [first] = this.scans.sort((a, b) => (a.id < b.id ? -1 : 1));
    if (first)
      this.running ??= { id: first.id, tally: tallyOf(this.rows, first.input as AgendaList) };
  }

  cancel(id: string): boolean {
    const wasWaiting = [...this.waiting, ...this.scans].some((one) => one.id === id);
    this.waiting = this.waiting.filter((one) => one.id !== id);
    this.scans = this.scans.filter((one) => one.id !== id);
    return wasWaiting;
  }

  runDue(timeMs: number, isHeld: boolean): void {
    do {
      if (this.running !== null && !isHeld) {
        if (this.cancel(this.running.id)) this.ran.push({ tally: this.running.tally });
        this.running = null;
      }
      this.waiting.sort((a, b) => (a.id < b.id ? -1 : 1));
      while (Number.parseInt(this.waiting[0]?.id ?? '', 10) <= timeMs)
        this.#run(this.waiting.shift()!);
      this.endGroup();
    } while (this.running !== null && !isHeld);
  }

  #run(due: ModelCall): void {
    const row = this.rows.get(`${due.input}`);
    if (due.name === 'tally') this.scans.push(due);
    else if (row === undefined) this.failed.push(due.id);
    else {
      writeRows(this.rows, [{ id: row.id, value: { ...row.value, units: row.value.units + 1 } }]);
      this.ran.push({ bump: row.id });
    }
  }
}

/** Returns the ids of the calls, which are none if the plan is refused. */
async function sendPlan(
  table: AgendaTable,
  model: AgendaModel,
  { plan, isSigned, end }: Extract<AgendaAction, { plan: unknown }>,
  signer: string,
): Promise<string[]> {
  const { timeMs } = table.$clock;
  const calls = plan.map(([one, laterMs]) => ({ ...one, atMs: timeMs + laterMs }));
  const outcome = await (isSigned
    ? table.signedPlan.attempt({ calls, end }, { signer: table.$signer(signer) })
    : table.plan.attempt({ calls, end }));
  expect(outcome.ok).toBe(end === undefined || end === 'cancel');
  if (!outcome.ok) return [];
  const ids = outcome.reply;
  const times = calls.map(({ atMs }) => Math.max(atMs, timeMs));
  expect(ids.map((one) => Number.parseInt(one, 10))).toEqual(times);
  const inOrder = ids.map((one, at) => ({ one, at })).sort((a, b) => times[a.at]! - times[b.at]!);
  expect(inOrder.map(({ one }) => one)).toEqual(ids.toSorted());
  model.waiting.push(...calls.map((one, at) => ({ ...one, id: ids[at]! })));
  if (end === 'cancel') model.cancel(ids[0]!);
  return ids;
}

/** Returns the number of calls that have run. */
export async function checkAgenda(
  table: AgendaTable,
  rowCount: number,
  actions: readonly AgendaAction[],
): Promise<number> {
  const model = new AgendaModel(await fillAgenda(table, rowCount));
  const ids: string[] = [];
  let release: (() => void) | null = null;
  const ending: AgendaAction[] = [{ isHeld: false }, { waitMs: 70_000 }];
  for (const [at, one] of [...actions, ...ending].entries()) {
    if ('put' in one) {
      await table.put(one.put);
      writeRows(model.rows, one.put);
    } else if ('plan' in one) ids.push(...(await sendPlan(table, model, one, `${at}`)));
    else if ('waitMs' in one) table.$clock.timeMs += one.waitMs;
    else if ('isHeld' in one) {
      release?.();
      release = one.isHeld ? table.$holdScans() : null;
    } else if (ids.length > 0) {
      const id = ids.at(-1 - (one.cancel % Math.min(ids.length, 4)))!;
      expect(await table.unplan(id)).toBe(model.cancel(id));
    }
    model.runDue(table.$clock.timeMs, release !== null);
    expect(await ranOn(table)).toEqual(model.ran);
  }
  expect((await table.$schedule.list()).calls).toEqual([]);
  const { calls: failures } = await table.$schedule.failures();
  expect(failures.map(({ id }) => id)).toEqual(model.failed.toSorted());
  const everything = { index: 'all' };
  expect(await table.tally(everything)).toEqual(tallyOf(model.rows, everything));
  return model.ran.length;
}
