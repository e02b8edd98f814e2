/**
 * The development loop of `anwansi dev --program`: keeps a table in step with the project that defines it.
 *
 * The table has the project's name, and belongs to dev0. Four tasks run side by side until the command ends:
 *
 * - This file builds and installs the program whenever `sources.ts` reports a save. It creates a missing
 *   table with `seed.ts`, and then runs the user's `--start` command once, with `start-command.ts`.
 * - `type-check.ts` runs the project's own TypeScript compiler. Its errors never delay an installation.
 * - `calls.ts` prints the transactions of all clients.
 * - `fund.ts` pays for the table's schedule.
 *
 * Everything runs in the process of the validators, so the bundler, the JavaScript engine and the client stay
 * loaded between saves. A mistake in the project is printed, and never ends the loop.
 */

import { existsSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { hex } from '../../../protocol/bytes.ts';
import { nullIfError, ProtocolError } from '../../../protocol/errors.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { formatCid } from '../../../protocol/merkle/cid.ts';
import { openProject, type Project } from '../../authoring/project.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { toCliError } from '../connection/connect.ts';
import type { Context } from '../frame/command.ts';
import { hintOf, ofSystem } from '../frame/error-to-exit-code.ts';
import { buildProject } from '../program/build-project.ts';
import { deployProgram } from '../table/install.ts';
import { type Opened, withTables } from '../table/open.ts';
import { nextTransition, printCalls } from './calls.ts';
import { keepFunded } from './fund.ts';
import { printEvent } from './print.ts';
import { runSeed, seedFile } from './seed.ts';
import { savedVersions } from './sources.ts';
import { runStartCommand } from './start-command.ts';
import { checkTypesOnSave } from './type-check.ts';

export type LoopOptions = {
  readonly project: Project;
  /** The network's data directory, and the URL of its API. */
  readonly root: string;
  readonly api: string;
  readonly start: string | undefined;
};

type Loop = LoopOptions & Opened & { readonly context: Context };

/** Settles only if the command is interrupted, or cannot continue. */
export function runLoop(command: Context, options: LoopOptions): Promise<void> {
  // An error that ends this command is not about one of its writes.
  const context = { ...command, output: { ...command.output, writing() {}, repeating() {} } };
  const values = {
    api: options.api,
    table: options.project.recipe.name,
    account: 'dev0',
    trust: 'dev',
    dataDir: options.root,
    tokenFile: undefined,
    keyFile: undefined,
  };
  return withTables(context, values, 'write', async (opened) => {
    const loop = { ...options, ...opened, context };
    const { promise: usable, resolve: onUsable } = Promise.withResolvers<void>();
    await Promise.all([
      installOnSave(loop, onUsable),
      checkTypesOnSave(context, loop.project.folder),
      keepFunded(context, loop.session, loop.tables.address(loop.table)),
      usable.then(() => serve(loop)),
    ]);
  });
}

async function serve(loop: Loop): Promise<void> {
  const { context, session, project, tables, table, start } = loop;
  const address = tables.address(table);
  const first = await nextTransition(session, address);
  printEvent(context, { event: 'watching', table, address: hex(address) }, [
    `the table ${table} is ready; save a file to install it`,
  ]);
  await Promise.all([
    printCalls(context, session, address, first),
    start !== undefined && runStartCommand(context, start, project.folder, variablesOf(loop)),
  ]);
}

/** Tells the seed script and the `--start` command where the table is. */
function variablesOf({ context, api, tables, table }: Loop): NodeJS.ProcessEnv {
  return {
    ...context.environment,
    ANWANSI_API: api,
    ANWANSI_TRUST: 'dev',
    ANWANSI_TABLE: hex(tables.address(table)),
  };
}

/** @param onUsable - Called whenever the table exists with its seed data. */
async function installOnSave(loop: Loop, onUsable: () => void): Promise<void> {
  const { context, project } = loop;
  for await (const _ of savedVersions(project.folder, seedFile, context.signal)) {
    await buildAndInstall(loop).catch((error: unknown) => printFailure(context, error));
    if (await isUsable(loop).catch(() => false)) onUsable();
  }
}

async function buildAndInstall(loop: Loop): Promise<void> {
  const { context, table } = loop;
  const startedAt = performance.now();
  const program = await buildProject(context, await openProject(loop.project.folder));
  const buildMs = Math.round(performance.now() - startedAt);
  const cid = formatCid(blobCid(program));
  if (!(await isUsable(loop))) await createSeeded(loop, program);
  else await deployProgram(context, loop, program, { isDevelopment: true });
  const elapsedMs = Math.round(performance.now() - startedAt);
  printEvent(context, { event: 'installed', table, program: cid, buildMs, elapsedMs }, [
    `installed the program of ${table} in ${(elapsedMs / 1_000).toFixed(1)} s`,
  ]);
}

/** Exists from before a table is created until its seed script has succeeded. */
function unseededMark({ root, table }: Loop): string {
  return join(root, `${table}.unseeded`);
}

async function hasTable({ tables, table }: Loop): Promise<boolean> {
  return (await tables.status(table).catch(nullIfError(TableError, 'TABLE_UNKNOWN'))) !== null;
}

async function isUsable(loop: Loop): Promise<boolean> {
  return !existsSync(unseededMark(loop)) && (await hasTable(loop));
}

/** A script that was interrupted cannot be resumed, so it starts again with an empty table. */
async function createSeeded(loop: Loop, program: Uint8Array): Promise<void> {
  const { context, project, tables, table } = loop;
  if (await hasTable(loop)) await tables.delete(table);
  await writeFile(unseededMark(loop), '', { flush: true });
  const { address } = await tables.create(table, { program });
  printEvent(context, { event: 'created', table, address }, [
    `created the table ${table}, with the address ${address}`,
  ]);
  const hasRun = await runSeed(context, project.folder, variablesOf(loop));
  await rm(unseededMark(loop));
  if (hasRun) printEvent(context, { event: 'seeded', table }, [`ran ${seedFile}`]);
}

async function printFailure(context: Context, thrown: unknown): Promise<void> {
  context.signal.throwIfAborted();
  const error = ofSystem(await toCliError(thrown));
  const code = error instanceof ProtocolError ? error.code : 'UNEXPECTED';
  const { message } = error as Error;
  const hint = hintOf(error);
  printEvent(context, { event: 'failed', code, message, hint }, [
    ...`error ${code} ${message}\n${hint}`.trimEnd().split('\n'),
    'waiting for the next save',
  ]);
}
