/**
 * The host of jobs without files. `#job-host` resolves to it outside Node, and in any bundle, because bundlers
 * cannot resolve the compilers and data files of the other host. Only they set the condition `module`.
 */

import { portableSuite } from '../../../protocol/crypto/signature.ts';
import type { CryptoSuite } from '../../../protocol/crypto/suite.ts';
import { hashedList } from '../../../protocol/merkle/list.ts';
import type { TreeBuilder } from '../../base/interfaces.ts';
import { invalidOptions } from '../../program/job-error.ts';
import type { HostOptions, JobHost, StoredBytes } from './host.ts';

export const findBrokenLaw = undefined;
export const sortRows = undefined;

/** merkletreejs needs modules of Node. */
export async function loadTreeBuilder(): Promise<TreeBuilder> {
  return hashedList;
}

export function fastestSuite(): CryptoSuite {
  return portableSuite;
}

export { portableKeys as fastestKeys } from '../../../protocol/crypto/signature.ts';

export function openHost({ emit }: HostOptions): JobHost {
  const unavailable = async (): Promise<never> => {
    throw invalidOptions(
      'paths, data sets and output folders need Node, without a bundler',
      "Pass the content of files: bytes, a Blob or a stream. On a server, you can also mark anwansi as external in your bundler's settings.",
    );
  };
  return {
    findFiles: unavailable,
    findTable: unavailable,
    findLinkedFiles: unavailable,
    loadProgram: unavailable,
    preparePython: async (program) => program,
    readCommand: unavailable,
    linkScript: async () => {
      throw invalidOptions(
        'Python scripts need Node without a bundler, where their engine is built',
        'Call python() on a server, and verify its receipt in the web page.',
      );
    },
    openDataSet: unavailable,
    checkLaws: async () => emit({ kind: 'laws-skipped' }),
    checkSink: unavailable,
    openSink: unavailable,
    readFile: unavailable,
    writeFile: unavailable,
    removeFile: unavailable,
    openScratch: async () => ({ store: storeBlob, close: async () => undefined }),
  };
}

/** Browsers move large blobs to disk, and free a blob when nothing refers to it. */
async function storeBlob(bytes: Uint8Array): Promise<StoredBytes> {
  const blob = new Blob([bytes as Uint8Array<ArrayBuffer>]);
  return {
    read: async (target, offset) =>
      target.set(new Uint8Array(await blob.slice(offset, offset + target.length).arrayBuffer())),
  };
}
