/**
 * Deploys a definition to a table that has rows and other writers.
 *
 * 1. `survey.ts` runs the new program over the verified rows, and `plan.ts` turns what it finds into a plan.
 *    `compare.ts` adds what the installed and the new program would do differently.
 * 2. The program is installed, but only over the program that the plan has seen. From then on, its reads migrate
 *    old rows (`node/definition/migrations.ts`).
 * 3. A second survey finds what is still to do, including what writers have stored since the first. `pieces.ts`
 *    sends those keys to `$migrate`. The new program creates no such work, so one survey finds all of it. That
 *    survey runs the program only on the rows that have changed since the first.
 * 4. `finish.ts` tells the program that its indexes are complete and its moves are done.
 *
 * No step keeps any state, so an interrupted deployment continues when it is run again.
 *
 * `edit.ts` gives an owner's edit the same checks and repairs. `install.ts` runs both on a network.
 */
import { withoutControls } from '../../base/text.ts';
import type { DefinitionOutline } from '../../definition/outline.ts';
import { TableError } from '../../verifier/tables/error.ts';
import type { OpenedVersion, TableAccess } from '../typed/access.ts';
import { type OutlinedSandbox, outlineIn } from '../typed/outline.ts';
import { comparePrograms, streamDangers } from './compare.ts';
import { beginDeployment, type FinishTarget, finishDeployment } from './finish.ts';
import { deleteToken, markPlainRows } from './marks.ts';
import { type FailedRepair, sendRepairs } from './pieces.ts';
import { type DeploymentPlan, planOf } from './plan.ts';
import { type RowSurvey, type SurveyedProgram, type SurveyOptions, surveyRows } from './survey.ts';

export type NewProgram = Pick<OpenedVersion, 'programId'> & { readonly sandbox: OutlinedSandbox };

export type DeploymentTarget = FinishTarget & {
  /** Returns a version that has the new program. Rejects unless the table still has the program of `checked`. */
  readonly install: (checked: OpenedVersion) => Promise<OpenedVersion>;
};

export type DeploymentOptions = Pick<SurveyOptions, 'rowsPerShare'> & {
  /** Assumes that no writer sends an id during the deployment, so that `ids.caller` can change while none lives. */
  readonly isDevelopment?: boolean | undefined;
  readonly onProgress?: (stage: 'checking' | 'migrating', done: number, total: number) => void;
};

export type PreparedDeployment = DeploymentPlan & {
  /** Installs the program, and migrates. Returns the last version that it has seen. */
  readonly run: (target: DeploymentTarget) => Promise<number>;
};

export function refused(reason: string): TableError {
  return new TableError('TABLE_DEPLOY_REFUSED', `the table is unchanged, because ${reason}`);
}

export function throwIfDangerous(dangers: readonly string[]): void {
  if (dangers.length > 0) throw refused(dangers.map(withoutControls).join('\nAlso, '));
}

export function unfinished(cause: string): TableError {
  const message = `the change is made, but some rows or indexes are not up to date: ${cause}`;
  return new TableError('TABLE_DEPLOY_UNFINISHED', message);
}

function throwIfFailed(failed: FailedRepair | null): void {
  if (failed !== null) throw unfinished(`${JSON.stringify(failed.key)}: ${failed.reason}`);
}

function throwIfLate([danger]: readonly string[]): void {
  if (danger !== undefined) throw unfinished(`rows have changed since the plan: ${danger}`);
}

/** @param token - From `beginDeployment`, before `version`. */
export async function migrate(
  target: Omit<DeploymentTarget, 'install'>,
  token: string | null,
  version: OpenedVersion,
  program: SurveyedProgram,
  before: DefinitionOutline,
  { onProgress, ...options }: DeploymentOptions & Pick<SurveyOptions, 'memory'>,
): Promise<RowSurvey> {
  const survey = await surveyRows(version, program, {
    ...options,
    onProgress: (done, total) => onProgress?.('checking', done, total),
    repair: async (keys, kind) => {
      const report = (done: number): void => onProgress?.('migrating', done, keys.length);
      throwIfFailed(await sendRepairs(target.send, keys, kind, report));
    },
  });
  const { dangers, needsRepairs } = planOf(before, program.outline, survey, true);
  throwIfLate(dangers);
  if (!needsRepairs && token === null) return survey;
  const reason = await finishDeployment(target, token, program.outline, survey);
  if (reason !== null) throw unfinished(reason);
  return survey;
}

/**
 * One key for each wrong index and each move. The program may take those for complete until a repair shows it
 * otherwise, so these keys are sent before the second survey.
 */
function evidenceOf({ indexes, routes }: RowSurvey): string[] {
  const moving = [...routes].filter(([route]) => new Set(route.split(' ')).size > 1);
  return [...indexes, ...moving].flatMap(([, key]) => key ?? []);
}

/** The network notices the calls that an edit has written only after a call has opened the schedule (SC1). */
export async function wakeSchedule(access: TableAccess, { census }: RowSurvey): Promise<void> {
  if (census.hasSchedule) await access.send({ key: '$schedule', message: null }, {});
}

const noOutline: DefinitionOutline = { operations: {}, indexes: {} };

/** A table may have had a plain program so far, or none. */
async function installedOutline(version: OpenedVersion): Promise<DefinitionOutline> {
  try {
    return await outlineIn(version);
  } catch (error) {
    if (error instanceof TableError && error.code === 'TABLE_NO_DEFINITION') return noOutline;
    throw error;
  }
}

/** Only reads. */
export async function prepareDeployment(
  access: Pick<TableAccess, 'latest'>,
  { sandbox, programId }: NewProgram,
  given: DeploymentOptions = {},
): Promise<PreparedDeployment> {
  const options = { ...given, memory: { pages: new Map(), findings: new Map() } };
  const { onProgress, ...rest } = options;
  const version = await access.latest({});
  const before = await installedOutline(version);
  const outline = await outlineIn(version, sandbox);
  const program = { sandbox, outline };
  const survey = await surveyRows(version, program, {
    ...rest,
    onProgress: (done, total) => onProgress?.('checking', done, total),
  });
  const isInstalled = programId === version.programId;
  const plan = planOf(before, outline, survey, isInstalled);
  const isCompared = !isInstalled && before !== noOutline;
  const changes = isCompared
    ? await comparePrograms(version, before, program, survey, rest)
    : { steps: [], dangers: [] };
  const dangers = [...plan.dangers, ...changes.dangers];
  const run: PreparedDeployment['run'] = async (target) => {
    throwIfDangerous(dangers);
    if (before === noOutline)
      await markPlainRows(target.access, version, survey, plan.needsRepairs, outline.counters);
    if (!isInstalled && survey.census.hasToken) await deleteToken(target.access);
    let installed = await target.install(version);
    if (before === noOutline) await wakeSchedule(target.access, survey);
    if (installed.version === version.version && !plan.needsRepairs) return installed.version;
    throwIfFailed(await sendRepairs(target.send, evidenceOf(survey)));
    const begun = plan.needsRepairs ? await beginDeployment(target.send) : null;
    if (begun !== null) installed = await target.access.latest({ minVersion: begun.minVersion });
    const second = await migrate(target, begun?.token ?? null, installed, program, before, options);
    // A row that was stranded meanwhile is reported only now, so that it cannot keep lists and writes refused.
    throwIfLate(planOf(before, outline, second, isInstalled).dangers);
    if (isCompared) throwIfLate(streamDangers(version, before, outline, second));
    return (await target.access.latest({})).version;
  };
  return { ...plan, steps: [...plan.steps, ...changes.steps], dangers, run };
}
