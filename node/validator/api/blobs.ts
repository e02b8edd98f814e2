/** The routes for blobs: streaming upload and download. */

import type { Context } from 'hono';
import { unhex } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import {
  blobCid,
  type Cid,
  formatCid,
  isCid,
  listBlobCodec,
  parseCid,
} from '../../../protocol/merkle/blob.ts';
import {
  blobBlockBytes,
  blobBytesMax,
  cidBytes,
  itemCountMax,
  publicKeyBytes,
  smallBlobBytesMax,
} from '../../../protocol/params.ts';
import { blobSetCountMax, splitBlobs } from '../../api-schema/blob-set.ts';
import { urlOf, workMsMax } from '../../api-schema/routes/declaration.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { type BlobView, bytesType, cborType } from '../../api-schema/schemas.ts';
import { olderClient } from '../storage/blobs/blob-uses.ts';
import type { Blobs } from '../storage/blobs/blobs.ts';
import { bodyChunks, bodyPaces, places } from './body.ts';
import type { ApiDeps } from './dependencies.ts';
import { ApiServerError, malformed } from './error.ts';
import { revealedValues } from './results.ts';
import { resumableWork } from './resumable.ts';
import { type ApiEnv, json, type Route, route } from './route.ts';

/** Maximum number of concurrent uploads. A blob upload buffers a few blocks, a list upload everything. */
const uploadCountMax = 16;
const listCountMax = 2;
/** Limits for fetching blobs from peers on behalf of clients: concurrency, a stall, and one request. */
const fetchCountMax = 4;
const stalledMsMax = 20_000;

/** The routes of blobs. */
export function blobRoutes(deps: ApiDeps): readonly Route[] {
  const { blobs } = deps.node;
  const uploads = places(uploadCountMax, 'uploads');
  const lists = places(listCountMax, 'uploads of lists');
  const noteUpload = async ({ headers }: Request, cids: readonly Uint8Array[]): Promise<void> => {
    const id = unhex(headers.get('blob-submitter') ?? '');
    if (id?.length === publicKeyBytes && cids.length > 0)
      await deps.node.noteUse({ kind: 'upload', id }, cids);
  };
  return [
    route(routes.putBlob, ({ request }) =>
      uploads(async () => {
        const chunks = bodyChunks(request, {
          ...bodyPaces,
          bytesMax: routes.putBlob.body.bytesMax,
        });
        const stored = await blobs.putStream(chunks);
        const keep = request.headers.get('blob-keep');
        if (keep === 'false') await noteUpload(request, [stored.cid]);
        else
          await deps.node.noteUse(keep === 'true' ? { kind: 'data-put' } : olderClient, [
            stored.cid,
          ]);
        return storedResponse(stored);
      }),
    ),
    route(routes.putBlobSet, ({ request, body }) =>
      uploads(async () => {
        const bytes = await body();
        const set = splitBlobs(bytes);
        if (set === null) {
          const expected = `1 to ${blobSetCountMax} blobs of at most ${smallBlobBytesMax} bytes`;
          throw malformed('body', expected);
        }
        await noteUpload(request, await blobs.putAll(set, { isUpload: true }));
        // The content id of the whole body lets the client check that it arrived intact.
        return json({ cid: formatCid(blobCid(bytes)), bytes: bytes.length }, 201);
      }),
    ),
    route(routes.putList, ({ request, body }) =>
      lists(async () => {
        const bytes = await body();
        const type = request.headers.get('content-type') ?? '';
        const cid = await blobs.putList(
          type.startsWith(cborType) ? listedIds(bytes) : joinedIds(bytes),
        );
        await noteUpload(request, [cid]);
        return storedResponse({ cid, bytes: (await blobs.size(cid)) ?? 0 });
      }),
    ),
    route(routes.checkBlobs, ({ request, body }) =>
      uploads(async () => {
        const cids = joinedIds(await body()) as readonly Cid[];
        const present = blobs.renew(cids);
        await noteUpload(
          request,
          cids.filter((_, at) => present[at]),
        );
        return json({ lacking: present.flatMap((isHere, at) => (isHere ? [] : [at])) });
      }),
    ),
    downloadRoute(deps),
  ];
}

function storedResponse({ cid, bytes }: { cid: Uint8Array; bytes: number }): Response {
  const text = formatCid(cid as Cid);
  const view: BlobView = { cid: text, bytes };
  return json(view, 201, { location: urlOf(routes.blob, { params: { cid: text } }) });
}

/** Parses concatenated content ids. @throws ApiServerError API_MALFORMED */
function joinedIds(bytes: Uint8Array): readonly Uint8Array[] {
  const count = bytes.length / cidBytes;
  if (!Number.isInteger(count) || count < 1 || count > itemCountMax) throw malformedList();
  const ids = Array.from({ length: count }, (_, place) =>
    bytes.subarray(place * cidBytes, (place + 1) * cidBytes),
  );
  return checkIds(ids);
}

/** Parses content ids in the encoding of a list. @throws ApiServerError API_MALFORMED */
function listedIds(bytes: Uint8Array): readonly Uint8Array[] {
  const ids = tryDecode(listBlobCodec, bytes);
  if (ids === null || ids.length < 1 || ids.length > itemCountMax) throw malformedList();
  return checkIds(ids);
}

function checkIds(ids: readonly Uint8Array[]): readonly Uint8Array[] {
  const wrong = ids.findIndex((id) => !isCid(id));
  if (wrong < 0) return ids;
  throw malformed(`body[${wrong}]`, `a content id of ${cidBytes} bytes`);
}

function malformedList(): ApiServerError {
  return malformed('body', `1 to ${itemCountMax} content ids of ${cidBytes} bytes each`);
}

function downloadRoute({ node, peers }: ApiDeps): Route {
  const { blobs } = node;
  const fetches = places(fetchCountMax, 'blob fetches');
  const resume = resumableWork<void>('fetching the blob', workMsMax);
  const revealed = revealedValues(node);
  /** Fetches a blob from a peer; if none has it, it counts as unknown. */
  const fetchFromPeers = async (cid: Cid, signal: AbortSignal): Promise<void> => {
    if (!peers().some(({ connected }) => connected)) return;
    await node.fetch(cid, blobBytesMax, signal, stalledMsMax).catch(() => undefined);
  };
  /** The size of a blob, after fetching it from peers if necessary. */
  const fetchedSize = async (
    cid: Cid,
    fetch: boolean,
    gone: AbortSignal,
  ): Promise<number | null> => {
    const value = await revealed(cid);
    if (value !== null) await blobs.put(value);
    else if (fetch)
      await resume(formatCid(cid), gone, (signal) => fetches(() => fetchFromPeers(cid, signal)));
    return blobs.size(cid);
  };
  return route(routes.blob, async ({ params, query, request, context }) => {
    const cid = parseCid(params.cid)!;
    const size =
      (await blobs.size(cid)) ?? (await fetchedSize(cid, query.fetch === 'true', request.signal));
    if (size === null) throw new ApiServerError({ code: 'API_BLOB_UNKNOWN', cid: params.cid });
    const headers = new Headers({
      'content-type': bytesType,
      etag: `"${params.cid}"`,
      'cache-control': 'public, max-age=31536000, immutable',
      'accept-ranges': 'bytes',
    });
    if (namesTag(request.headers.get('if-none-match'), params.cid))
      return new Response(null, { status: 304, headers });
    const range = rangeOf(request, size, params.cid);
    const [from, to] = range ?? [0, size];
    if (range !== null) headers.set('content-range', `bytes ${from}-${to - 1}/${size}`);
    headers.set('content-length', String(to - from));
    const status = range === null ? 200 : 206;
    return new Response(blobStream(blobs, cid, [from, to], context), { status, headers });
  });
}

function namesTag(header: string | null, cid: string): boolean {
  return header !== null && (header.trim() === '*' || header.includes(`"${cid}"`));
}

/**
 * The requested byte range, end exclusive. Null means the whole blob, which is also the response to
 * multiple ranges and unknown formats.
 * @throws ApiServerError API_RANGE
 */
function rangeOf({ headers }: Request, size: number, cid: string): [number, number] | null {
  const match = /^bytes=(\d{0,15})-(\d{0,15})$/.exec(headers.get('range') ?? '');
  const condition = headers.get('if-range');
  if (match === null || (condition !== null && condition !== `"${cid}"`)) return null;
  const [, first = '', last = ''] = match;
  if (first === '' && last === '') return null;
  const from = first === '' ? Math.max(0, size - Number(last)) : Number(first);
  const to = first === '' || last === '' ? size : Math.min(size, Number(last) + 1);
  if (from >= to) throw new ApiServerError({ code: 'API_RANGE', bytes: size });
  return [from, to];
}

/** The bytes of a range, end exclusive, block by block on demand. The blob is pinned until the end. */
function blobStream(
  blobs: Blobs,
  cid: Cid,
  [from, to]: [number, number],
  { req, env }: Context<ApiEnv>,
): ReadableStream<Uint8Array> {
  const { signal } = req.raw;
  let at = from;
  let pinned = false;
  let over = false;
  const release = (): void => {
    if (pinned) blobs.release(cid);
    pinned = false;
    over = true;
    signal.removeEventListener('abort', release);
  };
  // If the connection closes before the first write, the stream's `cancel` is never called.
  signal.addEventListener('abort', release);
  return new ReadableStream<Uint8Array>(
    {
      pull: async (controller) => {
        if (over || signal.aborted) return controller.close();
        if (!pinned) blobs.pin(cid);
        pinned = true;
        const index = Math.floor(at / blobBlockBytes);
        const block = at < to ? await blobs.readBlock(cid, index).catch(() => null) : emptyBytes;
        if (block === null) {
          release();
          breakOff(controller, env);
          return;
        }
        const start = at - index * blobBlockBytes;
        const piece = block.subarray(start, Math.min(block.length, start + to - at));
        at += piece.length;
        if (piece.length > 0) controller.enqueue(piece);
        if (at < to) return;
        release();
        controller.close();
      },
      cancel: release,
    },
    { highWaterMark: 0 },
  );
}

const emptyBytes = new Uint8Array(0);

/** The disk failed after the response began: only closing the connection can still signal that. */
function breakOff(
  controller: ReadableStreamDefaultController<Uint8Array>,
  env: ApiEnv['Bindings'] | undefined,
): void {
  if (env?.outgoing === undefined) {
    controller.error(new ApiServerError({ code: 'API_BODY_CUT', bytes: 0 }));
    return;
  }
  env.outgoing.destroy();
  controller.close();
}
