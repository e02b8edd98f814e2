/** The routes for address records, which are stored in the nodes' distributed hash table. */
import { signedAddressCodec } from '../../../protocol/account/address-record.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { places } from './body.ts';
import type { ApiDeps } from './dependencies.ts';
import { RulingError } from './error.ts';
import { json, type Route, route } from './route.ts';

/** Maximum number of concurrent requests. Each one queries several peers. */
const answerCountMax = 8;

export function addressRoutes({ directory }: ApiDeps): readonly Route[] {
  if (directory === undefined) return [];
  const answers = places(answerCountMax, 'address lookups');
  return [
    route(routes.publishAddress, async ({ body }) => {
      const bytes = await body();
      const peers = await answers(() => directory.publish(signedAddressCodec.decode(bytes)));
      if (typeof peers === 'number') return json({ peers });
      throw new RulingError({ code: 'ADDRESS_REFUSED', status: 422 }, peers);
    }),
    route(routes.address, async ({ params }) => {
      const found = await answers(() => directory.find(unhex(params.address)!));
      return json({ record: found && hex(signedAddressCodec.encode(found)) });
    }),
  ];
}
