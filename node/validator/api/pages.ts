/** The routes for the web pages: the explorer at `/`, and the audit page. */
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { routes } from '../../api-schema/routes/routes.ts';
import { ApiServerError } from './error.ts';
import { readPageFiles, type WebFiles } from './page-text.ts';
import { acceptsGzip, bytesResponse, type Route, route } from './route.ts';

/** The routes of the pages that a node serves. */
export function pageRoutes(): readonly Route[] {
  const explorer = fileAnswers('explorer', "frame-ancestors 'none'");
  // The sandbox gives the page its own origin, so that it cannot make requests to the node.
  const audit = fileAnswers(
    'audit',
    "frame-ancestors 'none'; sandbox allow-scripts allow-downloads",
  );
  return [
    route(routes.consolePage, ({ request }) => explorer('index.html', request)),
    route(routes.explorerScript, ({ params, request }) => explorer(params.name, request)),
    route(routes.auditPage, ({ request }) => audit('index.html', request)),
  ];
}

/** Serves the files of a page, which are read or built on the first request. */
function fileAnswers(
  page: 'audit' | 'explorer',
  policy: string,
): (name: string, request: Request) => Promise<Response> {
  let files: Promise<WebFiles> | null = null;
  const compressed = new Map<string, Promise<Buffer>>();
  return async (name, request) => {
    files ??= readPageFiles(page);
    const all = await files.catch((cause: unknown) => {
      files = null;
      throw new ApiServerError({ code: 'API_PAGE_MISSING' }, { cause });
    });
    const text = all[name]!;
    const type = `text/${name.endsWith('.js') ? 'javascript' : 'html'}; charset=utf-8`;
    const headers = {
      'content-security-policy': `${ownPolicy(all['index.html']!)}; ${policy}`,
      vary: 'accept, accept-encoding',
    };
    if (!acceptsGzip(request)) return bytesResponse(new TextEncoder().encode(text), type, headers);
    if (!compressed.has(name)) compressed.set(name, promisify(gzip)(text));
    return bytesResponse(new Uint8Array(await compressed.get(name)!), type, {
      ...headers,
      'content-encoding': 'gzip',
    });
  };
}

/** The content security policy that the page itself declares. */
function ownPolicy(page: string): string {
  const own = /http-equiv="Content-Security-Policy" content="([^"]+)"/.exec(page)?.[1];
  return own ?? "default-src 'none'";
}
