/** The progress display for a law check that takes a noticeable time. */
import type { Output } from '../frame/output.ts';

/** Milliseconds before progress is shown, and between two updates. */
const quietMs = 2_000;
const tickMs = 500;

/** A running check. */
export type CheckProgress = {
  readonly trying: (count: number) => void;
  /** Reports that a law is violated and the counterexample is being shrunk. */
  readonly broke: () => void;
  readonly end: () => void;
};

/** Starts the display: a few lines redrawn in place on a terminal, otherwise one line per stage. */
export function checkProgress(output: Pick<Output, 'progress'>, runs: number): CheckProgress {
  const startedAt = performance.now();
  const shown = output.progress();
  let tried = 0;
  let broken = false;
  const timer = setInterval(() => {
    const elapsedMs = performance.now() - startedAt;
    if (elapsedMs < quietMs) return;
    shown.show({
      state: broken ? 'a law is broken: shrinking the counterexample' : 'checking the laws',
      elapsedMs,
      lanes: [],
      subtasks: { done: tried, total: broken ? 0 : runs, name: 'statements' },
      bound: null,
      guess: null,
      awaited: null,
    });
  }, tickMs);
  return {
    trying: (count) => {
      tried = count;
    },
    broke: () => {
      broken = true;
    },
    end: () => {
      clearInterval(timer);
      shown.end();
    },
  };
}
