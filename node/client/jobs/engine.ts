/**
 * The interface between the pipeline and its engines: programs, queries, WASI commands and scripts.
 *
 * An engine is a folder with a `work.ts`, which turns a request into a {@link JobWork}, and a
 * `library.ts`, which has its function of `anwansi/client`. The pipeline knows no engine by name.
 */
import type { PredictedFailure } from '../../program/failure.ts';
import type { TableSession } from '../tables/session.ts';
import type { Emit } from './events.ts';
import type { DataSetInput, JobHost } from './host.ts';
import type { JobOptions } from './prepare.ts';

/** What an engine has prepared: a program, its input, and how to explain its failures. */
export type JobWork = Pick<
  JobOptions,
  'program' | 'parameters' | 'input' | 'isLawful' | 'freeFuel' | 'defaultSubtasks' | 'preflight'
> & {
  /** The name under which a node lists the job, unless the user gives one. */
  readonly title?: string;
  /** The data set that `input` reads. */
  readonly data?: DataSetInput | undefined;
  /** The object stores of further data sets, which the engine reads itself (`arrangement.ts`). */
  readonly stores?: DataSetInput['stores'];
  /** The proof of the table versions that `input` reads. It belongs next to the receipt. */
  readonly tables?: Uint8Array | undefined;
  /** The strongest adversary and loss of those tables. The job gets at least these. */
  readonly tableTerms?: Pick<JobOptions, 'adversary' | 'lossExponent'> | undefined;
  /** The folder or object store prefix that receives the files of the result. */
  readonly outputs?: string | undefined;
  /** The same work with its input as one item, in case its result depends on the cut. */
  readonly uncut?: (() => Promise<JobWork>) | undefined;
  /** A note for the user about the verified result; null if there is nothing to say. */
  readonly resultNote?: (result: Uint8Array) => string | null;
  /** Describes a failure in the engine's terms. Absent if the user wrote the program. */
  readonly explain?: (fault: JobFault) => Explanation;
};

/** A failure of a job's program, found before or after the job was submitted. */
export type JobFault = {
  readonly code: string;
  readonly isPaid: boolean;
  /** What the sandbox on this computer reported; null if the failure was not reproduced here. */
  readonly said: string | null;
  /** Where the failed item of a submitted job starts. Line 0 means the whole file. */
  readonly item: { readonly line: number; readonly file?: string | undefined } | null;
  /** The failure that kept the job from being submitted. */
  readonly predicted?: PredictedFailure;
};

/** How the general description of a failure changes. An empty object leaves it as it is. */
export type Explanation = {
  /** Replaces the general code and message. */
  readonly instead?: { readonly code: string; readonly message: string; readonly hint?: string };
  /** Is appended to the general message. */
  readonly suffix?: string;
  /** The exit status of a command that failed. */
  readonly exitStatus?: number;
};

/** What an engine can use while it prepares its work. */
export type EngineContext = {
  readonly host: JobHost;
  readonly signal: AbortSignal;
  readonly emit: Emit;
  /** Spells an option for a message: `okStatus` in the library, `--ok-status` in a command. */
  readonly option: (name: string) => string;
  /** Opens a session for reading a table of the network, and resolves the table's name. */
  readonly openTable: (
    name: string,
  ) => Promise<{ readonly session: TableSession; readonly address: Uint8Array }>;
};
