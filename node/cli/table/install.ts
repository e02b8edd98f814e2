/** Prints the plan and the progress of an installation, for `table deploy`, `table configure` and `dev`. */
import { ProtocolError } from '../../../protocol/errors.ts';
import { blobCid, formatCid } from '../../../protocol/merkle/blob.ts';
import { sourceOf } from '../../../protocol/receipt/job/question.ts';
import { withoutControls } from '../../base/text.ts';
import type { InstallOptions, InstallPlan } from '../../client/deploy/install.ts';
import { programOf } from '../../client/tables/entry.ts';
import { nullIfUnavailable } from '../../client/tables/read/read.ts';
import type { TableSettings } from '../../client/tables/tables.ts';
import { builtBy, claimsSameSource, releaseOf } from '../../program/build-hint.ts';
import { catalogued } from '../connection/transaction.ts';
import type { Context } from '../frame/command.ts';
import type { Progress } from '../frame/output.ts';
import type { Opened } from './open.ts';

export type Deployed = Omit<InstallPlan, 'head'> & { readonly version: number };

type DeployOptions = Pick<InstallOptions, 'isDryRun' | 'isDevelopment'> & {
  readonly settings?: TableSettings;
};

/** Fewer rows take about a second, and need no progress. */
const shownRowCountMin = 1_000;

/** @param settings - Other settings that change in the same transaction, which is then always sent. */
export async function deployProgram(
  { output }: Context,
  opened: Opened,
  program: Uint8Array,
  { settings, isDryRun, isDevelopment }: DeployOptions = {},
): Promise<Deployed> {
  // Loaded on demand, so that help is fast.
  const { installProgram } = await import('../../client/deploy/install.ts');
  const session = { ...opened.session, advise: output.warn };
  let planned!: Omit<Deployed, 'version'>;
  const onPlan = async ({ head, isInstalled, steps }: InstallPlan): Promise<void> => {
    const replaced =
      head.program && (await programOf(session, head.program).catch(nullIfUnavailable));
    const first = isInstalled ? [installStep(replaced?.bytes ?? null, program)] : [];
    planned = { isInstalled, steps: [...first, ...steps] };
    for (const step of planned.steps) output.note(`plan: ${withoutControls(step)}`);
    if (isDryRun) return;
    output.writing(true);
    output.repeating(() => 'Run the command again to continue. That is always safe.');
  };
  let display: Progress | undefined;
  const startedAt = performance.now();
  const onProgress: InstallOptions['onProgress'] = (stage, done, total) => {
    if (total < shownRowCountMin) return;
    display ??= output.progress();
    display.show({
      state: stage,
      elapsedMs: performance.now() - startedAt,
      subtasks: { done, total, name: 'rows and index entries' },
    });
  };
  const table = opened.tables.address(opened.table);
  const isProgramOnly = settings === undefined;
  const options = { isDryRun, isDevelopment, isProgramOnly, onPlan, onProgress };
  const version = await installProgram(session, table, { ...settings, program }, options)
    .finally(() => display?.end())
    .catch((error: unknown) => explainBuilds(opened, program, error));
  return { version, ...planned };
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
async function explainBuilds(
  { tables, table }: Opened,
  program: Uint8Array,
  error: unknown,
): Promise<never> {
  const isPending = error instanceof ProtocolError && error.code === 'TABLE_APPROVAL_PENDING';
  if (!isPending || sourceOf(program) === null) throw error;
  const { approvals = [] } = await tables.status(table);
  const changes = new Set(approvals.flatMap(({ kind, id }) => (kind === 'configure' ? id : [])));
  if (changes.size < 2) throw error;
  throw catalogued(
    error.code,
    error.message,
    `Release ${builtBy(program)} built your program, ${formatCid(blobCid(program))}. Another release builds the same ` +
      'source to another id, so all owners must build with the same release, or give the same .wasm file.',
  );
}
