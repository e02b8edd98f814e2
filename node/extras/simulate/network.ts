/** Virtual time, and the links between simulated hosts, which lose, duplicate and delay messages. */
import { demandWhole } from './error.ts';
import { queue } from './queue.ts';
import type { Schedule } from './schedule.ts';

/** The latency of a message that is not delayed. */
const latencyMs = 10;

/** A partitioned (`isApart`) host reaches only other such hosts. Machines are never down or apart. */
export type Reach = { isUp: boolean; isApart: boolean };
const reachable: Reach = { isUp: true, isApart: false };

export type Transmission = {
  readonly from: string;
  readonly to: string;
  readonly what: string;
  readonly arrive: () => void;
  /** Set if the receiver drops duplicates itself. */
  readonly isOnce?: boolean;
  readonly lost?: () => void;
};

export class SimulatedLinks {
  readonly events = queue();
  readonly lines: string[] = [];
  readonly hosts = new Map<string, Reach>();
  readonly schedule: Schedule;
  /** How often each subject was sent in this millisecond. */
  #sent = { atMs: -1, counts: new Map<string, number>() };

  constructor(schedule: Schedule) {
    this.schedule = schedule;
  }

  log(line: string): void {
    this.lines.push(timedLine(this.schedule.nowMs, line));
  }

  after(ms: number, act: () => void): void {
    demandWhole(ms, 'a time in milliseconds');
    this.events.add(this.schedule.nowMs + ms, act);
  }

  transmit({ from, to, what, arrive, isOnce, lost }: Transmission): void {
    const { schedule } = this;
    const subject = this.#numbered(`${what} from ${from} to ${to}`);
    const reach = (name: string): Reach => this.hosts.get(name) ?? reachable;
    const land = (): void =>
      reach(to).isUp && reach(to).isApart === reach(from).isApart ? arrive() : lost?.();
    if (schedule.fault('lose', subject) !== null) {
      lost?.();
      return;
    }
    this.after(latencyMs + (schedule.fault('delay', subject) ?? 0), land);
    const copyMs = isOnce ? null : schedule.fault('double', subject);
    if (copyMs !== null) this.after(latencyMs + copyMs, land);
  }

  #numbered(subject: string): string {
    const { nowMs } = this.schedule;
    if (this.#sent.atMs !== nowMs) this.#sent = { atMs: nowMs, counts: new Map() };
    const count = (this.#sent.counts.get(subject) ?? 0) + 1;
    this.#sent.counts.set(subject, count);
    return count === 1 ? subject : `${subject} (${count})`;
  }
}

export function timedLine(atMs: number, line: string): string {
  return `${(atMs / 1_000).toFixed(3).padStart(8)}  ${line}`;
}
