/** The connection of a seat or a worker to the NATS server, and the subjects that each may use. */
import {
  AuthorizationError,
  connect,
  type Msg,
  type NatsConnection,
  type Subscription,
} from '@nats-io/transport-node';
import { wait } from '../async.ts';
import { plainText } from '../text.ts';
import { FleetError } from './error.ts';

export type FleetLogin = {
  /** `tls://HOST:PORT`. */
  readonly url: string;
  readonly user: string;
  readonly password: string;
  /** The certificate to trust, in PEM; null for those of the system. */
  readonly ca: string | null;
};

type LogLine = (facts: object, message: string) => void;
export type FleetLog = { readonly info: LogLine; readonly warn: LogLine };

export const seatUser = 'seat';
export const streamName = 'TASKS';
export const consumerName = 'workers';
export const pullSubject = `$JS.API.CONSUMER.MSG.NEXT.${streamName}.${consumerName}`;

/** What the server lets a worker do: take tasks, and speak to the seat in its own name. */
export function workerRights(name: string): Record<'publish' | 'subscribe', readonly string[]> {
  const own = ['hello', 'blob', 'done'].map((verb) => `${verb}.${name}.>`);
  return {
    publish: [...own, pullSubject, '$JS.ACK.>'],
    subscribe: ['reset', 'cancel.*', `inbox.${name}.>`],
  };
}

/** Milliseconds that a request may take on a machine that is busy. */
export const requestMs = 20_000;
/** Three pings without an answer end a connection. */
const pingMs = 5_000;
/** Least and most milliseconds between two attempts to connect. */
const retryMs = { min: 100, max: 2_000 };

/** @throws FleetError `FLEET_DENIED`, `FLEET_UNREACHABLE` */
export async function dial({ url, user, password, ca }: FleetLogin): Promise<NatsConnection> {
  const { host, hostname } = new URL(url);
  // The client passes on no IP address, and Node would check the certificate against `localhost`.
  const tls = { host: hostname.replace(/^\[|\]$/g, ''), ...(ca === null ? {} : { ca }) };
  try {
    return await connect({
      servers: host,
      user,
      pass: password,
      tls,
      inboxPrefix: `inbox.${user}`,
      name: user,
      timeout: requestMs,
      pingInterval: pingMs,
      reconnect: false,
      ignoreClusterUpdates: true,
      noAsyncTraces: true,
    });
  } catch (cause) {
    if (cause instanceof AuthorizationError)
      throw new FleetError('FLEET_DENIED', `${url} refuses the password of ${user}`, { cause });
    const reason = plainText((cause as Error).message, 200);
    throw new FleetError('FLEET_UNREACHABLE', `cannot connect to ${url}: ${reason}`, { cause });
  }
}

/**
 * Connects again and again until the signal fires. Nothing is carried from one connection to the
 * next, so the first start and the return after a failure are the same code.
 * @param serve - Uses one connection, which is closed when it returns.
 * @param failed - Told why a connection did not come about, or ended; it may throw to give up.
 */
export async function stayConnected(
  login: FleetLogin,
  serve: (nats: NatsConnection) => Promise<void>,
  failed: (error: Error) => void,
  signal: AbortSignal,
): Promise<void> {
  for (let pauseMs = retryMs.min; !signal.aborted; pauseMs = Math.min(2 * pauseMs, retryMs.max)) {
    try {
      const nats = await dial(login);
      try {
        if (!signal.aborted) await serve(nats);
      } finally {
        await nats.close();
      }
      pauseMs = retryMs.min;
      throw new FleetError('FLEET_UNREACHABLE', `the connection to ${login.url} was lost`);
    } catch (error) {
      if (!signal.aborted) failed(error as Error);
    }
    await wait(pauseMs, signal).catch(() => undefined);
  }
}

/**
 * Calls back with each message and the words of its subject after the first. A worker can make the
 * server send empty replies, and tasks under their own subject, anywhere: those are left out.
 */
export function listen(
  nats: NatsConnection,
  pattern: string,
  heard: (message: Msg, words: readonly string[]) => void,
): Subscription {
  const [verb] = pattern.split('.');
  return nats.subscribe(pattern, {
    callback: (error, message) => {
      if (error !== null || message.data.length === 0) return;
      const [first, ...words] = message.subject.split('.');
      if (first === verb) heard(message, words);
    },
  });
}

/** Sends a message unless the connection has ended: then the next one starts afresh. */
export function send(
  nats: NatsConnection,
  subject: string,
  body: Uint8Array | string,
  reply?: string,
): void {
  if (!nats.isClosed()) nats.publish(subject, body, reply === undefined ? undefined : { reply });
}
