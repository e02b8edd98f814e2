/** Tracks a seat's workers: which are alive, what they have done, and which are ignored. */
import { randomUUID } from 'node:crypto';
import { awakeClock } from '../../base/async.ts';
import type { FleetLog } from './connection.ts';
import type { FleetStatus } from './messages.ts';

/** Maximum number of processes that may share a name, as the replicas of a Deployment do. */
const processCountMax = 4_096;

/** `NAME.ID`: one process of a worker. The server authenticates the name. */
export type WorkerId = string;

export const nameOf = (worker: WorkerId): string => worker.split('.')[0]!;

/** Whether a list of names and processes has this process. */
export function isAmong(worker: WorkerId, list: readonly string[]): boolean {
  return list.includes(worker) || list.includes(nameOf(worker));
}

export type Roster = {
  /** Records a heartbeat. Zero cores means that the worker is leaving. */
  readonly heard: (worker: WorkerId, cores: number, cacheId?: string) => void;
  readonly cacheId: () => string;
  readonly changeCacheId: () => void;
  /** Whether every process that is alive has reported the current cache id. */
  readonly areCachesClear: () => boolean;
  /** Forgets the processes that have been silent for a lease. Call it several times a second. */
  readonly expire: () => void;
  readonly cores: () => number;
  /** Whether any process that takes tasks is not in the list. */
  readonly hasBeside: (avoid: readonly string[]) => boolean;
  /** @param failure - Why it could not run a task; null if it could. */
  readonly answered: (worker: WorkerId, failure: string | null) => void;
  readonly ignore: (worker: WorkerId, why: string) => void;
  readonly isIgnored: (worker: WorkerId) => boolean;
  readonly workers: () => FleetStatus['workers'];
};

type WorkerRecord = {
  readonly processes: Map<
    WorkerId,
    { readonly cores: number; readonly heardMs: number; readonly cleared: string | undefined }
  >;
  done: number;
  failed: number;
  lastFailure: string | null;
  ignored: string | null;
};

export function openRoster(leaseMs: number, log: FleetLog): Roster {
  // A paused seat has not read its messages, so that time must not count as worker silence.
  const now = awakeClock();
  const records = new Map<string, WorkerRecord>();
  let cores = 0;
  // New after each start, because the last process may have died during a deletion.
  let cacheId = randomUUID();

  const recordOf = (worker: WorkerId): WorkerRecord => {
    const name = nameOf(worker);
    if (!records.has(name))
      records.set(name, {
        processes: new Map(),
        done: 0,
        failed: 0,
        lastFailure: null,
        ignored: null,
      });
    return records.get(name)!;
  };
  const remove = ({ processes }: WorkerRecord, worker: WorkerId): boolean => {
    cores -= processes.get(worker)?.cores ?? 0;
    return processes.delete(worker);
  };
  return {
    cacheId: () => cacheId,
    changeCacheId: () => {
      cacheId = randomUUID();
    },
    areCachesClear: () =>
      [...records.values()].every(({ processes }) =>
        [...processes.values()].every(({ cleared }) => cleared === cacheId),
      ),
    heard: (worker, offered, cleared) => {
      const record = recordOf(worker);
      const wasKnown = remove(record, worker);
      if (offered === 0 || record.ignored !== null || record.processes.size >= processCountMax) {
        if (wasKnown) log.info({ worker }, 'a worker has left');
        return;
      }
      record.processes.set(worker, { cores: offered, heardMs: now(), cleared });
      cores += offered;
      if (!wasKnown) log.info({ worker, cores: offered }, 'a worker has joined');
    },
    expire: () => {
      const oldestMs = now() - leaseMs;
      for (const record of records.values())
        for (const [worker, { heardMs }] of record.processes)
          if (heardMs < oldestMs && remove(record, worker))
            log.warn({ worker }, 'a worker stopped responding');
    },
    cores: () => cores,
    hasBeside: (avoid) => {
      for (const { processes } of records.values())
        for (const worker of processes.keys()) if (!isAmong(worker, avoid)) return true;
      return false;
    },
    answered: (worker, failure) => {
      const record = recordOf(worker);
      record[failure === null ? 'done' : 'failed'] += 1;
      record.lastFailure = failure ?? record.lastFailure;
    },
    ignore: (worker, why) => {
      const record = recordOf(worker);
      record.ignored ??= why;
      for (const one of record.processes.keys()) remove(record, one);
      log.warn({ worker, why }, 'a worker gave a wrong answer, and is ignored from now on');
    },
    isIgnored: (worker) => (records.get(nameOf(worker))?.ignored ?? null) !== null,
    workers: () =>
      [...records]
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .map(([name, { processes, ...counts }]) => ({
          name,
          processes: processes.size,
          cores: [...processes.values()].reduce((sum, one) => sum + one.cores, 0),
          ...counts,
        })),
  };
}
