/** What the settings of a node on this machine tell its clients: where its API is, and its token. */

import { readTokenFile } from '../../api/app.ts';
import { isLoopback } from '../../loopback.ts';
import { type Config, settleConfig, tokenFileOf } from '../../operator/config.ts';
import { operatorPaths } from '../../operator/files.ts';

type Variables = Readonly<Record<string, string | undefined>>;

/** The wildcard addresses, each with the loopback address to use instead. */
export const ownHosts: Readonly<Record<string, string>> = { '0.0.0.0': '127.0.0.1', '::': '::1' };

/** The settings of a node without the options of its command. @throws OperatorError */
export async function settingsOf(
  directory: string | null,
  environment: Variables,
): Promise<Config> {
  const { config: file } = await operatorPaths(directory);
  return (await settleConfig({ flags: {}, environment, file, fileGiven: false })).config;
}

/** The URL of the API in the settings of a data directory; null if they name none. */
export async function settledApi(
  directory: string | null,
  environment: Variables,
): Promise<string | null> {
  try {
    const { host, port } = (await settingsOf(directory, environment)).api;
    const own = ownHosts[host] ?? host;
    return port === 0 ? null : `http://${own.includes(':') ? `[${own}]` : own}:${port}`;
  } catch {
    // `node doctor` tells why.
    return null;
  }
}

/** The token file of the node of a data directory, if a URL leads to that node and it has one. */
export async function settledTokenFile(
  url: string,
  directory: string | null,
  environment: Variables,
): Promise<string | null> {
  const { api } = await settingsOf(directory, environment);
  const { hostname, port } = new URL(url);
  const host = hostname.replace(/^\[|\]$/g, '');
  const isOwn = (isLoopback(host) || host === api.host) && Number(port) === api.port;
  return isOwn ? tokenFileOf(api, await operatorPaths(directory)) : null;
}

/** The token in that file; undefined without one, and for a user who may not read it. */
export function settledToken(
  ...place: Parameters<typeof settledTokenFile>
): Promise<string | undefined> {
  return settledTokenFile(...place)
    .then((file) => (file === null ? undefined : readTokenFile(file)))
    .catch(() => undefined);
}
