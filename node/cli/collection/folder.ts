/** The commands under `folder`. */

import { existsSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { isAbsolute, relative, resolve, sep } from 'node:path';
import type { CollectionError } from '../../../protocol/collections/error.ts';
import { wait } from '../../base/async.ts';
import { nearestWord, withoutControls } from '../../base/text.ts';
import type { Collection } from '../../extras/collections/collection.ts';
import { checkPresent, makeOwnFolder } from '../../extras/collections/folder/files.ts';
import type { FolderEvent } from '../../extras/collections/folder/folder.ts';
import {
  type FileHistory,
  folderHistory,
  restoreFiles,
  type StoredVersion,
} from '../../extras/collections/folder/history.ts';
import { catalogued } from '../connection/transaction.ts';
import { type Context, defineCommand, type OptionValues } from '../frame/command.ts';
import { exitCodes, usageError } from '../frame/error.ts';
import { local, peerOption, printLines, writeBlob } from './collection.ts';
import type { CommandPeer } from './peer.ts';

const pauseMs = 1_000;

/** Whether `path` is inside `folder`. False if either does not exist. */
async function contains(folder: string, path: string): Promise<boolean> {
  const real = await Promise.all([realpath(folder), realpath(path)]).catch(() => null);
  if (real === null) return false;
  const inner = relative(...real);
  return !/^\.\.($|[\\/])/.test(inner) && !isAbsolute(inner);
}

const nameOption = {
  kind: 'text',
  placeholder: 'NAME',
  describe: 'Collection name. Default: the name used last time, or the folder’s name.',
} as const;

const syncOptions = {
  ...local,
  name: nameOption,
  peer: peerOption,
  watch: { kind: 'flag', describe: 'Keep syncing until stopped.' },
  ignore: {
    kind: 'texts',
    placeholder: 'PATTERN',
    describe:
      "Files to skip in this run, as in .gitignore. Permanent patterns go into the folder's .anwansiignore. Swap and lock files of editors are left out by default.",
  },
  acceptDisks: {
    kind: 'flag',
    describe: 'Rewrite the files of a disk mounted in the folder that was removed or replaced.',
  },
} as const;

type SyncValues = OptionValues<typeof syncOptions> & { readonly folder: string };

/**
 * Opens a folder's collection, creating or joining it if it is new. `isKnown` is set if this peer
 * already had it.
 */
async function collectionToSync(
  { peer, paths, open, theirs }: CommandPeer,
  values: SyncValues,
  { output }: Context,
): Promise<{ readonly collection: Collection; readonly isKnown: boolean }> {
  const { differingTerms } = await import('./peer.ts');
  const { chooseCollection, isBound } = await import('../../extras/collections/folder/identity.ts');
  const { name, noted, fresh } = await chooseCollection(
    { peer, data: paths.data },
    values.folder,
    values.name,
  );
  const known = (await peer.definitions()).find((one) => one.name === name);
  if (values.peer === undefined) {
    // Create the folder first, so that a failure does not leave a collection behind.
    if (known === undefined) await makeOwnFolder(values.folder);
    return { collection: await open(name, fresh), isKnown: known !== undefined };
  }
  if (known?.algebra === 'files' && values.name !== undefined && !values.watch) {
    // Two peers each created a collection with this name, and the user has asked to merge them.
    const other = await theirs(name);
    if (other !== undefined && differingTerms(known, other).join() === 'salt') {
      if (!(await isBound(values.folder, known)))
        throw catalogued(
          'FOLDER_NAME_TAKEN',
          `this peer has another collection ${name}, for another folder`,
          "Join the other peer's with another --data-dir.",
        );
      await peer.adopt(other);
      output.warn(
        `${name} now refers to the other peer’s collection, including for your other folders and peers`,
      );
    }
  }
  const collection = await open(name, noted).catch((error: CollectionError) => {
    if (error.code !== 'COLLECTION_UNKNOWN') throw error;
    const remedy = 'Give its --name, or create it with a first run without --peer.';
    throw catalogued(error.code, error.message, remedy);
  });
  return { collection, isKnown: known !== undefined };
}

function checkHoldsFolder({ definition }: Collection): void {
  if (definition.algebra !== 'files')
    throw usageError(`the collection ${definition.name} holds no folder`, 'Choose another --name.');
}

const folderSync = defineCommand({
  name: 'folder sync',
  summary: 'Sync a folder with other peers through a collection.',
  examples: [
    ['anwansi folder sync notes', 'With the collection notes, which `collection serve` offers.'],
    ['anwansi folder sync notes --peer ws://127.0.0.1:26924 --watch', 'On another computer.'],
    ["anwansi folder sync site --ignore node_modules/ '*.log'", 'Skip these files.'],
  ],
  arguments: { folder: { kind: 'path', describe: 'The folder; it is created if it is missing.' } },
  options: syncOptions,
  stopMsMax: 10_000,
  run: async (context, values) => {
    const { output, signal } = context;
    const { folder, ignore } = values;
    const { commandPeer, noteStatus } = await import('./peer.ts');
    const { syncFolder } = await import('../../extras/collections/folder/folder.ts');
    const { bindFolder, chooseCollection } = await import(
      '../../extras/collections/folder/identity.ts'
    );
    if (values.peer !== undefined && (await contains(folder, context.resolvePath(values.peer))))
      throw usageError(
        `${folder} contains the data directory of --peer`,
        'Name a --peer outside of the folder.',
      );
    const here = await commandPeer(context, values, values.watch);
    const { peer, paths, exchange } = here;
    // This creates the data directory if it does not exist.
    await peer.publicKey();
    if (await contains(folder, paths.data))
      throw usageError(
        `${folder} contains the data directory, with its secret keys`,
        'Choose a folder below it, or another --data-dir.',
      );
    const hasPeer = values.peer !== undefined;
    const isMissing = !existsSync(folder);
    const { collection, isKnown } = await collectionToSync(here, values, context);
    checkHoldsFolder(collection);
    if (hasPeer && values.watch) noteStatus(collection, context);
    if (isMissing && !isKnown && !hasPeer) output.note(`${folder} did not exist, and is empty`);
    let skipped = new Set<string>();
    const printEvents = (events: readonly FolderEvent[]): void => {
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
      // A new peer downloads the files first, so that identical local files do not become new
      // versions.
      if (hasPeer && (!values.watch || !isKnown)) await exchange(collection);
      // Only the downloaded files show whether this is really the folder that the name suggests.
      if (hasPeer && !isKnown)
        await chooseCollection({ peer, data: paths.data }, folder, values.name);
      await bindFolder(paths.data, folder, collection);
      printEvents(
        await syncFolder(collection, folder, { signal, ignore, acceptDisks: values.acceptDisks }),
      );
      while (values.watch) {
        await wait(pauseMs, signal);
        // A sync would recreate a missing folder, even if it is missing because its disk is unmounted.
        await checkPresent(folder);
        printEvents(await syncFolder(collection, folder, { signal, ignore }));
      }
      if (hasPeer) await exchange(collection);
    } catch (error) {
      if (!values.watch || !signal.aborted) throw error;
    }
    return skipped.size > 0 && !values.watch ? exitCodes.inconclusive : exitCodes.done;
  },
});

const fileArgument = { kind: 'text', describe: 'Path of a file or a folder in it.' } as const;

const historyOptions = { ...local, name: nameOption } as const;

type HistoryValues = OptionValues<typeof historyOptions> & {
  readonly folder: string;
  readonly file: string | undefined;
};
type FoundHistory = {
  /** Whether the argument names a single file rather than a folder. */
  readonly isOneFile: boolean;
  /**
   * The folder's current collection, then its earlier ones, each with the files that match the path.
   */
  readonly sources: readonly { readonly collection: Collection; readonly files: FileHistory[] }[];
};

async function findHistory(context: Context, values: HistoryValues): Promise<FoundHistory> {
  const { commandPeer } = await import('./peer.ts');
  const { chooseCollection, earlierCollections } = await import(
    '../../extras/collections/folder/identity.ts'
  );
  const { openDefined } = await import('../../extras/collections/host.ts');
  const { folder, file = '.' } = values;
  const { peer, paths, open } = await commandPeer(context, values);
  const { name } = await chooseCollection({ peer, data: paths.data }, folder, values.name);
  const own = await open(name);
  checkHoldsFolder(own);
  const earlier = (await earlierCollections(folder, own)).map((one) => openDefined(peer, one));
  const all = [];
  for (const collection of [own, ...earlier])
    all.push({ collection, files: await folderHistory(collection) });
  // Also try the path relative to the current directory, which is what shell completion produces.
  for (const full of [resolve(folder, file), context.resolvePath(file)]) {
    const path = relative(folder, full).replaceAll(sep, '/').normalize();
    const isOneFile = all.some(({ files }) => files.some((one) => one.path === path));
    const isMeant = (one: FileHistory): boolean =>
      isOneFile ? one.path === path : path === '' || one.path.startsWith(`${path}/`);
    const sources = all.map((one) => ({ ...one, files: one.files.filter(isMeant) }));
    if (path === '' || sources.some(({ files }) => files.length > 0)) return { isOneFile, sources };
  }
  const meant = nearestWord(
    file,
    all[0]!.files.map(({ path }) => path),
  );
  const guess = meant === null ? '' : `; did you mean ${meant}?`;
  throw catalogued('FOLDER_NO_VERSION', `${name} has no version of ${file}${guess}`);
}

/** The short id of a version, as used in the names of conflict copies. */
const versionId = ({ blob }: StoredVersion): string => blob.slice(0, 8);
const timeOf = ({ storedMs }: StoredVersion): string =>
  new Date(storedMs).toISOString().replace(/\.\d+/, '');

const folderHistoryCommand = defineCommand({
  name: 'folder history',
  summary: 'List the files that a folder has or had, or the versions of one.',
  examples: [
    ['anwansi folder history notes', 'Also those that were removed.'],
    ['anwansi folder history notes a.txt', 'Its versions, the newest first.'],
  ],
  arguments: {
    folder: { kind: 'path', describe: 'The folder.' },
    file: { ...fileArgument, optional: true },
  },
  options: historyOptions,
  run: async (context, values) => {
    const { isOneFile, sources } = await findHistory(context, values);
    const all = sources.flatMap(({ files }, at) =>
      files.flatMap(({ path, versions }) =>
        versions.map((one) => {
          const current = one.isCurrent && at === 0;
          return { path, id: versionId(one), stored: timeOf(one), device: one.device, current };
        }),
      ),
    );
    const files = [...Map.groupBy(all, ({ path }) => path)].map(([path, versions]) => ({
      path,
      removed: !versions.some(({ current }) => current),
      versions: versions.map(({ path: _, ...version }) => version),
    }));
    const lines = isOneFile
      ? all.map(({ id, stored, device, current }) => [id, stored, device, current && '(current)'])
      : files.map(({ path, removed, versions: { length } }) => [
          path,
          `${length} ${length === 1 ? 'version' : 'versions'}`,
          removed && '(removed)',
        ]);
    return printLines(
      context,
      { files },
      lines.map((cells) => cells.filter(Boolean).join('  ')),
    );
  },
});

const folderRestore = defineCommand({
  name: 'folder restore',
  summary: 'Restore an earlier version of a file, or the files that were removed from a folder.',
  examples: [
    ['anwansi folder restore notes a.txt', 'The newest version that differs from the file.'],
    [
      'anwansi folder restore notes a.txt 1a2b3c4d --out old.txt',
      'One of `folder history`, beside it.',
    ],
    ['anwansi folder restore notes photos', 'All files that are missing below photos.'],
  ],
  arguments: {
    folder: { kind: 'path', describe: 'The folder.' },
    file: fileArgument,
    id: { kind: 'text', optional: true, describe: 'Id of the version.' },
  },
  options: {
    ...local,
    name: nameOption,
    out: {
      kind: 'target',
      placeholder: 'FILE',
      describe: 'Write the version to this file instead.',
    },
  },
  run: async (context, values) => {
    const { folder, file, out } = values;
    const id = values.id?.toLowerCase();
    const { isOneFile, sources } = await findHistory(context, values);
    if (id === undefined ? out !== undefined : !isOneFile)
      throw usageError(
        id === undefined
          ? '--out needs the id of a version'
          : `${file} is a folder, which has no versions`,
        'Name a file, and one of the versions that `anwansi folder history FOLDER FILE` lists.',
      );
    let { collection, files } = sources.find((one) => one.files.length > 0) ?? sources[0]!;
    if (id !== undefined) {
      const isMeant = ({ blob }: StoredVersion): boolean => id.length >= 8 && blob.startsWith(id);
      const source = sources.find((one) => one.files[0]?.versions.some(isMeant));
      if (source === undefined)
        throw catalogued('FOLDER_NO_VERSION', `${file} has no version ${id}`);
      const { path, versions } = source.files[0]!;
      const version = versions.find(isMeant)!;
      if (out !== undefined) {
        await writeBlob(context, source.collection, version.blob, out, version.mode);
        return printLines(context, { restored: [{ path: out, id: versionId(version) }] }, []);
      }
      [collection, files] = [source.collection, [{ path, versions: [version] }]];
    }
    const restored = [];
    for await (const { path, version } of restoreFiles(collection, folder, files, !isOneFile)) {
      restored.push({ path, id: versionId(version) });
      context.signal.throwIfAborted();
      if (!context.output.json)
        printLines(context, null, [
          `restored ${path} to ${versionId(version)} of ${timeOf(version)}`,
        ]);
    }
    if (restored.length === 0 && id === undefined)
      throw catalogued(
        'FOLDER_NO_VERSION',
        isOneFile ? `${file} has no other version` : `no file is missing in ${file}`,
      );
    context.output.note(
      restored.length === 0
        ? `${file} is this version already`
        : 'the next `folder sync` sends this change to other peers',
    );
    return printLines(context, { restored }, []);
  },
});

export const folderCommands = [folderSync, folderHistoryCommand, folderRestore];
