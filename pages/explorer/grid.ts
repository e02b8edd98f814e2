/**
 * Draws the subtasks of a job as a grid of cells.
 *
 * Subtasks in the same state are adjacent, so a run of them is at most three rectangles. A redraw
 * therefore takes no longer for a hundred thousand subtasks than for a few.
 */
import type { JobView } from '../../node/client/http/http.ts';
import { isEnd } from '../../node/client/jobs/gateway.ts';

export type CellState = 'waiting' | 'executed' | 'committed' | 'accepted' | 'failed' | 'none';

/** Adjacent subtasks in the same state. */
export type CellRun = { readonly count: number; readonly state: CellState };

export type GridShape = {
  /** Side of a cell with its gap, in pixels. */
  readonly side: number;
  readonly columns: number;
  readonly rows: number;
  /** The number of subtasks that one cell represents. */
  readonly each: number;
};

const sideMin = 3;
const sideMax = 20;
/** Cells smaller than this have no gaps. */
const gapSideMin = 5;

/** Chooses the largest cell size at which all subtasks fit. */
export function gridShape(subtasks: number, width: number, heightMax: number): GridShape {
  const fits = (side: number): number => Math.floor(width / side) * Math.floor(heightMax / side);
  let side = sideMax;
  while (side > sideMin && fits(side) < subtasks) side -= 1;
  const each = Math.max(1, Math.ceil(subtasks / Math.max(1, fits(side))));
  const cells = Math.ceil(subtasks / each);
  const rows = Math.ceil(cells / Math.max(1, Math.floor(width / side)));
  // Balance the rows, because a last row with a single cell would look like a mistake.
  return { side, columns: Math.ceil(cells / rows), rows, each };
}

type Rectangle = (x: number, y: number, width: number, height: number) => void;

/** The canvas operations that the grid needs. */
type Brush = { readonly fillRect: Rectangle; readonly clearRect: Rectangle; fillStyle: unknown };

/** Fills the cells of all runs, and draws the gaps between them. */
export function paintGrid(
  brush: Brush,
  runs: readonly CellRun[],
  { side, columns, rows, each }: GridShape,
  colours: Readonly<Record<CellState | 'ground', string>>,
): void {
  brush.clearRect(0, 0, columns * side, rows * side);
  let subtask = 0;
  for (const { count, state } of runs) {
    const first = Math.ceil(subtask / each);
    subtask += count;
    brush.fillStyle = colours[state];
    fillCells(brush, first, Math.ceil(subtask / each), side, columns);
  }
  if (side < gapSideMin) return;
  const gap = side < 12 ? 1 : 2;
  brush.fillStyle = colours.ground;
  for (let column = 1; column <= columns; column++)
    brush.fillRect(column * side - gap, 0, gap, rows * side);
  for (let row = 1; row <= rows; row++) brush.fillRect(0, row * side - gap, columns * side, gap);
}

/** Fills cells `first` to `end - 1`: the rest of a row, whole rows, then the start of a row. */
function fillCells(brush: Brush, first: number, end: number, side: number, columns: number): void {
  for (let at = first; at < end; ) {
    const column = at % columns;
    const left = end - at;
    const rows = column === 0 ? Math.max(1, Math.floor(left / columns)) : 1;
    const width = Math.min(columns - column, left);
    brush.fillRect(column * side, Math.floor(at / columns) * side, width * side, rows * side);
    at += rows === 1 ? width : rows * columns;
  }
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
