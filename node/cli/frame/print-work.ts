/** Shows the progress of a long operation on an input: bytes, items, and time remaining. */
import type { JobInput } from '../../program/input.ts';
import type { Output, WorkView } from './output.ts';

/** Progress is shown only after this many milliseconds. */
export const shortWorkMs = 2_000;
const tickMs = 250;

/** Estimates the time remaining. Null if too little is done for an estimate, or if all is done. */
function leftMs(share: number, elapsedMs: number): number | null {
  return share < 0.01 || share >= 1 ? null : (elapsedMs * (1 - share)) / share;
}

/** Wraps an input so that progress is shown while it is read and uploaded. */
export function shownInput(input: JobInput, output: Pick<Output, 'progress'>): JobInput {
  const read: JobInput['read'] = (job, keep) =>
    shownReading(input.files, output, (onRead, onItem) =>
      input.read({ ...job, onRead }, (item) => {
        onItem();
        return keep(item);
      }),
    );
  return { ...input, read };
}

/** Runs `read` and shows the progress that it reports through its callbacks. */
export async function shownReading<T>(
  files: JobInput['files'],
  output: Pick<Output, 'progress'>,
  read: (onRead: (bytes: number) => void, onItem: () => void) => Promise<T>,
): Promise<T> {
  const isSized = files.every(({ bytes }) => bytes !== null);
  const total = isSized ? files.reduce((sum, { bytes }) => sum + bytes!, 0) : null;
  const startedAt = performance.now();
  const progress = output.progress();
  let bytes = 0;
  let items = 0;
  const timer = setInterval(() => {
    const elapsedMs = performance.now() - startedAt;
    if (elapsedMs < shortWorkMs || bytes === 0) return;
    // A file may grow while it is read.
    const done = Math.min(bytes, total ?? bytes);
    const share = total === null || total === 0 ? null : done / total;
    const work: WorkView = {
      share,
      bytes: { done, total },
      items: { done: items, total: null },
      leftMs: share === null ? null : leftMs(share, elapsedMs),
    };
    const nothing = { lanes: [], bound: null, guess: null, awaited: null };
    progress.show({
      state: 'reading',
      elapsedMs,
      subtasks: { done: 0, total: 0 },
      work,
      ...nothing,
    });
  }, tickMs);
  try {
    return await read(
      (length) => void (bytes += length),
      () => void (items += 1),
    );
  } finally {
    clearInterval(timer);
    progress.end();
  }
}

/** Shows how many files are done, if the operation takes a long time. */
export function shownCount(
  state: string,
  total: number,
  output: Pick<Output, 'progress'>,
): { readonly done: (count: number) => void; readonly end: () => void } {
  const startedAt = performance.now();
  const progress = output.progress();
  const nothing = { lanes: [], bound: null, guess: null, awaited: null };
  const done = (count: number): void => {
    const elapsedMs = performance.now() - startedAt;
    if (elapsedMs < shortWorkMs) return;
    progress.show({
      state,
      elapsedMs,
      subtasks: { done: count, total, name: 'files' },
      ...nothing,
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
