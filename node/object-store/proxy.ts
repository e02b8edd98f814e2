/** Sends requests through the proxy that HTTPS_PROXY, HTTP_PROXY and NO_PROXY describe. */
import { Agent as HttpPool } from 'node:http';
import { Agent as HttpsPool } from 'node:https';
import type { StoreEnvironment } from './credentials.ts';
import { StoreError } from './error.ts';
import { isStoreUrl } from './names.ts';

const pools = new Map<string, HttpPool>();

/** The connection pool for an address; undefined without a proxy. @throws StoreError OBJECT_NAME */
export function proxyPool(address: string, environment: StoreEnvironment): HttpPool | undefined {
  const setting = (name: string): string =>
    (environment[name.toLowerCase()] || environment[name] || '').trim();
  const isSecure = /^https:/i.test(address);
  const isPlainLoopback = !isSecure && isStoreUrl(address);
  const variable = isSecure ? 'HTTPS_PROXY' : 'HTTP_PROXY';
  const given = setting(variable);
  if (given === '' || isPlainLoopback) return undefined;
  const proxy = URL.parse(given.includes('://') ? given : `http://${given}`);
  if (proxy === null)
    throw new StoreError('OBJECT_NAME', variable, 'expected a proxy such as http://HOST:PORT');
  // For curl and the AWS CLI, a domain includes its subdomains. Node needs a leading dot for that.
  const direct = setting('NO_PROXY')
    .split(/[,\s]+/)
    .flatMap((host) => (/^[a-z]/i.test(host) ? [host, `.${host}`] : [host]));
  const proxyEnv = { [variable]: proxy.href, NO_PROXY: direct.join() };
  const key = JSON.stringify(proxyEnv);
  if (!pools.has(key))
    pools.set(key, new (isSecure ? HttpsPool : HttpPool)({ keepAlive: true, proxyEnv }));
  return pools.get(key);
}
