/** The peer of a command: the collections of its data directory, and its connection to another one. */
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Definition } from '../../protocol/replication/entry.ts';
import { CollectionError } from '../../protocol/replication/error.ts';
import { withTimeout } from '../async.ts';
import { type OperatorPaths, operatorPaths } from '../operator/files.ts';
import type { Collection } from '../replicate/collection.ts';
import { openDefined, openNodePeer, storeOfDataDirectory } from '../replicate/host.ts';
import type { LocalPeer } from '../replicate/peer.ts';
import { duplexPair, webSocket } from '../replicate/transports.ts';
import { nearestWord, plainText } from '../text.ts';
import type { Context } from './command.ts';
import { dataDirectory } from './connect.ts';

export { caughtUp } from '../replicate/host.ts';

const findMsMax = 10_000;

export const warnOf =
  ({ output }: Context) =>
  (problem: unknown): void =>
    output.warn(plainText(problem instanceof Error ? problem.message : String(problem), 400));

export type CommandPeer = {
  readonly peer: LocalPeer;
  readonly paths: OperatorPaths;
  /** Those of the store, or else of the connected peer. @throws CollectionError COLLECTION_UNKNOWN */
  readonly open: (name: string) => Promise<Collection>;
};

/** @param isLasting - Whether to dial again when the connection ends, and to go on without one. */
export async function commandPeer(
  context: Context,
  values: { readonly dataDir: string | undefined; readonly peer?: string | undefined },
  isLasting = false,
): Promise<CommandPeer> {
  const paths = await operatorPaths(dataDirectory(context, values.dataDir));
  const peer = peerOn(paths, context);
  const to = values.peer;
  if (to !== undefined) {
    const data = context.resolvePath(to);
    if ((await stat(data).catch(() => null))?.isDirectory()) {
      // It only passes entries on, so no key has to lie on a stick.
      const other = peerOn({ data, keys: paths.keys }, context);
      if (join(data) === join(paths.data))
        throw new CollectionError('COLLECTION_UNREACHABLE', `${to} is this peer's own directory`);
      for (const definition of [...(await other.definitions()), ...(await peer.definitions())])
        openDefined(other, definition);
      const [here, there] = duplexPair();
      other.connect(there);
      peer.connect(here);
    } else peer.connect(isLasting ? webSocket(to) : await webSocket(to)(context.signal));
  }
  const definitionOf = async (name: string): Promise<Definition> => {
    const all = await peer.definitions();
    const known = all.find((one) => one.name === name);
    if (known !== undefined) return known;
    if (to !== undefined)
      return withTimeout(peer.find(name, context.signal), findMsMax, () => {
        throw new CollectionError('COLLECTION_UNREACHABLE', `no peer has told what ${name} is`);
      });
    const meant = nearestWord(
      name,
      all.map((one) => one.name),
    );
    const guess = meant === null ? '' : `; did you mean ${meant}?`;
    throw new CollectionError(
      'COLLECTION_UNKNOWN',
      `${paths.data} has no collection ${name}${guess}`,
    );
  };
  return { peer, paths, open: async (name) => openDefined(peer, await definitionOf(name)) };
}

function peerOn(paths: Pick<OperatorPaths, 'data' | 'keys'>, context: Context): LocalPeer {
  const peer = openNodePeer({ store: storeOfDataDirectory(paths), warn: warnOf(context) });
  context.onExit(peer.close);
  return peer;
}
