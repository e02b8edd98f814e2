/** What the declaration of a route consists of, and the parts that several routes share. */
import { z } from '@hono/zod-openapi';
import type { Codec } from '../../../protocol/codec/codec.ts';
import { cidTextLength, parseCid } from '../../../protocol/merkle/cid.ts';
import { bytesType, cborType } from '../schemas.ts';

/** A kind of response: its description, and its body by media type. */
export type RouteAnswer = {
  readonly description: string;
  readonly content?: Readonly<Record<string, z.ZodType>>;
};

/** The part of a codec that describes a body, whatever the type of its value. */
export type BodyCodec = Pick<Codec<unknown>, 'name' | 'bytesMax' | 'shape' | 'decode'>;

export type RouteBody = {
  readonly types: readonly string[];
  readonly bytesMax: number;
  /** A body in dag-cbor must be accepted by one of these. The reference and errors describe them. */
  readonly codecs?: readonly BodyCodec[];
};

export function cborBody(codec: BodyCodec, bytesMax = codec.bytesMax): RouteBody {
  return { types: [cborType], bytesMax, codecs: [codec] };
}

export type RouteDeclaration = {
  readonly method: 'get' | 'post' | 'delete';
  /** In OpenAPI syntax, with each parameter in braces. */
  readonly path: string;
  readonly summary: string;
  readonly params?: z.ZodType;
  readonly query?: z.ZodType;
  readonly headers?: z.ZodObject;
  readonly body?: RouteBody;
  /** The responses by status. */
  readonly answers: Readonly<Record<number, RouteAnswer>>;
  /** The statuses of refusals that are specific to this route. */
  readonly problems: readonly number[];
  /** Returns inputs or output files, which a token with the scope `read` may not get. */
  readonly servesFiles?: boolean;
  /** Makes a POST count as a read: for `read` tokens, listed origins and `api.open_to_read`. */
  readonly changesNothing?: boolean;
  /** For a static page: anyone who reaches the node may open it, without a token. */
  readonly isPublic?: boolean;
  /** Only responds to browsers that request a page (`Accept: text/html`); other clients get a 404. */
  readonly isForBrowsers?: boolean;
};

export type RouteDeclarations = Readonly<Record<string, RouteDeclaration>>;

type UrlValue = string | number | boolean;

/** The values that a route's URL takes: all of its path parameters, and any of its query parameters. */
export type UrlValues<R> = (R extends { readonly params: infer P }
  ? { readonly params: Readonly<Record<keyof z.input<P>, UrlValue>> }
  : { readonly params?: never }) &
  (R extends { readonly query: infer Q }
    ? { readonly query?: { readonly [K in keyof z.input<Q>]?: UrlValue | null | undefined } }
    : { readonly query?: never });

/** The path and query string for a route. Query parameters that are null or undefined are left out. */
export function urlOf<R extends RouteDeclaration>(route: R, values: UrlValues<R>): string {
  const { params = {}, query = {} } = values as Record<
    string,
    Record<string, UrlValue | null | undefined>
  >;
  const path = route.path.replaceAll(/\{(\w+)\}/g, (_, name: string) =>
    encodeURIComponent(params[name]!),
  );
  const search = new URLSearchParams();
  for (const [name, value] of Object.entries(query))
    if (value !== undefined && value !== null) search.set(name, String(value));
  return search.size === 0 ? path : `${path}?${search}`;
}

type SchemaIn<A> = A extends { readonly content: { readonly 'application/json': infer S } }
  ? S
  : never;

/** The type of a route's JSON response. */
export type JsonOf<R extends RouteDeclaration> = z.output<
  SchemaIn<R['answers'][keyof R['answers']]>
>;

/** The responses of a route that always responds with status 200 and JSON. */
export function jsonAnswer<S extends z.ZodType>(description: string, schema: S) {
  return { 200: { description, content: { 'application/json': schema } } };
}

/** The OpenAPI schema of binary data. */
export const binary = z.string().openapi({ format: 'binary' });
export const cborContent = { [cborType]: binary };
export const bytesContent = { [bytesType]: binary };

/** Path parameters that several routes use. */
export const hex32 = z
  .string()
  .regex(/^[0-9a-f]{64}$/, '64 lower-case hexadecimal digits')
  .openapi({ example: '00'.repeat(32) });

export const cidText = z
  .string()
  .length(cidTextLength, 'a content id')
  .refine((text) => parseCid(text) !== null, 'a content id');

export const numberText = z
  .string()
  .regex(/^\d{1,15}$/, 'a whole number')
  .transform(Number)
  .openapi({ type: 'integer', minimum: 0 });

/** A count in a query, with its default. */
export function countText(max: number, fallback: number) {
  const expected = `a whole number from 1 to ${max}`;
  return z
    .string()
    .regex(/^[1-9]\d{0,5}$/, expected)
    .transform(Number)
    .refine((count) => count <= max, expected)
    .default(fallback)
    .openapi({ type: 'integer', minimum: 1, maximum: max, default: fallback });
}

export const cursorText = z
  .string()
  .regex(/^[!-~]{1,512}$/, 'a cursor from the previous page')
  .optional();

/** How long a request is held, in milliseconds: half the clients' timeout. */
export const heldMsMax = 15_000;
/** A node responds within this time, because proxies end silent requests. Clients then ask again. */
export const silentMsMax = 25_000;
/** How long one request waits for work that later requests can continue. */
export const workMsMax = silentMsMax - 1_000;

/** The header with which a client says that it handles retries itself. */
export const preferHeader = z.object({
  Prefer: z
    .string()
    .optional()
    .openapi({
      description:
        '`wait=0`: answer 503 API_OVERLOADED with Retry-After if the network is overloaded. Without it, ' +
        `the request is held for up to ${heldMsMax / 1_000} s, and then processed normally.`,
    }),
});
