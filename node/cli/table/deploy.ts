/** The command `table deploy`, and the warnings that `table configure` takes from its plan. */
import { hex } from '../../../protocol/bytes.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { blobCid, formatCid } from '../../../protocol/merkle/blob.ts';
import { openProject } from '../../authoring/project.ts';
import { poll } from '../../base/async.ts';
import { withoutControls } from '../../base/text.ts';
import type {
  DeploymentOptions,
  DeploymentTarget,
  PreparedDeployment,
} from '../../client/deploy/deploy.ts';
import type { TableAccess } from '../../client/typed/access.ts';
import { definitionRuntime, isDefinitionProgram } from '../../program/kind.ts';
import { priceLimit } from '../account/keys.ts';
import { catalogued } from '../connection/transaction.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import type { Progress } from '../frame/output.ts';
import { buildProject } from '../program/build-project.ts';
import {
  type Opened,
  printResult,
  programOf,
  tableArgument,
  tableOptions,
  withTables,
} from './open.ts';

export type Deployed = {
  readonly version: number;
  /** False if the table already had the program. */
  readonly isInstalled: boolean;
  readonly steps: readonly string[];
};

/** Rows are stored in the order of a hash, so the first ones are a fair sample. */
const sampledRowCount = 20_000;
/** Fewer rows take about a second, and need no progress. */
const shownRowCountMin = 1_000;
/** Enough for a piece of large rows with a slow schema. */
const pieceFuel = 2n ** 28n;
/** The node that answers a read can lag behind the one that has reported the installation. */
const installedWait = { intervalMs: 100, timeoutMs: 10_000 };

async function withPlan<T>(
  { output }: Context,
  { tables, table, session }: Opened,
  program: Uint8Array,
  use: (prepared: PreparedDeployment, access: TableAccess) => Promise<T>,
  rowCountMax?: number,
): Promise<T> {
  // Loaded on demand, so that help is fast.
  const { networkAccess } = await import('../../client/typed/network.ts');
  const { prepareDeployment } = await import('../../client/deploy/deploy.ts');
  const access = await networkAccess(session, tables.address(table));
  const executor = await session.executor();
  const programPath = await executor.files.write(program);
  let display: Progress | undefined;
  const startedAt = performance.now();
  const onProgress: DeploymentOptions['onProgress'] = (stage, done, total) => {
    if (total < shownRowCountMin) return;
    display ??= output.progress();
    display.show({
      state: stage,
      elapsedMs: performance.now() - startedAt,
      subtasks: { done, total, name: 'rows and index entries' },
    });
  };
  try {
    const sandbox = { executor, programPath, signal: session.signal };
    const built = {
      sandbox,
      runtime: definitionRuntime(program),
      programId: hex(blobCid(program)),
    };
    const prepared = await prepareDeployment(access, built, { onProgress }, rowCountMax);
    return await use(prepared, access);
  } finally {
    display?.end();
    await executor.files.remove(programPath);
    await access.close();
  }
}

function checkDeployable(program: Uint8Array): void {
  if (!isDefinitionProgram(program))
    throw catalogued(
      'TABLE_NO_DEFINITION',
      'the program was not built from a definition',
      'Install it with `anwansi table configure --program`.',
    );
  if (definitionRuntime(program) < 3)
    throw catalogued(
      'TABLE_DEPLOY_REFUSED',
      'a program of runtime 2 cannot check or migrate rows',
      'Set "runtime": 3 in program.json, or install it with `anwansi table configure --program`.',
    );
}

/** Prints the plan, installs the program, and migrates. @throws CliError TABLE_DEPLOY_REFUSED */
export async function deployProgram(
  context: Context,
  opened: Opened,
  program: Uint8Array,
  isDryRun = false,
): Promise<Deployed> {
  const { output } = context;
  const { tables, table } = opened;
  checkDeployable(program);
  return withPlan(context, opened, program, async ({ run, ...plan }, access) => {
    const current = await access.latest({});
    const cid = blobCid(program);
    const isInstalled = current.programId !== hex(cid);
    const steps = [
      ...(isInstalled ? [`install the program ${formatCid(cid)}`] : []),
      ...plan.steps,
    ];
    for (const warning of plan.warnings) output.warn(withoutControls(warning));
    if (plan.dangers.length > 0)
      throw catalogued(
        'TABLE_DEPLOY_REFUSED',
        `the table is unchanged, because ${plan.dangers.map(withoutControls).join('\nAlso, ')}`,
      );
    for (const step of steps) output.note(`plan: ${withoutControls(step)}`);
    if (isDryRun) return { version: current.version, isInstalled, steps };
    output.writing(true);
    output.repeating(() => 'Run the command again to continue. That is always safe.');
    const writer = tables.writer(table, {
      entry: 'transact',
      fuel: pieceFuel,
      program: formatCid(cid),
    });
    const target: DeploymentTarget = {
      access,
      install: async () => {
        if (isInstalled) await tables.configure(table, { program });
        const read = async () => {
          const latest = await access.latest({});
          return latest.programId === hex(cid) ? latest : undefined;
        };
        const installed = await poll(read, { ...installedWait, signal: context.signal });
        if (installed !== undefined) return installed;
        throw catalogued('TABLE_OTHER_PROGRAM', 'another program has been installed meanwhile');
      },
      send: writer.send,
    };
    const version = await run(target).finally(writer.close);
    return { version, isInstalled, steps };
  });
}

/** Never fails, because an owner must be able to replace a program whose rows or code are lost. */
export async function warnOfDangers(
  context: Context,
  opened: Opened,
  program: Uint8Array | null | undefined,
): Promise<void> {
  if (!program || !isDefinitionProgram(program)) return;
  const { warn } = context.output;
  const report = async ({ dangers, warnings, needsRepairs, isWhole }: PreparedDeployment) => {
    for (const text of [...dangers, ...warnings]) warn(withoutControls(text));
    if (!isWhole) warn('only a sample of the rows was checked; `anwansi table deploy` checks all');
    if (needsRepairs)
      warn('rows or indexes are not up to date until you run `anwansi table deploy`');
  };
  await withPlan(context, opened, program, report, sampledRowCount).catch((error: unknown) => {
    if (!(error instanceof ProtocolError) || context.signal.aborted) throw error;
    if (!['TABLE_NO_DEFINITION', 'TABLE_UNKNOWN'].includes(error.code))
      warn(`the rows were not checked against the new program: ${withoutControls(error.message)}`);
  });
}

export const tableDeploy = defineCommand({
  name: 'table deploy',
  writes: true,
  summary: 'Build a definition, check it against a table’s rows, install it, and migrate.',
  examples: [
    ['anwansi table deploy shop', 'Deploy the project in this folder.'],
    ['anwansi table deploy shop --dry-run', 'Only print the plan.'],
  ],
  arguments: { table: tableArgument },
  options: {
    ...tableOptions,
    priceLimit,
    program: {
      kind: 'path',
      placeholder: 'FOLDER',
      describe: 'The project to build, or a .wasm file. Default: the current folder.',
    },
    dryRun: { kind: 'flag', describe: 'Print the plan, and change nothing.' },
  },
  run: async (context, values) => {
    const { dryRun } = values;
    const { program: path = context.resolvePath('.') } = values;
    const program = path.endsWith('.wasm')
      ? (await programOf(path, context))!
      : await buildProject(context, await openProject(path));
    await withTables(context, values, dryRun ? 'read' : 'write', async (opened) => {
      const deployed = await deployProgram(context, opened, program, dryRun);
      const summary = dryRun ? 'nothing was changed, because this is a dry run' : 'deployed';
      printResult(context, deployed, [`version ${deployed.version}: ${summary}`]);
    });
  },
});
