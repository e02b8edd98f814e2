/** The routes for address records, which are stored in the nodes' distributed hash table. */
import { z } from '@hono/zod-openapi';
import { signedAddressCodec } from '../../protocol/account/address-record.ts';
import { hex, unhex } from '../../protocol/bytes.ts';
import { cborType, foundAddressSchema, publishedAddressSchema } from '../api-schema/schemas.ts';
import { bodyPaces, places, readBody } from './body.ts';
import type { ApiParts } from './dependencies.ts';
import { RulingError } from './error.ts';
import { hex32, json, type Route, route } from './route.ts';

/** Maximum number of concurrent requests. Each one queries several peers. */
const answerCountMax = 8;

export function addressRoutes({ directory }: ApiParts): readonly Route[] {
  if (directory === undefined) return [];
  const answers = places(answerCountMax, 'questions about addresses');
  const { bytesMax } = signedAddressCodec;
  return [
    route({
      method: 'post',
      path: '/v1/addresses',
      summary: 'Publish a signed address record',
      body: { types: [cborType], bytesMax },
      deadlineMs: null,
      answers: {
        200: { description: 'Kept.', content: { 'application/json': publishedAddressSchema } },
      },
      problems: [422, 429],
      handle: async ({ request }) => {
        const body = await readBody(request, { ...bodyPaces, bytesMax });
        const peers = await answers(() => directory.publish(signedAddressCodec.decode(body)));
        if (typeof peers === 'number') return json({ peers });
        throw new RulingError({ code: 'ADDRESS_REFUSED', status: 422 }, peers);
      },
    }),
    route({
      method: 'get',
      path: '/v1/addresses/{address}',
      summary: 'The latest record of an address that the nodes near it have; it may have expired',
      params: z.strictObject({ address: hex32 }),
      answers: {
        200: { description: 'It, or null.', content: { 'application/json': foundAddressSchema } },
      },
      problems: [429],
      handle: async ({ params }) => {
        const found = await answers(() => directory.find(unhex(params.address)!));
        return json({ record: found && hex(signedAddressCodec.encode(found)) });
      },
    }),
  ];
}
