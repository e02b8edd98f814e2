/** Installs a program on a table. `table deploy`, `table configure` and `dev` all go through here. */
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { separatorOf, type TableHead } from '../../../protocol/ledger/tables/store.ts';
import { blobCid, formatCid } from '../../../protocol/merkle/blob.ts';
import type { Cid } from '../../../protocol/merkle/cid.ts';
import { sourceOf } from '../../../protocol/receipt/job/question.ts';
import { poll } from '../../base/async.ts';
import { withoutControls } from '../../base/text.ts';
import type { DeploymentOptions, PreparedDeployment } from '../../client/deploy/deploy.ts';
import { fetchProgram } from '../../client/jobs/named-program.ts';
import { changesControl } from '../../client/tables/admin/owners.ts';
import { latestHead } from '../../client/tables/read/read.ts';
import type { TableSettings } from '../../client/tables/tables.ts';
import type { TableAccess } from '../../client/typed/access.ts';
import { separator } from '../../definition/keys.ts';
import { builtBy, claimsSameSource, releaseOf } from '../../program/build-hint.ts';
import {
  currentDefinitionRuntime,
  definitionRuntime,
  isDefinitionProgram,
} from '../../program/kind.ts';
import { catalogued } from '../connection/transaction.ts';
import type { Context } from '../frame/command.ts';
import type { Progress } from '../frame/output.ts';
import type { Opened } from './open.ts';

export type InstallOptions = {
  /** Other settings that change in the same transaction. That is then sent even if the table has the program. */
  readonly settings?: Omit<TableSettings, 'program'>;
  readonly isDryRun?: boolean;
  /** Only installs, for an owner whose rows or installed program can no longer be read. */
  readonly isUnchecked?: boolean;
};

export type Deployed = {
  readonly version: number;
  /** False if the table already had the program. */
  readonly isInstalled: boolean;
  readonly steps: readonly string[];
};

/** Fewer rows take about a second, and need no progress. */
const shownRowCountMin = 1_000;
/** Enough for a piece of large rows with a slow schema. */
const pieceFuel = 2n ** 28n;
/** The node that answers a read can lag behind the one that has reported the installation. */
const installedWait = { intervalMs: 100, timeoutMs: 10_000 };

/**
 * Prints the plan, and installs the program. A definition is checked against the rows first, and migrates them.
 * @throws CliError TABLE_DEPLOY_REFUSED
 */
export async function deployProgram(
  context: Context,
  opened: Opened,
  program: Uint8Array,
  { settings, isDryRun = false, isUnchecked = false }: InstallOptions = {},
): Promise<Deployed> {
  const { output } = context;
  const head = await latestHead(opened.session, opened.tables.address(opened.table));
  const isInstalled = head.program === null || !sameBytes(head.program, blobCid(program));
  const { node, signal } = opened.session;
  const replaced =
    isInstalled && head.program ? await fetchProgram(node, head.program as Cid, signal) : null;
  if (isInstalled && !isUnchecked) refuseMismatch(head, replaced, program);
  const first = isInstalled ? [installStep(replaced, program)] : [];
  const announce = (more: readonly string[]): Deployed => {
    const steps = [...first, ...more];
    for (const step of steps) output.note(`plan: ${withoutControls(step)}`);
    if (!isDryRun) output.writing(true);
    return { version: head.version, isInstalled, steps };
  };
  const install = async (): Promise<void> => {
    if (isInstalled || settings !== undefined) await configure(opened, { ...settings, program });
  };
  if (isUnchecked || !isDefinitionProgram(program)) {
    const deployed = announce([]);
    if (!isDryRun) await install();
    return deployed;
  }
  return withPlan(context, opened, program, async (plan, access) => {
    for (const warning of plan.warnings) output.warn(withoutControls(warning));
    refuseDangers(plan, settings);
    const deployed = announce(plan.steps);
    if (isDryRun) return deployed;
    output.repeating(() => 'Run the command again to continue. That is always safe.');
    return { ...deployed, version: await runPlan(opened, plan, access, blobCid(program), install) };
  });
}

const refused = (reason: string, advice?: string): Error =>
  catalogued('TABLE_DEPLOY_REFUSED', `the table is unchanged, because ${reason}`, advice);

/** @param replaced - The installed program; null if there is none, or if the node lacks it. */
function refuseMismatch(head: TableHead, replaced: Uint8Array | null, program: Uint8Array): void {
  const suitsDefinitions = separatorOf(head) === separator;
  if (isDefinitionProgram(program)) {
    if (suitsDefinitions) return;
    const advice = 'Create a new table with this program, and import the rows.';
    throw refused(`a definition needs a table with the separator ${separator}`, advice);
  }
  const mayHaveDefinition = replaced ? isDefinitionProgram(replaced) : head.program !== null;
  if (suitsDefinitions && mayHaveDefinition)
    throw refused(
      `${replaced ? 'it has' : 'the node lacks its program, which may be'} a definition, whose indexes and ids the new program would not maintain`,
      'If you mean that, use `anwansi table configure --program PROGRAM --unchecked`.',
    );
}

/** Contracts and audits pin a program's id, so an owner needs to know if a new release is what changes it. */
function installStep(installed: Uint8Array | null, program: Uint8Array): string {
  const step = `install the program ${formatCid(blobCid(program))}`;
  if (installed === null || sourceOf(installed) === null || releaseOf(program) === null)
    return step;
  const isSameSource = claimsSameSource(installed, program);
  if (!isSameSource && releaseOf(installed) === releaseOf(program)) return step;
  const what = isSameSource ? 'only the runtime changes' : 'this also changes the runtime';
  return `${step}; ${what}, from release ${builtBy(installed)} to ${builtBy(program)}, and contracts and audits that pin the old id need the new one`;
}

/** An approval names only the program's id, so owners whose builds differ cannot see why. */
async function configure(
  { tables, table }: Opened,
  settings: TableSettings & { readonly program: Uint8Array },
): Promise<void> {
  try {
    await tables.configure(table, settings);
  } catch (error) {
    const isPending = error instanceof ProtocolError && error.code === 'TABLE_APPROVAL_PENDING';
    if (!isPending || sourceOf(settings.program) === null) throw error;
    const { approvals = [] } = await tables.status(table);
    const changes = new Set(approvals.flatMap(({ kind, id }) => (kind === 'configure' ? id : [])));
    if (changes.size < 2) throw error;
    throw catalogued(
      error.code,
      error.message,
      `Release ${builtBy(settings.program)} built your program, ${formatCid(blobCid(settings.program))}. Another release builds the same ` +
        'source to another id, so all owners must build with the same release, or give the same .wasm file.',
    );
  }
}

function refuseDangers(
  { dangers, needsRepairs }: PreparedDeployment,
  settings: InstallOptions['settings'] = {},
): void {
  if (dangers.length > 0) throw refused(dangers.map(withoutControls).join('\nAlso, '));
  if (needsRepairs && changesControl(settings))
    throw refused(
      'its rows must be migrated, which its new control may not allow',
      'Install the program first, and then change the owners or seal the table.',
    );
}

async function withPlan<T>(
  { output }: Context,
  { tables, table, session }: Opened,
  program: Uint8Array,
  use: (prepared: PreparedDeployment, access: TableAccess) => Promise<T>,
): Promise<T> {
  if (definitionRuntime(program) < currentDefinitionRuntime)
    throw refused(
      'this build of the definition is too old to check the rows',
      'Build its source again.',
    );
  // Loaded on demand, so that help is fast.
  const { deploymentAccess } = await import('../../client/typed/network.ts');
  const { prepareDeployment } = await import('../../client/deploy/deploy.ts');
  const executor = await session.executor();
  const programPath = await executor.files.write(program);
  const access = deploymentAccess(session, tables.address(table));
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
    const built = { sandbox, programId: hex(blobCid(program)) };
    return await use(await prepareDeployment(access, built, { onProgress }), access);
  } finally {
    display?.end();
    await executor.files.remove(programPath);
    await access.close();
  }
}

/** Returns the last version that it has seen. */
function runPlan(
  { tables, table, session }: Opened,
  { run }: PreparedDeployment,
  access: TableAccess,
  cid: Cid,
  install: () => Promise<void>,
): Promise<number> {
  const writer = tables.writer(table, {
    entry: 'transact',
    fuel: pieceFuel,
    program: formatCid(cid),
  });
  const read = async () => {
    const latest = await access.latest({});
    return latest.programId === hex(cid) ? latest : undefined;
  };
  return run({
    access,
    send: writer.send,
    install: async () => {
      await install();
      const installed = await poll(read, { ...installedWait, signal: session.signal });
      if (installed !== undefined) return installed;
      throw catalogued('TABLE_OTHER_PROGRAM', 'another program has been installed meanwhile');
    },
  }).finally(writer.close);
}
