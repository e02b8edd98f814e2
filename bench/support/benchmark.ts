/** The types of a benchmark and of its rows. */

/** Repetitions of one figure. */
export type Spread = {
  readonly median: number;
  readonly least: number;
  readonly most: number;
  readonly runs: number;
};

/** One figure, and what it is to be held against: a peer or a limit, measured in the same run. */
export type Row = {
  readonly what: string;
  readonly unit: string;
  readonly figure: Spread;
  /** Processor time of one repetition, this process and its children, in milliseconds. */
  readonly cpuMs?: Spread;
  /** Wall time of one repetition in milliseconds, where the figure is of processor time. */
  readonly wallMs?: Spread;
  readonly against?: {
    readonly name: string;
    readonly figure: Spread;
    /** Figure by peer, each repetition with its own peer's, so that both saw the same machine. */
    readonly ratio: Spread;
  };
  readonly note?: string;
  /** Set on the rows that match the `details` of their benchmark. */
  readonly isDetail?: boolean;
};

/** The cells of a table, line by line. The first line is the header. */
export type Grid = readonly (readonly string[])[];

export type Figures = {
  readonly rows: readonly Row[];
  /** An SVG chart that `--readme` saves under the name of the benchmark. */
  readonly chart?: string;
  /** A second table, for figures that depend on two quantities. */
  readonly grid?: Grid;
};

/** How much of a full run is wanted. */
export type Effort = {
  /** Repetitions to make of `full`. */
  readonly runs: (full: number) => number;
};

export type Benchmark = {
  readonly name: string;
  readonly question: string;
  /** Matches the `what` of rows that are printed, but left out of the page. */
  readonly details?: RegExp;
  readonly run: (effort: Effort) => Promise<readonly Row[] | Figures>;
  /** Stops what consecutive benchmarks with this same function share. It is called after the last. */
  readonly stopShared?: () => Promise<void>;
};

export const fullEffort: Effort = { runs: (full) => Number(process.env.BENCH_RUNS ?? full) };
/** To see that everything runs: its figures mean little. */
export const quickEffort: Effort = { runs: (full) => Math.min(full, 2) };
