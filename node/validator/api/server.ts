/** The HTTP server, with limits on connections, headers and time. */

import { once } from 'node:events';
import { createServer, type RequestListener, type Server } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { getRequestListener } from '@hono/node-server';
import { isLoopback } from '../../base/loopback.ts';
import { socketSlots } from '../../base/socket-slots.ts';
import type { App } from './app.ts';
import type { ApiLog } from './dependencies.ts';
import { ApiServerError, malformed } from './error.ts';
import { problemOf, problemResponse, problemType } from './route.ts';

/** The limits of a listener; tests use smaller ones. */
export type ServerLimits = {
  readonly connectionCountMax: number;
  /** Maximum number of pipelined requests that wait, apart from the first of each connection. */
  readonly pipelinedCountMax: number;
  readonly requestsPerConnectionMax: number;
  readonly headerBytesMax: number;
  readonly headerCountMax: number;
  /** Deadlines for all headers, and for the whole request, in milliseconds. */
  readonly headersMs: number;
  readonly requestMs: number;
  /** Milliseconds that an idle connection is kept for its next request. */
  readonly keepAliveMs: number;
  /** Milliseconds without a byte in either direction, as with a stalled reader. */
  readonly idleMs: number;
  /** Milliseconds between two checks of these deadlines. */
  readonly lookMs: number;
  /** Grace period for responses in progress when the listener stops, in milliseconds. */
  readonly stopMs: number;
};

export const serverLimits: ServerLimits = {
  connectionCountMax: 4_096,
  pipelinedCountMax: 4_096,
  requestsPerConnectionMax: 10_000,
  headerBytesMax: 16 * 1024,
  headerCountMax: 64,
  headersMs: 10_000,
  requestMs: 24 * 3_600_000,
  keepAliveMs: 10_000,
  // Longer than the maximum time for computing a result.
  idleMs: 120_000,
  lookMs: 2_000,
  stopMs: 2_000,
};

export type StartOptions = {
  readonly app: App;
  /** Address to bind to. */
  readonly host: string;
  /** 0 for any free port. */
  readonly port: number;
  /** Whether other computers may reach the server, directly or through a proxy. */
  readonly allowRemote: boolean;
  readonly log: ApiLog;
  readonly limits?: Partial<ServerLimits>;
};

export type Listening = {
  /** `http://host:port`, as clients must write it. */
  readonly address: string;
  readonly port: number;
  /** Accepts no more connections, waits a moment for running responses, then closes all. */
  readonly stop: () => Promise<void>;
};

/**
 * Starts to listen.
 * @throws ApiServerError API_REMOTE_REFUSED, API_REMOTE_OPEN, API_LISTEN
 */
export async function startApi(options: StartOptions): Promise<Listening> {
  const { app, host, port, allowRemote, log } = options;
  const limits = { ...serverLimits, ...options.limits };
  if (!isLoopback(host) && !allowRemote)
    throw new ApiServerError({ code: 'API_REMOTE_REFUSED', host });
  if (allowRemote && (await answersStrangers(app)))
    throw new ApiServerError({ code: 'API_REMOTE_OPEN', host });
  const server = boundedServer(app, limits, log);
  await once(server.listen({ host, port }), 'listening').catch((cause: NodeJS.ErrnoException) => {
    const reason = cause.code ?? cause.message;
    throw new ApiServerError({ code: 'API_LISTEN', host, port, reason }, { cause });
  });
  const bound = (server.address() as AddressInfo).port;
  const name = host.includes(':') ? `[${host}]` : host;
  return {
    address: `http://${name}:${bound}`,
    port: bound,
    stop: () => stopServer(server, limits.stopMs),
  };
}

/** Whether an application has no token, in which case it must not be reachable remotely. */
async function answersStrangers(app: App): Promise<boolean> {
  // Send a wrong token, because reading may be allowed without one.
  const headers = { authorization: 'Bearer wrong' };
  const { status } = await app.request('http://localhost/livez', { headers });
  return status !== 401;
}

function boundedServer(app: App, limits: ServerLimits, log: ApiLog): Server {
  const answer = getRequestListener(app.fetch, {
    overrideGlobalObjects: false,
    // An invalid request line or host never becomes a request.
    errorHandler: (cause) => {
      const error = malformed('request line or Host', 'a path of this node', { cause });
      log({ kind: 'connection-refused', reason: error.code });
      return problemResponse(error);
    },
  });
  const server = createServer(
    {
      maxHeaderSize: limits.headerBytesMax,
      headersTimeout: limits.headersMs,
      requestTimeout: limits.requestMs,
      keepAliveTimeout: limits.keepAliveMs,
      connectionsCheckingInterval: limits.lookMs,
      insecureHTTPParser: false,
      requireHostHeader: false,
      noDelay: true,
    },
    oneAtATime(limits.pipelinedCountMax, log, (request, response) => {
      response.on('timeout', (socket) => {
        log({ kind: 'connection-refused', reason: 'nothing moved' });
        socket.destroy();
      });
      // Host is optional in HTTP/1.0, which load balancers use for probes. Browsers always send it.
      if (request.httpVersion === '1.0') request.headers.host ??= 'localhost';
      void answer(request, response);
    }),
  );
  const slots = socketSlots(limits.connectionCountMax);
  server.on('connection', (socket) => {
    if (slots.add(socket)) log({ kind: 'connection-refused', reason: 'too many connections' });
  });
  server.maxRequestsPerSocket = limits.requestsPerConnectionMax;
  server.maxHeadersCount = limits.headerCountMax;
  server.timeout = limits.idleMs;
  server.on('clientError', (error: NodeJS.ErrnoException, socket) => {
    const reason = error.code ?? 'malformed';
    log({ kind: 'connection-refused', reason });
    refuseConnection(socket as Socket, reason);
  });
  return server;
}

/** Node would start thousands of pipelined requests of a connection at once, and keep their responses. */
function oneAtATime(countMax: number, log: ApiLog, answer: RequestListener): RequestListener {
  const queues = new WeakMap<Socket, Set<unknown>>();
  let count = 0;
  return (request, response) => {
    const { socket } = request;
    if (socket.destroyed) return;
    // A response gets the socket when all earlier ones have been sent.
    if (response.socket !== null) return answer(request, response);
    const queue = queues.get(socket) ?? new Set();
    if (!queues.has(socket)) socket.once('close', () => (count -= Math.max(0, queue.size - 1)));
    queues.set(socket, queue.add(request));
    if (queue.size > 1 && ++count > countMax) {
      log({ kind: 'connection-refused', reason: 'too many pipelined requests' });
      socket.destroy();
    }
    response.once('socket', () => {
      if (socket.destroyed) return;
      queue.delete(request);
      if (queue.size > 0) count--;
      answer(request, response);
    });
  };
}

/** Responds to bytes that are not valid HTTP, if the client still listens. */
function refuseConnection(socket: Socket, reason: string): void {
  if (!socket.writable || socket.bytesWritten > 0) {
    socket.destroy();
    return;
  }
  const slow = reason === 'ERR_HTTP_REQUEST_TIMEOUT';
  const long = /HEADER.OVERFLOW$/.test(reason);
  const error = slow
    ? new ApiServerError({ code: 'API_BODY_TOO_SLOW', bytes: 0 })
    : malformed('request', long ? 'shorter headers' : 'HTTP/1.1');
  const status = slow ? '408 Request Timeout' : long ? '431 Headers Too Long' : '400 Bad Request';
  const problem = { ...problemOf(error), status: Number(status.slice(0, 3)) };
  const body = `${JSON.stringify(problem)}\n`;
  socket.end(
    `HTTP/1.1 ${status}\r\nContent-Type: ${problemType}\r\nConnection: close\r\n` +
      `Content-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`,
  );
  // Further data is discarded.
  setTimeout(() => socket.destroy(), 500).unref();
}

async function stopServer(server: Server, stopMs: number): Promise<void> {
  const closed = new Promise<void>((resolve) => server.close(() => resolve()));
  server.closeIdleConnections();
  // Event streams never end by themselves; their clients reconnect.
  const timer = setTimeout(() => server.closeAllConnections(), stopMs);
  await closed;
  clearTimeout(timer);
}
