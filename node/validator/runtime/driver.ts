/** The main loop of a node: applies queued inputs to the replica and performs their effects. */
import { mark } from '../../../protocol/assert.ts';
import type { Digest } from '../../../protocol/crypto/hash.ts';
import { type ChainState, childHistory } from '../../../protocol/ledger/chain.ts';
import { headerHash } from '../../../protocol/ledger/header.ts';
import { emptyFrontier, type ListFrontier } from '../../../protocol/merkle/list.ts';
import { emptyMap, mapChanges, type StateMap } from '../../../protocol/merkle/map.ts';
import type { Effect } from '../../../protocol/replica/effect.ts';
import type { Input } from '../../../protocol/replica/input.ts';
import { type Stepped, step } from '../../../protocol/replica/replica.ts';
import type { ReplicaState } from '../../../protocol/replica/state.ts';
import type { Clock, Store, StoreChange } from '../../base/interfaces.ts';
import { handoverChanges } from '../storage/chain/handovers.ts';
import { appendHashes } from '../storage/chain/history.ts';
import { storeChanges } from '../storage/chain/records.ts';

/**
 * Maximum number of queued gossip messages, in total and per peer. Local events (job results, answers to
 * our requests) are never dropped; their number is limited at their source.
 */
const heardCountMax = 65_536;
const heardOfPeerCountMax = 8_192;
/** A longer message counts as several. */
const heardUnitBytes = 4_096;
/** Milliseconds of stepping after which effects are performed without waiting for more inputs. */
const groupMsMax = 20;

/** An input without its time, which the driver adds when it processes it. */
export type DriverInput = Input extends infer I
  ? I extends { readonly now: number }
    ? Omit<I, 'now'>
    : never
  : never;

export type Driver = {
  /** The current state of the replica. Read-only. */
  readonly state: () => ReplicaState;
  /**
   * Reads the state when everything that it depends on is on disk, because answers to peers must
   * remain true after a crash. `read` must not use the state after it returns. Rejects if the store
   * failed.
   */
  readonly whenWritten: <T>(read: (state: ReplicaState) => T | Promise<T>) => Promise<T>;
  /** Queues an input; false if it was dropped because too much gossip is waiting. */
  readonly take: (input: DriverInput) => boolean;
  /** Stops accepting inputs; resolves when the current one is processed. */
  readonly stop: () => Promise<void>;
  /** Rejects if the store fails; then the node must stop. */
  readonly failed: Promise<never>;
};

export type DriverDeps = {
  readonly store: Store;
  readonly keeper: StoreTracker;
  readonly clock: Clock;
  /** Performs all effects except storing. Must not throw. */
  readonly perform: (effect: Effect) => void;
};

/** Starts the main loop with a booted replica. */
export function drive(booted: Stepped, { store, keeper, clock, perform }: DriverDeps): Driver {
  let state = booted.state;
  const queue: DriverInput[] = [];
  const heard = heardCount();
  const load = blockLoad();
  let running: Promise<void> | null = null;
  let stopped = false;
  // The write of the current step. A failed write stays here, because that state will never be on disk.
  let writing: Promise<void> | null = null;
  const { promise: failed, reject } = Promise.withResolvers<never>();
  failed.catch(() => undefined);
  const fail = (error: unknown): void => {
    stopped = true;
    reject(error);
  };

  // First store everything in one atomic batch: nothing is sent before it is durable (VR5).
  const performAll = async (effects: readonly Effect[]): Promise<void> => {
    const changes = keeper.changes(effects);
    mark('B1');
    if (changes.length > 0) {
      writing = store.batch(changes, { durable: effects.some(mustBeDurable) });
      await writing;
      writing = null;
    }
    for (const effect of effects) {
      if (stopped) return;
      if (effect.kind === 'wake') clock.wake(effect.at, () => take({ kind: 'tick' }));
      else perform(effect);
    }
  };

  /** Processes queued inputs as a group, so that they share one write and one flush. */
  const stepGroup = (): readonly Effect[] => {
    const effects: Effect[] = [];
    let wake: Effect | null = null;
    const beganMs = performance.now();
    const usedMs = processorMs();
    // A vote ends the group because other nodes are waiting for it. So does a `finalize` effect, because
    // it must be performed with the state that it led to.
    for (let isUrgent = false; !isUrgent && queue.length > 0; ) {
      const next = queue.shift()!;
      if (next.kind === 'heard') heard.taken(next.from, next.bytes);
      const stepped = step(state, { ...next, now: clock.now() } as Input);
      state = stepped.state;
      for (const effect of stepped.effects) {
        if (effect.kind === 'wake') wake = effect;
        else effects.push(effect);
        isUrgent ||= effect.kind === 'log-vote' || effect.kind === 'finalize';
      }
      isUrgent ||= performance.now() - beganMs > groupMsMax;
    }
    const blockMs = load(processorMs() - usedMs, effects);
    if (blockMs !== null) queue.push({ kind: 'loaded', blockMs });
    return wake === null ? effects : [...effects, wake];
  };

  const run = async (): Promise<void> => {
    try {
      while (queue.length > 0 && !stopped) await performAll(stepGroup());
    } catch (error) {
      fail(error);
    } finally {
      running = null;
    }
  };

  const take = (input: DriverInput): boolean => {
    if (stopped) return false;
    if (input.kind === 'heard' && !heard.admits(input.from, input.bytes)) return false;
    queue.push(input);
    running ??= run();
    return true;
  };

  running = performAll(booted.effects).then(run, fail);
  return {
    state: () => state,
    whenWritten: async (read) => {
      while (writing !== null) await writing;
      // Synchronously, because later the next step may have started.
      return read(state);
    },
    take,
    failed,
    stop: async () => {
      stopped = true;
      clock.stop();
      await running;
    },
  };
}

function processorMs(): number {
  // Node 22.18 only reports the CPU time of all threads together.
  const { user, system } = process.threadCpuUsage?.() ?? process.cpuUsage();
  return (user + system) / 1_000;
}

/** Load is the minimum over this many blocks, so one slow block, as after startup, is ignored. */
const loadBlockCount = 3;

/** Accumulates step time. When blocks become final, returns the recent time per block if it has changed. */
function blockLoad(): (ms: number, effects: readonly Effect[]) => number | null {
  const recentMs = new Array<number>(loadBlockCount).fill(0);
  let spentMs = 0;
  let reportedMs: number | null = null;
  return (ms, effects) => {
    spentMs += ms;
    const final = effects.find((effect) => effect.kind === 'finalize');
    if (final === undefined) return null;
    recentMs.shift();
    recentMs.push(spentMs / final.blocks.length);
    spentMs = 0;
    const blockMs = Math.floor(Math.min(...recentMs));
    if (blockMs === reportedMs) return null;
    reportedMs = blockMs;
    return blockMs;
  };
}

/** Counts waiting gossip, so that a flooding peer cannot crowd out others. */
function heardCount() {
  const ofPeer = new Map<string, number>();
  let all = 0;
  const countOf = ({ length }: Uint8Array): number => Math.ceil(length / heardUnitBytes) || 1;
  return {
    admits: (peer: string, bytes: Uint8Array): boolean => {
      const own = ofPeer.get(peer) ?? 0;
      if (all >= heardCountMax || own >= heardOfPeerCountMax) return false;
      ofPeer.set(peer, own + countOf(bytes));
      all += countOf(bytes);
      return true;
    },
    taken: (peer: string, bytes: Uint8Array): void => {
      const left = ofPeer.get(peer)! - countOf(bytes);
      if (left === 0) ofPeer.delete(peer);
      else ofPeer.set(peer, left);
      all -= countOf(bytes);
    },
  };
}

// The clock, with a wake-up timer.

/** Maximum sleep, in case the clock is set back. */
const sleepMsMax = 5_000;

/** The machine's clock. */
export function systemClock(): Clock {
  let timer: NodeJS.Timeout | undefined;
  return {
    now: () => Date.now(),
    wake: (at, callback) => {
      clearTimeout(timer);
      timer = setTimeout(callback, Math.min(Math.max(at - Date.now(), 0), sleepMsMax));
    },
    stop: () => clearTimeout(timer),
  };
}

// Converts the replica's storage effects into one batch per step.

type FinalizeEffect = Extract<Effect, { kind: 'finalize' }>;

/** Computes additional changes from a new final chain, such as a seat's duties. */
export type DeriveChanges = (before: ChainState, effect: FinalizeEffect) => readonly StoreChange[];

/** Tracks what the store contains, and computes what a new final chain adds. */
export type StoreTracker = {
  readonly changes: (effects: readonly Effect[]) => readonly StoreChange[];
};

/**
 * @param kept - The final chain in the store; null if it has none.
 * @param genesis - The chain before the first final block.
 */
export function createKeeper(
  kept: ChainState | null,
  genesis: ChainState,
  derive: DeriveChanges,
): StoreTracker {
  let chain = kept ?? genesis;
  let map: StateMap = kept?.map ?? emptyMap;
  // The hashes of all heights, including the final one's, which is not in its own header.
  let history: ListFrontier = kept === null ? emptyFrontier : childHistory(kept);

  const finalized = (effect: FinalizeEffect): readonly StoreChange[] => {
    const hashes: Digest[] = history.size === 0 ? [genesis.hash] : [];
    for (const { header } of effect.blocks) hashes.push(headerHash(header));
    mark('B3');
    const appended = appendHashes(history, hashes);
    const state = mapChanges(map, effect.chain.map).map(
      ({ key, value }): StoreChange => ({ bucket: 'state', key, value }),
    );
    const derived = derive(chain, effect);
    chain = effect.chain;
    map = effect.chain.map;
    history = appended.after;
    return [...state, ...appended.changes, ...derived];
  };
  return {
    changes: (effects) =>
      effects.flatMap((effect) =>
        effect.kind === 'finalize'
          ? [...storeChanges(effect), ...handoverChanges(effect), ...finalized(effect)]
          : storeChanges(effect),
      ),
  };
}

/** Whether an effect must be durable before later effects are performed. */
function mustBeDurable(effect: Effect): boolean {
  return (
    effect.kind === 'log-vote' || effect.kind === 'log-statement' || effect.kind === 'log-proposal'
  );
}
