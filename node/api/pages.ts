/** The routes for the web pages: the console at `/`, and the audit page. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { routes } from '../api-schema/routes/routes.ts';
import { ApiServerError } from './error.ts';
import type { Route } from './route.ts';
import { route } from './route.ts';

const builder = fileURLToPath(new URL('../../packaging/build.mjs', import.meta.url));
const buildMsMax = 25_000;
const pageBytesMax = 4 * 1024 * 1024;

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

/** Reads the page from the package. In a clone of the repository, builds it instead. */
async function readPage(name: string): Promise<string> {
  const built = fileURLToPath(new URL(`../../pages/${name}.html`, import.meta.url));
  if (existsSync(built)) return readFile(built, 'utf8');
  // Use a separate process, because bundling would block this one for a second.
  const args = ['--no-warnings', builder, `${name}-page`];
  const limits = { timeout: buildMsMax, maxBuffer: pageBytesMax };
  return (await promisify(execFile)(process.execPath, args, limits)).stdout;
}

/** The content security policy that the page itself declares. */
function ownPolicy(page: string): string {
  const own = /http-equiv="Content-Security-Policy" content="([^"]+)"/.exec(page)?.[1];
  return own ?? "default-src 'none'";
}
