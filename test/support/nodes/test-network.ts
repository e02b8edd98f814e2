/** Starts a development network in the test's own process, with an HTTP API on its first node. */
import { randomBytes } from 'node:crypto';
import type { App } from '../../../node/validator/api/app.ts';
import type { ApiDeps } from '../../../node/validator/api/dependencies.ts';
import { type Listening, startApi } from '../../../node/validator/api/server.ts';
import {
  type Embedded,
  type EmbeddedOptions,
  startEmbedded,
} from '../../../node/validator/runtime/dev-network.ts';
import { testApi } from './api.ts';

export type ServedApi = { readonly url: string; readonly app: App };

export type TestNetwork = Embedded &
  ServedApi & {
    /** Starts a further API, such as one with a token or on another node. It stops with the network. */
    readonly serve: (different?: Partial<ApiDeps>) => Promise<ServedApi>;
  };

/** By default, the network has four honest validators, the default rules and a new id. */
export async function startTestNetwork(
  options: Partial<EmbeddedOptions> = {},
): Promise<TestNetwork> {
  const defaults = { seats: 4, faulty: 0, fault: null, nonce: randomBytes(32), readable: [] };
  const network = await startEmbedded({ ...defaults, ...options });
  const { executor, scratch, nodes } = network;
  const servers: Listening[] = [];

  const serve: TestNetwork['serve'] = async (different = {}) => {
    const { node = nodes[0]! } = different;
    const { app, deps } = testApi(
      { node, executor, scratch },
      { stateProof: node.stateProof, ...different },
    );
    const address = { host: '127.0.0.1', port: 0, allowRemote: false };
    const server = await startApi({ ...address, app, log: deps.log });
    servers.push(server);
    return { url: server.address, app };
  };
  const stop = async (): Promise<void> => {
    await Promise.all(servers.splice(0).map((server) => server.stop()));
    await network.stop();
  };
  return { ...network, ...(await serve()), serve, stop };
}
