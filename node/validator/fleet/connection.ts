/** The connection of a seat or a worker to the NATS server, and the subjects that each may use. */
import {
  AuthorizationError,
  connect,
  type Msg,
  type NatsConnection,
  type Subscription,
} from '@nats-io/transport-node';
import { wait } from '../../base/async.ts';
import { plainText } from '../../base/text.ts';
import { FleetError } from './error.ts';
import { messageBytesMax } from './messages.ts';

export type FleetLogin = {
  /** `tls://HOST:PORT`. */
  readonly url: string;
  readonly user: string;
  readonly password: string;
  /** The certificate to trust, in PEM; null to use the system's certificates. */
  readonly ca: string | null;
};

type LogLine = (facts: object, message: string) => void;
export type FleetLog = { readonly info: LogLine; readonly warn: LogLine };

export const seatUser = 'seat';
export const streamName = 'TASKS';
export const consumerName = 'workers';
export const pullSubject = `$JS.API.CONSUMER.MSG.NEXT.${streamName}.${consumerName}`;

/** What the server allows a worker to do: take tasks, and send to the seat under its own name. */
export function workerRights(name: string): Record<'publish' | 'subscribe', readonly string[]> {
  const own = ['hello', 'blob', 'done'].map((verb) => `${verb}.${name}.>`);
  return {
    publish: [...own, pullSubject, '$JS.ACK.>'],
    subscribe: ['reset', 'cancel.*', `inbox.${name}.>`],
  };
}

/** Request timeout in milliseconds, long enough for a busy machine. */
export const requestMs = 20_000;
/** The ping interval. Three unanswered pings close the connection. */
const pingMs = 5_000;
/** Minimum and maximum milliseconds between connection attempts. */
const retryMs = { min: 100, max: 2_000 };

/** @throws FleetError `FLEET_DENIED`, `FLEET_UNREACHABLE` */
export async function dial({ url, user, password, ca }: FleetLogin): Promise<NatsConnection> {
  const { host, hostname } = new URL(url);
  // The client does not pass an IP address on to TLS, so Node would verify against `localhost`.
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

/** @throws FleetError `FLEET_SERVER` if the server would reject the largest message of a fleet */
export function checkPayload({ info }: NatsConnection): void {
  if (info === undefined || info.max_payload >= messageBytesMax) return;
  throw new FleetError(
    'FLEET_SERVER',
    `the NATS server has a max_payload of ${info.max_payload} bytes, and a fleet needs ` +
      `${messageBytesMax}: set max_payload to 1MB in its configuration`,
  );
}

/**
 * Keeps reconnecting until the signal fires. No state carries over between connections, so the first
 * start and the recovery after a failure use the same code.
 * @param serve - Uses one connection, which is closed when it returns.
 * @param failed - Called with the reason that a connection failed or ended; it may throw to give up.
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
 * Calls `heard` with each message and the tokens of its subject after the first. A worker can make the
 * server send empty replies, or tasks under their original subject, to any subscription, so those are
 * filtered out.
 */
export function listen(
  nats: NatsConnection,
  pattern: string,
  heard: (message: Msg, tokens: readonly string[]) => void,
): Subscription {
  const [verb] = pattern.split('.');
  return nats.subscribe(pattern, {
    callback: (error, message) => {
      if (error !== null || message.data.length === 0) return;
      const [first, ...tokens] = message.subject.split('.');
      if (first === verb) heard(message, tokens);
    },
  });
}

/** Sends a message. On a closed connection it is dropped, since the next connection starts fresh. */
export function send(
  nats: NatsConnection,
  subject: string,
  body: Uint8Array | string,
  reply?: string,
): void {
  if (!nats.isClosed()) nats.publish(subject, body, reply === undefined ? undefined : { reply });
}
