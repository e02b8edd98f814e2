/** The progress display of commands that send batches to a table. */
import type { ApplyProgress } from '../../client/tables/apply.ts';
import { howMany, stageText } from '../../client/tables/text.ts';
import type { Context } from '../frame/command.ts';

/** Milliseconds between two updates of the elapsed time. */
const tickMs = 500;

type BatchDisplay = {
  readonly report: (progress: ApplyProgress, rows?: { done: number; total: number }) => void;
  readonly end: () => void;
};

/** Shows one line while batches run. Each stage gets a line of its own only with `-v`. */
export function batchProgress({ output, onExit }: Context, activity: string): BatchDisplay {
  const startedAt = performance.now();
  const display = output.progress();
  let timer: NodeJS.Timeout | undefined;
  const end = (): void => {
    clearInterval(timer);
    display.end();
  };
  onExit(end);
  const report = (progress: ApplyProgress, rows = { done: 0, total: 0 }): void => {
    if (progress.stage === 'resuming') output.note(progressText(progress));
    else output.detail(progressText(progress));
    const show = (): void =>
      display.show({
        state:
          progress.stage === 'queued' && progress.ahead > 0
            ? 'waiting for earlier batches'
            : activity,
        elapsedMs: performance.now() - startedAt,
        subtasks: { ...rows, name: 'rows' },
      });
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
    case 'sent':
      return 'sent';
    case 'queued':
      return `waiting behind ${howMany(progress.ahead, 'batch', 'batches')}`;
    default:
      return stageText(progress);
  }
}
