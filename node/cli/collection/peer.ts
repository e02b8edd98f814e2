/** The local peer of a command: the collections in its data directory, and its connection to another peer. */
import { existsSync } from 'node:fs';
import { realpath, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Definition } from '../../../protocol/collections/entry.ts';
import { CollectionError } from '../../../protocol/collections/error.ts';
import { withTimeout } from '../../base/async.ts';
import { type OperatorPaths, operatorPaths } from '../../base/paths.ts';
import { isMissing, systemReason } from '../../base/system-error.ts';
import { nearestWord, plainText, withoutControls } from '../../base/text.ts';
import type { Collection } from '../../extras/collections/collection.ts';
import { ownFolder } from '../../extras/collections/folder/files.ts';
import {
  caughtUp,
  lastingDialer,
  openDefined,
  storeOfDataDirectory,
} from '../../extras/collections/host.ts';
import { openNodePeer } from '../../extras/collections/node-peer.ts';
import type { LocalPeer } from '../../extras/collections/peer.ts';
import { swept } from '../../extras/collections/sweep.ts';
import { duplexPair, webSocket } from '../../extras/collections/transports.ts';
import { allowsHttpToken } from '../connection/connect.ts';
import { dataDirectory } from '../connection/data-directory.ts';
import { catalogued } from '../connection/transaction.ts';
import type { Context } from '../frame/command.ts';
import type { CliError } from '../frame/error.ts';

const findMsMax = 10_000;

export const warnOf =
  ({ output }: Context) =>
  (problem: unknown): void =>
    output.warn(plainText(problem instanceof Error ? problem.message : String(problem), 400));

export type CommandPeer = {
  readonly peer: LocalPeer;
  readonly paths: OperatorPaths;
  /**
   * Opens a collection. Its definition comes from the local store, or else `known`, or else the
   * connected peer.
   * @throws CollectionError COLLECTION_UNKNOWN
   */
  readonly open: (name: string, known?: Definition) => Promise<Collection>;
  /** Looks up a definition on the connected peer. @throws CollectionError COLLECTION_UNREACHABLE */
  readonly theirs: (name: string) => Promise<Definition | undefined>;
  /** Waits until both peers have the same entries. @throws CollectionError, CliError */
  readonly exchange: (collection: Collection) => Promise<void>;
};

const unreachable = (reason: string): CollectionError =>
  new CollectionError('COLLECTION_UNREACHABLE', reason);

/** @param isLasting - Whether to reconnect when the connection ends, and keep working while offline. */
export async function commandPeer(
  context: Context,
  values: { readonly dataDir: string | undefined; readonly peer?: string | undefined },
  isLasting = false,
): Promise<CommandPeer> {
  const paths = await operatorPaths(dataDirectory(context, values.dataDir));
  const peer = peerOn(paths, context);
  const to = values.peer;
  // The query string may contain a token.
  const shown = to?.split('?')[0];
  const ended = new AbortController();
  const signal = AbortSignal.any([context.signal, ended.signal]);
  const dialing = { allowHttpToken: allowsHttpToken(context) };
  let directory: DirectoryPeer | undefined;
  if (to !== undefined && !to.includes('://')) {
    directory = await directoryPeer(to, paths, context);
    const [here, there] = duplexPair();
    directory.peer.connect(there);
    peer.connect(here);
  } else if (to !== undefined && isLasting)
    peer.connect(lastingDialer(to, context.output.warn, dialing));
  else if (to !== undefined) {
    const { closed } = peer.connect(await webSocket(to, dialing)(context.signal));
    void closed.then(() => ended.abort(unreachable(`the connection to ${shown} has ended`)));
  }
  const theirs: CommandPeer['theirs'] = (name) =>
    withTimeout(peer.ask(name, signal), findMsMax, () => {
      throw unreachable(`no peer has sent the definition of ${name}`);
    }).catch((error: CollectionError) =>
      error.code === 'COLLECTION_UNKNOWN' ? undefined : Promise.reject(error),
    );
  const open: CommandPeer['open'] = async (name, known) => {
    const all = await peer.definitions();
    const definition =
      all.find((one) => one.name === name) ??
      known ??
      (to === undefined ? undefined : await theirs(name));
    if (definition === undefined) {
      const meant = nearestWord(
        name,
        [...all, ...(directory?.definitions ?? [])].map((one) => one.name),
      );
      const lack =
        to === undefined ? `${paths.data} has no` : `neither this peer nor ${shown} has a`;
      const guess = meant === null ? '' : `; did you mean ${meant}?`;
      throw new CollectionError('COLLECTION_UNKNOWN', `${lack} collection ${name}${guess}`);
    }
    if (directory?.definitions.every((one) => one.name !== name)) {
      // Report any write error here. Otherwise it would look like an unresponsive peer.
      await directory.peer.publicKey();
      openDefined(directory.peer, definition);
      // Tell the user, because an empty mount point looks the same as a new USB drive.
      context.output.note(`${to} had no collection ${name}, and gets a copy`);
    }
    const collection = openDefined(peer, definition);
    // An earlier process may have exited in the middle of a sweep.
    await swept(collection.replicator);
    return collection;
  };
  let isWarned = false;
  const exchange: CommandPeer['exchange'] = async (collection) => {
    await caughtUp(collection, signal).catch(async (error: CollectionError) => {
      const { definition } = collection;
      const other = error.code === 'COLLECTION_UNKNOWN' ? await theirs(definition.name) : undefined;
      throw other === undefined ? error : (namesakes(definition, other, shown!) ?? error);
    });
    const { root, copies, peers } = await collection.status();
    if (isWarned || copies > 0 || peers[0]?.root !== root) return;
    context.output.warn(`${shown} serves this same data directory, so it is not a second copy`);
    isWarned = true;
  };
  return { peer, paths, open, theirs, exchange };
}

/** Lists the fields in which two definitions differ. */
export function differingTerms(a: Definition, b: Definition): string[] {
  return (['algebra', 'writers', 'order', 'salt'] as const).filter(
    (term) => JSON.stringify(a[term]) !== JSON.stringify(b[term]),
  );
}

function namesakes(own: Definition, other: Definition, where: string): CliError | undefined {
  const terms = differingTerms(own, other);
  if (terms.length === 0) return undefined;
  return catalogued(
    'COLLECTION_UNKNOWN',
    `${own.name} here and ${own.name} at ${where} are two collections, each created on its own: they differ in ${terms.join(' and ')}`,
    own.algebra === 'files' && terms.join() === 'salt'
      ? `To combine the two folders, run \`folder sync\` once with --name ${own.name} and --peer. It merges their files.`
      : 'Create one with a new name on one peer, join it on the other with `collection sync`, and put the values there.',
  );
}

type DirectoryPeer = { readonly peer: LocalPeer; readonly definitions: readonly Definition[] };

/**
 * Opens a peer on another data directory, with all its collections. If the directory has no
 * collections, nothing is written to it.
 */
async function directoryPeer(
  to: string,
  own: OperatorPaths,
  context: Context,
): Promise<DirectoryPeer> {
  const data = await realpath(context.resolvePath(to)).catch((error: unknown) => {
    const reason = isMissing(error) ? 'there is no such directory' : systemReason(error);
    throw unreachable(`${to.split('?')[0]}: ${reason}, and it is not a URL like ws://HOST:PORT`);
  });
  if (!(await stat(data)).isDirectory()) throw unreachable(`${to} is a file, not a data directory`);
  if (data === (await realpath(own.data).catch(() => null)))
    throw unreachable(`${to} is this peer's own directory`);
  const hasStore = existsSync(join(data, 'collections', 'store'));
  if (!hasStore && existsSync(join(data, ownFolder)))
    throw unreachable(`${to} is a synchronized folder; name the data directory of its peer`);
  // This peer only relays entries, so no key has to be stored on a USB drive.
  const peer = peerOn({ data, keys: own.keys }, context);
  const definitions = hasStore ? await peer.definitions() : [];
  for (const definition of definitions) openDefined(peer, definition);
  return { peer, definitions };
}

/** Prints a note whenever the collection's sync status with the other peer changes. */
export function noteStatus(collection: Collection, { output }: Context): void {
  let lastState = '';
  collection.watchStatus(({ root, peers: [other] }) => {
    const state =
      other?.refusal?.reason ??
      (other === undefined ? 'offline' : other.root === root ? 'in sync' : 'synchronizing');
    if (state !== lastState) output.note(withoutControls(state));
    lastState = state;
  });
}

function peerOn(paths: Pick<OperatorPaths, 'data' | 'keys'>, context: Context): LocalPeer {
  const peer = openNodePeer({ store: storeOfDataDirectory(paths), warn: warnOf(context) });
  context.onExit(peer.close);
  return peer;
}
