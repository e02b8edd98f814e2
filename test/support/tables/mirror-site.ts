/** Four nodes in this process with one API, and mirrors of their tables in a folder. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { createClient, openTables } from '../../../node/client/index.ts';
import { openSession } from '../../../node/client/tables/tables.ts';
import { openDatabase } from '../../../node/mirror/database.ts';
import { type MirrorOptions, runMirror } from '../../../node/mirror/mirror.ts';
import { startApi } from '../../../node/validator/api/server.ts';
import { startEmbedded } from '../../../node/validator/runtime/dev-network.ts';
import { testApi } from '../nodes/api.ts';

export type Lie = (
  url: string,
  ask: (url: string) => Promise<Response>,
) => Promise<Response> | undefined;

export async function startMirrorSite(rules: 4 | 5 | 6, directory: string) {
  const plain = { faulty: 0, fault: null, readable: [], inMemory: true };
  const network = await startEmbedded({ ...plain, seats: 4, rules, nonce: randomBytes(32) });
  const { executor, scratch, nodes } = network;
  const { app, parts } = testApi(
    { node: nodes[0]!, executor, scratch },
    { stateProof: nodes[0]!.stateProof },
  );
  const api = await startApi({
    app,
    host: '127.0.0.1',
    port: 0,
    allowRemote: false,
    log: parts.log,
  });
  const client = (lie?: Lie) =>
    createClient({
      url: api.address,
      fetch: (url, init) => lie?.(url, (other) => fetch(other, init)) ?? fetch(url, init),
    });
  const tables = await openTables({ node: client() });
  const mirror = async (
    name: string,
    file: string,
    options: Partial<MirrorOptions> = {},
    lie?: Lie,
  ) => {
    const open = () => openDatabase(join(directory, file), 'write');
    const session = await openSession({ node: client(lie) });
    return runMirror(session, tables.address(name), { open, once: true, since: 0, ...options });
  };
  const stop = async (): Promise<void> => {
    await api.stop();
    await network.stop();
  };
  return { url: api.address, node: nodes[0]!, tables, mirror, stop };
}
