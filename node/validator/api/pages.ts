/** The routes for the web pages: the console at `/`, and the audit page. */
import { routes } from '../../api-schema/routes/routes.ts';
import { ApiServerError } from './error.ts';
import { readPage } from './page-text.ts';
import { type Route, route } from './route.ts';

/** The routes of the pages that a node serves. */
export function pageRoutes(): readonly Route[] {
  const consolePage = pageAnswers('console', "frame-ancestors 'none'");
  // The sandbox gives the page its own origin, so that it cannot make requests to the node.
  const alone = "frame-ancestors 'none'; sandbox allow-scripts allow-downloads";
  const auditPage = pageAnswers('audit', alone);
  return [route(routes.consolePage, consolePage), route(routes.auditPage, auditPage)];
}

/** Serves a page, which is read or built on the first request. */
function pageAnswers(name: 'audit' | 'console', policy: string): () => Promise<Response> {
  let page: Promise<string> | null = null;
  return async () => {
    page ??= readPage(name);
    const text = await page.catch((cause: unknown) => {
      page = null;
      throw new ApiServerError({ code: 'API_PAGE_MISSING' }, { cause });
    });
    return new Response(text, {
      headers: {
        'content-type': 'text/html; charset=utf-8',
        'content-security-policy': `${ownPolicy(text)}; ${policy}`,
        vary: 'accept',
      },
    });
  };
}

/** The content security policy that the page itself declares. */
function ownPolicy(page: string): string {
  const own = /http-equiv="Content-Security-Policy" content="([^"]+)"/.exec(page)?.[1];
  return own ?? "default-src 'none'";
}
