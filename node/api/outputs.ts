/** The routes for output files that seats store. */
import { z } from '@hono/zod-openapi';
import { unhex } from '../../protocol/bytes.ts';
import { bytesType, outputsSchema } from '../api-schema/schemas.ts';
import { places } from './body.ts';
import type { ApiParts } from './dependencies.ts';
import { ApiServerError } from './error.ts';
import { bytesContent, bytesResponse, hex32, json, type Route, route } from './route.ts';

/** Maximum number of concurrent fetches (up to 16 MiB each), and their timeout in milliseconds. */
const fetchCountMax = 8;
const fetchMsMax = 100_000;

export function outputRoutes({ node }: ApiParts): readonly Route[] {
  const fetches = places(fetchCountMax, 'outputs that are fetched');
  return [
    route({
      method: 'get',
      path: '/v1/outputs',
      summary: 'Whether this node and all its peers can keep the output files of a job',
      answers: {
        200: { description: 'The answer.', content: { 'application/json': outputsSchema } },
      },
      problems: [429],
      handle: ({ request }) =>
        fetches(async () => json({ kept: await node.outputs.areKept(request.signal) })),
    }),
    route({
      method: 'get',
      path: '/v1/jobs/{id}/outputs/{hash}',
      summary: 'The value of a subtask that holds output files, by its SHA-256 in the receipt',
      params: z.strictObject({ id: hex32, hash: hex32 }),
      answers: { 200: { description: 'The bytes of the value.', content: bytesContent } },
      problems: [404, 429],
      deadlineMs: 2 * fetchMsMax,
      handle: ({ params: { id, hash }, request }) =>
        fetches(async () => {
          const signal = AbortSignal.any([request.signal, AbortSignal.timeout(fetchMsMax)]);
          const value = await node.outputs.value(unhex(id)!, unhex(hash)!, signal);
          if (value === null) throw new ApiServerError({ code: 'API_OUTPUT_UNKNOWN', hash });
          return bytesResponse(value, bytesType);
        }),
    }),
  ];
}
