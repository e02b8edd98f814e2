/** The routes for output files that seats store. */

import { unhex } from '../../../protocol/bytes.ts';
import { workMsMax } from '../../api-schema/routes/declaration.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { bytesType } from '../../api-schema/schemas.ts';
import { places } from './body.ts';
import type { ApiDeps } from './dependencies.ts';
import { ApiServerError } from './error.ts';
import { resumableWork } from './resumable.ts';
import { bytesResponse, json, type Route, route } from './route.ts';

/** Maximum number of concurrent fetches (up to 16 MiB each). */
const fetchCountMax = 8;

export function outputRoutes({ node }: ApiDeps): readonly Route[] {
  const fetches = places(fetchCountMax, 'output fetches');
  const resume = resumableWork<Uint8Array | null>('fetching the output', workMsMax);
  return [
    route(routes.outputSupport, () => json({ kept: true })),
    route(routes.jobOutput, async ({ params: { id, hash }, request }) => {
      const value = await resume(id + hash, request.signal, (signal) =>
        fetches(() => node.outputs.value(unhex(id)!, unhex(hash)!, signal)),
      );
      if (value === null) throw new ApiServerError({ code: 'API_OUTPUT_UNKNOWN', hash });
      return bytesResponse(value, bytesType);
    }),
  ];
}
