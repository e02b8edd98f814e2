/** Runs drivers with their stores in virtual time, and cuts the power of one at any write batch. */

import { immediate } from '../../../node/base/async.ts';
import type { Bucket, Clock, Store, StoreChange } from '../../../node/base/interfaces.ts';
import { queue } from '../../../node/extras/simulate/queue.ts';
import { createKeeper, type Driver, drive } from '../../../node/validator/runtime/driver.ts';
import { answerSync } from '../../../node/validator/runtime/sync.ts';
import {
  orderedChanges,
  readSubmission,
  submissionChanges,
} from '../../../node/validator/storage/chain/jobs.ts';
import { readKept } from '../../../node/validator/storage/chain/recovery.ts';
import { hex } from '../../../protocol/bytes.ts';
import { voteCodec } from '../../../protocol/consensus/message.ts';
import { jobId, type SignedJob } from '../../../protocol/job/job.ts';
import { signedStatementCodec } from '../../../protocol/job/statement.ts';
import { genesisChain } from '../../../protocol/ledger/chain.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { boot } from '../../../protocol/replica/boot.ts';
import type { Effect } from '../../../protocol/replica/effect.ts';
import type { Topic } from '../../../protocol/replica/input.ts';
import {
  sealedBlockCodec,
  syncRequestCodec,
  syncResponseCodec,
} from '../../../protocol/replica/wire.ts';
import { simulateLane } from '../../simulation/lane.ts';
import { type SimulatedNetwork, simulatedNetwork } from '../../simulation/network.ts';
import { oaths } from '../../simulation/oaths.ts';
import { type Chance, chance } from '../../simulation/random.ts';
import { type MemoryStore, openMemoryStore } from '../storage/memory-store.ts';

/** A crash at a write batch: `before` any of it is written, or right `after` all of it is written. */
export type Cut = {
  readonly batch: number;
  readonly when: 'before' | 'after';
  /** If true, the power fails and unflushed writes are lost. If false, only the process dies. */
  readonly power: boolean;
  /** The offset of this machine's clock after the restart. */
  readonly clockMs?: number;
};

/** A message that a node sent, with the number of batches that it had written before. */
export type Said = {
  readonly batches: number;
  readonly topic: Topic;
  readonly bytes: Uint8Array;
};

export type Written = {
  readonly changes: readonly StoreChange[];
  readonly durable: boolean;
};

/** The true history of a node, independent of its disk. */
export type Witness = {
  readonly said: Said[];
  readonly written: Written[];
  /** The hashes of the blocks that it finalized, by height. */
  readonly finals: Map<number, string>;
  readonly acknowledged: { readonly id: Uint8Array; readonly batches: number }[];
};

export type Host = {
  readonly seat: number;
  readonly disk: MemoryStore;
  readonly witness: Witness;
  driver: Driver | null;
  life: number;
  clockMs: number;
};

export type CrashPlan = {
  readonly seed: number;
  /** The percentage of messages that are lost. */
  readonly lossPercent?: number;
  readonly cut?: Cut;
  /** A bucket that the disk of seat 0 loses. */
  readonly forgets?: Bucket;
  /** Called between the crash and the restart of seat 0, to inspect its disk. */
  readonly stopped?: (host: Host, world: CrashWorld) => Promise<void>;
};

const seats = 4;
const deadMs = 700;
const laneMs = 40;

/** Four machines on one virtual clock. Seat 0 is the machine that is watched and crashed. */
export class CrashWorld {
  readonly network: SimulatedNetwork;
  readonly hosts: readonly Host[];
  readonly violations: string[] = [];
  /** Whether the cut has happened. */
  wasCut = false;
  readonly #plan: CrashPlan;
  readonly #queue = queue();
  readonly #delays: Chance;
  readonly #oaths = oaths(
    (name, detail) => this.violations.push(`${name}: ${detail}`),
    (machine) => machine,
  );
  now: number;

  constructor(plan: CrashPlan) {
    this.#plan = plan;
    const network = simulatedNetwork(seats, plan.seed);
    const parameters = { ...network.rules.genesis.parameters, stepMinMs: 50, heartbeatMs: 500 };
    const genesis = { ...network.rules.genesis, parameters };
    this.network = { ...network, rules: { ...network.rules, genesis } };
    this.now = network.startMs;
    this.#delays = chance(plan.seed, 'delays');
    this.hosts = Array.from({ length: seats }, (_, seat) => ({
      seat,
      disk: openMemoryStore(),
      witness: { said: [], written: [], finals: new Map(), acknowledged: [] },
      driver: null,
      life: 0,
      clockMs: 0,
    }));
  }

  /** Starts all machines, and runs until `done` returns true or `limitMs` of virtual time has passed. */
  async run(limitMs: number, done: () => boolean): Promise<boolean> {
    const end = this.now + limitMs;
    if (this.hosts.every(({ life }) => life === 0))
      for (const host of this.hosts) await this.#start(host);
    for (
      let next = this.#queue.next();
      next !== null && next.at <= end;
      next = this.#queue.next()
    ) {
      this.now = Math.max(this.now, next.at);
      next.act();
      await quiet();
      if (done()) return true;
    }
    return done();
  }

  /** Submits a job to seat 0 as its API does: store it, then acknowledge it and pass it to the driver. */
  submit(signed: SignedJob, afterMs = 1): void {
    const host = this.hosts[0]!;
    this.#at(afterMs, () => {
      if (host.driver === null) return;
      const changes = submissionChanges({ signed, state: 'pending', at: this.now });
      this.#write(host, changes, true).then(
        () => {
          const { acknowledged, written } = host.witness;
          acknowledged.push({ id: jobId(signed.job), batches: written.length });
          host.driver?.take({ kind: 'submitted', signed });
        },
        () => undefined,
      );
    });
  }

  endOf(id: Uint8Array): boolean {
    return this.hosts.every(({ driver }) => {
      if (driver === null) return false;
      return new StateCursor(driver.state().final.map).job(id)?.ended != null;
    });
  }

  async #start(host: Host): Promise<void> {
    const { seat, disk, witness } = host;
    const { rules } = this.network;
    const kept = await readKept(disk, 'the store in memory');
    host.life += 1;
    const setup = { ledger: rules, seat, keys: this.network.keys(seat) };
    const paces = { repeatMs: 1_000, retryMs: 300, standstillMs: 3_000 };
    const genesis = genesisChain(rules);
    const store: Store = {
      ...disk,
      batch: (changes, how) => this.#write(host, changes, how.durable),
    };
    const { life } = host;
    host.driver = drive(boot({ ...setup, ...paces }, kept, this.now + host.clockMs), {
      store,
      keeper: createKeeper(kept.final, genesis, (_, { blocks }) => orderedChanges(blocks)),
      clock: this.#clock(host),
      perform: (effect) => {
        if (host.life === life) this.#perform(host, effect);
      },
    });
    host.driver.failed.catch((reason: unknown) => {
      if (reason !== powerCut) this.violations.push(`seat ${seat} stopped: ${String(reason)}`);
    });
    if (life === 1) return;
    for (const { id } of witness.acknowledged) {
      const submission = await readSubmission(disk, id);
      if (submission === null) this.violations.push('acknowledged: a submission is lost');
      else host.driver.take({ kind: 'submitted', signed: submission.signed });
    }
  }

  /** Writes a batch for the driver of a host, injecting the planned crash and data loss. */
  async #write(host: Host, changes: readonly StoreChange[], durable: boolean): Promise<void> {
    const { cut, forgets } = this.#plan;
    const { seat, disk, witness } = host;
    const { life } = host;
    const isCut = seat === 0 && !this.wasCut && cut?.batch === witness.written.length;
    if (isCut && cut.when === 'before') throw this.#cut(host, cut);
    const kept = seat === 0 ? changes.filter(({ bucket }) => bucket !== forgets) : changes;
    await disk.batch(kept, { durable });
    if (host.life !== life) throw powerCut;
    witness.written.push({ changes, durable });
    for (const change of changes) {
      this.#noteFinal(host, change);
      const effect = loggedBy(change);
      if (effect !== null) this.#oaths.logged(seat, effect);
    }
    if (isCut) throw this.#cut(host, cut);
  }

  #cut(host: Host, { power, clockMs = 0 }: Cut): Error {
    this.wasCut = true;
    host.driver = null;
    host.life += 1;
    if (power) host.disk.loseUnsynced();
    host.clockMs = clockMs;
    this.#at(deadMs, () => {
      const start = async (): Promise<void> => {
        await this.#plan.stopped?.(host, this);
        await this.#start(host);
      };
      start().catch((reason: unknown) => this.violations.push(`no start: ${nameOf(reason)}`));
    });
    return powerCut;
  }

  #clock(host: Host): Clock {
    const { life } = host;
    let latestTimer = 0;
    return {
      now: () => this.now + host.clockMs,
      wake: (at, callback) => {
        const mine = ++latestTimer;
        this.#at(Math.max(at - host.clockMs - this.now, 0), () => {
          if (mine === latestTimer && host.life === life) callback();
        });
      },
      stop: () => {
        latestTimer += 1;
      },
    };
  }

  #at(delay: number, act: () => void): void {
    this.#queue.add(this.now + delay, act);
  }

  #during(host: Host, delay: number, act: (driver: Driver) => void): void {
    const { life } = host;
    this.#at(delay, () => {
      if (host.life === life && host.driver !== null) act(host.driver);
    });
  }

  #perform(host: Host, effect: Effect): void {
    const { seat, witness } = host;
    switch (effect.kind) {
      case 'publish': {
        const { topic, bytes } = effect;
        witness.said.push({ batches: witness.written.length, topic, bytes });
        this.#oaths.published(seat, topic, bytes);
        for (const to of this.hosts)
          if (to !== host && !this.#delays.percent(this.#plan.lossPercent ?? 0))
            this.#during(to, 5 + this.#delays.below(20), (driver) => {
              driver.take({ kind: 'heard', topic, bytes, from: String(seat) });
            });
        return;
      }
      case 'request':
        this.#ask(host, effect);
        return;
      case 'execute': {
        const { duty } = effect;
        this.#during(host, laneMs, (driver) => {
          // After a restart, execution gives a different outcome. Earlier statements must not change.
          const behaviour = host.life > 1 ? ({ abstain: 'timeout' } as const) : {};
          const outcome = simulateLane(duty, behaviour);
          driver.take({ kind: 'executed', key: duty.key, outcome });
        });
        return;
      }
      default:
        return;
    }
  }

  #noteFinal({ seat, witness }: Host, { bucket, key, value }: StoreChange): void {
    if (bucket !== 'height' || value === null) return;
    const height = heightOf(value);
    for (const { witness: other } of this.hosts)
      if ((other.finals.get(height) ?? hex(key)) !== hex(key))
        this.violations.push(`agreement: seat ${seat} at height ${height}`);
    witness.finals.set(height, hex(key));
  }

  /** Asks one peer after another, as `node/validator/runtime/sync.ts` does. Peers answer from memory or disk. */
  #ask(host: Host, { id, prefer, request }: Extract<Effect, { kind: 'request' }>): void {
    const body = syncRequestCodec.encode(request);
    const others = this.hosts.filter((other) => other !== host);
    const first =
      prefer === null
        ? this.#delays.below(others.length)
        : others.findIndex(({ seat }) => String(seat) === prefer);
    const attempt = (place: number): void => {
      if (place === others.length) {
        this.#during(host, 1, (driver) => driver.take({ kind: 'answered', id, response: null }));
        return;
      }
      const to = others[(Math.max(first, 0) + place) % others.length]!;
      this.#at(5, () => {
        if (to.driver === null) {
          attempt(place + 1);
          return;
        }
        answerSync(to.driver.state(), to.disk, body).then(
          (bytes) => {
            const response = syncResponseCodec.decode(bytes);
            if (response.kind === 'block' && response.block === null) attempt(place + 1);
            else this.#during(host, 5, (driver) => driver.take({ kind: 'answered', id, response }));
          },
          () => attempt(place + 1),
        );
      });
    };
    attempt(0);
  }
}

/** Decodes a height as the store encodes it. */
export function heightOf({ buffer, byteOffset }: Uint8Array): number {
  return Number(new DataView(buffer, byteOffset, 8).getBigUint64(0));
}

const powerCut = new Error('the power is cut');

/** Waits until all consequences of an event are done. In-memory stores wait only on promises. */
function quiet(): Promise<void> {
  return immediate();
}

/** The effect that logs the signed message in this change, or null if the change has none. */
function loggedBy({ bucket, value }: StoreChange): Effect | null {
  if (value === null) return null;
  if (bucket === 'vote') return { kind: 'log-vote', vote: voteCodec.decode(value) };
  if (bucket === 'statement')
    return { kind: 'log-statement', signed: signedStatementCodec.decode(value) };
  if (bucket === 'proposal') return { kind: 'log-proposal', block: sealedBlockCodec.decode(value) };
  return null;
}

function nameOf(reason: unknown): string {
  return reason instanceof Error ? ((reason as { code?: string }).code ?? reason.message) : '?';
}
