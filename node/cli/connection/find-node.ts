/** Finds a running node on this machine, and waits for a slow one. */

import { wait } from '../../base/async.ts';
import { ApiError, isTransient } from '../../client/http/error.ts';
import type { Client } from '../../client/http/http.ts';
import { ClientError } from '../../program/error.ts';
import { acceptsConnections } from '../../validator/operator/port-probe.ts';
import type { Context } from '../frame/command.ts';
import { localApi, type NodeValues, nodeAt, openClient } from './connect.ts';
import { catalogued } from './transaction.ts';

/** Where to look for a node, and for how long in milliseconds. */
export type NodeSearch = {
  readonly url: string;
  /** The time within which an idle node responds. */
  readonly probeMs: number;
  /** The total time to wait for a node that exists but may be busy. */
  readonly slowProbeMs: number;
};

const defaultTimes = { probeMs: 300, slowProbeMs: 10_000 };

/** Milliseconds to wait before retrying after a broken connection. */
const pauseMs = 200;

/** Milliseconds within which a local connection is accepted, even on a busy machine. */
const connectMs = 1_000;

/**
 * Returns a client for the node on this computer, if it speaks our protocol and reports a
 * network. Returns null if nothing is listening, or if the listener is not a node.
 * @param needsNode - Whether the command requires a node. If so, nothing is printed while waiting.
 * @throws CliError NODE_SILENT if something is listening but does not respond. The user then has to
 * decide where the job runs.
 */
export async function findNode(
  values: NodeValues,
  context: Context,
  needsNode = false,
  search?: NodeSearch,
): Promise<Client | null> {
  const { url, probeMs, slowProbeMs } = search ?? {
    url: await localApi(values, context),
    ...defaultTimes,
  };
  const { output, signal } = context;
  const node = await nodeAt(url, values, context);
  const ask = (answerMs: number): Promise<Probed> => probe({ ...node, answerMs, signal });
  const until = performance.now() + slowProbeMs;
  let found = await ask(needsNode ? slowProbeMs : probeMs);
  if (found.kind === 'silent' && !needsNode)
    output.note(
      `the server at ${url} has not responded in ${probeMs} ms; ` +
        `waiting up to ${slowProbeMs / 1_000} s (use --api embedded to run without a node)`,
    );
  while (found.kind === 'silent' && performance.now() < until) {
    await wait(pauseMs, signal);
    found = await ask(Math.max(1, Math.ceil(until - performance.now())));
  }
  switch (found.kind) {
    case 'node':
      return openClient({ ...values, api: url }, context);
    case 'other':
      output.note(`${found.reason}; ignoring this server`);
      return null;
    case 'none':
      output.detail(`no node at ${url}: ${found.reason}`);
      return null;
    case 'silent':
      throw catalogued(
        'NODE_SILENT',
        `the server at ${url} did not respond within ${slowProbeMs / 1_000} s (last error: ${found.reason})`,
        'Nothing was submitted.\n' +
          `If it is your node, try again when it is less busy, or select it with --api ${url}.\n` +
          'To use a temporary network instead, pass --api embedded.',
      );
  }
}

type Probed =
  | { readonly kind: 'node' }
  /**
   * `none`: nothing is listening. `other`: the listener is not a usable node. `silent`: the listener
   * does not respond.
   */
  | { readonly kind: 'none' | 'other' | 'silent'; readonly reason: string };

type Probe = {
  readonly url: string;
  readonly token?: string | undefined;
  readonly answerMs: number;
  readonly signal: AbortSignal;
};

async function probe({ url, token, answerMs, signal }: Probe): Promise<Probed> {
  const { createClient } = await import('../../client/http/http.ts');
  // The URL is on this computer, although it need not be loopback.
  const client = createClient({ url, token, allowHttpToken: true, retries: 0, answerMs });
  const late = AbortSignal.timeout(answerMs);
  try {
    await client.status({ signal: AbortSignal.any([signal, late]) });
    return { kind: 'node' };
  } catch (error) {
    signal.throwIfAborted();
    const reason = late.aborted ? 'no answer in time' : (error as Error).message;
    // A node that requires a token may be the intended one.
    if (error instanceof ApiError && !isTransient(error))
      return { kind: 'other', reason: `the node at ${url} refused the request: ${reason}` };
    if (error instanceof ClientError && error.code === 'CLIENT_PROXY_BUSY')
      return { kind: 'other', reason };
    const isMute = error instanceof ClientError && muteCodes.includes(error.code);
    if (!late.aborted && !isMute && !isTransient(error)) return { kind: 'other', reason };
    const { hostname: host, port } = new URL(url);
    const listens = await acceptsConnections({ host, port: Number(port) }, connectMs);
    return { kind: listens ? 'silent' : 'none', reason };
  }
}

const muteCodes: readonly string[] = ['CLIENT_TIMEOUT', 'CLIENT_UNREACHABLE', 'CLIENT_BROKEN_OFF'];
