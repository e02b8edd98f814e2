/** Shows the subtasks of a job in a canvas, with a legend for their colors. */

import type { JobView } from '../../node/client/http/http.ts';
import { isEnd } from '../../node/client/jobs/gateway.ts';
import { count, element } from '../elements.ts';
import { type CellRun, type CellState, gridShape, paintGrid } from './grid.ts';

const heightMax = 260;

const meanings: Readonly<Record<CellState, string>> = {
  waiting: 'waiting',
  executed: 'being executed',
  committed: 'executed, results being compared',
  accepted: 'accepted',
  failed: 'failed',
  none: 'no result',
};

export type SubtaskGrid = {
  readonly view: HTMLElement;
  readonly show: (job: JobView) => void;
};

export function openGrid(): SubtaskGrid {
  const canvas = element('canvas', {});
  canvas.role = 'img';
  const legend = element('ul', { className: 'legend', ariaHidden: 'true' });
  const view = element('div', { className: 'grid', hidden: true }, canvas, legend);
  let runs: readonly CellRun[] = [];
  let drawn = '';
  const draw = (): void => {
    const width = view.clientWidth;
    const subtasks = runs.reduce((sum, run) => sum + run.count, 0);
    if (width === 0 || subtasks === 0) return;
    const shape = gridShape(subtasks, width, heightMax);
    const scale = devicePixelRatio;
    const across = shape.columns * shape.side;
    const down = shape.rows * shape.side;
    canvas.width = across * scale;
    canvas.height = down * scale;
    canvas.style.width = `${across}px`;
    canvas.style.height = `${down}px`;
    const brush = canvas.getContext('2d')!;
    brush.scale(scale, scale);
    paintGrid(brush, runs, shape, coloursOf(view));
  };
  new ResizeObserver(draw).observe(view);
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', draw);
  return {
    view,
    show: (job) => {
      runs = runsOf(job);
      const summary = runs.map((run) => `${run.count} ${meanings[run.state]}`).join(', ');
      if (summary === drawn) return;
      drawn = summary;
      view.hidden = runs.length === 0;
      const totals = totalsOf(runs);
      const words = totals.map(([state, number]) => `${number} ${meanings[state]}`).join(', ');
      canvas.ariaLabel = `${count(job.subtasks ?? 0, 'subtask')}: ${words}`;
      legend.replaceChildren(
        ...totals.map(([state, number]) =>
          element(
            'li',
            {},
            element('span', { className: `cell ${state}` }),
            ` ${count(number, 'subtask')} ${meanings[state]}`,
          ),
        ),
      );
      draw();
    },
  };
}

function totalsOf(runs: readonly CellRun[]): readonly (readonly [CellState, number])[] {
  const totals = new Map<CellState, number>();
  for (const { state, count: number } of runs) totals.set(state, (totals.get(state) ?? 0) + number);
  return [...totals];
}

/** The states of all subtasks, lane by lane. */
export function runsOf(
  job: Pick<JobView, 'subtasks' | 'state' | 'provisional'>,
): readonly CellRun[] {
  const { subtasks, state, provisional } = job;
  if (subtasks === null) return [];
  const lanes = provisional?.lanes ?? [];
  if (isEnd(job) || lanes.length === 0) {
    const all = state === 'settled' ? 'accepted' : state === 'failed' ? 'failed' : 'none';
    return [{ count: subtasks, state: isEnd(job) ? all : 'waiting' }];
  }
  return lanes.map(({ lane, phase, accepted, leading }) => ({
    // Subtask t belongs to lane t mod the number of lanes.
    count: Math.ceil((subtasks - lane) / lanes.length),
    state: accepted
      ? leading?.claim === 'failed'
        ? 'failed'
        : 'accepted'
      : phase === 'committing'
        ? 'executed'
        : phase === 'closed'
          ? 'none'
          : phase === 'drawing'
            ? 'waiting'
            : 'committed',
  }));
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
