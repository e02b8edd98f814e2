/** Explains an error response that does not come from a node, but from a proxy in front of it. */
import { plainText, withoutPasswords } from '../../base/text.ts';
import { ClientError } from '../../program/error.ts';
import { retryAfterOf } from './error.ts';

const unreachable = 'it cannot reach the node';
const tooSlow = 'it gave up waiting for the node';
/** Cloudflare uses the statuses from 520 where other proxies use 502 and 504. */
const busyReasons: Readonly<Record<number, string>> = {
  429: 'it limits the rate of requests',
  502: unreachable,
  503: unreachable,
  504: tooSlow,
  520: unreachable,
  521: unreachable,
  522: unreachable,
  523: unreachable,
  524: tooSlow,
};

const refusalReasons: Readonly<Record<number, string>> = {
  401: 'it wants a login of its own, but clients send only the node’s API token; turn off its authentication for this address',
  413: 'the request is too large for it; raise its limit on the size of bodies, which nginx calls client_max_body_size',
};

/**
 * Null for a status that does not point to a proxy.
 * @param status - Browsers report a redirect as 0.
 */
export function proxyError(
  url: string,
  status: number,
  header: (name: string) => string | null,
): ClientError | null {
  const busy = busyReasons[status];
  if (busy !== undefined) {
    const pause = retryAfterOf(header('retry-after'));
    return new ClientError({ code: 'CLIENT_PROXY_BUSY', url, status, reason: busy, ...pause });
  }
  const location = header('location');
  const isRedirect = status === 0 || (status >= 300 && status < 400);
  const target = plainText(withoutPasswords(location?.split('?')[0] ?? 'another address'), 200);
  const reason = isRedirect
    ? `it redirects to ${target}; clients do not follow redirects, so use the node’s final address`
    : refusalReasons[status];
  return reason === undefined
    ? null
    : new ClientError({ code: 'CLIENT_PROXY_REFUSED', url, status, reason });
}
