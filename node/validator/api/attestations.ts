/** The routes for attestations, signer lists and statements. */
import {
  attestBodyCodec,
  seatAnswersCodec,
  signedListsCodec,
} from '../../api-schema/routes/attestations.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { statementAnswersCodec } from '../../api-schema/routes/statements.ts';
import { cborType } from '../../api-schema/schemas.ts';
import type { Attester } from '../runtime/node-interface.ts';
import { places, placesByCaller } from './body.ts';
import type { ApiDeps } from './dependencies.ts';
import { ApiServerError } from './error.ts';
import { bytesResponse, type Route, route } from './route.ts';

/** Each request keeps its subject in memory. */
const requestCountMax = 4;

export function attestationRoutes({ node }: ApiDeps): readonly Route[] {
  const requests = places(requestCountMax, 'attestations');
  const statements = placesByCaller(requestCountMax, 'statements');
  const attester = (): Attester => {
    if (node.attester === undefined) throw new ApiServerError({ code: 'API_NOT_FOUND' });
    return node.attester;
  };
  return [
    route(routes.attest, ({ body, request }) =>
      requests(async () => {
        const asked = attestBodyCodec.decode(await body());
        return bytesResponse(
          seatAnswersCodec.encode(await attester().collect(asked, request.signal)),
          cborType,
        );
      }),
    ),
    route(routes.statements, ({ body, request }) =>
      statements(request)(async () => {
        const answers = await attester().collectStatement(await body(), request.signal);
        return bytesResponse(statementAnswersCodec.encode(answers), cborType);
      }),
    ),
    route(routes.signerLists, ({ query }) => {
      const lists = attester().lists();
      const first = lists.findLastIndex(
        ({ list }) => list.epoch <= Number(query.epoch ?? Infinity),
      );
      const found = { lists: first < 0 ? [] : lists.slice(first), peerId: attester().peerId };
      return bytesResponse(signedListsCodec.encode(found), cborType);
    }),
  ];
}
