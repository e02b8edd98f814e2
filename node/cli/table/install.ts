/** Prints the plan and the progress of an installation, for `table deploy`, `table configure` and `dev`. */

import { blobCid, formatCid } from '../../../protocol/merkle/blob.ts';
import { sourceOf } from '../../../protocol/receipt/job/question.ts';
import { cidView } from '../../api-schema/table-views.ts';
import { withoutControls } from '../../base/text.ts';
import type { InstallOptions, InstallPlan } from '../../client/deploy/install.ts';
import type { PendingChange } from '../../client/tables/admin/decisions.ts';
import { programOf } from '../../client/tables/entry.ts';
import { nullIfUnavailable } from '../../client/tables/read/read.ts';
import type { TableSettings } from '../../client/tables/tables.ts';
import { builtBy, claimsSameSource, releaseOf } from '../../program/build-hint.ts';
import type { Context } from '../frame/command.ts';
import type { Progress } from '../frame/output.ts';
import type { Opened } from './open.ts';
import { pendingLines, pendingOf } from './pending.ts';

export type Deployed = Omit<InstallPlan, 'head'> & {
  readonly version: number;
  /** What the owners of a shared table had approved before. Null if the node does not prove it. */
  readonly pending: readonly PendingChange[] | null;
};

type DeployOptions = Pick<InstallOptions, 'isDryRun' | 'isDevelopment'> & {
  readonly settings?: TableSettings;
  /** Receives the ids of the pending changes that the plan shows. */
  readonly shownIds?: Set<string>;
};

/** Fewer rows take about a second, and need no progress. */
const shownRowCountMin = 1_000;

/** @param settings - Other settings that change in the same transaction, which is then always sent. */
export async function deployProgram(
  { output }: Context,
  opened: Opened,
  program: Uint8Array,
  { settings, isDryRun, isDevelopment, shownIds }: DeployOptions = {},
): Promise<Deployed> {
  // Loaded on demand, so that help is fast.
  const { installProgram } = await import('../../client/deploy/install.ts');
  const session = { ...opened.session, advise: output.warn };
  let planned!: Omit<Deployed, 'version'>;
  const onPlan = async ({ head, isInstalled, steps }: InstallPlan): Promise<void> => {
    const replaced =
      head.program && (await programOf(session, head.program).catch(nullIfUnavailable));
    const first = isInstalled ? [installStep(replaced?.bytes ?? null, program)] : [];
    const pending = (head.control?.threshold ?? 0) > 1 ? await pendingOf(opened) : [];
    planned = { isInstalled, steps: [...first, ...steps], pending };
    for (const step of planned.steps) output.note(`plan: ${withoutControls(step)}`);
    notePending(output, pending ?? [], opened, head, program);
    for (const { id } of pending ?? []) shownIds?.add(id);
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
  const version = await installProgram(session, table, { ...settings, program }, options).finally(
    () => display?.end(),
  );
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

/** Shows an owner what the others have approved. A program's id does not say why two builds differ. */
function notePending(
  output: Context['output'],
  pending: readonly PendingChange[],
  { session }: Opened,
  head: InstallPlan['head'],
  program: Uint8Array,
): void {
  const own = formatCid(blobCid(program));
  const installed = head.program && cidView(head.program);
  for (const one of pending)
    for (const line of pendingLines(one, session.trust)) output.note(`plan: ${line}`);
  const isOther = pending.some(
    ({ settings }) => settings?.program && ![own, installed].includes(settings.program),
  );
  if (!isOther) return;
  const advice = `. Release ${builtBy(program)} built yours. Another release builds the same source to another id, so all owners must build with the same release, or give the same .wasm file`;
  output.warn(
    `a pending change has another program than yours, ${own}${sourceOf(program) === null ? '' : advice}`,
  );
}
