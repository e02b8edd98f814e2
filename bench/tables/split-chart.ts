/** Draws the cost of a split transition, relative to replicas, over the time of a step. Both axes are logarithmic. */
import { centered, chartOf, colors, dashed, dot, line, rounded, text } from '../support/svg.ts';

export type SplitCurve = {
  readonly seats: number;
  readonly perLane: number;
  /** From the cheapest step to the most expensive. */
  readonly points: readonly { readonly stepMs: number; readonly share: number }[];
};

const left = 72;
const right = 660;
const top = 70;
const bottom = 450;
const shareTicks = [0.1, 0.2, 0.3, 0.5, 1, 2, 3, 5, 10, 20, 50];

/** The step from which the drawn line stays below 1. Null if that is outside the measured range. */
export function breakEvenOf(points: SplitCurve['points']): number | null {
  const at = points.findLastIndex(({ share }) => share >= 1);
  const above = points[at];
  const below = points[at + 1];
  if (above === undefined || below === undefined) return null;
  const fraction = Math.log(above.share) / Math.log(above.share / below.share);
  return above.stepMs * (below.stepMs / above.stepMs) ** fraction;
}

/** Maps the values, with a margin, to the coordinates between `from` and `to`. */
function scaleOf(values: readonly number[], from: number, to: number): (value: number) => number {
  const least = Math.min(...values) / 1.2;
  const most = Math.max(...values) * 1.2;
  return (value) =>
    rounded(from + ((to - from) * Math.log(value / least)) / Math.log(most / least));
}

export function splitChart(curves: readonly SplitCurve[], workload: string): string {
  const steps = curves[0]!.points.map(({ stepMs }) => stepMs);
  const shares = curves.flatMap(({ points }) => points.map(({ share }) => share));
  const floors = curves.map(({ perLane, seats }) => perLane / seats);
  const xOf = scaleOf(steps, left, right);
  const yOf = scaleOf([1, ...shares, ...floors], bottom, top);
  const level = (share: number): string => `M${left} ${yOf(share)}H${right}`;
  const curveOf = ({ seats, perLane, points }: SplitCurve, at: number): string[] => {
    const color = colors[at % colors.length]!;
    const path = points.map(({ stepMs, share }) => `${xOf(stepMs)} ${yOf(share)}`).join('L');
    const evenMs = breakEvenOf(points);
    const even = evenMs === null ? 'outside this range' : `at ${evenMs.toPrecision(2)} ms`;
    const labelY = top + 14 + 50 * at;
    return [
      line(level(floors[at]!), color, dashed),
      line(`M${path}`, color, 'stroke-width="2"'),
      ...points.map(({ stepMs, share }) => dot(xOf(stepMs), yOf(share), color, color)),
      ...(evenMs === null ? [] : [dot(xOf(evenMs), yOf(1), color, 'white')]),
      text(right + 12, labelY, `${seats} validators, l/n = ${perLane}/${seats}`, `fill="${color}"`),
      text(right + 12, labelY + 18, `Break-even ${even}`, `fill="${color}"`),
    ];
  };
  return chartOf('Cost of a split transition, relative to replicas that all execute it', left, [
    text(left, 52, `Processor time of the whole network for ${workload}. Lower is better.`),
    `<path d="M${left} ${top}H${right}V${yOf(1)}H${left}z" fill="#fcebe6"/>`,
    ...shareTicks
      .filter((share) => yOf(share) >= top && yOf(share) <= bottom)
      .flatMap((share) => [
        line(level(share), share === 1 ? 'black' : '#e0e0e0'),
        text(left - 8, yOf(share) + 4, `${share}×`, 'text-anchor="end"'),
      ]),
    ...steps.flatMap((ms) => [
      line(`M${xOf(ms)} ${top}V${bottom}`, '#e0e0e0'),
      text(xOf(ms), bottom + 18, `${ms} ms`, centered),
    ]),
    text((left + right) / 2, bottom + 42, 'Computation in each step', centered),
    text(right - 8, top + 18, 'Replicas are cheaper', 'text-anchor="end" fill="#a33b1e"'),
    ...curves.flatMap(curveOf),
    text(
      left,
      522,
      'Filled points are measured, and open points are interpolated. Dashed lines show l/n, the share of validators that run a step.',
    ),
  ]);
}
