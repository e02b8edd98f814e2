/** Decides whether a request may reach the API, by its host, its origin and its token. */

import { hash, timingSafeEqual } from 'node:crypto';
import { ApiServerError } from './error.ts';
import { scopeOfToken, type TokenScope } from './named-tokens.ts';
import { listedOrigin } from './origins.ts';

// The guard accepts only known host names, rejects pages of origins that are not listed, and requires the
// token if one is configured. Without a token, it rejects requests that come through a proxy.
//
// Any program can send the header Origin, so a listed origin never gets more than the same request
// would get without that header.

const loopbackHost = /^(localhost|127\.0\.0\.1|\[::1\])(:\d{1,5})?$/;

export type GuardOptions = {
  /**
   * The token that every request needs; null if none is needed, which only loopback allows. A function
   * returns the current token, or null if only named ones are valid.
   */
  readonly token: string | (() => string | null) | null;
  /** The folder of the named tokens, which are accepted wherever `token` is required. */
  readonly tokenFolder?: string;
  /** Allowed host names in addition to the loopback ones: `name` or `name:port`. */
  readonly allowedHosts: readonly string[];
  /** Origins whose pages may call the API, as browsers send them. Without a token they can only read. */
  readonly origins?: readonly string[];
  /** Whether anyone who reaches the API may read. Only writes then need the token. */
  readonly openToRead?: boolean;
  /** Whether only requests that a proxy has forwarded need the token. */
  readonly openToLocal?: boolean;
};

/**
 * What a request may do; `route.ts` compares it with the route's declaration. Two scopes belong to no
 * token: `open` allows all reads, including files, and `probe` is for liveness and readiness probes.
 */
export type RequestAccess = {
  readonly scope: TokenScope | 'open' | 'probe';
  readonly isRevoked?: () => boolean;
};

const fullAccess: RequestAccess = { scope: 'submit' };

/** Headers that show that a proxy forwarded the request, regardless of its Host header. */
const proxyHeaders = [
  'forwarded',
  'via',
  'x-forwarded-for',
  'x-forwarded-host',
  'x-forwarded-proto',
  'x-real-ip',
];

/**
 * Checks each request before anything else. @throws ApiServerError
 *
 * The host check stops DNS rebinding, and the origin checks stop cross-site requests. There are no
 * cookies, and CORS headers only for listed origins, so other sites have no other way in. Static pages
 * (`isPublic`) only need a known host, because other sites may link to them.
 */
export function guard(
  options: GuardOptions,
  isPublic: (request: Request) => boolean,
): (request: Request) => RequestAccess {
  const { token, tokenFolder, allowedHosts, origins = [], openToRead, openToLocal } = options;
  const allowed = new Set(allowedHosts.map((host) => host.toLowerCase()));
  const isMain = (given: string): boolean => {
    const secret = typeof token === 'function' ? token() : token;
    return secret !== null && timingSafeEqual(digest(given), digest(secret));
  };
  const isAllowed = (host: string): boolean =>
    allowed.has(host) || allowed.has(host.replace(/:\d{1,5}$/, ''));
  const known = (host: string): boolean => loopbackHost.test(host) || isAllowed(host);
  return (request) => {
    const { url, headers } = request;
    const { host: asked } = new URL(url);
    const host = (headers.get('host') ?? asked).toLowerCase();
    // The request line may contain another host; both must be known.
    if (!known(host) || !known(asked)) throw new ApiServerError({ code: 'API_HOST_REFUSED', host });
    if (isPublic(request)) return fullAccess;
    const isListed = listedOrigin(origins, request) !== null;
    // A proxy may replace the public name in Host by the node's address.
    if (!isListed)
      refuseForeignPages(headers, (one) => one === host || (token !== null && isAllowed(one)));
    const isForwarded = proxyHeaders.some((name) => headers.has(name));
    if (isForwarded && token === null) throw new ApiServerError({ code: 'API_PROXY_REFUSED' });
    const isLocal = !isForwarded && (token === null || openToLocal);
    // A page runs in a local browser, but its code comes from someone else.
    if (isLocal && !isListed) return fullAccess;
    // A wrong token is rejected even for reads, so that its owner finds out that it is wrong.
    if ((isLocal || openToRead) && !headers.has('authorization'))
      return { scope: isListed ? 'read' : 'open' };
    const given = /^Bearer ([!-~]{1,512})$/i.exec(headers.get('authorization') ?? '')?.[1] ?? '';
    const scopeNow = (): TokenScope | null =>
      isMain(given)
        ? 'submit'
        : tokenFolder === undefined
          ? null
          : scopeOfToken(tokenFolder, given);
    const scope = scopeNow();
    if (scope === null) throw new ApiServerError({ code: 'API_UNAUTHORIZED' });
    return { scope, isRevoked: () => scopeNow() !== scope };
  };
}

function refuseForeignPages(headers: Headers, isOwn: (host: string) => boolean): void {
  const origin = headers.get('origin');
  if (origin !== null && !isOwn(/^https?:\/\/(.+)$/.exec(origin)?.[1] ?? ''))
    throw new ApiServerError({ code: 'API_ORIGIN_REFUSED', origin });
  // For images and links, browsers send Sec-Fetch-Site but no Origin.
  const site = headers.get('sec-fetch-site');
  if (site !== null && site !== 'same-origin' && site !== 'none')
    throw new ApiServerError({ code: 'API_ORIGIN_REFUSED', origin: site });
}

/** Hashes both tokens to equal lengths for a constant-time comparison. */
function digest(text: string): Buffer {
  return hash('sha256', text, 'buffer');
}
