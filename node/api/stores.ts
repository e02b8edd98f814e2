/** The routes for items in object stores: whether this node would read them, and why seats could not. */
import { z } from '@hono/zod-openapi';
import { unhex } from '../../protocol/bytes.ts';
import {
  storeCheckBytesMax,
  storeCheckSchema,
  storeFailuresSchema,
  storeRefusalSchema,
} from '../api-schema/store-views.ts';
import { bodyPaces, places, readBody } from './body.ts';
import type { ApiParts } from './dependencies.ts';
import { ApiServerError } from './error.ts';
import { hex32, json, type Route, route } from './route.ts';

/** Maximum number of concurrent requests. Each one buffers a large body or queries all peers. */
const answerCountMax = 8;

export function storeRoutes({ node }: ApiParts): readonly Route[] {
  const answers = places(answerCountMax, 'questions about stores');
  return [
    route({
      method: 'post',
      path: '/v1/store-checks',
      summary: 'Whether this node would read objects for an account: {submitter, urls}',
      body: { types: ['application/json'], bytesMax: storeCheckBytesMax },
      deadlineMs: null,
      answers: {
        200: {
          description: 'By its settings alone: no store is asked.',
          content: { 'application/json': storeRefusalSchema },
        },
      },
      problems: [429],
      handle: ({ request }) =>
        answers(async () => {
          const body = await readBody(request, { ...bodyPaces, bytesMax: storeCheckBytesMax });
          const { data } = storeCheckSchema.safeParse(
            await new Response(body).json().catch(String),
          );
          if (data === undefined) {
            const expected = 'JSON with the account as `submitter`, and names of objects as `urls`';
            throw new ApiServerError({ code: 'API_MALFORMED', at: 'body', expected });
          }
          return json({ refusal: node.storeRefusal(data.urls, data.submitter) });
        }),
    }),
    route({
      method: 'get',
      path: '/v1/jobs/{id}/store-failures',
      summary: 'Why this node and its peers could not read the objects of a job, on their word',
      params: z.strictObject({ id: hex32 }),
      answers: {
        200: {
          description: 'The first failure of each node that had one.',
          content: { 'application/json': storeFailuresSchema },
        },
      },
      problems: [404, 429],
      handle: ({ params }) =>
        answers(async () => {
          const id = unhex(params.id)!;
          if ((await node.signedJob(id)) === null)
            throw new ApiServerError({ code: 'API_JOB_UNKNOWN', job: params.id });
          return json({ data: await node.storeFailures(id) });
        }),
    }),
  ];
}
