/** An HTTP client of a node in the same process: its API is called without a socket. */
import { type Hex, hex, unhex } from '../../protocol/bytes.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { type Client, createClient } from '../client/http/http.ts';
import { ClientError } from '../program/error.ts';
import { type App, createApi } from '../validator/api/app.ts';
import type { ApiDeps } from '../validator/api/dependencies.ts';
import type { Embedded } from '../validator/runtime/dev-network.ts';

export type LocalNode = {
  readonly node: Client;
  /** Fires when the node has failed; its reason is a ClientError NODE_FAILED. */
  readonly failed: AbortSignal;
};

type LocalNetwork = Pick<Embedded, 'nodes'> & Pick<ApiDeps, 'executor' | 'scratch'>;

/** The API of the first node of an embedded network. It needs no token. */
export function localApi(
  { nodes, executor, scratch }: LocalNetwork,
  origins: readonly string[] = [],
): App {
  const node = nodes[0]!;
  return createApi({
    node,
    executor,
    scratch,
    software: 'anwansi embedded',
    token: null,
    allowedHosts: [],
    origins,
    peers: () => [],
    addresses: () => [],
    findings: async () => [],
    log: () => undefined,
    duties: node.duties,
    stateProof: node.stateProof,
  });
}

/** A client of the first node of an embedded network. */
export function localNode(network: LocalNetwork): LocalNode {
  const { nodes } = network;
  const failure = new AbortController();
  nodes[0]!.watch((event) => {
    if (event.kind !== 'failed' || !event.fatal) return;
    failure.abort(new ClientError({ code: 'NODE_FAILED', reason: String(event.reason) }));
  });
  const app = localApi(network);
  const fetch = async (url: string, init: RequestInit) => app.request(url, uncopied(init));
  const client = createClient({ url: 'http://localhost', fetch });
  // The seats are in this process, so their outputs need not pass through a connection.
  const output: Client['output'] = async (job, hash, options) => {
    for (const { outputs } of nodes) {
      const value = await outputs.stored(unhex(job)!, unhex(hash)!);
      if (value !== null) return value;
    }
    return client.output(job, hash, options);
  };
  return { node: { ...client, output }, failed: failure.signal };
}

/** Wraps a byte body in a stream, because `Request` copies bytes twice but does not copy a stream. */
function uncopied(init: RequestInit): RequestInit {
  const { body } = init;
  return body instanceof Uint8Array
    ? { ...init, body: ReadableStream.from([body]), duplex: 'half' }
    : init;
}

/** How much of a job the seats in this process have executed. */
export type Executed = {
  readonly items: number;
  /** Share of all executions, 0 to 1; null before seats are drawn. */
  readonly share: number | null;
};

/** Counts the items that all nodes of an embedded network execute from now on, for each job. */
export function countExecuted(nodes: Embedded['nodes']): (job: Uint8Array) => Executed {
  const counts = new Map<Hex, number>();
  for (const node of nodes)
    node.watch((event) => {
      if (event.kind !== 'progress') return;
      counts.set(event.job, (counts.get(event.job) ?? 0) + event.items);
    });
  return (job) => {
    const items = counts.get(hex(job)) ?? 0;
    const record = new StateCursor(nodes[0]!.state().final.map).job(job);
    if (record === null || record.plan === null) return { items, share: null };
    return { items, share: Math.min(1, items / (record.items * record.plan.perLane)) };
  };
}
