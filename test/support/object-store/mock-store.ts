/** A mock object store on loopback that serves byte ranges from memory, or misbehaves on demand. */
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import {
  allowedStores,
  type StoreAccess,
  type StoreSettings,
} from '../../../node/object-store/allowed.ts';

/** Handles a request itself, or calls `serve` to send the correct response. */
export type Misbehaviour = (
  request: IncomingMessage,
  response: ServerResponse,
  serve: () => void,
) => void;

export type MockStore = {
  readonly endpoint: string;
  /** The objects by `BUCKET/KEY`. */
  readonly objects: Map<string, Uint8Array>;
  readonly requests: IncomingMessage[];
  misbehave: Misbehaviour | null;
  /**
   * The node's access list for this store. It allows `s3://lake/logs/` unless `settings` overrides
   * that.
   */
  readonly allow: (settings?: Partial<StoreSettings>) => Promise<readonly StoreAccess[]>;
  readonly reset: () => void;
  readonly stop: () => Promise<void>;
};

export const quickRetries = { idleMs: 5_000, attempts: 3, pauseMs: 2 };

/** Responds with an S3 error document. */
export function refuses(status: number, code: string, headers = {}): Misbehaviour {
  return (_, response) =>
    response.writeHead(status, headers).end(`<Error><Code>${code}</Code></Error>`);
}

/** Misbehaves for the first `count` requests, and then serves normally. */
export function atFirst(count: number, misbehave: Misbehaviour): Misbehaviour {
  let left = count;
  return (request, response, serve) => (left-- > 0 ? misbehave(request, response, serve) : serve());
}

export async function mockStore(): Promise<MockStore> {
  const server = createServer((request, response) => {
    mock.requests.push(request);
    const serve = (): void => {
      const object = mock.objects.get(decodeURIComponent(request.url!.slice(1)));
      if (object === undefined) return void refuses(404, 'NoSuchKey')(request, response, serve);
      const [, first, last] = /^bytes=(\d+)-(\d+)$/.exec(request.headers.range ?? '') ?? [];
      const part = object.subarray(Number(first ?? 0), Number(last ?? object.length) + 1);
      response.setHeader('content-length', part.length);
      if (first === undefined) return void response.end(part);
      const range = `bytes ${first}-${Number(first) + part.length - 1}/${object.length}`;
      response.writeHead(part.length === 0 ? 416 : 206, { 'content-range': range }).end(part);
    };
    if (mock.misbehave === null) serve();
    else mock.misbehave(request, response, serve);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const mock: MockStore = {
    endpoint,
    objects: new Map(),
    requests: [],
    misbehave: null,
    allow: async (settings = {}) => {
      const stores = await allowedStores(
        [{ prefix: 's3://lake/logs/', endpoint, ...settings }],
        '.',
      );
      return stores.map((store) => ({ ...store, retryPolicy: quickRetries }));
    },
    reset: () => {
      mock.objects.clear();
      mock.requests.length = 0;
      mock.misbehave = null;
    },
    stop: async () => {
      const closed = new Promise<void>((resolve) => server.close(() => resolve()));
      server.closeAllConnections();
      await closed;
    },
  };
  return mock;
}
