/** The seat's end of the queue: sends tasks, serves their blobs, and receives answers. */
import { randomUUID } from 'node:crypto';
import type { JetStreamManager } from '@nats-io/jetstream';
import type { Msg, NatsConnection } from '@nats-io/transport-node';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { formatCid } from '../../../protocol/merkle/cid.ts';
import { abortable, wait } from '../../base/async.ts';
import type { SubtaskOutcome } from '../../base/interfaces.ts';
import { plainText } from '../../base/text.ts';
import {
  type FleetLog,
  type FleetLogin,
  listen,
  send,
  stayConnected,
  streamName,
} from './connection.ts';
import { FleetError } from './error.ts';
import {
  answerBytesMax,
  blockBytes,
  decodeAnswer,
  type FleetStatus,
  fleetVersions,
  helloSchema,
  readJson,
  ticketCodec,
  versionDifference,
} from './messages.ts';
import { isAmong, type Roster, type WorkerId } from './roster.ts';
import { createStream } from './stream.ts';
import { type PackedTask, readSource } from './task.ts';

/** Maximum bytes of large answers being received at once; other workers are told to wait. */
const arrivingBytesMax = 128 * 1024 * 1024;

export type TaskAnswer = {
  readonly worker: WorkerId;
  readonly outcomes: readonly SubtaskOutcome[];
};

export type TaskQueue = {
  /**
   * Runs a task on a worker, and sends it again if the worker or the server is lost.
   * @param avoid - Worker names and processes that must not run the task.
   * @param lost - Called for each worker that took the task and never answered. It may withdraw the task.
   * @returns A function that withdraws the task, and stops it if it is running.
   */
  readonly ask: (
    task: PackedTask,
    avoid: readonly string[],
    answered: (answer: TaskAnswer) => void,
    lost: (worker: WorkerId) => void,
  ) => () => void;
  /** Why there is no connection; null if there is one. */
  readonly problem: () => string | null;
  readonly close: () => Promise<void>;
};

export type QueueDeps = {
  readonly login: FleetLogin;
  readonly leaseMs: number;
  readonly roster: Roster;
  readonly log: FleetLog;
  readonly status: () => FleetStatus;
  /** Called for each task that had to be sent again. */
  readonly repeated: () => void;
};

type OpenTask = {
  readonly task: PackedTask;
  readonly avoid: readonly string[];
  readonly ticket: Uint8Array;
  /** The content id of its body, if the body is too large for the ticket. */
  readonly bodyCid: string | null;
  readonly answered: (answer: TaskAnswer) => void;
  readonly lost: (worker: WorkerId) => void;
  /** The worker that last took the task, unless it handed the task back. */
  holder: WorkerId | null;
  readonly askedMs: number;
  /** Number of stream checks that have not found the task since it was sent. */
  missed: number;
};

/** The blocks of a large answer that have arrived so far. */
type Arrival = { readonly worker: WorkerId; readonly count: number; readonly blocks: Uint8Array[] };

type ServerLink = { readonly nats: NatsConnection; readonly api: JetStreamManager };

/** Connects in the background and keeps retrying, so that a node can run without its server. */
export function openQueue(deps: QueueDeps): TaskQueue {
  const { login, leaseMs, log } = deps;
  const open = new Map<string, OpenTask>();
  const closing = new AbortController();
  let link: ServerLink | null = null;
  let problem: string | null = `not yet connected to ${login.url}`;
  let cancelled: string[] = [];
  /** Tasks that were in the stream at the last check, but were not open. */
  let strays: readonly string[] = [];

  const publish = (id: string, entry: OpenTask): void => {
    entry.missed = 0;
    entry.holder = null;
    if (link !== null) send(link.nats, `task.${id}`, entry.ticket);
  };
  const repeat = (id: string, entry: OpenTask): void => {
    deps.repeated();
    publish(id, entry);
  };
  const cancel = (id: string): void => {
    if (cancelled.push(id) === 1) setImmediate(() => void withdraw());
  };
  // Remove all tasks from the queue before stopping any, or a freed worker would start the next one.
  const withdraw = async (): Promise<void> => {
    const ids = cancelled;
    cancelled = [];
    if (link === null) return;
    const { nats, api } = link;
    await Promise.allSettled(ids.map((id) => removeTask(api, id)));
    for (const id of ids) send(nats, `cancel.${id}`, '.');
  };

  const { forget, listenOn } = workerMessages(deps, open, cancel, () => link);

  /** Syncs the stream with the open tasks, since tasks and answers are not acknowledged individually. */
  const reconcile = async ({ api }: ServerLink): Promise<void> => {
    const { state } = await api.streams.info(streamName, { subjects_filter: 'task.*' });
    if (state.consumer_count === 0) throw new Error('the consumer of the queue has been deleted');
    const queued = new Set(Object.keys(state.subjects ?? {}).map((subject) => subject.slice(5)));
    // A task that is missing only once may still be in transit.
    for (const [id, entry] of open) {
      if (queued.has(id) || ++entry.missed < 2) continue;
      if (entry.holder !== null) entry.lost(entry.holder);
      if (open.has(id)) repeat(id, entry);
    }
    // Only cancel strays seen twice: most have just been answered and are about to leave the stream.
    for (const id of strays) if (queued.has(id)) cancel(id);
    strays = [...queued].filter((id) => !open.has(id));
  };
  let hasConnected = false;
  const serve = async (nats: NatsConnection): Promise<void> => {
    const lost = new AbortController();
    void nats.closed().then(() => lost.abort());
    const ended = AbortSignal.any([lost.signal, closing.signal]);
    try {
      if ((await abortable(askStatus(nats, leaseMs), ended)) !== null)
        throw new FleetError(
          'FLEET_IN_USE',
          'another node uses this server: a fleet can serve only one validator',
        );
      const api = await abortable(createStream(nats, deps), ended);
      link = { nats, api };
      listenOn(nats);
      send(nats, 'reset', '.');
      for (const [id, entry] of open) (hasConnected ? repeat : publish)(id, entry);
      problem = null;
      hasConnected = true;
      log.info({ url: login.url }, 'connected to the server of the fleet');
      for (;;) {
        await wait(leaseMs / 4, ended);
        if (open.size > 0) await abortable(reconcile(link), ended);
      }
    } catch (error) {
      if (!ended.aborted) throw error;
      if (link !== null && !nats.isClosed()) await leave(link);
    } finally {
      link = null;
    }
  };
  const failed = ({ message }: Error): void => {
    const reason = plainText(message, 250);
    if (reason !== problem) log.warn({ reason }, 'no connection to the server of the fleet');
    problem = reason;
  };
  const connected = stayConnected(login, serve, failed, closing.signal);

  return {
    ask: (task, avoid, answered, lost) => {
      const id = randomUUID();
      const entry = openTask({ task, avoid, answered, lost });
      open.set(id, entry);
      publish(id, entry);
      return () => {
        if (forget(id)) cancel(id);
      };
    },
    problem: () => problem,
    close: async () => {
      closing.abort();
      // A server that hangs must not keep a node from stopping.
      await abortable(connected, AbortSignal.timeout(2_000)).catch(() => link?.nats.close());
    },
  };
}

function openTask(asked: Pick<OpenTask, 'task' | 'avoid' | 'answered' | 'lost'>): OpenTask {
  const { task, avoid } = asked;
  const cid = task.body.length > blockBytes ? blobCid(task.body) : null;
  const ticket = ticketCodec.encode({
    avoid,
    task: cid === null ? { kind: 'inline', bytes: task.body } : { kind: 'blob', cid },
  });
  const bodyCid = cid && formatCid(cid);
  return { ...asked, ticket, bodyCid, holder: null, askedMs: performance.now(), missed: 0 };
}

/** Handles what workers send: greetings, claims of tasks, requests for blobs, and answers. */
function workerMessages(
  deps: QueueDeps,
  open: Map<string, OpenTask>,
  cancel: (id: string) => void,
  currentLink: () => ServerLink | null,
) {
  const { login, leaseMs, roster } = deps;
  const arrivals = new Map<string, Arrival & { heardMs: number }>();
  const forget = (id: string): boolean => {
    arrivals.delete(id);
    return open.delete(id);
  };

  /** Replies only to the requester's inbox. Otherwise a worker could make the seat publish for it. */
  const reply = (message: Msg, name: string, body: Uint8Array | string): void => {
    const link = currentLink();
    if (link !== null && message.reply?.startsWith(`inbox.${name}.`))
      send(link.nats, message.reply, body);
  };
  const hearHello = (message: Msg, [name, instance]: readonly string[]): void => {
    const worker = `${name}.${instance}`;
    const hello = readJson(helloSchema, message.data);
    if (hello === null || !isInstance(instance)) return;
    if (versionDifference(hello.versions) === null)
      roster.heard(worker, hello.cores, hello.cacheId);
    const welcome = {
      versions: fleetVersions,
      leaseMs,
      isIgnored: roster.isIgnored(worker),
      cacheId: roster.cacheId(),
    };
    reply(message, name!, JSON.stringify(welcome));
  };
  /** The server's delivery count cannot show lost workers, because it includes declined deliveries. */
  const hearClaim = (message: Msg, [name, instance, id]: readonly string[]): void => {
    const worker = `${name}.${instance}`;
    const entry = open.get(id!);
    if (entry !== undefined && isInstance(instance) && !roster.isIgnored(worker)) {
      const { holder } = entry;
      if (message.string() === 'take') {
        entry.holder = worker;
        if (holder !== null) entry.lost(holder);
      } else if (holder === worker) entry.holder = null;
    }
    reply(message, name!, open.has(id!) ? 'next' : 'stop');
  };
  /** An empty reply means the end of a blob, or a refusal. */
  const serveBlob = async (message: Msg, [name, id, cid, block]: readonly string[]) => {
    const entry = roster.isIgnored(name!) ? undefined : open.get(id!);
    const from = /^\d{1,4}$/.test(block!) ? Number(block) * blockBytes : Number.POSITIVE_INFINITY;
    const source = entry?.task.blobs.get(cid!);
    if (entry?.bodyCid === cid)
      reply(message, name!, entry!.task.body.subarray(from, from + blockBytes));
    else if (source === undefined) reply(message, name!, '');
    else reply(message, name!, await readSource(source, from, blockBytes).catch(() => ''));
  };
  /** Null if there is no room for it now, or if another answer to this task is arriving. */
  const arrivalOf = (id: string, worker: WorkerId, count: number): Arrival | null => {
    const heardMs = performance.now();
    let bytes = 0;
    for (const [other, arrival] of arrivals)
      if (heardMs - arrival.heardMs > leaseMs) arrivals.delete(other);
      else bytes += arrival.count * blockBytes;
    if (!arrivals.has(id) && bytes < arrivingBytesMax)
      arrivals.set(id, { worker, count, blocks: [], heardMs });
    const arrival = arrivals.get(id);
    if (arrival?.worker !== worker || arrival.count !== count) return null;
    arrival.heardMs = heardMs;
    return arrival;
  };
  /** Receives a block of an answer, and returns what the worker should do next. */
  const hearAnswer = (
    block: Uint8Array,
    [name, instance, id, ...numbers]: readonly string[],
  ): 'next' | 'wait' | 'stop' => {
    const worker = `${name}.${instance}`;
    const [delivery, index, count] = numbers.map(Number) as [number, number, number];
    const entry = open.get(id!);
    const isHeard = isInstance(instance) && !roster.isIgnored(worker);
    if (entry === undefined || !isHeard || isAmong(worker, entry.avoid)) return 'stop';
    let bytes = block;
    if (count !== 1) {
      const fits = count > 1 && count <= answerBytesMax(entry.task.runs) / blockBytes + 1;
      if (!fits || block.length > blockBytes) return 'stop';
      const arrival = arrivalOf(id!, worker, count);
      if (arrival === null) return 'wait';
      if (index !== arrival.blocks.length) return 'stop';
      if (arrival.blocks.push(block) < count) return 'next';
      bytes = Buffer.concat(arrival.blocks);
    }
    forget(id!);
    if (delivery > 1 && entry.avoid.length === 0) deps.repeated();
    // After one lease period, a second worker may also have the task.
    if (performance.now() - entry.askedMs > leaseMs) cancel(id!);
    entry.answered({ worker, outcomes: decodeAnswer(entry.task.runs, bytes) });
    return 'stop';
  };

  /** Subscribes on a new connection. Answers that were arriving on the old one are dropped. */
  const listenOn = (nats: NatsConnection): void => {
    arrivals.clear();
    listen(nats, 'hello.*.*', hearHello);
    listen(nats, 'hello.*.*.*', hearClaim);
    listen(nats, 'blob.*.*.*.*', (message, tokens) => void serveBlob(message, tokens));
    listen(nats, 'done.*.*.*.*.*.*', (message, tokens) => {
      reply(message, tokens[0]!, hearAnswer(message.data, tokens));
    });
    listen(nats, 'status', (message) => {
      reply(message, login.user, JSON.stringify(deps.status()));
    });
  };
  return { forget, listenOn };
}

const isInstance = (text: string | undefined): boolean => /^[\w-]{1,63}$/.test(text ?? '');

/** Avoids purging by subject, which makes version 2.9 servers skip all other waiting tasks. */
async function removeTask({ streams }: JetStreamManager, id: string): Promise<void> {
  const message = await streams.getMessage(streamName, { last_by_subj: `task.${id}` });
  if (message !== null) await streams.deleteMessage(streamName, message.seq, false);
}

/** Cancels all queued and running tasks. */
async function leave({ nats, api }: ServerLink): Promise<void> {
  await api.streams.purge(streamName);
  send(nats, 'reset', '.');
  await nats.flush();
}

/** The fleet status from the seat that uses this server; null if no seat answers. */
export function askStatus(nats: NatsConnection, timeout: number): Promise<Uint8Array | null> {
  return nats.request('status', '.', { timeout }).then(
    ({ data }) => data,
    () => null,
  );
}
