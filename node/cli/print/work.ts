/** The progress of long work on an input: its bytes, its items, and the time that is left. */
import type { JobInput } from '../../program/input.ts';
import type { Output, WorkView } from '../frame/output.ts';

/** Milliseconds of work after which it is shown. */
export const shortWorkMs = 2_000;
const tickMs = 250;

/** Null while too little is done to tell, and once all is. */
function leftMs(share: number, elapsedMs: number): number | null {
  return share < 0.01 || share >= 1 ? null : (elapsedMs * (1 - share)) / share;
}

/** The same input. While it is read and uploaded, that is shown. */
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

/** Shows how far files are read, while `read` runs and tells of it. */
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

/** Shows how many of some files are done, once that takes long. */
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
  /** Share that is done, 0 to 1. */
  readonly share: number;
  /** Whether that share grows item by item. Lanes run side by side, so their count tells no time. */
  readonly isSteady: boolean;
  /** Since seats were drawn. */
  readonly elapsedMs: number;
};

/** How far the execution of a job is; undefined while it is short. */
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
