/** Makes every choice in a run, by drawing it from the seed or reading it from a trace. */
import { chance } from './chance.ts';
import { demand } from './error.ts';

/** Fault probabilities: per message, per host and second, or per lane of turns. */
export type FaultRates = Readonly<Record<keyof typeof defaultFaults, number>>;

const defaultFaults = {
  loss: 0.1,
  duplicates: 0.1,
  delays: 0.2,
  partitions: 0.05,
  crashes: 0.05,
  failedTurns: 0.1,
};
/** Fault rates that disable all faults. */
export const noFaults: FaultRates = {
  loss: 0,
  duplicates: 0,
  delays: 0,
  partitions: 0,
  crashes: 0,
  failedTurns: 0,
};

/** An action or fault that the schedule chose to trigger. */
export type TraceStep = {
  readonly atMs: number;
  readonly kind: 'action' | keyof typeof faultKinds;
  readonly subject: string;
  /** The number of earlier opportunities for this step to happen. */
  readonly occasion: number;
  /** How long the fault lasts, or how late the message or its duplicate is. */
  readonly ms: number;
};

/** The interval between blocks, and between opportunities for actions, crashes and partitions. */
export const tickMs = 100;
const perTick = tickMs / 1_000;

const faultKinds = {
  lose: { rate: 'loss', scale: 1, msMax: 0 },
  double: { rate: 'duplicates', scale: 1, msMax: 2_000 },
  delay: { rate: 'delays', scale: 1, msMax: 1_000 },
  partition: { rate: 'partitions', scale: perTick, msMax: 4_000 },
  crash: { rate: 'crashes', scale: perTick, msMax: 2_000 },
  fail: { rate: 'failedTurns', scale: 1, msMax: 0 },
} as const;

type StepOccasion = Omit<TraceStep, 'ms'>;

/** The steps to replay. Matching by `occasion` lets steps follow messages whose timing has changed. */
export type GivenTrace = { readonly steps: readonly TraceStep[]; readonly by: 'atMs' | 'occasion' };

const keyOf = (choice: StepOccasion, by: GivenTrace['by']): string =>
  `${choice[by]} ${choice.kind} ${choice.subject}`;

/** A drawn choice depends only on the seed, its time and its subject. */
export class Schedule {
  readonly taken: TraceStep[] = [];
  nowMs = 0;
  /** While this is false, there are no faults and no actions. */
  isStormy = false;
  readonly #seed: number;
  readonly #rates: FaultRates;
  readonly #given: ((choice: StepOccasion) => TraceStep | undefined) | undefined;
  readonly #occasions = new Map<string, number>();

  constructor(seed: number, rates: Partial<FaultRates> = {}, trace?: GivenTrace) {
    for (const [name, rate] of Object.entries(rates)) {
      demand(
        name in defaultFaults,
        `unknown fault ${name}: expected ${Object.keys(defaultFaults)}`,
      );
      demand(typeof rate === 'number' && rate >= 0 && rate <= 1, `${name} must be from 0 to 1`);
    }
    this.#seed = seed;
    this.#rates = { ...defaultFaults, ...rates };
    if (trace === undefined) return;
    const given = new Map(trace.steps.map((step) => [keyOf(step, trace.by), step]));
    this.#given = (choice) => given.get(keyOf(choice, trace.by));
  }

  /** Returns the fault's duration in milliseconds if it happens now, otherwise null. */
  fault(kind: keyof typeof faultKinds, subject: string): number | null {
    const { rate, scale, msMax } = faultKinds[kind];
    return this.#choose(kind, subject, this.#rates[rate] * scale, msMax);
  }

  acts(subject: string, perSecond: number): boolean {
    return this.#choose('action', subject, perSecond * perTick, 0) !== null;
  }

  #choose(
    kind: StepOccasion['kind'],
    subject: string,
    probability: number,
    msMax: number,
  ): number | null {
    if (!this.isStormy) return null;
    const occasion = this.#occasions.get(kind + subject) ?? 0;
    this.#occasions.set(kind + subject, occasion + 1);
    const choice = { atMs: this.nowMs, kind, subject, occasion };
    const { below } = chance(this.#seed, keyOf(choice, 'atMs'));
    const drawn = below(2 ** 32) < probability * 2 ** 32 ? msMax && 1 + below(msMax) : null;
    const ms = this.#given === undefined ? drawn : (this.#given(choice)?.ms ?? null);
    if (ms !== null) this.taken.push({ ...choice, ms });
    return ms;
  }
}
