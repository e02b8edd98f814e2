/** Connects a command to a node: its URL, its token, and its errors. */

import { installSha256 } from '../../../protocol/crypto/hash.ts';
import { codeEntry } from '../../base/codes.ts';
import { nativeSha256 } from '../../base/crypto.ts';
import { defaultHost, defaultPorts } from '../../base/defaults.ts';
import { leavesUnencrypted } from '../../base/loopback.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../base/temporary.ts';
import { spanText } from '../../base/text.ts';
import { ApiError } from '../../client/http/error.ts';
import type { Client, LatestPage, Page } from '../../client/http/http.ts';
import type { ListedNode } from '../../client/http/node-list.ts';
import type { Retrier } from '../../client/http/retry.ts';
import { readNodeToken } from '../../validator/api/token-file.ts';
import type { Context, OptionValues } from '../frame/command.ts';
import { CliError, claimOf, type ExitCode, exitCodes } from '../frame/error.ts';
import { parseFor } from '../frame/options.ts';
import { dataDirectory } from './data-directory.ts';

/** The default address of a node on this machine. */
export const defaultApi = `http://${defaultHost}:${defaultPorts.api}`;
/** Number of retries after a broken connection, for queries and for uploads. */
export const retriesOf = { question: 1, upload: 6 } as const;

/** Options of all commands that use a node. */
export const nodeOptions = {
  api: {
    kind: 'text',
    placeholder: 'URL',
    describe: `URL of the node, or several with commas (default: that in its settings, or ${defaultApi}).`,
  },
  tokenFile: {
    kind: 'source',
    placeholder: 'FILE',
    describe: 'File with the API token of the node (or ANWANSI_TOKEN_FILE).',
  },
} as const;

/** The option of commands that read the latest state. */
export const maxAge = {
  kind: 'text',
  placeholder: 'DURATION',
  describe: 'Maximum age of the block that is read, by your clock, such as 30s or 7d.',
} as const;

export const trustFileOption = (describe: string) =>
  ({ kind: 'text', placeholder: 'FILE|dev', orSource: true, describe }) as const;

/** The option `--limit` of commands that list the latest entries. */
export const limitOption = (describe: string, max: number) =>
  ({ kind: 'integer', placeholder: 'N', describe, min: 1, max, default: 20 }) as const;

export type NodeValues = OptionValues<typeof nodeOptions> & {
  readonly dataDir?: string | undefined;
  readonly maxAge?: string | undefined;
};

/** Creates a client for the node in the options, without sending a request. @throws CliError, others */
export async function openClient(
  values: NodeValues,
  context: Context,
  retries: number = retriesOf.question,
  onStale?: (warning: string) => void,
): Promise<Client> {
  const { createClient } = await import('../../client/http/http.ts');
  installSha256(nativeSha256);
  const api = values.api ?? (await localApi(values, context));
  const urls = api.split(/, ?(?=https?:)/i);
  const isList = urls.length > 1;
  const nodes = await Promise.all(urls.map((url) => nodeAt(url, values, context, isList)));
  // The node on this computer may listen on another address than loopback.
  const isOwnNode = leavesUnencrypted(api) && api === (await localApi(values, context));
  const maxAgeMs = values.maxAge === undefined ? undefined : parseFor(values.maxAge, '--max-age');
  const client = createClient({
    maxAgeMs,
    ...(isList ? { nodes } : nodes[0]!),
    allowHttpToken: isOwnNode || allowsHttpToken(context),
    retries,
    onStale,
  });
  return {
    ...client,
    submitTransaction: (...request) => {
      context.output.writing(true);
      return client.submitTransaction(...request);
    },
  };
}

/** Whether the user has declared the network private, so that tokens may travel without TLS. */
export function allowsHttpToken({ environment }: Pick<Context, 'environment'>): boolean {
  return environment.ANWANSI_ALLOW_HTTP_TOKEN === '1';
}

/** The address of the node on this computer, according to its settings. */
export async function localApi({ dataDir }: NodeValues, context: Context): Promise<string> {
  const { settledApi } = await import('../../validator/operator/local-settings.ts');
  return (await settledApi(dataDirectory(context, dataDir), context.environment)) ?? defaultApi;
}

/**
 * A URL with its token. `localhost` has two addresses, at which different servers can listen. If there is a
 * token for only one of them, that address replaces the name.
 */
export async function nodeAt(
  url: string,
  values: NodeValues,
  context: Context,
  isListed = false,
): Promise<ListedNode> {
  const withAddress = (address: string): string =>
    url.replace(/(?<=^http:\/\/)localhost(?=[:/]|$)/i, address);
  for (const one of new Set([url, withAddress('127.0.0.1'), withAddress('[::1]')])) {
    const token = await tokenFor(one, values, context, isListed);
    if (token !== undefined) return { url: one, token };
  }
  return { url };
}

/** The token from the options or the environment, or else from the user's own node at that URL. */
async function tokenFor(
  url: string,
  { tokenFile, dataDir }: NodeValues,
  context: Context,
  isListed: boolean,
): Promise<string | undefined> {
  const { environment, resolvePath } = context;
  const named = environment.ANWANSI_TOKEN_FILE?.trim() ?? '';
  const path = tokenFile ?? (named === '' ? undefined : resolvePath(named));
  if (path === undefined) {
    const { settledToken } = await import('../../validator/operator/local-settings.ts');
    return settledToken(url, dataDirectory(context, dataDir), environment);
  }
  return readNodeToken(path, url, isListed);
}

/**
 * Runs a command that uses a node; if the node refuses, the command ends with the node's error
 * code. The first read of an old block that does not fail prints a warning.
 */
export async function askNode<T>(
  values: NodeValues,
  context: Context,
  ask: (client: Client) => Promise<T>,
): Promise<T> {
  let hasWarned = false;
  const client = await openClient(values, context, retriesOf.question, (warning) => {
    if (!hasWarned) context.output.warn(warning);
    hasWarned = true;
  });
  return ask(client).catch(async (error: unknown) => {
    throw await toCliError(error);
  });
}

/** Converts a node's API error to a CliError. Other errors are returned unchanged. */
export async function toCliError(error: unknown): Promise<unknown> {
  if (!(error instanceof ApiError)) return error;
  const { code, status, remedy } = error.detail;
  const entry = codeEntry(code);
  const more = entry === undefined ? '' : `\nMore: anwansi explain ${code}`;
  const unproved =
    status === 422
      ? '\nA refusal is not a proof. If you do not trust this node, check with another one before you submit again.'
      : '';
  const ofToken =
    status === 401
      ? 'Pass the API token with --token-file FILE, or set ANWANSI_TOKEN_FILE. If you did, it is wrong or revoked: ask the operator for a new one.'
      : null;
  return new CliError(
    {
      code,
      message: `the node refused the request: ${error.message}`,
      hint: `${ofToken ?? entry?.remedy ?? remedy}${unproved}${more}`,
      exitCode: status === 401 ? exitCodes.keys : (entry?.exitCode ?? byStatus(status)),
    },
    { cause: error, ...claimOf(error) },
  );
}

function byStatus(status: number): ExitCode {
  if (status === 404) return exitCodes.notFound;
  return status === 408 || status === 429 || status >= 500 ? exitCodes.network : exitCodes.usage;
}

/** Limits for a search by id prefix: the number of pages, and the entries per page. */
const pageCountMax = 100;
const pageLength = 200;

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

/** Up to `countMax` entries of a list, with the time and warning of its first page. */
export async function latestList<T>(
  ask: (page: { readonly limit: number }) => Promise<LatestPage<T>>,
  countMax = Infinity,
): Promise<Omit<LatestPage<T>, 'next'>> {
  let first: LatestPage<T> | undefined;
  const data: T[] = [];
  const entries = everyPage(async (options) => {
    const page = await ask(options);
    first ??= page;
    return page;
  });
  for await (const one of entries) if (data.push(one) === countMax) break;
  return { data, blockTimeMs: first?.blockTimeMs, staleWarning: first?.staleWarning };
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
export function agoText(timeMs: number): string {
  const ms = Date.now() - timeMs;
  return Math.round(ms / 1_000) < 0 ? `${spanText(-ms)} ahead` : `${spanText(ms)} ago`;
}

/** Returns a callback that reports that the node is unavailable and that the command is waiting. */
export function toldAway(url: string, { output }: Context): () => void {
  return () => output.note(`the node at ${url} is not responding; waiting for it`);
}

/** A retry policy that tells the user why a submission waits. */
export function waitNotes(url: string, context: Context): Omit<Retrier, 'signal'> {
  return { away: toldAway(url, context), catchingUp: context.output.note };
}
