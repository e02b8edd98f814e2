/** What a front end gives the verifier: the reader's trust and copies, and the means of the host. */

import type { CryptoSuite } from '../../protocol/crypto/suite.ts';
import type { TransitionRecord } from '../../protocol/ledger/tables/store.ts';
import type { Audit, FoldOutcome, FoldWork } from '../../protocol/receipt/job/audit.ts';
import type { ReexecutedSubtask } from '../../protocol/receipt/job/reexecution.ts';
import type { StateAuditOptions } from '../../protocol/receipt/state/audit.ts';
import type { TaggedOrder } from '../../protocol/receipt/table/audit.ts';
import type { ProofTrace } from '../../protocol/receipt/trace.ts';
import type { Trust } from '../../protocol/receipt/trust/trust.ts';
import type { CheckOutcome } from '../../protocol/receipt/verdict.ts';
import type { OutputCopy } from '../engines/outputs/compare.ts';
import type { PythonTools } from '../engines/python/receipt/no-tools.ts';
import type { SqlVersions } from '../engines/sql/features.ts';
import type { GivenFile } from '../engines/sql/match-files.ts';
import type { StagedClaim } from '../engines/sql/planner/stages/claim.ts';
import type { SqlResult } from '../engines/sql/result.ts';
import type { QuerySettings } from '../engines/sql/settings.ts';
import type { ProvedJob } from '../engines/sql/stages/check.ts';
import type { InputFile, JobInput } from '../program/input.ts';
import type { LinkedModules } from '../program/linked-modules.ts';
import type { StepExecutor } from '../program/machine.ts';
import type { FiledExecutor } from '../sandbox/executor/thread.ts';
import type { SavedVersion } from './tables/input.ts';

export type FileContent = { readonly name: string; readonly bytes: Uint8Array };

export type BuiltProgram = FileContent & {
  /** For a table example: the content ids of its builds in earlier releases, which match too. */
  readonly earlierIds?: readonly string[];
  /** Set if it is a new build of a source folder. `kept` is the module that the folder already had. */
  readonly rebuilt?: { readonly kept: Uint8Array | null };
};

/** The reader's copy of a program: a module, or something from which the front end builds one. */
export type ProgramSource = {
  readonly name: string;
  /** The bytes of the copy, if it is a single file; null otherwise. */
  readonly read: () => Promise<Uint8Array | null>;
  /**
   * The program to compare.
   * @param ran - The program that the file contains; empty if it contains none.
   * @param link - Links a module in the same way as the program that ran.
   */
  readonly build: (
    ran: Uint8Array,
    link: (module: Uint8Array) => Uint8Array,
  ) => Promise<BuiltProgram>;
};

export type InputSource = {
  /** What the report calls all of it. */
  readonly name: string;
  /** For a table's batch: the column with the row keys, if it is not called `key`. */
  readonly key?: string | undefined;
  /** @param mayBeEmpty - Whether the program accepts empty files. */
  readonly files: (mayBeEmpty: boolean) => Promise<readonly GivenFile[]>;
};

/** The result of a query in one of the formats of `sql --out`. It is encoded when first needed. */
export type SavedResult = { readonly label: string; readonly bytes: () => Promise<Uint8Array> };

/** The verified jobs of a staged query, with the reader's files for each table. */
export type StagedWork = {
  readonly program: Uint8Array;
  readonly versions: SqlVersions;
  readonly claim: StagedClaim;
  readonly stages: readonly (readonly ProvedJob[])[];
  readonly files: ReadonlyMap<string, readonly InputFile[]>;
};

/** Runs work again on this computer. Only the command has the sandboxes and the disk for it. */
export type Reexecution = {
  readonly count: number;
  /** Receives each item of the reader's input, in order. */
  readonly keep: (item: Uint8Array) => Promise<void>;
  readonly subtasks: (audit: Audit) => Promise<readonly (ReexecutedSubtask | null)[]>;
  readonly stages: (work: StagedWork) => Promise<CheckOutcome<true>>;
  readonly transition: (
    table: Uint8Array,
    record: TransitionRecord,
    copies: readonly Uint8Array[],
    order: TaggedOrder | undefined,
    trust: Trust | null,
  ) => Promise<CheckOutcome<true>>;
};

/** The reader's own files. A copy that is given must match, or the file is not verified. */
export type ReaderCopies = {
  readonly input?: InputSource | undefined;
  readonly program?: ProgramSource | undefined;
  /** For the history of a table whose program was replaced. */
  readonly morePrograms?: readonly ProgramSource[] | undefined;
  /** Copies of the files that are linked into a command, under the names that the command sees. */
  readonly file?: readonly InputFile[] | undefined;
  /** The side file RECEIPT.table, which proves the versions of the tables that a job read. */
  readonly table?: Uint8Array | undefined;
  /** Exports of those tables. */
  readonly rows?: readonly InputFile[] | undefined;
  /** Each reads a folder or a file. `hidden` has paths that folder listings normally skip. */
  readonly output?: readonly ((hidden: ReadonlySet<string>) => Promise<OutputCopy>)[] | undefined;
  /** Receipts of later jobs. Each must have run on the outputs of the previous one. */
  readonly next?: readonly FileContent[] | undefined;
  /** Openings of private fields of a statement's row. */
  readonly opening?: readonly FileContent[] | undefined;
  readonly reexecute?: Reexecution | undefined;
};

/** A job or transition succeeded; no message was refused; all inputs were compared; the report has no warning. */
export type VerifyCondition = 'success' | 'no-refusals' | 'inputs' | 'no-warnings';

/** What a file must show besides being valid. If it does not, the verdict is `cannot-tell`. */
export type Requirements = {
  /** The text of the query that must have run. In a chain, it applies to the first job. */
  readonly query?: string | undefined;
  /** With `query`: its dialect, by default `sqlite`, and the values of all its parameters. */
  readonly dialect?: QuerySettings['dialect'];
  readonly params?: QuerySettings['params'];
  /** The submitter or table owner: a public key in hexadecimal, or a name from your trust file. */
  readonly submitter?: string | undefined;
  /** The key of a row that the file must prove, either with its value or as absent. */
  readonly rowKey?: string | undefined;
  /** The table that the file must be about: NAME, OWNER/NAME with a hexadecimal owner, or an address. */
  readonly tableName?: string | undefined;
  /** The greatest age of the job, transition or state, by your clock. */
  readonly maxAgeMs?: number | undefined;
  readonly require?: readonly VerifyCondition[] | undefined;
};

/** Runs a short check. `law` names one that it has refuted. */
export type LawFinder = (
  job: Pick<FoldWork, 'program' | 'parameters'> & { readonly input: JobInput | null },
  executor: FiledExecutor,
  signal: AbortSignal,
) => Promise<{ readonly law: string | null; readonly isTested: boolean }>;

/** What differs between Node, a web page and the standalone verifier. */
export type VerifyHost = {
  readonly suite: CryptoSuite;
  readonly signal: AbortSignal;
  /** The reader's clock. */
  readonly nowMs: number;
  readonly fold: (work: FoldWork) => Promise<FoldOutcome>;
  /** A sandbox for the step of a machine, and for counting generated items. The host closes it. */
  readonly stepExecutor: () => Promise<StepExecutor & Pick<FiledExecutor, 'count'>>;
  /** A sandbox that can also map items. Absent where programs run in web workers. */
  readonly executor?: () => Promise<FiledExecutor>;
  /** Absent in web pages and in the standalone verifier. */
  readonly findBrokenLaw?: LawFinder | undefined;
  readonly linkedModules: () => Promise<LinkedModules>;
  /** Absent where the Python engine cannot be built. */
  readonly python?: PythonTools | undefined;
  /** Needed only for `next` and `output`, so that other front ends need not bundle the encoder. */
  readonly parquetOf?: (result: SqlResult) => Promise<Uint8Array>;
  /** Fetches a page of a table from a node. Without it, only `rows` can supply pages. */
  readonly fetchPage?: (version: SavedVersion, index: number) => Promise<Uint8Array>;
};

export type VerifyRequest = {
  /** What the report calls the file. */
  readonly name: string;
  /** Null if the reader has none; then nothing can be verified. */
  readonly trust: Trust | null;
  readonly copies: ReaderCopies;
  readonly requirements?: Requirements;
  /** Programs that a receipt may name without containing them. They are not compared with anything. */
  readonly supplied?: readonly Uint8Array[] | undefined;
  /** In a chain, the result of the previous query. It is compared with each table of this query. */
  readonly previous?: readonly SavedResult[] | undefined;
  /** Give an empty list to get a report with an `explanation`. The audits record their links in it. */
  readonly trace?: ProofTrace | undefined;
  readonly host: VerifyHost;
};

/** The options for the audit of the file itself. */
export function auditSettings({ host: { suite, nowMs }, trace }: VerifyRequest): StateAuditOptions {
  return { suite, nowMs, trace };
}
