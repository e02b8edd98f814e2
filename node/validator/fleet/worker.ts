/** A worker: pulls one task for each of its cores, runs it in its sandbox, and answers the seat. */

import { randomBytes, randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import type { Msg, NatsConnection } from '@nats-io/transport-node';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { type Cid, formatCid } from '../../../protocol/merkle/cid.ts';
import { abortable, fired, turns, wait, withTimeout } from '../../base/async.ts';
import type { Executor, SubtaskOutcome } from '../../base/interfaces.ts';
import type { Blobs } from '../storage/blobs/blobs.ts';
import { type CacheCleaner, cacheCleaner } from './cache-cleaner.ts';
import {
  checkPayload,
  type FleetLog,
  type FleetLogin,
  listen,
  pullSubject,
  requestMs,
  send,
  stayConnected,
} from './connection.ts';
import { FleetError } from './error.ts';
import {
  blockBytes,
  bodyBytesMax,
  encodeAnswer,
  fleetVersions,
  readJson,
  taskCodec,
  ticketCodec,
  versionDifference,
  welcomeSchema,
} from './messages.ts';
import { isAmong, type WorkerId } from './roster.ts';
import { withSubtasks } from './task.ts';

/** Milliseconds for which a pull waits at the server. */
const pullMs = 10_000;
/** Milliseconds that a core pauses after getting no task, or a task that it may not run. */
const restMs = 50;
/** Milliseconds between attempts to reach a seat that does not answer. */
const callMs = 1_000;

export type WorkerDeps = {
  readonly login: FleetLogin;
  readonly cores: number;
  readonly executor: Executor;
  /** Cache of the seat's blobs. The executor can read these, and the folder `scratch`. */
  readonly cache: Blobs;
  readonly scratch: string;
  /** Milliseconds for which running tasks may continue once the worker is told to stop. */
  readonly drainMs: number;
  readonly log: FleetLog;
  /** Called each time the seat accepts the worker. */
  readonly joined?: () => void;
};

/**
 * Works until the signal fires. Then it finishes its tasks, or hands them back after `drainMs`.
 * @throws FleetError `FLEET_SERVER`, `FLEET_VERSION`, `FLEET_WORKER_IGNORED`; `FLEET_DENIED` for a wrong password
 */
export async function runWorker(deps: WorkerDeps, signal: AbortSignal): Promise<void> {
  const { login, log } = deps;
  const host = hostname().replace(/[^\w-]/g, '-');
  const id = `${login.user}.${host.slice(0, 48)}-${randomBytes(3).toString('hex')}`;
  const cleaner = cacheCleaner(deps.cache, log);
  let lastWarning = '';
  const serve = async (nats: NatsConnection): Promise<void> => {
    checkPayload(nats);
    lastWarning = '';
    let reset = new AbortController();
    listen(nats, 'reset', () => reset.abort());
    void nats.closed().then(() => reset.abort());
    while (!nats.isClosed() && !signal.aborted) {
      reset = new AbortController();
      await workShift({ ...deps, nats, id, cleaner, stopping: signal }, reset);
    }
    await withTimeout(nats.flush(), callMs, () => undefined).catch(() => undefined);
  };
  const failed = (error: Error): void => {
    if (error instanceof FleetError && error.code !== 'FLEET_UNREACHABLE') throw error;
    if (error.message !== lastWarning) log.warn({ reason: error }, 'no connection; trying again');
    lastWarning = error.message;
  };
  await stayConnected(login, serve, failed, signal);
}

type Link = WorkerDeps & {
  readonly nats: NatsConnection;
  readonly id: WorkerId;
  readonly cleaner: CacheCleaner;
  readonly stopping: AbortSignal;
};

/** A session, from the seat's welcome until the queue is reset or the connection is lost. */
type Shift = Link & {
  readonly leaseMs: number;
  /** Fires when the session ends, after which no task is worth finishing. */
  readonly over: AbortSignal;
  readonly running: Map<Msg, AbortController>;
  readonly fetches: ReturnType<typeof turns>;
};

/** Greets the seat and returns the lease duration; null if no seat answers. @throws FleetError */
async function greet({ nats, id, cleaner }: Link, cores: number): Promise<number | null> {
  const hello = JSON.stringify({ versions: fleetVersions, cores, cacheId: cleaner.cleared() });
  const reply = await nats.request(`hello.${id}`, hello, { timeout: requestMs }).catch(() => null);
  const welcome = reply && readJson(welcomeSchema, reply.data);
  if (welcome === null) return null;
  const difference = versionDifference(welcome.versions);
  if (difference !== null) throw new FleetError('FLEET_VERSION', `the seat has ${difference}`);
  cleaner.clear(welcome.cacheId);
  if (!welcome.isIgnored) return welcome.leaseMs;
  throw new FleetError('FLEET_WORKER_IGNORED', `the seat ignores ${id} for a wrong answer`);
}

async function workShift(link: Link, end: AbortController): Promise<void> {
  const { nats, cores, stopping, log } = link;
  const over = end.signal;
  const idle = AbortSignal.any([over, stopping]);
  const called = async (): Promise<number> => {
    for (let calls = 0; ; calls++) {
      const leaseMs = await greet(link, cores);
      if (leaseMs !== null) return leaseMs;
      if (calls === 0) log.info({}, 'connected; waiting for the seat');
      await wait(callMs, idle);
    }
  };
  const leaseMs = await abortable(called(), idle).catch((error: unknown) => {
    if (!idle.aborted) throw error;
    return null;
  });
  if (leaseMs === null) return;
  log.info({ worker: link.id, cores }, 'taking tasks');
  link.joined?.();

  const running: Shift['running'] = new Map();
  const shift = { ...link, leaseMs, over, running, fetches: turns() };
  const stopAll = (): void => {
    for (const stop of running.values()) stop.abort();
  };
  let refusal: unknown = null;
  const beat = (): void => {
    for (const { reply } of running.keys()) send(nats, reply!, '+WPI');
    greet(link, stopping.aborted ? 0 : cores).catch((error: unknown) => {
      refusal = error;
      end.abort();
    });
  };
  const beating = setInterval(beat, leaseMs / 4);
  const cancels = listen(nats, 'cancel.*', (_, [task]) => {
    for (const [{ subject }, stop] of running) if (subject === `task.${task}`) stop.abort();
  });
  over.addEventListener('abort', stopAll);
  const working = Promise.all(Array.from({ length: cores }, () => workCore(shift, idle)));
  try {
    await Promise.race([working, fired(idle)]);
    if (!over.aborted) beat();
    await withTimeout(working, link.drainMs, () => end.abort());
    await working;
  } finally {
    end.abort();
    clearInterval(beating);
    cancels.unsubscribe();
  }
  if (refusal !== null) throw refusal;
}

/**
 * Pulls with raw JetStream requests, because the client's `next()` creates a subscription and several
 * timers for each task, and needs more permissions.
 */
async function workCore(shift: Shift, idle: AbortSignal): Promise<void> {
  const { nats, login, leaseMs } = shift;
  const inbox = `inbox.${login.user}.${randomUUID()}`;
  const pull = JSON.stringify({ batch: 1, expires: pullMs * 1e6 });
  let waiting: ((message: Msg | null) => void) | null = null;
  const wake = (message: Msg | null): void => {
    const resolve = waiting;
    waiting = null;
    if (resolve !== null) resolve(message);
    else if (message?.reply) send(nats, message.reply, '-NAK');
  };
  const subscription = nats.subscribe(inbox, {
    callback: (error, message) => wake(error === null ? message : null),
  });
  // The server does not answer a pull for a consumer that does not exist.
  const silence = setTimeout(() => wake(null), pullMs + callMs);
  idle.addEventListener('abort', () => wake(null));
  for (let failures = 0; !idle.aborted && !nats.isClosed(); ) {
    const message = await new Promise<Msg | null>((resolve) => {
      waiting = resolve;
      silence.refresh();
      send(nats, pullSubject, pull, inbox);
    });
    const result = message?.reply ? await workTask(shift, message) : 'none';
    failures = result === 'failed' ? failures + 1 : result === 'done' ? 0 : failures;
    // Back off, because a broken machine fails quickly and would take most of the tasks.
    const ms = result === 'failed' ? Math.min(restMs * 2 ** (failures - 1), leaseMs / 4) : restMs;
    if (result !== 'done') await wait(ms, idle).catch(() => undefined);
  }
  clearTimeout(silence);
  // Drain, so that a task still in transit to this core is handed back.
  await withTimeout(subscription.drain(), callMs, () => undefined).catch(() => undefined);
}

async function workTask(shift: Shift, message: Msg): Promise<'done' | 'failed' | 'none'> {
  const { nats, running, over, log } = shift;
  const acknowledge = (response: string): void => send(nats, message.reply!, response);
  const ticket = tryDecode(ticketCodec, message.data);
  if (ticket === null || over.aborted || isAmong(shift.id, ticket.avoid)) {
    acknowledge(ticket === null ? '+TERM' : '-NAK');
    return 'none';
  }
  const stop = new AbortController();
  const { signal } = stop;
  running.set(message, stop);
  const task = message.subject.slice('task.'.length);
  // Newer servers have two more subject tokens before the delivery count.
  const tokens = message.reply!.split('.');
  const delivery = tokens[tokens.length === 9 ? 4 : 6];
  const claim = `hello.${shift.id}.${task}`;
  if (delivery === '1') send(nats, claim, 'take');
  else {
    // The task may have killed other workers, so the seat decides whether it gets another attempt.
    const asked = nats.request(claim, 'take', { timeout: shift.leaseMs });
    const response = await abortable(asked, signal).catch(() => null);
    if (response?.string() === 'stop') stop.abort();
  }
  const outcomes = await shift.cleaner
    .track(runTask(shift, task, ticket.task, signal))
    .catch(({ message: reason }: Error): SubtaskOutcome[] => [
      { kind: 'local', class: 'killed', reason },
    ]);
  const subject = `done.${shift.id}.${task}.${delivery}`;
  // If the answer is lost, the seat notices that the task is missing and sends it again.
  if (!signal.aborted)
    await answer(nats, subject, encodeAnswer(outcomes), signal).catch(() => undefined);
  running.delete(message);
  const isHandedBack = signal.aborted && over.aborted;
  if (isHandedBack) send(nats, claim, 'back');
  acknowledge(isHandedBack ? '-NAK' : '+ACK');
  const [first] = outcomes;
  if (signal.aborted || first?.kind !== 'local') return 'done';
  log.warn({ task, class: first.class, reason: first.reason }, 'a task has failed');
  return 'failed';
}

/** @throws any error from fetching the task, its program or its items */
async function runTask(
  { nats, login, cache, scratch, executor, fetches }: Shift,
  id: string,
  body: ReturnType<typeof ticketCodec.decode>['task'],
  signal: AbortSignal,
): Promise<readonly SubtaskOutcome[]> {
  signal.throwIfAborted();
  const download = async (cid: Uint8Array): Promise<Uint8Array> => {
    const subject = `blob.${login.user}.${id}.${formatCid(cid as Cid)}`;
    const blocks: Uint8Array[] = [];
    while (blocks.length * blockBytes <= bodyBytesMax) {
      const asked = nats.request(`${subject}.${blocks.length}`, '.', { timeout: requestMs });
      blocks.push((await abortable(asked, signal)).data);
      if (blocks.at(-1)!.length < blockBytes) break;
    }
    return Buffer.concat(blocks);
  };
  const pinned: Uint8Array[] = [];
  let isOver = false;
  const bring = async (cid: Uint8Array): Promise<string> => {
    // A pin taken after the task has ended would never be released.
    if (isOver) throw new Error('the task has ended');
    cache.pin(cid);
    pinned.push(cid);
    const cached = await cache.path(cid).catch(() => null);
    if (cached !== null) return cached;
    await fetches.exclusive(formatCid(cid as Cid), async () => {
      if (!(await cache.has(cid))) await cache.putAs(cid, await download(cid));
    });
    return (await cache.path(cid))!;
  };
  try {
    const bytes = body.kind === 'inline' ? body.bytes : await download(body.cid);
    return await withSubtasks(taskCodec.decode(bytes), scratch, bring, async (runs) =>
      executor.runSubtasks === undefined
        ? [await executor.runSubtask(runs[0]!, signal)]
        : executor.runSubtasks(runs, signal),
    );
  } finally {
    isOver = true;
    for (const cid of pinned) cache.release(cid);
  }
}

/** Sends a large answer block by block, as fast as the seat accepts it. */
async function answer(
  nats: NatsConnection,
  subject: string,
  bytes: Uint8Array,
  signal: AbortSignal,
): Promise<void> {
  const count = Math.ceil(bytes.length / blockBytes);
  if (count === 1) return send(nats, `${subject}.0.1`, bytes);
  for (let index = 0; index < count; ) {
    const block = bytes.subarray(index * blockBytes, (index + 1) * blockBytes);
    const asked = nats.request(`${subject}.${index}.${count}`, block, { timeout: requestMs });
    const response = (await abortable(asked, signal)).string();
    if (response === 'next') index += 1;
    else if (response === 'wait') await wait(restMs, signal);
    else return;
  }
}
