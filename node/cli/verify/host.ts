/** The verifier features that only the full CLI provides: sandbox processes, a node, and object stores. */

import { stat } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { installSha256 } from '../../../protocol/crypto/hash.ts';
import { nativeSha256, nativeSuite } from '../../base/crypto.ts';
import { reexecuteStages } from '../../client/engines/engines.ts';
import type { OpenedPages } from '../../client/tables/read/version.ts';
import { type HashedFile, hashedFile, type OutputCopy } from '../../engines/outputs/compare.ts';
import { isPlainPath, isPrefix } from '../../engines/outputs/files.ts';
import { pythonTools } from '../../engines/python/receipt/tools.ts';
import { findBrokenLaw } from '../../job-host/host.ts';
import { ClientError } from '../../program/error.ts';
import { findFiles } from '../../program/find-files.ts';
import type { FiledExecutor } from '../../sandbox/executor/thread.ts';
import { executorHost } from '../../verifier/host.ts';
import { reexecute } from '../../verifier/jobs/reexecute.ts';
import type { Reexecution, VerifyHost } from '../../verifier/request.ts';
import type { SavedVersion } from '../../verifier/tables/input.ts';
import { type NodeValues, openClient } from '../connection/connect.ts';
import { sandboxFor } from '../connection/sandbox.ts';
import type { Context } from '../frame/command.ts';

export type CommandHost = VerifyHost & { readonly reexecution: (count: number) => Reexecution };

/** Creates the host. It starts the sandbox and contacts the node only if the file requires it. */
export function commandHost(node: NodeValues, context: Context): CommandHost {
  installSha256(nativeSha256);
  let started: Promise<FiledExecutor> | undefined;
  const sandbox = (): Promise<FiledExecutor> => (started ??= sandboxFor(context));
  const opened = new Map<SavedVersion, Promise<OpenedPages>>();
  return {
    ...executorHost(sandbox, context.signal),
    suite: nativeSuite,
    python: pythonTools,
    findBrokenLaw,
    fetchPage: async (version, index) => {
      if (!opened.has(version)) opened.set(version, openOnNode(version, node, context));
      return (await opened.get(version)!).page(index);
    },
    reexecution: (count) => reexecution(count, sandbox, node, context),
  };
}

async function openOnNode(
  version: SavedVersion,
  node: NodeValues,
  context: Context,
): Promise<OpenedPages> {
  const { tableEndpoints } = await import('../../client/tables/endpoints.ts');
  const { openVersion } = await import('../../client/tables/read/read.ts');
  const ask = tableEndpoints(await openClient(node, context), { signal: context.signal });
  return openVersion({ ask }, version.table, version);
}

function reexecution(
  count: number,
  sandbox: () => Promise<FiledExecutor>,
  node: NodeValues,
  context: Context,
): Reexecution {
  const { signal } = context;
  const items: string[] = [];
  return {
    count,
    keep: async (item) => void items.push(await (await sandbox()).files.write(item)),
    subtasks: async (audit) => {
      const executor = await sandbox();
      return reexecute(audit, items, { executor, files: executor.files, signal });
    },
    stages: async (work) => {
      const scratch = await (await import('../../job-host/scratch.ts')).openScratch();
      context.onExit(scratch.close);
      const width = availableParallelism();
      const executor = await sandboxFor(context, width);
      const { files } = executor;
      return reexecuteStages(work, { executor, files, scratch, width, signal, emit: () => {} });
    },
    transition: async (table, record, copies, order, trust) => {
      const { reexecuteTransition } = await import('../../client/tables/local/reexecute.ts');
      const executor = await sandbox();
      const client = await openClient(node, context);
      const rerun = {
        node: client,
        executor,
        files: executor.files,
        copies,
        trust,
        signal,
      };
      return reexecuteTransition(table, record, rerun, order);
    },
  };
}

/**
 * Hashes a folder, a file, or an object store prefix.
 * @param hidden - Paths to look up explicitly, because a listing of the folder skips them.
 */
export async function readOutputCopy(
  path: string,
  hidden: ReadonlySet<string>,
  context: Context,
): Promise<OutputCopy> {
  if (isPrefix(path))
    return (await import('../../client/jobs/outputs-store.ts')).storedCopy(path, context);
  const isFolder = (await stat(path).catch(() => null))?.isDirectory() === true;
  const found = await findFiles([path], { mayBeEmpty: true }).catch((error: unknown) => {
    if (error instanceof ClientError && error.code === 'INPUT_IS_DIRECTORY') return [];
    throw error;
  });
  const files: HashedFile[] = [];
  for (const file of found) files.push(await hashedFile(file, context.signal));
  for (const name of isFolder ? [...hidden].filter(isPlainPath) : []) {
    if ((await stat(join(path, name)).catch(() => null))?.isFile() !== true) continue;
    const [file] = await findFiles([join(path, name)], { mayBeEmpty: true });
    files.push(await hashedFile({ ...file!, name }, context.signal));
  }
  return { name: path, isFolder, files };
}
