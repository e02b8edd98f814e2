/** The routes for items in object stores: whether this node would read them, and why seats could not. */

import { unhex } from '../../../protocol/bytes.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { storeCheckSchema } from '../../api-schema/store-views.ts';
import { places } from './body.ts';
import type { ApiDeps } from './dependencies.ts';
import { malformed } from './error.ts';
import { unknownJob } from './job-view.ts';
import { json, type Route, route } from './route.ts';

/** Maximum number of concurrent requests. Each one buffers a large body or queries all peers. */
const answerCountMax = 8;

export function storeRoutes({ node }: ApiDeps): readonly Route[] {
  const answers = places(answerCountMax, 'store checks');
  return [
    route(routes.checkStores, ({ body }) =>
      answers(async () => {
        const { data } = storeCheckSchema.safeParse(
          await new Response(await body()).json().catch(String),
        );
        if (data === undefined) {
          const expected = 'JSON with the account as `submitter`, and names of objects as `urls`';
          throw malformed('body', expected);
        }
        return json({ refusal: node.storeRefusal(data.urls, data.submitter) });
      }),
    ),
    route(routes.jobStoreFailures, ({ params }) =>
      answers(async () => {
        const id = unhex(params.id)!;
        if ((await node.signedJob(id)) === null) throw unknownJob(node, params.id);
        return json({ data: await node.storeFailures(id) });
      }),
    ),
  ];
}
