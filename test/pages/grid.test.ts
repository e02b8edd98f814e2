// Goal: a job's grid shows the state of each subtask, and painting costs no more for many subtasks than
// for few.
// Method: paint random jobs on a mock canvas that records cells, and compare with a naive painter that
// handles one subtask at a time. A shifted grid must differ.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  type CellRun,
  type CellState,
  type GridShape,
  gridShape,
  paintGrid,
} from '../../pages/explorer/grid.ts';

const states: readonly CellState[] = [
  'waiting',
  'executed',
  'committed',
  'accepted',
  'failed',
  'none',
];
const colours = { ...Object.fromEntries(states.map((state) => [state, state])), ground: 'ground' };

/** The painted cells, row by row, and the number of rectangles drawn. */
function painted(runs: readonly CellRun[], shape: GridShape) {
  const { side, columns } = shape;
  const cells: string[] = [];
  let rectangles = 0;
  const brush = {
    fillStyle: '' as unknown,
    clearRect: () => undefined,
    fillRect: (x: number, y: number, width: number, height: number) => {
      if (brush.fillStyle === 'ground') return;
      rectangles += 1;
      for (let row = y / side; row < (y + height) / side; row++)
        for (let column = x / side; column < (x + width) / side; column++)
          cells[row * columns + column] = String(brush.fillStyle);
    },
  };
  paintGrid(brush, runs, shape, colours as Parameters<typeof paintGrid>[3]);
  return { cells, rectangles };
}

/** The state of the first subtask of each cell. */
function expected(runs: readonly CellRun[], each: number): string[] {
  const all = runs.flatMap(({ count, state }) => Array<string>(count).fill(state));
  return all.filter((_, subtask) => subtask % each === 0);
}

const someRuns = fc.array(
  fc.record({ count: fc.integer({ min: 1, max: 3_000 }), state: fc.constantFrom(...states) }),
  { minLength: 1, maxLength: 30 },
);

test('each cell has the state of its subtasks, and each run takes at most three rectangles', () => {
  fc.assert(
    fc.property(someRuns, fc.integer({ min: 100, max: 900 }), (runs, width) => {
      const subtasks = runs.reduce((sum, { count }) => sum + count, 0);
      const shape = gridShape(subtasks, width, 260);
      expect(shape.columns * shape.side).toBeLessThanOrEqual(width);
      expect(shape.rows * shape.side).toBeLessThanOrEqual(260);
      const { cells, rectangles } = painted(runs, shape);
      expect(cells).toEqual(expected(runs, shape.each));
      expect(rectangles).toBeLessThanOrEqual(3 * runs.length);
    }),
    { numRuns: 100, seed: 12 },
  );
});

test('detects a grid that is off by one subtask', () => {
  const runs = [
    { count: 40, state: 'accepted' },
    { count: 61, state: 'waiting' },
  ] as const;
  const shape = gridShape(101, 400, 260);
  const shifted = [
    { ...runs[0], count: 41 },
    { ...runs[1], count: 60 },
  ] as const;
  expect(painted(runs, shape).cells).toEqual(expected(runs, 1));
  expect(painted(shifted, shape).cells).not.toEqual(expected(runs, 1));
});
