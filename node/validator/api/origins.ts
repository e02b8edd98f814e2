/**
 * The web origins that an operator lists in `api.origins`: their form, and the CORS headers that let their
 * pages read responses. These headers grant no rights; `request-guard.ts` decides what a request may do.
 */

import { z } from 'zod';

/** An IPv6 address or a host name. `URL` also accepts patterns such as `*.example` and `.example`. */
const exactHost = /^(\[[\da-f:]+\]|[\w-]+(\.[\w-]+)*\.?)$/;

/** A list of origins, each converted to the form in which browsers send it. */
export const originsSchema = z
  .array(
    z
      .string()
      .superRefine((text, context) => {
        const fault = originFault(text);
        if (fault !== null) context.addIssue(`${JSON.stringify(text)} ${fault}`);
      })
      .overwrite((text) => URL.parse(text)?.origin ?? text),
  )
  .max(64);

function originFault(text: string): string | null {
  const example = 'such as https://wallet.example.com or http://localhost:5173';
  if (text.includes('*')) return `has a wildcard; list each origin, ${example}`;
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol) || !exactHost.test(url.hostname))
    return `is not a web origin, ${example}`;
  return url.href === `${url.origin}/` ? null : `is more than an origin; write ${url.origin}`;
}

/** The origin of the page that sent a request; null if there is none, or it is not listed. */
export function listedOrigin(origins: readonly string[], { headers }: Request): string | null {
  return origins.find((origin) => origin === headers.get('origin')) ?? null;
}

/**
 * The response to a preflight from a listed origin; null for other requests. It allows every request,
 * because a page can read the code of a refusal only if its browser sends the request.
 */
export function preflightResponse(origins: readonly string[], request: Request): Response | null {
  const isPreflight =
    request.method === 'OPTIONS' && request.headers.has('access-control-request-method');
  if (!isPreflight || listedOrigin(origins, request) === null) return null;
  const headers = {
    'access-control-allow-methods': '*',
    // The wildcard does not cover Authorization.
    'access-control-allow-headers': 'authorization, *',
    // Up to version 141, Chrome asks for this before a public site may call a private address.
    'access-control-allow-private-network': 'true',
    'access-control-max-age': '600',
  };
  return new Response(null, { status: 204, headers });
}

/** Lets a listed origin read a response, including an error. Cookies are never allowed. */
export function shareResponse(origins: readonly string[], request: Request, sent: Headers): void {
  // Always, or a cache could give a page the copy that it stored for another client.
  sent.append('vary', 'origin');
  const origin = listedOrigin(origins, request);
  if (origin === null) return;
  sent.set('access-control-allow-origin', origin);
  sent.set('access-control-expose-headers', '*');
}
