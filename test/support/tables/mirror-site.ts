/** Four nodes in this process with one API, and mirrors of their tables in a folder. */
import { join } from 'node:path';
import { createClient, openTables } from '../../../node/client/index.ts';
import { openSession } from '../../../node/client/tables/tables.ts';
import { openDatabase } from '../../../node/mirror/database.ts';
import { type MirrorOptions, runMirror } from '../../../node/mirror/mirror.ts';
import { startTestNetwork } from '../nodes/test-network.ts';

export type Lie = (
  url: string,
  ask: (url: string) => Promise<Response>,
) => Promise<Response> | undefined;

export async function startMirrorSite(directory: string, rules?: number) {
  const network = await startTestNetwork({ inMemory: true, ...(rules && { rules }) });
  const client = (lie?: Lie) =>
    createClient({
      url: network.url,
      // A lie may be a head from the start of the test file.
      maxAgeMs: lie && Infinity,
      fetch: (url, init) => lie?.(url, (other) => fetch(other, init)) ?? fetch(url, init),
    });
  const tables = await openTables({ node: client(), allowOtherRows: true });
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
    await network.stop();
  };
  return { url: network.url, node: network.nodes[0]!, tables, mirror, stop };
}
