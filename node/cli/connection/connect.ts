/** Connects a command to a node: its URL, its token, and its errors. */

import { installSha256 } from '../../../protocol/crypto/hash.ts';
import { readTokenFile } from '../../api/token-file.ts';
import { wait } from '../../async.ts';
import { ApiError, isTransient } from '../../client/http/error.ts';
import type { Client, JobView, Page } from '../../client/http/http.ts';
import { codeEntry } from '../../codes.ts';
import { nativeSha256 } from '../../crypto.ts';
import { defaultHost, defaultPorts } from '../../defaults.ts';
import { isThisMachine } from '../../loopback.ts';
import { acceptsConnections } from '../../operator/port-probe.ts';
import { ClientError } from '../../program/error.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../temporary.ts';
import { spanText } from '../../text.ts';
import type { Context, OptionValues } from '../frame/command.ts';
import { CliError, type ExitCode, exitCodes, usageError } from '../frame/error.ts';

/** The default address of a node on this machine. */
export const defaultApi = `http://${defaultHost}:${defaultPorts.api}`;
/** Number of retries after a broken connection, for queries and for uploads. */
export const retriesOf = { question: 1, upload: 6 } as const;

/** Options of all commands that use a node. */
export const nodeOptions = {
  api: {
    kind: 'text',
    placeholder: 'URL',
    describe: `URL of the node (default: ${defaultApi}).`,
  },
  tokenFile: {
    kind: 'source',
    placeholder: 'FILE',
    describe: 'File with the API token of the node (or ANWANSI_TOKEN_FILE).',
  },
} as const;

export type NodeValues = OptionValues<typeof nodeOptions> & {
  readonly dataDir?: string | undefined;
};

/** Creates a client for the node in the options, without sending a request. @throws CliError, others */
export async function openClient(
  values: NodeValues,
  context: Context,
  retries: number = retriesOf.question,
): Promise<Client> {
  const { createClient } = await import('../../client/http/http.ts');
  installSha256(nativeSha256);
  const { api = defaultApi } = values;
  const token = await tokenFor(api, values, context);
  const client = createClient({ url: api, token, retries });
  const { protocol, hostname } = new URL(client.url);
  if (token !== undefined && protocol === 'http:' && !isThisMachine(hostname))
    context.output.warn(`the token goes to ${hostname} unencrypted: use https, or a tunnel`);
  return client;
}

/** The token from the options or the environment, or else from the user's own node at that URL. */
async function tokenFor(
  url: string,
  { tokenFile, dataDir }: NodeValues,
  context: Context,
): Promise<string | undefined> {
  const { environment, resolvePath } = context;
  const named = environment.ANWANSI_TOKEN_FILE?.trim() ?? '';
  const path = tokenFile ?? (named === '' ? undefined : resolvePath(named));
  if (path === undefined) {
    const { settledToken } = await import('../../operator/local-settings.ts');
    return settledToken(url, dataDirectory(context, dataDir), environment);
  }
  return readTokenFile(path);
}

/**
 * Runs a command that uses a node; if the node refuses, the command ends with the node's error
 * code.
 */
export async function askNode<T>(
  values: NodeValues,
  context: Context,
  ask: (client: Client) => Promise<T>,
): Promise<T> {
  const client = await openClient(values, context);
  return ask(client).catch(async (error: unknown) => {
    throw await toldError(error);
  });
}

/** Converts a node's API error to a CliError. Other errors are returned unchanged. */
export async function toldError(error: unknown): Promise<unknown> {
  if (!(error instanceof ApiError)) return error;
  const { code, status, remedy } = error.detail;
  const entry = codeEntry(code);
  const more = entry === undefined ? '' : `\nMore: anwansi explain ${code}`;
  const ofToken =
    status === 401 ? 'Name the file of its token: --token-file FILE, or ANWANSI_TOKEN_FILE.' : null;
  return new CliError(
    {
      code,
      message: `the node refuses: ${error.message}`,
      hint: `${ofToken ?? entry?.remedy ?? remedy}${more}`,
      exitCode: status === 401 ? exitCodes.keys : (entry?.exitCode ?? byStatus(status)),
    },
    { cause: error },
  );
}

function byStatus(status: number): ExitCode {
  if (status === 404) return exitCodes.notFound;
  return status === 408 || status === 429 || status >= 500 ? exitCodes.network : exitCodes.usage;
}

/** Limits for a search by id prefix: the number of pages, and the entries per page. */
const pageCountMax = 100;
const pageLength = 200;
const shownCountMax = 5;

/**
 * Resolves an id prefix or a job name to the full job id. A prefix takes precedence over a name.
 * @throws CliError JOB_NOT_FOUND, USAGE
 */
export async function findJob(client: Client, text: string, signal: AbortSignal): Promise<string> {
  const prefix = text.toLowerCase();
  const isDigits = /^[0-9a-f]{1,64}$/.test(prefix);
  if (isDigits && prefix.length === 64) return prefix;
  if (text === '') throw usageError('missing job id', idHint);
  const begun = new Set<string>();
  const called = new Set<string>();
  for await (const { id, name } of everyJob(client, signal)) {
    if (isDigits && id.startsWith(prefix)) begun.add(id);
    if (name === text) called.add(id);
  }
  const found = begun.size > 0 ? begun : called;
  const [only, ...others] = found;
  if (only !== undefined && others.length === 0) return only;
  if (only !== undefined) {
    const shown = [...found].slice(0, shownCountMax).join('\n');
    throw begun.size > 0
      ? usageError(`${found.size} jobs begin with ${prefix}`, `Give more digits:\n${shown}`)
      : usageError(`${found.size} jobs are called ${text}`, `Give the id of one:\n${shown}`);
  }
  if (!isDigits) throw usageError(`${text} is neither a job id nor the name of a job`, idHint);
  throw new CliError({
    code: 'JOB_NOT_FOUND',
    message: `the node knows no job that begins with ${prefix}`,
    hint: 'List what it knows: `anwansi job list`. A whole id is asked for as it is.',
    exitCode: exitCodes.notFound,
  });
}

const idHint =
  'Give its 64 hexadecimal digits, the first few, or its name; `anwansi job list` shows both.';

/** The jobs of a node, newest first. */
export function everyJob(
  client: Client,
  signal: AbortSignal,
  state?: string,
): AsyncGenerator<JobView, void, undefined> {
  return everyPage((page) =>
    client.jobs(state === undefined ? { ...page, signal } : { ...page, signal, state }),
  );
}

/** The entries of a list, page by page; stops if a server repeats cursors. */
export async function* everyPage<T>(
  ask: (page: { readonly limit: number; readonly cursor?: string }) => Promise<Page<T>>,
): AsyncGenerator<T, void, undefined> {
  const seen = new Set<string>();
  let cursor: string | null = null;
  for (let page = 0; page < pageCountMax; page++) {
    const { data, next }: Page<T> = await ask({
      limit: pageLength,
      ...(cursor === null ? {} : { cursor }),
    });
    yield* data;
    if (next === null || seen.has(next)) return;
    seen.add(next);
    cursor = next;
  }
}

/** Creates a temporary folder that is removed when the command ends. */
export function scratchFolder({ onExit }: Pick<Context, 'onExit'>): string {
  const folder = temporaryFolder('scratch');
  onExit(() => removeTemporaryFolder(folder));
  return folder;
}

/** The short form of an id: its first digits. */
export function shortened(id: string): string {
  return id.slice(0, 12);
}

/** The time since an event: `3 s ago`. */
export function agoText(timeMs: number, now = Date.now()): string {
  const ms = now - timeMs;
  return Math.round(ms / 1_000) < 0 ? `${spanText(-ms)} ahead` : `${spanText(ms)} ago`;
}

// Finds a running node on this machine, and waits for a slow one.

/** Where to look for a node, and for how long in milliseconds. */
export type NodeSearch = {
  readonly url: string;
  /** The time within which an idle node responds. */
  readonly probeMs: number;
  /** The total time to wait for a node that exists but may be busy. */
  readonly slowProbeMs: number;
};

const defaultNodeSearch: NodeSearch = { url: defaultApi, probeMs: 300, slowProbeMs: 10_000 };
/** Milliseconds to wait before retrying after a broken connection. */
const pauseMs = 200;
/** Milliseconds within which a local connection is accepted, even on a busy machine. */
const connectMs = 1_000;

/**
 * Returns a client for the node at the default local address, if it speaks our protocol and reports a
 * network. Returns null if nothing is listening, or if the listener is not a node.
 * @param needsNode - Whether the command requires a node. If so, nothing is printed while waiting.
 * @throws CliError NODE_SILENT if something is listening but does not respond. The user then has to
 * decide where the job runs.
 */
export async function findNode(
  values: NodeValues,
  context: Context,
  needsNode = false,
  { url, probeMs, slowProbeMs }: NodeSearch = defaultNodeSearch,
): Promise<Client | null> {
  const { output, signal } = context;
  const token = await tokenFor(url, values, context);
  const ask = (answerMs: number): Promise<Probed> => probe({ url, token, answerMs, signal });
  const until = performance.now() + slowProbeMs;
  let found = await ask(needsNode ? slowProbeMs : probeMs);
  if (found.kind === 'silent' && !needsNode)
    output.note(
      `something listens at ${url} and has not answered in ${probeMs} ms: ` +
        `waiting for it, at most ${slowProbeMs / 1_000} s (--api embedded does without)`,
    );
  while (found.kind === 'silent' && performance.now() < until) {
    await wait(pauseMs, signal);
    found = await ask(Math.max(1, Math.ceil(until - performance.now())));
  }
  switch (found.kind) {
    case 'node':
      return openClient({ ...values, api: url }, context);
    case 'other':
      output.note(`${found.reason}; it is not asked`);
      return null;
    case 'none':
      output.detail(`no node at ${url}: ${found.reason}`);
      return null;
    case 'silent':
      throw silent(url, slowProbeMs, found.reason);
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
  readonly token: string | undefined;
  readonly answerMs: number;
  readonly signal: AbortSignal;
};

async function probe({ url, token, answerMs, signal }: Probe): Promise<Probed> {
  const { createClient } = await import('../../client/http/http.ts');
  const client = createClient({ url, token, retries: 0, answerMs });
  const late = AbortSignal.timeout(answerMs);
  try {
    await client.status({ signal: AbortSignal.any([signal, late]) });
    return { kind: 'node' };
  } catch (error) {
    signal.throwIfAborted();
    const reason = late.aborted ? 'no answer in time' : (error as Error).message;
    // A node that requires a token may be the intended one.
    if (error instanceof ApiError && !isTransient(error))
      return { kind: 'other', reason: `the node at ${url} refuses: ${reason}` };
    const isMute = error instanceof ClientError && muteCodes.includes(error.code);
    if (!late.aborted && !isMute && !isTransient(error)) return { kind: 'other', reason };
    const { hostname: host, port } = new URL(url);
    const listens = await acceptsConnections({ host, port: Number(port) }, connectMs);
    return { kind: listens ? 'silent' : 'none', reason };
  }
}

const muteCodes: readonly string[] = ['CLIENT_TIMEOUT', 'CLIENT_UNREACHABLE', 'CLIENT_BROKEN_OFF'];

function silent(url: string, ms: number, reason: string): CliError {
  return new CliError({
    code: 'NODE_SILENT',
    message: `something listens at ${url} and gave no answer in ${ms / 1_000} s (the last: ${reason})`,
    hint:
      'Nothing was submitted, and nothing is computed elsewhere unasked.\n' +
      `If it is your node, wait until it has less to do, or ask it all the same: --api ${url}.\n` +
      'Without it, on a network inside this command: --api embedded.\n' +
      'More: anwansi explain NODE_SILENT',
    exitCode: exitCodes.network,
  });
}

// The data directory of a command.

export const dataDirOption = {
  kind: 'path',
  placeholder: 'DIR',
  describe:
    'Folder for all data of the node (or ANWANSI_DATA_DIR); ' +
    'default: the standard folders of this system.',
} as const;

/** The directory from a flag or the environment, or null for the standard folders. */
export function dataDirectory(
  { environment, resolvePath }: Pick<Context, 'environment' | 'resolvePath'>,
  flag: string | undefined,
): string | null {
  if (flag !== undefined) return flag;
  const named = environment.ANWANSI_DATA_DIR?.trim() ?? '';
  return named === '' ? null : resolvePath(named);
}

/** Returns a callback that reports that the node is unavailable and that the command is waiting. */
export function toldAway(url: string, { output }: Context): () => void {
  return () => output.note(`the node at ${url} does not answer: waiting for it`);
}
