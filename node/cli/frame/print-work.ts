/** Shows the progress of a long operation on an input: bytes, items, and time remaining. */
import type { Emit } from '../../client/jobs/events.ts';
import type { Output, ProgressView, WorkView } from './output.ts';

/** Progress is shown only after this many milliseconds. */
export const shortWorkMs = 2_000;
const tickMs = 250;

/** Estimates the time remaining. Null if too little is done for an estimate, or if all is done. */
function leftMs(share: number, elapsedMs: number): number | null {
  return share < 0.01 || share >= 1 ? null : (elapsedMs * (1 - share)) / share;
}

/** Shows a view at each interval, unless it is null. Returns the function that ends the display. */
export function showRepeatedly(
  output: Pick<Output, 'progress'>,
  intervalMs: number,
  viewAt: (elapsedMs: number) => ProgressView | null,
): () => void {
  const startedAt = performance.now();
  const progress = output.progress();
  const timer = setInterval(() => {
    const view = viewAt(performance.now() - startedAt);
    if (view !== null) progress.show(view);
  }, intervalMs);
  return () => {
    clearInterval(timer);
    progress.end();
  };
}

/** Shows the events `reading` until the event `read`, and ignores all others. */
export function readingPrinter(output: Pick<Output, 'progress'>): Emit {
  let latest = { bytes: 0, total: null as number | null, items: 0 };
  let stop: (() => void) | null = null;
  const viewAt = (elapsedMs: number): ProgressView | null => {
    const { bytes: done, total, items } = latest;
    if (elapsedMs < shortWorkMs || done === 0) return null;
    const share = total === null || total === 0 ? null : done / total;
    const work: WorkView = {
      share,
      bytes: { done, total },
      items: { done: items, total: null },
      leftMs: share === null ? null : leftMs(share, elapsedMs),
    };
    return { state: 'reading', elapsedMs, work };
  };
  return (event) => {
    if (event.kind === 'reading') {
      latest = event;
      stop ??= showRepeatedly(output, tickMs, viewAt);
    } else if (event.kind === 'read') {
      stop?.();
      stop = null;
    }
  };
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
