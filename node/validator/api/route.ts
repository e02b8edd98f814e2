/** Joins the declaration of a route with its handler, and turns errors into HTTP responses. */

import type { Writable } from 'node:stream';
import { type RouteConfig, z } from '@hono/zod-openapi';
import type { Context } from 'hono';
import { ProtocolError } from '../../../protocol/errors.ts';
import { binary, type RouteDeclaration, silentMsMax } from '../../api-schema/routes/declaration.ts';
import { type Problem, problemSchema } from '../../api-schema/schemas.ts';
import { codeEntry } from '../../base/codes.ts';
import { bodyPaces, checkBody, inTime, readBody } from './body.ts';
import { explainedBodyError } from './body-fault.ts';
import {
  ApiServerError,
  type ApiServerErrorDetail,
  apiStatuses,
  malformed,
  RulingError,
} from './error.ts';
import type { RequestAccess } from './request-guard.ts';

/** What the server provides in addition to the request; nothing in tests without a socket. */
export type ApiEnv = {
  Bindings: { readonly outgoing?: Pick<Writable, 'destroy' | 'destroyed' | 'once'> };
  Variables: { scope: RequestAccess['scope']; route: string; code: string };
};

/** A request with validated path and query parameters. */
export type RouteCall<P, Q> = {
  readonly params: P;
  readonly query: Q;
  readonly request: Request;
  readonly context: Context<ApiEnv>;
  /** Reads the whole body, within the route's size limit. */
  readonly body: () => Promise<Uint8Array>;
};

type Parsed<R, K extends string> = R extends Readonly<Record<K, infer S>> ? z.output<S> : object;

/** The validated path parameters of a route. */
export type ParamsOf<R> = Parsed<R, 'params'>;

type RouteHandler<R> = (
  call: RouteCall<ParamsOf<R>, Parsed<R, 'query'>>,
) => Response | Promise<Response>;

/** A route, ready to be registered. */
export type Route = {
  readonly method: 'get' | 'post' | 'delete';
  readonly path: string;
  readonly isPublic: boolean;
  readonly isForBrowsers: boolean;
  readonly document: RouteConfig;
  readonly answer: (context: Context<ApiEnv>) => Promise<Response>;
};

/** Refusals that every route may answer with. */
export const commonProblems = [400, 401, 403, 405, 500, 504];
/** Additional error statuses of every route that takes a body. */
export const bodyProblems = [408, 413, 415];

const nothing = z.strictObject({});

/** Makes a route from its declaration in `../../api-schema/routes/` and its handler. */
export function route<R extends RouteDeclaration>(declaration: R, handle: RouteHandler<R>): Route {
  const { method, path, params, query, body } = declaration;
  return {
    method,
    path,
    isPublic: declaration.isPublic ?? false,
    isForBrowsers: declaration.isForBrowsers ?? false,
    document: documentOf(declaration),
    answer: async (context) => {
      context.set('route', path);
      checkScope(declaration, context.get('scope'));
      const request = context.req.raw;
      checkContent(request, body);
      // The deadline starts once the request has arrived. A body has deadlines of its own.
      const arrived = Promise.withResolvers<void>();
      if (body === undefined) arrived.resolve();
      let received: Uint8Array | null = null;
      const handled = Promise.resolve(
        handle({
          params: checked(params ?? nothing, context.req.param() ?? {}, 'path') as ParamsOf<R>,
          query: checked(query ?? nothing, queryOf(context), 'query') as Parsed<R, 'query'>,
          request,
          context,
          body: async () => {
            const limits = { ...bodyPaces, bytesMax: body?.bytesMax ?? 0 };
            received = await readBody(request, limits).finally(arrived.resolve);
            return received;
          },
        }),
      ).catch((error: unknown) => {
        throw received && body?.codecs ? explainedBodyError(error, body.codecs, received) : error;
      });
      await Promise.race([handled, arrived.promise]);
      const response = await inTime(handled, silentMsMax, 'the answer');
      if (context.req.method !== 'HEAD') return holdUntilSent(response, context);
      // A HEAD response has no body, so cancel the stream.
      await response.body?.cancel();
      return new Response(null, response);
    },
  };
}

/** A route counts as a write unless it is a GET, or declares that it changes nothing. */
function checkScope(declaration: RouteDeclaration, scope: RequestAccess['scope']): void {
  if (scope === 'submit') return;
  const isRead = declaration.method === 'get' || declaration.changesNothing;
  if (isRead && (scope === 'open' || !declaration.servesFiles)) return;
  throw new ApiServerError({ code: scope === 'open' ? 'API_UNAUTHORIZED' : 'API_SCOPE_REFUSED' });
}

function queryOf(context: Context<ApiEnv>): Record<string, string> {
  const given: Record<string, string> = {};
  for (const [name, values] of Object.entries(context.req.queries())) {
    if (values.length > 1) throw malformed(`?${name.slice(0, 40)}`, 'one');
    given[name] = values[0] ?? '';
  }
  return given;
}

function checked(schema: z.ZodType, given: unknown, place: string): unknown {
  const read = schema.safeParse(given);
  if (read.success) return read.data;
  const [issue] = read.error.issues;
  throw malformed([place, ...(issue?.path ?? [])].join(' '), issue?.message ?? 'another form');
}

/** Uses only the headers to reject bodies that a cross-origin page could send, or that are too long. */
function checkContent({ headers }: Request, body: RouteDeclaration['body']): void {
  if (body === undefined) {
    const empty = headers.get('content-length') ?? '0';
    if (empty !== '0' || headers.has('transfer-encoding')) throw malformed('body', 'none');
    return;
  }
  const type = (headers.get('content-type') ?? '').split(';')[0]!.trim().toLowerCase();
  const encoding = headers.get('content-encoding') ?? 'identity';
  if (!body.types.includes(type) || encoding !== 'identity')
    throw new ApiServerError({ code: 'API_BODY_TYPE', expected: body.types });
  checkBody(headers, body.bytesMax);
}

/** The OpenAPI description of a route. */
export function documentOf(declaration: RouteDeclaration): RouteConfig {
  const { method, path, summary, params, query, headers, body, answers, problems } = declaration;
  const responses: RouteConfig['responses'] = {};
  for (const [status, { description, content }] of Object.entries(answers))
    responses[status] = {
      description,
      ...(content === undefined ? {} : { content: contentOf(content) }),
    };
  const own = body === undefined ? [] : bodyProblems;
  for (const status of new Set([...commonProblems, ...own, ...problems]))
    responses[status] ??= {
      description: 'An error, with a suggested fix.',
      content: { [problemType]: { schema: problemSchema } },
    };
  const content = Object.fromEntries((body?.types ?? []).map((type) => [type, { schema: binary }]));
  return {
    method,
    path,
    summary,
    request: {
      ...(params === undefined ? {} : { params: params as z.ZodObject }),
      ...(query === undefined ? {} : { query: query as z.ZodObject }),
      ...(headers === undefined ? {} : { headers }),
      ...(body === undefined ? {} : { body: { required: true, content } }),
    },
    responses,
  };
}

function contentOf(content: Readonly<Record<string, z.ZodType>>) {
  return Object.fromEntries(Object.entries(content).map(([type, schema]) => [type, { schema }]));
}

/** A JSON answer. */
export function json(value: unknown, status = 200, headers: Record<string, string> = {}): Response {
  const text = `${JSON.stringify(value)}\n`;
  const init = { status, headers: { 'content-type': 'application/json', ...headers } };
  return withContent(new Response(text, init), { length: text.length });
}

/** Chunk size of a response, so that only one chunk is copied for a slow reader. */
const pieceBytes = 256 * 1024;
/** While larger responses of this total size wait for their readers, further ones are refused. */
export const unsentBytesMax = 512 * 1024 * 1024;

type ResponseContent = { readonly length: number };
const largeContents = new WeakMap<Response, ResponseContent>();
const unsent = new Map<unknown, ResponseContent>();

function withContent(response: Response, content: ResponseContent): Response {
  if (content.length > pieceBytes) largeContents.set(response, content);
  return response;
}

/** A cached result counts once. A write has had its effect, so it is not refused. @throws API_BUSY */
function holdUntilSent(response: Response, { env, req }: Context<ApiEnv>): Response {
  const content = largeContents.get(response);
  if (content === undefined || env?.outgoing?.destroyed !== false) return response;
  const held = new Set(unsent.values());
  const bytes = [...held].reduce((sum, { length }) => sum + length, 0);
  if (bytes >= unsentBytesMax && !held.has(content) && req.method === 'GET')
    throw new ApiServerError({ code: 'API_BUSY', what: 'large responses', retrySeconds: 2 });
  unsent.set(response, content);
  env.outgoing.once('close', () => unsent.delete(response));
  return response;
}

/** A response of bytes, sent in chunks on demand. */
export function bytesResponse(
  bytes: Uint8Array,
  type: string,
  headers: Record<string, string> = {},
): Response {
  let at = 0;
  const stream = new ReadableStream<Uint8Array>(
    {
      pull: (controller) => {
        if (at < bytes.length) controller.enqueue(bytes.slice(at, at + pieceBytes));
        at += pieceBytes;
        if (at >= bytes.length) controller.close();
      },
    },
    { highWaterMark: 0 },
  );
  const all = { 'content-type': type, 'content-length': String(bytes.length), ...headers };
  return withContent(new Response(stream, { headers: all }), bytes);
}

// Converts errors to responses: status, stable code, meaning, remedy.

export const problemType = 'application/problem+json';

/** HTTP statuses for errors from other modules. Any other error is an internal fault: 500. */
const statuses: Readonly<Record<string, number>> = {
  BLOB_TOO_LONG: 413,
  BLOB_QUOTA: 507,
  BLOB_NO_SPACE: 507,
  STORE_NO_SPACE: 507,
  RECEIPT_JOB_UNFINISHED: 409,
  RECEIPT_TOO_LARGE: 409,
  RECEIPT_OF_MACHINE: 409,
  RECEIPT_PIECE_MISSING: 503,
  // Not 410: released clients submit a job again after a 404, and this may be a job that never arrived.
  HISTORY_NOT_KEPT: 404,
  SNAPSHOT_BUSY: 429,
  STATE_PROOF_NOTHING_FINAL: 503,
  STATE_PROOF_PIECE_MISSING: 503,
  STATE_PROOF_KEY_TOO_LONG: 400,
  STORE_CLOSED: 503,
};

/** Statuses after which the same request may succeed. */
const retryable: readonly number[] = [408, 429, 503, 504];

function statusOf(error: unknown): number {
  if (error instanceof ApiServerError)
    return apiStatuses[error.code as ApiServerErrorDetail['code']];
  if (error instanceof RulingError) return error.detail.status;
  if (!(error instanceof ProtocolError)) return 500;
  const { code } = error;
  const status = statuses[code];
  if (status !== undefined) return status;
  if (code.startsWith('CODEC_')) return 400;
  return code.startsWith('NETWORK_') ? 503 : 500;
}

/**
 * The description of an error. Internal errors only show their meaning; the message goes to the
 * log.
 */
export function problemOf(error: unknown): Problem {
  const status = statusOf(error);
  const code = error instanceof ProtocolError ? error.code : 'UNEXPECTED';
  const entry = codeEntry(code);
  const meaning = entry?.meaning ?? 'An unexpected error occurred.';
  const showsMessage =
    error instanceof ProtocolError &&
    (status < 500 || error instanceof RulingError || code === 'API_TABLE_UNAVAILABLE');
  return {
    type: `urn:anwansi:code:${code}`,
    title: meaning,
    status,
    code,
    detail: showsMessage ? error.message : meaning,
    remedy: entry?.remedy ?? '',
    retryable:
      retryable.includes(status) || ['API_JOB_NOT_ENDED', 'API_EXPIRY_NOT_REACHED'].includes(code),
  };
}

/** The response for an error. */
export function problemResponse(error: unknown): Response {
  const problem = problemOf(error);
  const headers = new Headers({ 'content-type': problemType });
  const detail = error instanceof ApiServerError ? error.detail : null;
  if (detail?.code === 'API_METHOD_REFUSED') headers.set('allow', detail.allowed.join(', '));
  if (detail?.code === 'API_UNAUTHORIZED') headers.set('www-authenticate', 'Bearer');
  if (detail?.code === 'API_RANGE') headers.set('content-range', `bytes */${detail.bytes}`);
  if (detail !== null && 'retrySeconds' in detail)
    headers.set('retry-after', String(detail.retrySeconds));
  else if (problem.status === 503) headers.set('retry-after', '2');
  return new Response(`${JSON.stringify(problem)}\n`, { status: problem.status, headers });
}

/** Whether an error was unexpected, so that it must be logged in full. */
export function isUnexpected(error: unknown): boolean {
  return statusOf(error) === 500;
}

export function acceptsGzip({ headers }: Request): boolean {
  return (headers.get('accept-encoding') ?? '')
    .split(',')
    .some((coding) => coding.trim() === 'gzip');
}
