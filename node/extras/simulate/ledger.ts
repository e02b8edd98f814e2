/** Machines and tables on the real ledger, whose lanes are run here instead of by seats. */

import { fees } from '../../../contracts-sim/fees.ts';
import { hex } from '../../../protocol/bytes.ts';
import { hash, zeroDigest } from '../../../protocol/crypto/hash.ts';
import { genesisChain, type LedgerRules, ledgerRules } from '../../../protocol/ledger/chain.ts';
import type { ClosedLane } from '../../../protocol/ledger/job-record.ts';
import { type MachineLedger, machineLedger } from '../../../protocol/ledger/machines/store.ts';
import { laneInput } from '../../../protocol/ledger/machines/turns.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { laneTaskOf, runTableLane } from '../../../protocol/ledger/tables/run-lane.ts';
import { beginTasks, endTasks, hasTaskBacklog } from '../../../protocol/ledger/task-scheduler.ts';
import { Unexpected } from '../../../protocol/machine/json.ts';
import { laneResultCodec, runSharedLane } from '../../../protocol/machine/shared-lane.ts';
import { runTurn } from '../../../protocol/machine/turn.ts';
import {
  type Capability,
  heldIn,
  jsonValue,
  plainMessage,
} from '../../../protocol/machine/value.ts';
import { type Cid, formatCid } from '../../../protocol/merkle/cid.ts';
import { devGenesis } from '../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { localAccount } from '../../authoring/local-account.ts';
import { beginLocalBlock } from '../../authoring/local-block.ts';
import { nativeSuite } from '../../base/crypto.ts';
import {
  blameOf,
  dataOf,
  endpointOf,
  MachineError,
  noticeOf,
  replyTo,
} from '../../program/machine.ts';
import { sentJson } from '../../program/machine-json.ts';
import type { HostMessage, MachineAnswer, MachineCall } from './call.ts';
import { demand, SimulationError } from './error.ts';
import { SimulatedJobs, type SimulatedLaneResult } from './jobs.ts';
import { answerAll, type SimulatedProgram } from './program.ts';
import { type Schedule, tickMs } from './schedule.ts';
import { type BlockState, formatSnapshot, parseSnapshot } from './snapshot.ts';
import { SimulatedTables } from './tables.ts';

/** Each account's balance, and the client's default for a new machine's balance and for a budget. */
const accountTokens = 10n ** 15n;
const defaultTokens = 10_000n;
/** A turn is ordered, drawn and published in three blocks. */
const turnMs = 2 * tickMs;
/** Maximum number of blocks for processing one setup message and everything that it triggers. */
const preparingBlockCountMax = 1_000;
const seats = 4;
/** The account that creates the machines. No host can have this name. */
const maker = 'the set-up';

type LedgerDeps = {
  readonly seed: number;
  readonly schedule: Schedule;
  readonly log: (line: string) => void;
  /** Called when a message has reached the endpoint of a host. */
  readonly arrived: (host: string, message: HostMessage) => void;
};

const addressOf = (host: string): Uint8Array => hash('dev', 'simulated host', host);
const knownRules = new Map<number, LedgerRules>();

function simulatedRules(version: number): LedgerRules {
  let rules = knownRules.get(version);
  if (rules === undefined) {
    const genesis = devGenesis({ seats, nonce: zeroDigest, timeMs: 0, version });
    rules = ledgerRules({ ...genesis, epochMs: 0 }, nativeSuite, fees);
    knownRules.set(version, rules);
  }
  return rules;
}

const jobEnds = {
  settled: { state: 'settled', reason: 'JOB_SETTLED' },
  failed: { state: 'failed', reason: 'JOB_ITEM_FAILED' },
  expired: { state: 'expired', reason: 'JOB_OUT_OF_WAVES' },
} as const;

function settledLane(valueCid: Uint8Array): ClosedLane {
  const claim = { laneRoot: zeroDigest, valueCid, mapFuel: 0n };
  return { outcome: 'accepted', claim, closed: null, waves: [], logRoot: zeroDigest, logSize: 0 };
}

export class SimulatedLedger {
  /** The calls that will go into the next block. */
  readonly calls: MachineCall[] = [];
  readonly jobs = new SimulatedJobs();
  readonly tables: SimulatedTables;
  readonly #rules: LedgerRules;
  readonly #deps: LedgerDeps;
  readonly #programs = new Map<string, SimulatedProgram>();
  /** The names of accounts and machines, by address. */
  readonly #names = new Map<string, string>();
  /** Callbacks that are waiting for an answer, by the context of the reply. */
  readonly #unanswered = new Map<string, MachineCall['answered']>();
  #accounts: readonly string[] = [maker];
  #last: BlockState;
  #ledger: MachineLedger;

  constructor(deps: LedgerDeps, snapshot?: string) {
    this.#deps = deps;
    const saved = snapshot === undefined ? null : parseSnapshot(snapshot, this.jobs);
    // The version is part of every address, so a snapshot continues under its own rules.
    this.#rules = simulatedRules(saved?.rules ?? defaultRules);
    this.#last = saved?.last ?? {
      map: genesisChain(this.#rules).map,
      height: 0,
      timeMs: 0,
      due: {},
    };
    this.tables = new SimulatedTables({
      ledger: () => this.#ledger,
      jobs: this.jobs,
      owner: addressOf(maker),
      log: deps.log,
    });
    this.#ledger = this.#open(this.#last);
  }

  get timeMs(): number {
    return this.#last.timeMs;
  }

  /** Whether a job is open, or work is waiting for a block. */
  get isBusy(): boolean {
    return this.#ledger.cursor.open().length > 0 || hasTaskBacklog(this.#ledger);
  }

  snapshot(): string {
    return formatSnapshot(this.#last, this.#rules.version, this.jobs);
  }

  /**
   * Creates the missing machines and tables, gives every account capabilities for all hosts and
   * machines, and sends the first messages to those that are new.
   */
  async populate(
    hosts: readonly string[],
    machines: ReadonlyMap<string, SimulatedProgram>,
    tables: ReadonlyMap<string, SimulatedProgram>,
    first: readonly Omit<MachineCall, 'from'>[],
  ): Promise<void> {
    const { cursor, entry, counts, machine } = this.#ledger;
    this.#accounts = [maker, ...hosts];
    for (const address of this.#accounts.map(addressOf))
      if (cursor.tokens(address) === 0n) cursor.setTokens(address, accountTokens);
    const grants = new Map(hosts.map((host) => [host, endpointOf(addressOf(host), host)]));
    const made = new Set<string>();
    for (const [name, program] of machines) {
      this.#programs.set(program.id, program);
      const names = [name, `${name}.admin`];
      if (entry(addressOf(maker), name).get() === null) {
        const call = { from: maker, to: 'create', method: 'create', tokens: defaultTokens };
        await this.#send({ ...call, value: { program: program.id }, answered: () => {} });
        this.#account(maker).take(counts().next - 1, (at) => names[at]!);
        made.add(name);
      }
      for (const one of names) grants.set(one, this.#capability(one));
      const { to } = this.#capability(name);
      const held = formatCid(machine(to).get()!.program as Cid);
      demand(held === program.id, `in the snapshot, ${name} has another program`);
      this.#names.set(hex(to), name);
    }
    for (const [name, program] of tables) {
      this.#programs.set(program.id, program);
      if (this.tables.declare(name, program)) made.add(name);
    }
    for (const account of this.#accounts) {
      this.#names.set(hex(addressOf(account)), account);
      for (const [name, capability] of grants) {
        const value = jsonValue({ $capability: 0 }, [capability]);
        entry(addressOf(account), name).set({ value, deposit: 0n, envelope: null });
      }
    }
    this.#close(this.#last.due);
    for (const call of first) if (made.has(call.to)) await this.#prepare(call);
  }

  async #prepare(call: Omit<MachineCall, 'from'>): Promise<void> {
    const what = `${call.method} of ${call.to}`;
    const answered = ({ failure }: MachineAnswer): void =>
      demand(failure === null, `${what} failed during setup: ${failure}`);
    this.calls.push({ ...call, from: maker, answered });
    for (let count = 0; count < preparingBlockCountMax; count++) {
      await this.block(true);
      if (!this.isBusy) return;
    }
    throw new SimulationError('SIMULATION_ENDLESS', `the machines are still busy after ${what}`);
  }

  /**
   * Applies a block at the schedule's current time.
   * @param endsAll - Whether to end all lanes, even if they are not due yet.
   */
  async block(endsAll = false): Promise<void> {
    const { seed, schedule } = this.#deps;
    const { height: below, timeMs: before, due } = this.#last;
    const height = below + 1;
    const timeMs = schedule.nowMs;
    const { cursor, counts } = (this.#ledger = this.#open({ height, timeMs }));
    const serial = counts().next;
    const parent = { height: below, timeMs: before, beacon: hash('dev', seed, below) };
    const block = beginLocalBlock(this.#ledger, hash('dev', seed, height), parent);
    beginTasks(cursor, block, this.#rules);
    for (const call of this.calls.splice(0))
      await (this.tables.has(call.to)
        ? this.tables.send(addressOf(call.from), call)
        : this.#send(call));
    for (const id of cursor.open()) if (endsAll || due[hex(id)]! <= timeMs) this.#endJob(id);
    endTasks(cursor, block, this.#rules, []);
    this.tables.endBlock();
    cursor.setRecent({ height, view: height, timeMs, proposer: block.proposer, hash: zeroDigest });
    for (let at = serial; at < counts().next; at++)
      for (const account of this.#accounts) this.#receive(account, at);
    const endOf = (id: Uint8Array): number =>
      due[hex(id)] ?? timeMs + turnMs + (schedule.fault('delay', this.#laneName(id)) ?? 0);
    this.#close(Object.fromEntries(cursor.open().map((id) => [hex(id), endOf(id)])));
  }

  entry(name: string, key: string): unknown {
    const entry = this.#ledger.entry(this.#capability(name).to, key).get();
    const names = heldIn(entry).map(({ to }) => this.#nameOf(to));
    return entry === null ? undefined : dataOf(entry.value, names);
  }

  /**
   * Runs a step on the latest state and discards its effects.
   * @throws MachineError
   */
  ask(name: string, method: string, data: unknown): unknown {
    const { entry, machine, price, timeMs } = this.#ledger;
    const to = this.#capability(name);
    const from = addressOf(maker);
    const message = plainMessage(to, method, { text: sentJson(data), capabilities: [] });
    const messages = [{ ...message, reply: replyTo(from, 'ask') }];
    const batches = [{ from, payer: from, budget: accountTokens, messages, upgrade: null }];
    const read = (key: string) => entry(to.to, key).get();
    const owner = { address: to.to, isAccount: false, tokens: accountTokens, entry: read, price };
    const { program } = machine(to.to).get()!;
    const { call } = this.#programOf(program)!;
    const outcome = answerAll(runTurn({ owner, batches, timeMs, rate: 1n }), call)[0]!;
    if (outcome.kind === 'failed')
      throw new MachineError(outcome.code, outcome.detail, blameOf(program, to));
    const answer = outcome.update.sends.find((sent) => sent.to.context === 'ask');
    demand(answer, `${name} does not answer ${method} immediately`);
    return dataOf(answer.value);
  }

  #open(block: Pick<BlockState, 'height' | 'timeMs'>): MachineLedger {
    return machineLedger(new StateCursor(this.#last.map), block, this.#rules);
  }

  #close(due: BlockState['due']): void {
    const { cursor, height, timeMs } = this.#ledger;
    this.#last = { map: cursor.finish(), height, timeMs, due };
    this.#ledger = this.#open(this.#last);
  }

  #account(name: string) {
    return localAccount(() => this.#ledger, addressOf(name));
  }

  #capability(name: string): Capability {
    const [capability] = heldIn(this.#ledger.entry(addressOf(maker), name).get());
    demand(capability, `${name} cannot be read before setup has ended`);
    return capability;
  }

  #nameOf(address: Uint8Array): string {
    return this.#names.get(hex(address)) ?? hex(address).slice(0, 8);
  }

  #programOf(cid: Uint8Array): SimulatedProgram | undefined {
    return this.#programs.get(formatCid(cid as Cid));
  }

  #laneName(id: Uint8Array): string {
    const task = this.#ledger.task(id).get()!;
    if (task.kind !== 'shared') return `the job ${task.job.nonce}`;
    return `the turn of ${task.turns.map(({ machine }) => this.#nameOf(machine)).join(', ')}`;
  }

  #send({ from, to, method, value, answered, ...paid }: MachineCall): Promise<void> {
    // Use a ledger serial number, so that no reply in a snapshot has the same context.
    const context = `call ${this.#ledger.count('next')}`;
    if (answered) this.#unanswered.set(context, answered);
    const { tokens = 0n, budget = defaultTokens } = paid;
    const reply = answered ? replyTo(addressOf(from), context) : null;
    const sending = this.#account(from).send(to, method, value, { tokens, budget, reply });
    return sending.catch((error: unknown) => {
      if (!(error instanceof Unexpected || error instanceof MachineError)) throw error;
      const why = error instanceof MachineError ? `${error.code}: ${error.message}` : error.message;
      demand(false, `${from} cannot send ${method} to ${to}: ${why}`);
    });
  }

  #receive(account: string, serial: number): void {
    const taken = this.#account(account).take(serial, (at) => `held/${serial}.${at}`);
    if (taken === null) return;
    const { entry, names } = taken;
    const { from, method, context, reply } = entry.envelope!;
    const value = dataOf(entry.value, names);
    if (context === endpointOf(zeroDigest, account).context) {
      const message = { from: this.#nameOf(from), method, value };
      this.#deps.arrived(account, { ...message, ...(reply && { reply: names.at(-1)! }) });
      return;
    }
    const { code, detail } = noticeOf(entry.value);
    const failure = method === 'failed' ? `${code}${detail && `: ${detail}`}` : null;
    this.#unanswered.get(context)?.({ failure, value });
    this.#unanswered.delete(context);
  }

  /** Ends a job by making the state changes that the seats' statements would make. */
  #endJob(id: Uint8Array): void {
    const { cursor, result, earners, finished, credit } = this.#ledger;
    const outcome = this.#runLane(id);
    if (outcome === null) this.#deps.log(`${this.#laneName(id)} has no result`);
    const value = outcome === 'failed' ? null : outcome;
    const record = cursor.job(id)!;
    const end = jobEnds[outcome instanceof Uint8Array ? 'settled' : (outcome ?? 'expired')];
    // The ledger reads some values itself. Of the others, the next job gets the content id.
    const isRead = record.tier === 'ledger';
    const lanes = value === null || isRead ? [] : [settledLane(this.jobs.put(value))];
    // There are no seats to pay.
    credit(record.submitter, record.escrow);
    cursor.setJob(id, { ...record, ...end, lanes, escrow: 0n });
    cursor.setOpen(cursor.open().filter((other) => hex(other) !== hex(id)));
    result(id).set(isRead ? value : null);
    earners(id).set([]);
    finished().set([...(finished().get() ?? []), id]);
  }

  /** Returns null for an unknown program or input, or if the schedule injects a failure. */
  #runLane(id: Uint8Array): SimulatedLaneResult {
    const task = this.#ledger.task(id).get()!;
    const isFaulty = (): boolean => this.#deps.schedule.fault('fail', this.#laneName(id)) !== null;
    if (task.kind === 'compute' || task.kind === 'finish') {
      const outcome = this.jobs.compute(task);
      return outcome === null || isFaulty() ? null : outcome;
    }
    if ('table' in task) {
      if (isFaulty()) return null;
      const work = runTableLane(laneTaskOf(this.#ledger.cursor, task), { lane: 0, lanes: 1 });
      return this.jobs.drive(work, this.#programOf(task.job.program)).value;
    }
    if (task.kind !== 'shared') return null;
    const programs = task.turns.map(({ program }) => this.#programOf(program));
    if (programs.includes(undefined) || isFaulty()) return null;
    const turns = laneInput(this.#ledger, task, this.#ledger.price);
    const done = answerAll(runSharedLane(turns), (step) => programs[step.turn]!.call(step));
    for (const [turn, { outcomes }] of done.entries())
      for (const [at, outcome] of outcomes.entries()) {
        const { owner, batches } = turns[turn]!;
        const { from, messages } = batches[at]!;
        const summary = messages.map(({ method, value }) => `${method} ${value.text}`).join('; ');
        const end = outcome.kind === 'failed' ? `: ${outcome.code} ${outcome.detail}` : '';
        this.#deps.log(
          `${this.#nameOf(owner.address)} runs ${summary} from ${this.#nameOf(from)}${end}`,
        );
      }
    return laneResultCodec.encode(done);
  }
}
