/** One run of a scenario: its setup, its events in time order, and its invariants. */
import { publicAddress } from '../../program/machine.ts';
import type { MachineCall } from './call.ts';
import { chance } from './chance.ts';
import { demand, demandWhole, SimulationError } from './error.ts';
import { HostProcess, type SimulatedHost } from './host.ts';
import { SimulatedLedger } from './ledger.ts';
import { SimulatedLinks } from './network.ts';
import type { SimulatedJobProgram, SimulatedProgram } from './program.ts';
import { type FaultRates, type GivenTrace, Schedule, type TraceStep, tickMs } from './schedule.ts';

/** The setup of a simulation, and the faults to inject. */
export type Scenario = {
  /** Called again for each run. All of the scenario's state must be created in it. */
  readonly setup: (world: SimulatedWorld) => void;
  readonly faults?: Partial<FaultRates>;
  /** The time with actions and faults, and the quiet time after it. Each is 10 s by default. */
  readonly durationMs?: number;
  readonly settleMs?: number;
  /** A snapshot that the machines and the time continue from. */
  readonly from?: string;
};

/** A machine in a simulation. */
export type SimulatedMachine = {
  /** Sends a message before the run, without faults. Skipped if the machine comes from a snapshot. */
  prepare(method: string, value?: unknown): void;
  /** The value of an entry. */
  get<T>(key: string): T | undefined;
  /** Runs a step and returns its answer, without keeping its effects. */
  ask<T>(method: string, value?: unknown): T;
};

/** The latest version of a table. Hosts change it by sending `apply` or `each` to its name. */
export type SimulatedTable = {
  readonly version: number;
  get<T>(key: string): T | undefined;
  rows<T>(): { key: string; value: T }[];
};

/** The environment in which a scenario creates its hosts, machines and invariants. */
export type SimulatedWorld = {
  readonly nowMs: number;
  /** `start` runs at the beginning, and after each crash. */
  host(name: string, start?: (host: SimulatedHost) => void): SimulatedHost;
  machine(name: string, program: SimulatedProgram): SimulatedMachine;
  /** The initial rows are ignored if the table comes from a snapshot. */
  table(
    name: string,
    program: SimulatedProgram,
    rows?: readonly { readonly key: string; readonly value: unknown }[],
  ): SimulatedTable;
  /** Makes a program available to `compute`, and returns its content id. */
  program(program: SimulatedJobProgram): string;
  /** Makes items available to `compute`, and returns the two fields of `run` that name them. */
  input(items: readonly (string | Uint8Array)[]): { input: string; items: number };
  /**
   * `always` is checked after each event, and `eventually` at the end. An invariant fails if it
   * returns false or throws.
   */
  always(name: string, holds: () => unknown): void;
  eventually(name: string, holds: () => unknown): void;
  /** A whole number from 0 to `count - 1`. */
  random(count: number): number;
  /** All machines and tables as of the last block, with their pending messages and timers. */
  snapshot(): string;
};

/** The result of running a scenario once. */
export type SimulatedRun = {
  readonly seed: number;
  readonly violation: {
    readonly name: string;
    readonly atMs: number;
    /** The message of the thrown error, if there was one. */
    readonly detail: string;
  } | null;
  readonly steps: readonly TraceStep[];
  readonly log: readonly string[];
};

/** Maximum number of events in a run: a few seconds of CPU time. */
const eventCountMax = 1_000_000;

export async function runScenario(
  scenario: Scenario,
  seed: number,
  trace?: GivenTrace,
): Promise<SimulatedRun> {
  demand(typeof scenario?.setup === 'function', 'a scenario needs a setup function');
  const { setup, faults, durationMs = 10_000, settleMs = 10_000, from } = scenario;
  for (const [name, value] of Object.entries({ seed, durationMs, settleMs }))
    demandWhole(value, name);
  const schedule = new Schedule(seed, faults, trace);
  const links = new SimulatedLinks(schedule);
  const hosts = new Map<string, HostProcess>();
  const machines = new Map<string, SimulatedProgram>();
  const tables = new Map<string, SimulatedProgram>();
  const log = (line: string): void => links.log(line);
  const ledger = new SimulatedLedger(
    { seed, schedule, log, arrived: (host, message) => hosts.get(host)!.fetch(message) },
    from,
  );
  const startMs = (schedule.nowMs = ledger.timeMs);
  const first: Omit<MachineCall, 'from'>[] = [];
  const invariants = { always: [] as (() => void)[], eventually: [] as (() => void)[] };
  let violation: SimulatedRun['violation'] = null;
  let isSetUp = false;

  const judge = (name: string, act: () => unknown, isInvariant: boolean): void => {
    const fail = (detail: string) => (violation ??= { name, atMs: schedule.nowMs, detail });
    try {
      if (synchronous(act(), name) === false && isInvariant) fail('');
    } catch (error) {
      if (error instanceof SimulationError) throw error;
      fail(error instanceof Error ? error.message : String(error));
    }
  };
  const guard = (host: string, act: () => unknown): void => judge(`${host} throws`, act, false);
  const parts = { links, hosts, guard, calls: ledger.calls, replicas: new Map() };
  const declare = (name: string): void => {
    demand(!isSetUp, `${name} must be declared during setup`);
    demand(
      /^[a-z][\w-]{0,31}$/i.test(name),
      `${name} is not a valid name: use 1 to 32 letters and digits`,
    );
    const isFree = ![hosts, machines, tables].some((all) => all.has(name)) && !publicAddress(name);
    demand(isFree, `the name ${name} is taken`);
  };
  const invariant = (kind: keyof typeof invariants) => (name: string, holds: () => unknown) => {
    demand(typeof holds === 'function', 'an invariant needs a name and a function');
    invariants[kind].push(() => judge(name, holds, true));
  };
  const world: SimulatedWorld = {
    get nowMs() {
      return schedule.nowMs;
    },
    host: (name, start = () => {}) => {
      declare(name);
      const host = new HostProcess(name, start, parts);
      hosts.set(name, host);
      links.hosts.set(name, host);
      return host;
    },
    machine: (name, program) => {
      declare(name);
      demand(
        typeof program?.call === 'function',
        `${name} needs a program from await loadMachine()`,
      );
      machines.set(name, program);
      return {
        prepare: (method, value) => {
          demand(!isSetUp, `${name} must be prepared during setup`);
          first.push({ to: name, method, value });
        },
        get: <T>(key: string) => ledger.entry(name, key) as T | undefined,
        ask: <T>(method: string, value?: unknown) => ledger.ask(name, method, value) as T,
      };
    },
    table: (name, program, rows = []) => {
      declare(name);
      demand(typeof program?.call === 'function', `${name} needs a program from await loadTable()`);
      tables.set(name, program);
      if (rows.length !== 0) first.push({ to: name, method: 'edit', value: rows });
      return tableHandle(ledger, name);
    },
    program: (program) => ledger.jobs.addProgram(program),
    input: (items) => ledger.jobs.addInput(items),
    always: invariant('always'),
    eventually: invariant('eventually'),
    random: seededRandom(seed, schedule),
    snapshot: () => ledger.snapshot(),
  };
  synchronous(setup(world), 'setup');
  isSetUp = true;
  await ledger.populate([...hosts.keys()], machines, tables, first);

  let isBlockDue = false;
  const tick = (): void => {
    for (const host of hosts.values()) host.tick();
    isBlockDue = machines.size + tables.size + ledger.calls.length > 0 || ledger.isBusy;
    links.after(tickMs, tick);
  };
  links.after(0, () => hosts.forEach((host) => void host.boot()));
  links.after(tickMs, tick);
  for (let count = 0; violation === null; count++) {
    if (count === eventCountMax)
      throw new SimulationError('SIMULATION_ENDLESS', `seed ${seed} has more than ${count} events`);
    const { at, act } = links.events.next()!;
    if (at > startMs + durationMs + settleMs) break;
    schedule.nowMs = at;
    schedule.isStormy = at <= startMs + durationMs;
    act();
    if (isBlockDue) await ledger.block();
    isBlockDue = false;
    for (const check of invariants.always) check();
  }
  if (violation === null) for (const check of invariants.eventually) check();
  return { seed, violation, steps: schedule.taken, log: links.lines };
}

function tableHandle({ tables }: SimulatedLedger, name: string): SimulatedTable {
  return {
    get version() {
      return tables.head(name).version;
    },
    get: <T>(key: string) => tables.get(name, key) as T | undefined,
    rows: <T>() => tables.rows(name) as { key: string; value: T }[],
  };
}

/** Uses one stream per instant, so that removing earlier steps does not change later draws. */
function seededRandom(seed: number, schedule: Schedule): SimulatedWorld['random'] {
  let stream = { atMs: -1, ...chance(seed, '') };
  return (count) => {
    demandWhole(count, 'the argument of random', 1);
    const atMs = schedule.nowMs;
    if (stream.atMs !== atMs) stream = { atMs, ...chance(seed, `random ${atMs}`) };
    return stream.below(count);
  };
}

/** Rejects promises: their work would run outside virtual time, and an invariant would always hold. */
function synchronous(result: unknown, name: string): unknown {
  if (result instanceof Promise) result.catch(() => {});
  demand(!(result instanceof Promise), `${name}: the code of a scenario cannot be async`);
  return result;
}
