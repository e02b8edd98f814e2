/** The progress display of commands that send batches to a table. */
import type { TableView } from '../../api-schema/table-views.ts';
import { howMany, redrawText, stageText } from '../../client/tables/text.ts';
import type { ApplyProgress } from '../../client/tables/write-types.ts';
import type { Context } from '../frame/command.ts';
import { shortWorkMs } from '../frame/print-work.ts';

/** Milliseconds between two updates of the elapsed time. */
const tickMs = 500;

type RunningBatch = NonNullable<TableView['run']>;

type BatchDisplay = {
  readonly report: (progress: ApplyProgress, rows?: { done: number; total: number }) => void;
  readonly end: () => void;
};

/**
 * Shows one line while batches run, and adds the stage of a bulk batch that takes long. With `-v`, each
 * change gets a line of its own.
 */
export function batchProgress(
  { output, onExit }: Pick<Context, 'output' | 'onExit'>,
  activity: string,
): BatchDisplay {
  const startedAt = performance.now();
  const display = output.progress();
  let timer: NodeJS.Timeout | undefined;
  const end = (): void => {
    clearInterval(timer);
    display.end();
  };
  onExit(end);
  let lastRedraw = '';
  const noteRedraw = (run: RunningBatch): void => {
    const text = redrawText(run);
    const redraw = `${run.job} ${run.progress?.redraws}`;
    if (text === null || redraw === lastRedraw) return;
    lastRedraw = redraw;
    output.note(run.round === 0 ? text : `round ${run.round}: ${text}`);
  };
  const report = (progress: ApplyProgress, rows = { done: 0, total: 0 }): void => {
    if (progress.stage === 'resuming') output.note(progressText(progress));
    else output.detail(progressText(progress));
    const bulkRun = 'round' in progress && progress.orders === undefined ? progress : null;
    if (bulkRun !== null) noteRedraw(bulkRun);
    const isWaiting = progress.stage === 'queued' && progress.ahead > 0;
    const show = (): void => {
      const elapsedMs = performance.now() - startedAt;
      display.show({
        state: isWaiting ? 'waiting for earlier writes' : activity,
        elapsedMs,
        subtasks: { ...rows, name: 'rows' },
        stage: bulkRun !== null && elapsedMs >= shortWorkMs ? stageText(bulkRun) : undefined,
      });
    };
    show();
    clearInterval(timer);
    timer = setInterval(show, tickMs);
  };
  return { report, end };
}

function progressText(progress: ApplyProgress): string {
  switch (progress.stage) {
    case 'resuming':
      return `this batch was sent before (tag ${progress.tag}); checking whether it was applied`;
    case 'sending':
      return `tag ${progress.tag}, fuel ${progress.fuel} per message, budget ${progress.budget}`;
    case 'piece':
      return `the piece up to line ${progress.openThrough}`;
    case 'sent':
      return 'sent';
    case 'queued':
      return `waiting behind ${howMany(progress.ahead, 'batch', 'batches')}`;
    default:
      return stageText(progress);
  }
}
