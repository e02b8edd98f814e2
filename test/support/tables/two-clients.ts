/** The JavaScript and the Python client behind one interface, and a proxy that can lie to both. */
import type { IncomingMessage } from 'node:http';
import { createClient, openTables, type TableMessage } from '../../../node/client/index.ts';
import { bodyOf, type ScriptedServer, scriptedServer } from '../nodes/scripted-server.ts';
import type { PythonDriver } from '../python-client.ts';

export type ComparedWrite = {
  readonly id: string;
  readonly messages: readonly TableMessage[];
  readonly budget?: number;
  readonly firstSentMs?: number;
  readonly timeoutMs?: number;
};
type ComparedOutcome = { key: string } & Record<'reply' | 'refusal' | 'cause' | 'request', unknown>;
type ComparedResult = { version: number; repeated: boolean; outcomes: ComparedOutcome[] | null };

export type ComparedClient = {
  readonly apply: (url: string, table: string, write: ComparedWrite) => Promise<ComparedResult>;
  readonly get: (url: string, table: string, key: string) => Promise<{ value: unknown }>;
};

const open = (url: string) => openTables({ node: createClient({ url }), trust: 'dev' });

export const javascriptClient: ComparedClient = {
  apply: async (url, table, { budget, ...write }) => {
    const request = { ...write, budget: budget === undefined ? undefined : BigInt(budget) };
    const { version, repeated, refusals, replies } = await (await open(url)).apply(table, request);
    const outcomeOf = ({ key }: TableMessage, at: number): ComparedOutcome => {
      const refusal = refusals?.find(({ line }) => line === at + 1);
      const reply = replies?.find(({ line }) => line === at + 1)?.reply ?? null;
      const cause = refusal === undefined ? null : (refusal.cause ?? 'refused');
      return { key, reply, refusal: refusal?.reason ?? null, cause, request: null };
    };
    return { version, repeated: repeated!, outcomes: refusals && write.messages.map(outcomeOf) };
  },
  get: async (url, table, key) => (await open(url)).get(table, key),
};

export function pythonClient({ call }: PythonDriver): ComparedClient {
  const on = (url: string, table: string) => ({ client: { url, trust: 'dev' }, table });
  return {
    apply: (url, table, { firstSentMs, timeoutMs, ...write }) =>
      call('apply', {
        ...on(url, table),
        arguments: {
          ...write,
          first_sent_ms: firstSentMs,
          timeout: timeoutMs && timeoutMs / 1_000,
        },
      }),
    get: (url, table, key) => call('get', { ...on(url, table), arguments: { key } }),
  };
}

/**
 * Returns a false response, or undefined to leave the request to the next lie or the node.
 * @param forward - Asks the node, by default for the same path.
 */
export type NodeLie = (
  path: string,
  forward: (path?: string) => Promise<Response>,
  request?: {
    readonly authorization: string | undefined;
    readonly accept?: string | undefined;
    readonly body: Uint8Array;
  },
) => Promise<Response | 'hang up' | undefined> | Response | undefined;

export function lyingProxy(url: string, lies: readonly NodeLie[]): Promise<ScriptedServer> {
  const answerTo = async (request: IncomingMessage): Promise<Response | 'hang up'> => {
    const body = Buffer.from(await bodyOf(request));
    const headers = { 'content-type': request.headers['content-type']! };
    const init = request.method === 'POST' ? { method: 'POST', headers, body } : {};
    const forward = (path = request.url) => fetch(`${url}${path}`, init);
    for (const lie of lies) {
      const answer = await lie(request.url!, forward, {
        authorization: request.headers.authorization,
        accept: request.headers.accept,
        body,
      });
      if (answer !== undefined) return answer;
    }
    return forward();
  };
  return scriptedServer(async (request, response) => {
    const answer = await answerTo(request);
    if (answer === 'hang up') return response.destroy();
    const type = answer.headers.get('content-type') ?? 'application/vnd.ipld.dag-cbor';
    const body = Buffer.from(await answer.arrayBuffer());
    return response.writeHead(answer.status, { 'content-type': type }).end(body);
  });
}
