/**
 * The host of jobs in Node: everything that the job pipeline needs from files and folders.
 *
 * The pipeline (`node/client/jobs/`) also runs in web pages, so it imports no module of Node, and asks
 * its *host* instead (`node/client/jobs/host.ts`).
 *
 * Commands import it directly. The library imports `#job-host`, which package.json resolves to this
 * file in Node, and elsewhere to a host without files. Parts that few jobs need are loaded on demand.
 */

import { rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import { installSha256 } from '../../protocol/crypto/hash.ts';
import type { CryptoSuite } from '../../protocol/crypto/suite.ts';
import { nativeSha256, nativeSuite, rememberingSuite } from '../base/crypto.ts';
import { readBounded, writeWhole } from '../base/files.ts';
import type { TreeBuilder } from '../base/interfaces.ts';
import type { HostOptions, JobHost } from '../client/jobs/host.ts';
import type { RowSorter } from '../client/tables/admin/load.ts';
import { type FileSink, isPrefix } from '../engines/outputs/files.ts';
import { checkFolder, folderSink } from '../engines/outputs/folder.ts';
import { findFiles, findLinkedFiles } from '../program/find-files.ts';
import type { LawFinder } from '../verifier/request.ts';

/** The receipts of all orders in a group contain the same votes. */
const cachedSuite = rememberingSuite(nativeSuite);

/** Also makes hashing native. */
export function fastestSuite(): CryptoSuite {
  installSha256(nativeSha256);
  return cachedSuite;
}

export { nativeKeys as fastestKeys } from '../base/crypto.ts';

export function openHost(options: HostOptions): JobHost {
  installSha256(nativeSha256);
  const { signal, emit, environment = process.env, resolvePath = resolve } = options;
  const named = options.dataDir ?? environment.ANWANSI_DATA_DIR?.trim() ?? '';
  const user = {
    dataDir: named === '' ? null : resolvePath(named),
    environment,
    signal,
    emit,
    warn: (text: string) => emit({ kind: 'warning', text }),
  };
  const tell = (text: string): void => emit({ kind: 'note', text });
  const openSink = async (out: string): Promise<FileSink> =>
    isPrefix(out)
      ? (await import('../client/jobs/outputs-store.ts')).storeSink(out, user)
      : folderSink(out, true);
  return {
    findFiles,
    findLinkedFiles,
    findTable: async (paths) => (await import('./find-table.ts')).findTable(paths, user),
    loadProgram: async (name) =>
      (await import('../authoring/load-program.ts')).loadProgram(name, resolvePath, {
        signal,
        warn: user.warn,
        tell,
      }),
    preparePython: async (program, earlier) =>
      (await import('./python-program.ts')).preparePython(program, earlier, user),
    readCommand: async (path) =>
      (await import('../engines/wasi/read-command.ts')).readCommand(resolvePath(path), path),
    linkScript: async (job) =>
      (await import('../engines/python/script.ts')).scriptProgram(job, { signal, tell }),
    openDataSet: async (name) => (await import('./data-sets.ts')).dataSetInput(name, user),
    checkLaws: async (job, sandbox) => (await import('./laws.ts')).checkJobLaws(job, sandbox, user),
    checkSink: async (out) => void (await (isPrefix(out) ? openSink(out) : checkFolder(out))),
    openSink,
    readFile: readBounded,
    writeFile: writeWhole,
    openScratch: async () => (await import('./scratch.ts')).openScratch(),
    removeFile: (path) => rm(path, { force: true }),
  };
}

export const findBrokenLaw: LawFinder = async (...given) =>
  (await import('./laws.ts')).findBrokenLaw(...given);

export const sortRows: RowSorter = async (...given) =>
  (await import('./sort-rows.ts')).sortRows(...given);

export const sortLines: typeof import('./sort-rows.ts').sortLines = async (...given) =>
  (await import('./sort-rows.ts')).sortLines(...given);

export async function loadTreeBuilder(): Promise<TreeBuilder> {
  return (await import('../base/merkle-tree.ts')).merkleTree;
}
