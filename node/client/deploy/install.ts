/** The one path by which a table on a network gets a program, or a definition's table gets rows from its owner. */

import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { separatorOf, type TableHead } from '../../../protocol/ledger/tables/store.ts';
import { blobCid, formatCid } from '../../../protocol/merkle/blob.ts';
import { linesOfBytes } from '../../../protocol/table/row.ts';
import { cidView } from '../../api-schema/table-views.ts';
import { poll } from '../../base/async.ts';
import { withoutControls } from '../../base/text.ts';
import { separator } from '../../definition/keys.ts';
import {
  currentDefinitionRuntime,
  definitionRuntime,
  isDefinitionProgram,
} from '../../program/kind.ts';
import { carriedOutline } from '../../program/outline-section.ts';
import { batchesOf } from '../../verifier/tables/batch.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { headToConfigure, replaceSettings, requestedControl } from '../tables/admin/configure.ts';
import { checkProgramSeparator } from '../tables/admin/definitions.ts';
import { rowsOfNewTable } from '../tables/admin/load.ts';
import { changesControl } from '../tables/admin/owners.ts';
import type { EditGuard } from '../tables/batches/request.ts';
import { openCalls } from '../tables/calls/network.ts';
import { checkInstallable, programOf } from '../tables/entry.ts';
import type { NewTable, TableSettings } from '../tables/options.ts';
import { writeError } from '../tables/order/outcome.ts';
import { nullIfUnavailable } from '../tables/read/read.ts';
import type { TableSession } from '../tables/session.ts';
import type { OpenedVersion } from '../typed/access.ts';
import { deploymentAccess } from '../typed/network.ts';
import { type OutlinedSandbox, outlineIn } from '../typed/outline.ts';
import {
  type DeploymentOptions,
  type DeploymentTarget,
  prepareDeployment,
  refused,
  throwIfDangerous,
  unfinished,
} from './deploy.ts';
import { checkEdit, checkWritten, editRefused, repairEdit } from './edit.ts';

export type InstallPlan = {
  readonly head: TableHead;
  /** False if the table already has the program. */
  readonly isInstalled: boolean;
  /** What follows the installation. The strings are not yet safe for a terminal. */
  readonly steps: readonly string[];
};

export type InstallOptions = Pick<DeploymentOptions, 'onProgress' | 'isDevelopment'> & {
  readonly isDryRun?: boolean | undefined;
  /** Sends no change of the settings if the table has the program, so that any writer can finish a deployment. */
  readonly isProgramOnly?: boolean | undefined;
  /** Called once all checks have passed, before anything changes. */
  readonly onPlan?: (plan: InstallPlan) => unknown;
};

/** Enough for a piece of large rows with a slow schema. */
const pieceFuel = 2n ** 28n;
/** The node that answers a read can lag behind the one that has reported the installation. */
const installedWait = { intervalMs: 100, timeoutMs: 10_000 };
const checkedPageBytes = 2 ** 20;

const isTooOld = (definition: Uint8Array): boolean =>
  definitionRuntime(definition) < currentDefinitionRuntime;
const tooOldText =
  'this build of the definition is too old to check the rows; build its source again, and deploy that';
const lostText = 'the node lacks its program, which may be a definition';

/** Null if the table has no definition. */
async function installedDefinition(
  session: TableSession,
  head: TableHead,
): Promise<Uint8Array | 'lost' | null> {
  if (head.program === null || separatorOf(head) !== separator) return null;
  const program = await programOf(session, head.program).catch(nullIfUnavailable);
  if (program === null) return 'lost';
  return isDefinitionProgram(program.bytes) ? program.bytes : null;
}

async function withSandbox<T>(
  session: TableSession,
  program: Uint8Array,
  use: (sandbox: OutlinedSandbox) => Promise<T>,
): Promise<T> {
  const executor = await session.executor();
  const programPath = await executor.files.write(program);
  return use({
    executor,
    programPath,
    signal: session.signal,
    outline: carriedOutline(program),
  }).finally(() => executor.files.remove(programPath));
}

async function withTarget<T>(
  session: TableSession,
  table: Uint8Array,
  program: string,
  use: (target: Omit<DeploymentTarget, 'install'>) => Promise<T>,
): Promise<T> {
  const access = deploymentAccess(session, table);
  const { send, close } = openCalls(session, table, { fuel: pieceFuel, program });
  const isStalled = async (): Promise<boolean> =>
    (await session.ask.table(table)).schedule?.stall != null;
  return use({ access, send, isStalled }).finally(() => Promise.all([close(), access.close()]));
}

/**
 * Installs a program, and changes the other settings with it. A definition is checked against the rows first, and
 * migrates them. Returns the last version that it has seen.
 * @throws TableError TABLE_DEPLOY_REFUSED, TABLE_SETTINGS_CHANGED, TABLE_DEPLOY_UNFINISHED
 */
export async function installProgram(
  session: TableSession,
  table: Uint8Array,
  settings: TableSettings,
  { isDryRun, isProgramOnly, onPlan, ...options }: InstallOptions = {},
): Promise<number> {
  const { signal } = session;
  const { program = null, unchecked } = settings;
  // The change is signed for this head, so the ledger rejects it if anyone configures the table during the checks.
  const head = await headToConfigure(session, table);
  const isInstalled = !(program && head.program && sameBytes(head.program, blobCid(program)));
  const isSent = !isDryRun && (isInstalled || !isProgramOnly);
  if (isSent) await requestedControl(session, head, settings);
  checkInstallable(program, head);
  checkProgramSeparator(program, separatorOf(head));
  if (unchecked || program === null || !isDefinitionProgram(program)) {
    const replaced = unchecked || !isInstalled ? null : await installedDefinition(session, head);
    if (replaced !== null)
      throw refused(
        `${replaced === 'lost' ? lostText : 'it has a definition'}, whose indexes and ids would no longer be maintained; if you mean that, use \`anwansi table configure --unchecked\``,
      );
    await onPlan?.({ head, isInstalled, steps: [] });
    if (isSent) await replaceSettings(session, table, head, settings);
    return head.version;
  }
  if (isTooOld(program)) throw refused(tooOldText);
  const programId = hex(blobCid(program));
  const deploy = async (
    sandbox: OutlinedSandbox,
    target: Omit<DeploymentTarget, 'install'>,
  ): Promise<number> => {
    const { access } = target;
    const plan = await prepareDeployment(access, { sandbox, programId }, options);
    for (const warning of plan.warnings) session.advise?.(withoutControls(warning));
    throwIfDangerous(plan.dangers);
    if (plan.needsRepairs && changesControl(settings))
      throw refused(
        'its rows must be migrated, which its new control may not allow. Install the program first, and then change the owners or seal the table',
      );
    await onPlan?.({ head, isInstalled, steps: plan.steps });
    if (isDryRun) return head.version;
    const read = async (): Promise<OpenedVersion | undefined> => {
      const latest = await access.latest({});
      return latest.programId === programId ? latest : undefined;
    };
    const install: DeploymentTarget['install'] = async (checked) => {
      if (checked.programId !== (head.program ? hex(head.program) : ''))
        throw new TableError(
          'TABLE_SETTINGS_CHANGED',
          'another program was installed during the checks',
        );
      if (isSent) await replaceSettings(session, table, head, settings);
      const installed = await poll(read, { ...installedWait, signal });
      if (installed !== undefined) return installed;
      throw new TableError('TABLE_OTHER_PROGRAM', 'another program has been installed meanwhile');
    };
    return plan.run({ ...target, install });
  };
  return withSandbox(session, program, (sandbox) =>
    withTarget(session, table, formatCid(blobCid(program)), (target) => deploy(sandbox, target)),
  );
}

/** @param rowCount - How many rows an earlier reading has found. @throws TableError TABLE_EDIT_REFUSED */
export async function checkNewTable(
  session: TableSession,
  program: Uint8Array,
  requested: NewTable,
  rowCount: number,
): Promise<void> {
  if (isTooOld(program)) throw editRefused(tooOldText);
  const timeMs = Date.now();
  // A survey of given lines needs no more of a version.
  const version = {
    scope: { table: '0'.repeat(64), createdMs: timeMs },
    timeMs,
    rowCount,
  } as OpenedVersion;
  async function* pages(): AsyncGenerator<readonly string[]> {
    let count = 0;
    for await (const batch of batchesOf(rowsOfNewTable(requested), checkedPageBytes)) {
      count += batch.count;
      yield linesOfBytes(batch.bytes);
    }
    if (count !== rowCount)
      throw new TableError('TABLE_BATCH', 'the rows changed while they were read');
  }
  await withSandbox(session, program, async (sandbox) =>
    checkWritten(version, { sandbox, outline: await outlineIn(version, sandbox) }, pages),
  );
}

/** For one call. */
export function editGuard(): EditGuard {
  // A call that resumes an edit has no check.
  let mayHaveDefinition = true;
  return {
    check: async (session, { table, head, ...edit }) => {
      mayHaveDefinition = separatorOf(head) === separator;
      const definition = await installedDefinition(session, head);
      if (definition === null) return edit.batch;
      if (definition === 'lost' || isTooOld(definition))
        throw editRefused(definition === 'lost' ? lostText : tooOldText);
      return withTarget(session, table, cidView(head.program!), async ({ access }) =>
        checkEdit(await access.latest({}), edit),
      );
    },
    repair: async (session, table, minVersion) => {
      if (!mayHaveDefinition) return;
      try {
        const head = await headToConfigure(session, table);
        if ((await installedDefinition(session, head)) === null) return;
        await withTarget(session, table, cidView(head.program!), async (target) =>
          repairEdit(target, await target.access.latest({ minVersion })),
        );
      } catch (cause) {
        if (session.signal.aborted || !(cause instanceof ProtocolError)) throw cause;
        const isExplained = cause.code === 'TABLE_DEPLOY_UNFINISHED';
        const error = isExplained ? cause : unfinished(`${cause.code}: ${cause.message}`);
        throw writeError(error, true);
      }
    },
  };
}
