/** A WebSocket server for a peer, and an adapter that turns Node streams into connections. */
import { hash, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { unescape as percentDecoded } from 'node:querystring';
import type { Readable, Writable } from 'node:stream';
import { createWebSocketStream, WebSocketServer } from 'ws';
import { CollectionError } from '../../../protocol/collections/error.ts';
import { peerFrameCodec } from '../../../protocol/collections/message.ts';
import { defaultHost, defaultPorts } from '../../base/defaults.ts';
import { isLoopback } from '../../base/loopback.ts';
import { socketSlots } from '../../base/socket-slots.ts';
import { systemReason } from '../../base/system-error.ts';
import type { ByteDuplex } from './link.ts';
import type { LocalPeer } from './peer.ts';
import { readableOf } from './transports.ts';

/** Handshakes have as many slots again, so that a client without the token displaces no peer. */
const connectionCountMax = 256;
/** A chunk costs memory however short it is. The largest frame fits into minimal TCP segments. */
const chunkCountMax = 8_192;
const handshakeMs = 10_000;

/** Wraps a socket, or two streams such as standard input and output. */
export function nodeStreams(
  from: Readable,
  to: Writable = from as Readable & Writable,
): ByteDuplex {
  // Ignore error events, because reads and writes report the errors.
  for (const stream of [from, to]) stream.on('error', () => {});
  return {
    readable: readableOf(from, () => from.destroy()),
    writable: new WritableStream({
      write: (bytes) =>
        new Promise((resolve, reject) => {
          to.write(bytes, (error) => (error ? reject(error) : resolve()));
        }),
      abort: () => void to.destroy(),
    }),
  };
}

/** The options of {@link servePeer}. */
export type PeerServerOptions = {
  /** Default: 127.0.0.1. A token is required for any non-loopback address, and when using a proxy. */
  readonly host?: string | undefined;
  /** Default: 26924. Use 0 to pick a free port. */
  readonly port?: number | undefined;
  /** Clients add `?token=…` to the URL. */
  readonly token?: string | undefined;
  /**
   * Sites, such as `https://example.org`, whose pages may connect without a token from a local browser.
   */
  readonly origins?: readonly string[] | undefined;
};

/** A running server that other peers can connect to. */
export type PeerServer = { readonly url: string; readonly close: () => Promise<void> };

/**
 * Serves a peer. Any admitted client can read all open collections.
 * @throws CollectionError COLLECTION_LISTEN
 */
export async function servePeer(
  peer: LocalPeer,
  options: PeerServerOptions = {},
): Promise<PeerServer> {
  const { host = defaultHost, port = defaultPorts.collections } = options;
  if (options.token === '')
    throw new CollectionError('COLLECTION_LISTEN', 'the token must not be empty');
  if (options.token === undefined && !isLoopback(host))
    throw new CollectionError(
      'COLLECTION_LISTEN',
      `listening on ${host} needs a token, because other computers can reach it`,
    );
  const sites = options.token === undefined ? (options.origins ?? []).map(siteOf) : [];
  const sockets = new WebSocketServer({
    noServer: true,
    maxPayload: 4 + peerFrameCodec.bytesMax,
    maxBufferedChunks: chunkCountMax,
    autoPong: false,
  });
  const limits = { headersTimeout: handshakeMs, connectionsCheckingInterval: handshakeMs / 5 };
  const server = createServer(limits, (_request, response) => {
    response
      .writeHead(426, { connection: 'close' })
      .end('This port only accepts WebSocket connections from peers.\n');
  });
  const handshakes = socketSlots(connectionCountMax);
  const admitted = socketSlots(connectionCountMax);
  server.on('connection', handshakes.add);
  server.on('upgrade', (request, socket: Socket, head) => {
    socket.on('error', () => {});
    const refusal = refusalOf(request, options.token, sites);
    if (refusal !== null)
      socket.end(`HTTP/1.1 403 Forbidden\r\n\r\n${refusal}\n`, () => socket.destroy());
    else if (admitted.add(socket) !== socket)
      sockets.handleUpgrade(request, socket, head, (opened) => {
        handshakes.remove(socket);
        // Send one pong at a time, or pongs would pile up without limit for a client that does not read.
        const answer = (bytes: Buffer): void =>
          opened.pong(bytes, false, () => opened.once('ping', answer));
        opened.once('ping', answer);
        peer.connect(nodeStreams(createWebSocketStream(opened)));
      });
  });
  await once(server.listen(port, host), 'listening').catch((cause: unknown) => {
    const reason = `cannot listen on ${host}:${port}: ${systemReason(cause)}`;
    throw new CollectionError('COLLECTION_LISTEN', reason);
  });
  const shown = host.includes(':') ? `[${host}]` : host;
  return {
    url: `ws://${shown}:${(server.address() as AddressInfo).port}`,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
        for (const socket of sockets.clients) socket.terminate();
      }),
  };
}

/** Normalizes an origin to the form that browsers send. The scheme defaults to https. */
function siteOf(origin: string): string {
  const url = URL.parse(origin.includes('://') ? origin : `https://${origin}`);
  // Any site can make a frame whose origin is "null".
  if (url === null || origin === 'null' || !/^[^*]+$/.test(url.host))
    throw new CollectionError(
      'COLLECTION_LISTEN',
      `the origin ${origin} must be a single site, such as https://example.org; to allow any site, use a token`,
    );
  return `${url.protocol}//${url.host}`;
}

/**
 * Accepts the token raw or encoded, because users paste it into a URL as is, while programs encode it.
 */
function hasToken(url: string, token: string): boolean {
  const rest = /[?&]token=(.*)/.exec(url)?.[1] ?? '';
  const given = [rest, rest.split('&')[0]!].map((text) => percentDecoded(text));
  given.push(new URLSearchParams(`token=${rest}`).get('token')!);
  const digest = (text: string): Buffer => hash('sha256', text, 'buffer');
  return [token, percentDecoded(token)].some((wanted) =>
    given.some((text) => timingSafeEqual(digest(text), digest(wanted))),
  );
}

function isOwnHost(url: string): boolean {
  const name = URL.parse(url)?.hostname.replace(/^\[|\]$/g, '') ?? '';
  return isLoopback(name) || name.endsWith('.localhost');
}

const proxyHeader = /^(forwarded|via|x-forwarded-.*|x-real-ip|(cf-connecting|true-client)-ip)$/;

/** Why a request is rejected, or null. */
function refusalOf(
  { url = '', headers }: IncomingMessage,
  token: string | undefined,
  sites: readonly string[],
): string | null {
  if (token !== undefined) return hasToken(url, token) ? null : 'the token is missing or wrong';
  if (
    !isOwnHost(`ws://${headers.host}`) ||
    Object.keys(headers).some((name) => proxyHeader.test(name))
  )
    return 'behind a proxy or under another host name, this server needs a token';
  // Browsers let any page open a WebSocket to loopback, but they send the page's origin.
  const { origin } = headers;
  if (origin === undefined || sites.includes(origin)) return null;
  return /^https?:/.test(origin) && isOwnHost(origin) ? null : 'pages of this site need a token';
}
