/** The peer of a command: the collections of its data directory, and its connection to another one. */
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Definition } from '../../protocol/replication/entry.ts';
import { CollectionError } from '../../protocol/replication/error.ts';
import { withTimeout } from '../async.ts';
import { type OperatorPaths, operatorPaths } from '../operator/files.ts';
import type { Collection } from '../replicate/collection.ts';
import { caughtUp, openDefined, openNodePeer, storeOfDataDirectory } from '../replicate/host.ts';
import type { LocalPeer } from '../replicate/peer.ts';
import { type Dialer, duplexPair, webSocket } from '../replicate/transports.ts';
import { nearestWord, plainText, withoutControls } from '../text.ts';
import type { Context } from './command.ts';
import { dataDirectory } from './connect.ts';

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
  /** Waits until the other peer holds the same. @throws CollectionError */
  readonly exchange: (collection: Collection) => Promise<void>;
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
  const ended = new AbortController();
  const signal = AbortSignal.any([context.signal, ended.signal]);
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
    } else if (isLasting) peer.connect(withWarning(webSocket(to), context));
    else {
      // The query may hold a token.
      const message = `the connection to ${to.split('?')[0]} has ended`;
      const { closed } = peer.connect(await webSocket(to)(context.signal));
      void closed.then(() => ended.abort(new CollectionError('COLLECTION_UNREACHABLE', message)));
    }
  }
  const definitionOf = async (name: string): Promise<Definition> => {
    const all = await peer.definitions();
    const known = all.find((one) => one.name === name);
    if (known !== undefined) return known;
    if (to !== undefined)
      return withTimeout(peer.find(name, signal), findMsMax, () => {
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
  return {
    peer,
    paths,
    open: async (name) => openDefined(peer, await definitionOf(name)),
    exchange: (collection) => caughtUp(collection, signal),
  };
}

/** Warns once for each time without a connection. A WebSocket does not tell why it was refused. */
function withWarning(dial: Dialer, { output }: Context): Dialer {
  let isTold = false;
  return async (signal) => {
    try {
      const duplex = await dial(signal);
      isTold = false;
      return duplex;
    } catch (error) {
      if (!isTold && !signal.aborted)
        output.warn(`${(error as Error).message}: it is down, or refuses the token; trying again`);
      isTold = true;
      throw error;
    }
  };
}

/** Notes each change in how a collection stands with the one other peer. */
export function noteStatus(collection: Collection, { output }: Context): void {
  let told = '';
  collection.watchStatus(({ root, peers: [other] }) => {
    const state =
      other?.refusal?.reason ??
      (other === undefined ? 'offline' : other.root === root ? 'in sync' : 'synchronizing');
    if (state !== told) output.note(withoutControls(state));
    told = state;
  });
}

function peerOn(paths: Pick<OperatorPaths, 'data' | 'keys'>, context: Context): LocalPeer {
  const peer = openNodePeer({ store: storeOfDataDirectory(paths), warn: warnOf(context) });
  context.onExit(peer.close);
  return peer;
}
