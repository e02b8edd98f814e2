/** A simulated host: a person, device or server with its code, its timers and its collections. */
import type { Algebra } from '../../../protocol/collections/algebras.ts';
import { sentJson } from '../../program/machine-json.ts';
import type { HostMessage, MachineAnswer, MachineCall } from './call.ts';
import { demand, demandWhole } from './error.ts';
import type { Reach, SimulatedLinks } from './network.ts';
import { type SimulatedCollection, SimulatedReplica } from './replica.ts';

/** A simulated computer, which sends messages and can crash. */
export type SimulatedHost = {
  readonly name: string;
  readonly isUp: boolean;
  /** Sends a message to a host, a machine or a table. The options do not apply to hosts. */
  send(
    to: string,
    method: string,
    value?: unknown,
    options?: Pick<MachineCall, 'answered' | 'tokens' | 'budget'>,
  ): void;
  /** A crash removes all handlers, timers and actions. */
  on(method: string, receive: (message: HostMessage) => void): void;
  after(ms: number, act: () => void): void;
  every(ms: number, act: () => void): void;
  /** An action that the simulator takes at random times, by default once a second. */
  sometimes(name: string, act: () => void, perSecond?: number): void;
  /** A collection survives crashes, and replicates to each host that uses the same name and algebra. */
  collection<I = unknown, V = I>(name: string, algebra: Algebra<I, V>): SimulatedCollection<I, V>;
};

type HostProcessDeps = {
  readonly links: SimulatedLinks;
  readonly calls: MachineCall[];
  /** Keyed by the name and algebra of the collection. */
  readonly replicas: Map<string, SimulatedReplica[]>;
  readonly hosts: ReadonlyMap<string, HostProcess>;
  /** Runs scenario code, and reports an exception as a violation. */
  readonly guard: (name: string, act: () => unknown) => void;
};

/** The interval between a collection's hellos, and before an adapter polls for its messages again. */
const retryMs = 1_000;

export class HostProcess implements SimulatedHost, Reach {
  readonly name: string;
  isUp = true;
  isApart = false;
  readonly #deps: HostProcessDeps;
  readonly #start: (host: SimulatedHost) => void;
  readonly #replicas = new Map<string, SimulatedReplica>();
  readonly #handlers = new Map<string, (message: HostMessage) => void>();
  readonly #actions = new Map<string, { readonly act: () => void; readonly perSecond: number }>();
  #starts = 0;

  constructor(name: string, start: (host: SimulatedHost) => void, deps: HostProcessDeps) {
    this.name = name;
    this.#start = start;
    this.#deps = deps;
  }

  send(...[to, method, data, options = {}]: Parameters<SimulatedHost['send']>): void {
    const { links, hosts, calls } = this.#deps;
    demand(typeof to === 'string', 'a message must be addressed to a host or a machine by name');
    if (!this.#runs()) return;
    const from = this.name;
    const text = sentJson(data);
    const host = hosts.get(to);
    const message = () => ({ from, method, value: JSON.parse(text) });
    const link = { from, to, what: method };
    if (host !== undefined) {
      links.transmit({ ...link, arrive: () => host.#hear(message()) });
      return;
    }
    const hear = options.answered && this.#untilCrash(options.answered);
    const back = { from: to, to: from, what: `the answer to ${method}`, isOnce: true };
    const answered =
      hear && ((answer: MachineAnswer) => links.transmit({ ...back, arrive: () => hear(answer) }));
    const arrive = (): void => void calls.push({ ...options, ...message(), to, answered });
    links.transmit({ ...link, isOnce: true, arrive });
  }

  on(method: string, receive: (message: HostMessage) => void): void {
    if (this.#runs()) this.#handlers.set(method, receive);
  }

  after(ms: number, act: () => void): void {
    if (this.#runs()) this.#deps.links.after(ms, this.#untilCrash<void>(act));
  }

  every(ms: number, act: () => void): void {
    demandWhole(ms, 'an interval in milliseconds', 1);
    this.after(ms, () => {
      this.every(ms, act);
      return act();
    });
  }

  sometimes(name: string, act: () => void, perSecond = 1): void {
    demand(
      perSecond >= 0 && perSecond <= 10,
      'the rate of an action must be 0 to 10 times a second',
    );
    demand(!this.#actions.has(name), `${this.name} has two actions named ${name}`);
    if (this.#runs()) this.#actions.set(name, { act, perSecond });
  }

  collection<I, V>(name: string, algebra: Algebra<I, V>): SimulatedCollection<I, V> {
    demand(typeof algebra?.merge === 'function', 'a collection needs an algebra, such as sum');
    const { links, replicas } = this.#deps;
    const id = JSON.stringify([name, algebra.name]);
    if (!replicas.has(id)) replicas.set(id, []);
    const replica =
      this.#replicas.get(id) ??
      new SimulatedReplica(name, algebra.name, replicas.get(id)!, {
        host: this.name,
        nowMs: () => links.schedule.nowMs,
        log: (line) => links.log(`${this.name} ${line}`),
        transmit: (to, what, arrive) =>
          this.isUp && links.transmit({ from: this.name, to, what, arrive }),
      });
    this.#replicas.set(id, replica);
    return replica.collection(algebra);
  }

  boot(): void {
    this.isUp = true;
    this.#starts++;
    this.#deps.guard(this.name, () => this.#start(this));
  }

  /** Retries until delivery, because a machine's message stays on the ledger until its host takes it. */
  fetch(message: HostMessage): void {
    const { links } = this.#deps;
    links.transmit({
      from: message.from,
      to: this.name,
      what: message.method,
      arrive: () => this.#hear(structuredClone(message)),
      lost: () => links.after(retryMs, () => this.fetch(message)),
    });
  }

  /** Lets the schedule trigger this host's faults and actions. */
  tick(): void {
    const { name } = this;
    const { links, guard } = this.#deps;
    const { schedule } = links;
    const apartMs = this.isApart ? null : schedule.fault('partition', name);
    if (apartMs !== null) {
      this.isApart = true;
      links.after(apartMs, () => (this.isApart = false));
    }
    const downMs = this.isUp ? schedule.fault('crash', name) : null;
    if (downMs !== null) this.#crash(downMs);
    for (const [action, { act, perSecond }] of [...this.#actions])
      if (schedule.acts(`${name} ${action}`, perSecond)) {
        links.log(`${name} ${action}`);
        guard(name, act);
      }
    if (schedule.nowMs % retryMs === 0)
      for (const replica of this.#replicas.values()) replica.greet(schedule.nowMs / retryMs);
  }

  /**
   * Whether the host is up. Throws before `start` has run: anything set up earlier would be lost at
   * the first crash, and the host would silently go idle.
   */
  #runs(): boolean {
    const { name } = this;
    demand(this.#starts > 0, `${name} has not started: do this in world.host('${name}', start)`);
    return this.isUp;
  }

  #crash(downMs: number): void {
    const { links } = this.#deps;
    links.log(`${this.name} crashes`);
    this.isUp = false;
    this.#handlers.clear();
    this.#actions.clear();
    for (const { pulls } of this.#replicas.values()) pulls.clear();
    links.after(downMs, () => {
      links.log(`${this.name} starts again`);
      this.boot();
    });
  }

  #hear(message: HostMessage): void {
    const { from, method, value } = message;
    this.#deps.links.log(`${this.name} gets ${method} ${sentJson(value)} from ${from}`);
    this.#deps.guard(this.name, () => this.#handlers.get(method)?.(message));
  }

  #untilCrash<T>(act: (value: T) => void): (value: T) => void {
    const starts = this.#starts;
    return (value) => {
      if (this.isUp && starts === this.#starts) this.#deps.guard(this.name, () => act(value));
    };
  }
}
