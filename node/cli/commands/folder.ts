/** The command `folder sync`. */
import { realpath } from 'node:fs/promises';
import { basename, isAbsolute, relative } from 'node:path';
import type { CollectionError } from '../../../protocol/replication/error.ts';
import { wait } from '../../async.ts';
import type { FolderEvent } from '../../replicate/folder.ts';
import { withoutControls } from '../../text.ts';
import { defineCommand } from '../command.ts';
import { exitCodes, usageError } from '../error.ts';
import { catalogued } from '../transaction.ts';
import { local, peerOption } from './collection.ts';

const pauseMs = 1_000;

/** False if either does not exist. */
async function contains(folder: string, path: string): Promise<boolean> {
  const real = await Promise.all([realpath(folder), realpath(path)]).catch(() => null);
  if (real === null) return false;
  const inner = relative(...real);
  return !/^\.\.($|[\\/])/.test(inner) && !isAbsolute(inner);
}

export const folderSync = defineCommand({
  name: 'folder sync',
  summary: 'Store the changes of a folder in a collection, and write those of other peers.',
  examples: [
    ['anwansi folder sync notes', 'With the collection notes, which `collection serve` offers.'],
    ['anwansi folder sync notes --peer ws://127.0.0.1:26924 --watch', 'On another machine.'],
  ],
  arguments: { folder: { kind: 'path', describe: 'The folder; it is created if it is missing.' } },
  options: {
    ...local,
    name: {
      kind: 'text',
      placeholder: 'NAME',
      describe: 'Name of the collection. Default: that of the folder.',
    },
    peer: peerOption,
    watch: { kind: 'flag', describe: 'Go on until you stop it.' },
  },
  stopMsMax: 10_000,
  run: async (context, values) => {
    const { output, signal } = context;
    const { folder, name = basename(folder).replace(/[^\p{L}\p{M}\p{N}_.-]+/gu, '-') } = values;
    const [{ commandPeer, noteStatus }, { files, syncFolder }] = await Promise.all([
      import('../peer.ts'),
      import('../../replicate/folder.ts'),
    ]);
    if (values.peer !== undefined && (await contains(folder, context.resolvePath(values.peer))))
      throw usageError(
        `${folder} contains the data directory of --peer`,
        'Name a --peer outside of the folder.',
      );
    const { peer, paths, open, exchange } = await commandPeer(context, values, values.watch);
    const isKnown = (await peer.definitions()).some((one) => one.name === name);
    if (await contains(folder, paths.data))
      throw usageError(
        `${folder} contains the data directory, with its secret keys`,
        'Choose a folder below it, or another --data-dir.',
      );
    const hasPeer = values.peer !== undefined;
    const collection =
      isKnown || hasPeer
        ? await open(name).catch((error: CollectionError) => {
            if (error.code !== 'COLLECTION_UNKNOWN') throw error;
            const remedy = 'give its --name, or create it with a first run without --peer';
            throw catalogued(error.code, `${error.message}: ${remedy}`);
          })
        : peer.collection(name, files);
    if (collection.algebra !== files)
      throw usageError(`the collection ${name} holds no folder`, 'Choose another --name.');
    if (hasPeer && values.watch) noteStatus(collection, context);
    let skipped = new Set<string>();
    const tell = (events: readonly FolderEvent[]): void => {
      const before = skipped;
      skipped = new Set();
      for (const event of events) {
        const { kind, path, detail } = event;
        const line = withoutControls(`${kind} ${path}${detail === undefined ? '' : `: ${detail}`}`);
        if (kind === 'skipped') skipped.add(line);
        if (!before.has(line)) output.event(event, line);
      }
    };
    try {
      // A newcomer learns the files first, so that equal ones do not become versions of their own.
      if (hasPeer && (!values.watch || !isKnown)) await exchange(collection);
      do tell(await syncFolder(collection, folder, { signal }));
      while (values.watch && (await wait(pauseMs, signal).then(() => true)));
      if (hasPeer) await exchange(collection);
    } catch (error) {
      if (!values.watch || !signal.aborted) throw error;
    }
    return skipped.size > 0 && !values.watch ? exitCodes.inconclusive : exitCodes.done;
  },
});

export const folderCommands = [folderSync];
