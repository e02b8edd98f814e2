/** Shows the progress of a long operation on an input: bytes, items, and time remaining. */
import type { Emit } from '../../client/jobs/events.ts';
import { reportReading } from '../../client/jobs/read-progress.ts';
import type { JobInput } from '../../program/input.ts';
import type { Output, WorkView } from './output.ts';

/** Progress is shown only after this many milliseconds. */
export const shortWorkMs = 2_000;
const tickMs = 250;

/** Estimates the time remaining. Null if too little is done for an estimate, or if all is done. */
function leftMs(share: number, elapsedMs: number): number | null {
  return share < 0.01 || share >= 1 ? null : (elapsedMs * (1 - share)) / share;
}

/** Runs `read` and shows the progress that it reports through its callbacks. */
export function shownReading<T>(
  files: JobInput['files'],
  output: Pick<Output, 'progress'>,
  read: (onRead: (bytes: number) => void, onItem: () => void) => Promise<T>,
): Promise<T> {
  return reportReading(files, readingPrinter(output), read);
}

/** Shows the events `reading` until the event `read`, and ignores all others. */
export function readingPrinter(output: Pick<Output, 'progress'>): Emit {
  let latest = { bytes: 0, total: null as number | null, items: 0 };
  let stop: (() => void) | null = null;
  const start = (): (() => void) => {
    const startedAt = performance.now();
    const progress = output.progress();
    const timer = setInterval(() => {
      const elapsedMs = performance.now() - startedAt;
      const { bytes: done, total, items } = latest;
      if (elapsedMs < shortWorkMs || done === 0) return;
      const share = total === null || total === 0 ? null : done / total;
      const work: WorkView = {
        share,
        bytes: { done, total },
        items: { done: items, total: null },
        leftMs: share === null ? null : leftMs(share, elapsedMs),
      };
      progress.show({ state: 'reading', elapsedMs, work });
    }, tickMs);
    return () => {
      clearInterval(timer);
      progress.end();
    };
  };
  return (event) => {
    if (event.kind === 'reading') {
      latest = event;
      stop ??= start();
    } else if (event.kind === 'read') {
      stop?.();
      stop = null;
    }
  };
}

/** Shows how many files are done, if the operation takes a long time. */
export function shownCount(
  state: string,
  total: number,
  output: Pick<Output, 'progress'>,
): { readonly done: (count: number) => void; readonly end: () => void } {
  const startedAt = performance.now();
  const progress = output.progress();
  const done = (count: number): void => {
    const elapsedMs = performance.now() - startedAt;
    if (elapsedMs < shortWorkMs) return;
    progress.show({
      state,
      elapsedMs,
      subtasks: { done: count, total, name: 'files' },
    });
  };
  return { done, end: progress.end };
}

export type Execution = {
  readonly items: number;
  /** 0 for generated items. */
  readonly inputBytes: number;
  /** The fraction that is done, from 0 to 1. */
  readonly share: number;
  /**
   * Whether `share` grows item by item. Lanes run in parallel, so the number of finished lanes cannot
   * predict the time remaining.
   */
  readonly isSteady: boolean;
  /** The time since the seats were drawn. */
  readonly elapsedMs: number;
};

/** The progress of a job's execution; undefined until it has run for `shortWorkMs`. */
export function executionWork(execution: Execution): WorkView | undefined {
  const { items, inputBytes, share, isSteady, elapsedMs } = execution;
  if (elapsedMs < shortWorkMs) return undefined;
  const part = (total: number) => ({ done: Math.floor(share * total), total });
  return {
    share,
    bytes: inputBytes === 0 ? null : part(inputBytes),
    items: part(items),
    leftMs: isSteady ? leftMs(share, elapsedMs) : null,
  };
}
