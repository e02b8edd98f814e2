/** The routes for jobs: submit, list, show, follow, result, receipt, cancel. */

import { hex, unhex } from '../../../protocol/bytes.ts';
import { tryOrNull } from '../../../protocol/errors.ts';
import { jobId, signedJobCodec } from '../../../protocol/job/job.ts';
import { recent } from '../../../protocol/lru.ts';
import { type Cid, cidCodec, listCodec, parseCid } from '../../../protocol/merkle/cid.ts';
import { urlOf } from '../../api-schema/routes/declaration.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { type AcceptedJob, bytesType, cborType, type JobView } from '../../api-schema/schemas.ts';
import { jobNameMax } from '../../base/interfaces.ts';
import { plainText } from '../../base/text.ts';
import { ForgetError } from '../runtime/forget.ts';
import type { Backlog } from './back-pressure.ts';
import { places } from './body.ts';
import type { ApiDeps } from './dependencies.ts';
import { ApiServerError, malformed, RulingError, refused } from './error.ts';
import { type LastEvent, readEventId, type StreamLimits, streamOpener } from './events.ts';
import { jobView, unknownJob } from './job-view.ts';
import { laneRoutes } from './lanes.ts';
import { openResults } from './results.ts';
import { bytesResponse, json, type Route, route } from './route.ts';
import { storeRoutes } from './stores.ts';

/** Maximum number of idempotency keys that are remembered, until the node stops. */
const keyCountMax = 4_096;
/** Marks an idempotency key whose job was refused. */
const unused = '';
/** Maximum number of concurrent job listings. */
const listCountMax = 8;
const deletionCountMax = 4;
/** Maximum number of jobs that one request examines, however few have the requested state. */
const scannedCountMax = 1_000;

/** The routes of jobs. */
export function jobRoutes(deps: ApiDeps, backlog: Backlog, limits: StreamLimits): readonly Route[] {
  const openStream = streamOpener(deps.node, limits, deps.log);
  const results = openResults(deps);
  return [
    submitRoute(deps, backlog),
    listRoute(deps),
    showRoute(deps),
    cancelRoute(deps),
    forgetRoute(deps),
    ...storeRoutes(deps),
    ...laneRoutes(deps),
    route(routes.jobEvents, ({ params, request }) =>
      openStream(unhex(params.id)!, lastEvent(request), request.signal),
    ),
    route(routes.jobResult, async ({ params }) =>
      bytesResponse(await results.result(unhex(params.id)!), bytesType, {
        'cache-control': 'private, max-age=31536000, immutable',
      }),
    ),
    route(routes.jobReceipt, async ({ params }) =>
      bytesResponse(await results.receipt(unhex(params.id)!), cborType),
    ),
  ];
}

function lastEvent({ headers }: Request): LastEvent {
  const heard = readEventId(headers.get('last-event-id') ?? '');
  if (heard === null) throw malformed('Last-Event-ID', 'a height');
  return heard;
}

function submitRoute({ node, log }: ApiDeps, backlog: Backlog): Route {
  const keys = recent<string>(keyCountMax);
  return route(routes.submitJob, async ({ request, body }) => {
    const key = idempotencyKey(request);
    const jobName = nameGiven(request);
    const signed = signedJobCodec.decode(await body());
    const itemPlaces = await placesGiven(request, node);
    const id = jobId(signed.job);
    const name = hex(id);
    const before = key === null ? undefined : keys.get(key);
    if (![undefined, unused, name].includes(before))
      throw new ApiServerError({ code: 'API_KEY_REUSED' });
    // Set before any await, so that one of two concurrent requests is refused.
    if (key !== null) keys.set(key, name);
    const known = (await node.signedJob(id)) !== null;
    // An expired job is refused immediately, so that its submitter can sign a new one.
    const isNewWork = !known && signed.job.includeByMs > node.state().final.header.timeMs;
    const submit = () => node.submit(signed, jobName, itemPlaces);
    try {
      const verdict = await (isNewWork ? backlog.admit(request, submit) : submit());
      if (verdict.verdict !== 'accept') throw refused(verdict);
    } catch (error) {
      // If a job is refused, its key can be used again for the corrected one.
      if (key !== null && before !== name) keys.set(key, unused);
      throw error;
    }
    if (!known) log({ kind: 'submitted', job: name });
    const state = known ? ((await jobView(node, id))?.state ?? 'pending') : 'pending';
    const accepted: AcceptedJob = { id: name, state, known };
    return json(accepted, 202, { location: urlOf(routes.job, { params: { id: name } }) });
  });
}

function idempotencyKey({ headers }: Request): string | null {
  const key = headers.get('idempotency-key');
  if (key !== null && !/^[!-~]{1,255}$/.test(key))
    throw malformed('Idempotency-Key', 'one word of at most 255 printable characters');
  return key;
}

function nameGiven({ headers }: Request): string | null {
  const given = headers.get('job-name');
  if (given === null) return null;
  const name = tryOrNull(() => decodeURIComponent(given)) ?? '';
  if (name !== '' && name === plainText(name, jobNameMax)) return name;
  throw malformed('Job-Name', `a line of 1 to ${jobNameMax} characters, percent-encoded`);
}

async function placesGiven({ headers }: Request, { blobs }: ApiDeps['node']): Promise<Cid | null> {
  const given = headers.get('job-places');
  if (given === null) return null;
  const cid = parseCid(given);
  if (cid === null || cidCodec(cid) !== listCodec)
    throw malformed('Job-Places', 'the content id of a list');
  if (await blobs.has(cid)) return cid;
  throw new ApiServerError({ code: 'API_BLOB_UNKNOWN', cid: given });
}

function listRoute({ node }: ApiDeps): Route {
  const lists = places(listCountMax, 'lists of jobs');
  return route(routes.jobs, ({ query: { cursor, limit, state } }) =>
    lists(async () => {
      const data: JobView[] = [];
      let next: string | null = cursor ?? null;
      // A page from the node may be short or empty without being the last one.
      for (let scanned = 0; data.length < limit && scanned < scannedCountMax; ) {
        const wanted = limit - data.length;
        const page = await node.jobs(next, wanted).catch(badCursor);
        for (const id of page.ids) {
          const view = await jobView(node, id);
          if (view !== null && (state === undefined || view.state === state)) data.push(view);
        }
        scanned += wanted;
        next = page.next;
        if (next === null) break;
      }
      return json({ data, next });
    }),
  );
}

/** The function that returned a cursor also validates it. @throws ApiServerError API_MALFORMED */
export function badCursor(cause: unknown): never {
  if (!(cause instanceof RangeError)) throw cause;
  throw malformed('query cursor', 'a cursor from the previous page', { cause });
}

function showRoute({ node }: ApiDeps): Route {
  return route(routes.job, async ({ params }) => {
    const view = await jobView(node, unhex(params.id)!);
    if (view === null) throw unknownJob(node, params.id);
    return json(view);
  });
}

function cancelRoute({ node }: ApiDeps): Route {
  return route(routes.cancelJob, async ({ params }) => {
    const id = unhex(params.id)!;
    // A job without a view may have run in blocks that this node skipped, so it must not be marked.
    const outcome = (await jobView(node, id)) === null ? 'unknown' : await node.cancel(id);
    if (outcome === 'ordered')
      throw new ApiServerError({ code: 'API_JOB_ORDERED', job: params.id });
    const view = outcome === 'unknown' ? null : await jobView(node, id);
    if (view === null) throw unknownJob(node, params.id);
    return json(view);
  });
}

function forgetRoute({ node }: ApiDeps): Route {
  const deletions = places(deletionCountMax, 'deletions');
  return route(routes.forgetJobs, ({ body }) =>
    deletions(async () => {
      try {
        return json(await node.forget(await body()));
      } catch (error) {
        throw error instanceof ForgetError
          ? new RulingError({ code: error.code, status: 403 }, error.message)
          : error;
      }
    }),
  );
}
