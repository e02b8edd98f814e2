/** Reads the API address and token of a local node from its settings. */

import { lookup } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { isIPv4 } from 'node:net';
import { isLoopback } from '../../base/loopback.ts';
import { operatorPaths } from '../../base/paths.ts';
import { readTokenFile } from '../api/token-file.ts';
import { splitClosedMark } from './closed-mark.ts';
import { type Config, settleConfig, tokenFileOf } from './config.ts';

type Variables = Readonly<Record<string, string | undefined>>;

/** The wildcard addresses, each with the loopback address to use instead. */
export const ownHosts: Readonly<Record<string, string>> = { '0.0.0.0': '127.0.0.1', '::': '::1' };

/**
 * Loads a node's settings from its config file and the environment, without flags. @throws
 * OperatorError
 */
export async function settingsOf(
  directory: string | null,
  environment: Variables,
): Promise<Config> {
  const { config: file } = await operatorPaths(directory);
  return (await settleConfig({ flags: {}, environment, file, fileGiven: false })).config;
}

/** The API URL in the settings of a data directory; null if they do not specify one. */
export async function settledApi(
  directory: string | null,
  environment: Variables,
): Promise<string | null> {
  try {
    const { host, port } = (await settingsOf(directory, environment)).api;
    const own = ownHosts[host] ?? host;
    return port === 0 ? null : `http://${own.includes(':') ? `[${own}]` : own}:${port}`;
  } catch {
    // `node doctor` reports the cause.
    return null;
  }
}

/** The file with the token that a data directory's node requires; null if it requires none. */
export async function requiredTokenFile(
  directory: string | null,
  environment: Variables,
): Promise<string | null> {
  const { api } = await settingsOf(directory, environment);
  const paths = await operatorPaths(directory);
  const genesis = await readFile(paths.genesis).catch(() => new Uint8Array());
  return tokenFileOf(api, paths, splitClosedMark(genesis).closed !== null);
}

/** Whether only the node can be listening at a host name. Another server can have its port on another address. */
async function isOwnHost(host: string, configured: string): Promise<boolean> {
  // This name has an address in both families, and a server binds only the first.
  const bound = configured === 'localhost' ? (await lookup(configured)).address : bare(configured);
  if (host === 'localhost') return bound === '::';
  const isCovered = bound === '::' || (bound === '0.0.0.0' && isIPv4(host));
  return host === bound || (isCovered && isLoopback(host));
}

function bare(host: string): string {
  return host.replace(/^\[|\]$/g, '');
}

/** The token file of a data directory's node, if the URL can reach only that node and it has a token. */
export async function settledTokenFile(
  url: string,
  directory: string | null,
  environment: Variables,
): Promise<string | null> {
  const { api } = await settingsOf(directory, environment);
  const { hostname, port, protocol } = new URL(url);
  const isOwnPort = Number(port || (protocol === 'https:' ? 443 : 80)) === api.port;
  const isOwn = isOwnPort && (await isOwnHost(bare(hostname), api.host));
  return isOwn ? requiredTokenFile(directory, environment) : null;
}

/** Reads the token file of a local node; undefined if there is none or the user cannot read it. */
export function settledToken(
  ...place: Parameters<typeof settledTokenFile>
): Promise<string | undefined> {
  return settledTokenFile(...place)
    .then((file) => (file === null ? undefined : readTokenFile(file)))
    .catch(() => undefined);
}
