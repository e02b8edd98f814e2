/** Draws the cost of a job, relative to replicas, over its work. Both axes are logarithmic. */
import { centered, chartOf, colors, dashed, dot, line, rounded, text } from '../../support/svg.ts';
import { breakEvenMs } from './model.ts';

export type CostCurve = {
  readonly seats: number;
  readonly perLane: number;
  readonly ratioAt: (workMs: number) => number;
  /** Jobs that ran on a whole network of real processes. */
  readonly measured: readonly { readonly workMs: number; readonly ratio: number }[];
};

export const jobLengths = { '1 s': 1_000, '1 minute': 60_000, '1 hour': 3_600_000 };
const workTicks = {
  '10 ms': 10,
  '0.1 s': 100,
  '10 s': 10_000,
  '10 minutes': 600_000,
  ...jobLengths,
};
const ratioTicks = [0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10];
const left = 72;
const right = 690;
const top = 70;
const bottom = 450;
const workMsMin = 10;
const workMsMax = jobLengths['1 hour'];

const xOf = (workMs: number): number =>
  rounded(left + ((right - left) * Math.log(workMs / workMsMin)) / Math.log(workMsMax / workMsMin));
const yOf = (ratio: number): number =>
  rounded(top + ((bottom - top) * (1 - Math.log10(ratio))) / 3);

function curveOf({ seats, perLane, ratioAt, measured }: CostCurve, color: string): string[] {
  const works = Array.from(
    { length: 61 },
    (_, at) => workMsMin * (workMsMax / workMsMin) ** (at / 60),
  );
  const last = ratioAt(workMsMax);
  const label = `${perLane} of ${seats.toLocaleString('en-US')} seats: ${last.toPrecision(2)}`;
  return [
    line(`M${works.map((ms) => `${xOf(ms)} ${yOf(ratioAt(ms))}`).join('L')}`, color, dashed),
    line(`M${xOf(breakEvenMs(ratioAt))} ${yOf(1) - 6}v12`, color, 'stroke-width="2"'),
    ...Object.values(jobLengths).map((ms) => dot(xOf(ms), yOf(ratioAt(ms)), color, 'white')),
    ...measured.map(({ workMs, ratio }) => dot(xOf(workMs), yOf(ratio), color, color)),
    text(right + 12, yOf(last) + 4, label, `fill="${color}"`),
  ];
}

export function costChart(curves: readonly CostCurve[]): string {
  const title = 'Cost of a job, relative to replicas that all execute it';
  const evens = curves.map(({ ratioAt }) => breakEvenMs(ratioAt) / 1_000);
  const range = [Math.min(...evens), Math.max(...evens)].map((seconds) => seconds.toPrecision(2));
  const atRight = 'text-anchor="end"';
  return chartOf(title, left, [
    text(left, 52, 'Processor time of the whole network. Lower is better.'),
    `<path d="M${left} ${top}H${right}V${yOf(1)}H${left}z" fill="#fcebe6"/>`,
    ...ratioTicks.flatMap((ratio) => [
      line(`M${left} ${yOf(ratio)}H${right}`, ratio === 1 ? 'black' : '#e0e0e0'),
      text(left - 8, yOf(ratio) + 4, `${ratio}×`, atRight),
    ]),
    ...Object.entries(workTicks).flatMap(([name, ms]) => [
      line(`M${xOf(ms)} ${top}V${bottom}`, '#e0e0e0'),
      text(xOf(ms), bottom + 18, name, centered),
    ]),
    text(
      (left + right) / 2,
      bottom + 42,
      'Work of the job: the processor time of one execution',
      centered,
    ),
    text(
      right - 8,
      top + 24,
      'Replicas are cheaper',
      `${atRight} font-weight="bold" fill="#a33b1e"`,
    ),
    text(right - 8, yOf(1) - 8, `Computed break-even: ${range.join(' to ')} s of work`, atRight),
    text(left + 8, bottom - 14, 'Anwansi is cheaper', 'font-weight="bold"'),
    text(right + 12, yOf(1) + 4, 'Each item runs on'),
    ...curves.flatMap((curve, at) => curveOf(curve, colors[at]!)),
    dot(left + 5, 518, 'gray', 'gray'),
    text(left + 16, 522, 'Measured on real processes'),
    line('M300 518h40', 'gray', dashed),
    dot(320, 518, 'gray', 'white'),
    text(348, 522, 'Computed from measured costs per node. The replicas are always computed.'),
  ]);
}
