/** Shows the subtasks of a job in a canvas, with a legend for their colors. */

import { useEffect, useRef } from 'preact/hooks';
import type { JobView } from '../../../node/client/http/http.ts';
import { count } from '../../elements.ts';
import { type CellRun, type CellState, gridShape, paintGrid, runsOf } from '../grid.ts';

const heightMax = 260;

const meanings: Readonly<Record<CellState, string>> = {
  waiting: 'waiting',
  executed: 'being executed',
  committed: 'executed, results being compared',
  accepted: 'accepted',
  failed: 'failed',
  none: 'no result',
};

export function Subtasks({ job }: { readonly job: JobView }) {
  const canvas = useRef<HTMLCanvasElement>(null);
  const runs = runsOf(job);
  const totals = totalsOf(runs);
  const summary = totals.map(([state, number]) => `${number} ${meanings[state]}`).join(', ');
  useEffect(() => {
    const draw = (): void => drawRuns(canvas.current!, runs);
    const sizes = new ResizeObserver(draw);
    const scheme = matchMedia('(prefers-color-scheme: dark)');
    sizes.observe(canvas.current!.parentElement!);
    scheme.addEventListener('change', draw);
    return () => {
      sizes.disconnect();
      scheme.removeEventListener('change', draw);
    };
  }, [JSON.stringify(runs)]);
  return (
    <div class="grid" hidden={runs.length === 0}>
      <canvas
        ref={canvas}
        role="img"
        aria-label={`${count(job.subtasks ?? 0, 'subtask')}: ${summary}`}
      />
      <ul class="legend" aria-hidden="true">
        {totals.map(([state, number]) => (
          <li key={state}>
            <span class={`cell ${state}`} /> {count(number, 'subtask')} {meanings[state]}
          </li>
        ))}
      </ul>
    </div>
  );
}

function drawRuns(canvas: HTMLCanvasElement, runs: readonly CellRun[]): void {
  const width = canvas.parentElement!.clientWidth;
  const subtasks = runs.reduce((sum, run) => sum + run.count, 0);
  if (width === 0 || subtasks === 0) return;
  const shape = gridShape(subtasks, width, heightMax);
  const across = shape.columns * shape.side;
  const down = shape.rows * shape.side;
  canvas.width = across * devicePixelRatio;
  canvas.height = down * devicePixelRatio;
  canvas.style.width = `${across}px`;
  canvas.style.height = `${down}px`;
  const brush = canvas.getContext('2d')!;
  brush.scale(devicePixelRatio, devicePixelRatio);
  paintGrid(brush, runs, shape, coloursOf(canvas));
}

function totalsOf(runs: readonly CellRun[]): readonly (readonly [CellState, number])[] {
  const totals = new Map<CellState, number>();
  for (const { state, count: number } of runs) totals.set(state, (totals.get(state) ?? 0) + number);
  return [...totals];
}

function coloursOf(place: HTMLElement): Readonly<Record<CellState | 'ground', string>> {
  const style = getComputedStyle(place);
  const colour = (name: string): string => style.getPropertyValue(`--${name}`).trim();
  return {
    ground: colour('panel'),
    waiting: colour('cell-waiting'),
    executed: colour('cell-executed'),
    committed: colour('cell-committed'),
    accepted: colour('cell-accepted'),
    failed: colour('cell-failed'),
    none: colour('cell-none'),
  };
}
