/** What jobs need from the computer. `node/job-host/` implements it in Node; a web page has none of it. */

import type { FileSink } from '../../engines/outputs/files.ts';
import type { ScriptJob } from '../../engines/python/script.ts';
import type { StoreAccess } from '../../object-store/access.ts';
import type { InputFile, ReadInput, ReadItem } from '../../program/input.ts';
import type { Program } from '../../program/program.ts';
import type { Emit } from './events.ts';
import type { JobOptions, Submitter } from './prepare.ts';
import type { SuppliedInput } from './upload-input.ts';

export type JobHost = {
  /** Lists the files of paths, folders and patterns. */
  readonly findFiles: (
    paths: readonly string[],
    options?: { readonly mayBeEmpty: boolean },
  ) => Promise<readonly InputFile[]>;
  /** Lists the files of a query's table, which may also be in S3. */
  readonly findTable: (paths: readonly string[]) => Promise<readonly InputFile[]>;
  /** Lists files that are linked into a command as they are, without decompression. */
  readonly findLinkedFiles: (paths: readonly string[]) => Promise<readonly InputFile[]>;
  /** Loads an example program by its name, a project's folder, or a .wasm file. */
  readonly loadProgram: (name: string) => Promise<Program>;
  /** Warns about the sources of a Python program, and gives it the engine of the bundle that it continues. */
  readonly preparePython: (program: Program, earlier: Uint8Array | null) => Promise<Program>;
  readonly readCommand: (path: string) => Promise<Uint8Array>;
  /** Links a Python script with the engine, which is built on first use. */
  readonly linkScript: (job: ScriptJob) => Promise<Pick<JobOptions, 'program' | 'parameters'>>;
  readonly openDataSet: (name: string) => Promise<DataSetInput>;
  /** Tests the program on a few items of the job. @throws JobError if it breaks a law */
  readonly checkLaws: (
    job: Pick<JobOptions, 'program' | 'parameters' | 'input'>,
    sandbox: Pick<Submitter, 'executor' | 'files'>,
  ) => Promise<void>;
  /** Checks that a folder or object store prefix is writable, without changing it. */
  readonly checkSink: (out: string) => Promise<void>;
  readonly openSink: (out: string) => Promise<FileSink>;
  /** Returns null if the file does not exist. */
  readonly readFile: (path: string, bytesMax: number) => Promise<Uint8Array | 'too-long' | null>;
  /** Replaces a file atomically. */
  readonly writeFile: (path: string, bytes: Uint8Array) => Promise<void>;
  readonly removeFile: (path: string) => Promise<void>;
  readonly openScratch: () => Promise<Scratch>;
};

/** Space for data that may not fit into memory. `close` frees all of it. */
export type Scratch = {
  readonly store: (bytes: Uint8Array) => Promise<StoredBytes>;
  readonly close: () => Promise<void>;
};

export type StoredBytes = {
  /** Fills `target` with the bytes from `offset` on. */
  readonly read: (target: Uint8Array, offset: number) => void | Promise<void>;
};

export type HostOptions = {
  readonly signal: AbortSignal;
  readonly emit: Emit;
  /** The folder with data sets and caches. Default: ANWANSI_DATA_DIR, or the system's folders. */
  readonly dataDir?: string | undefined;
  readonly environment?: Readonly<Record<string, string | undefined>>;
  readonly resolvePath?: (path: string) => string;
};

/** A data set whose files are unchanged since it was listed. */
export type DataSetInput = {
  readonly files: readonly InputFile[];
  /** The object stores that the seats of an embedded network must be allowed to read. */
  readonly stores: readonly StoreAccess[];
  /** Cuts it into the items of a job; null if the job has to read the files together. */
  readonly listItems: (
    job: JobOptions & { readonly upload?: boolean | undefined },
    submitter: Pick<Submitter, 'gateway' | 'keys'>,
  ) => Promise<DataSetItems | null>;
};

/** The items of a data set. Its functions take indexes into `all`. */
export type DataSetItems = Pick<ReadInput, 'notes' | 'reading' | 'parameters'> & {
  /** Each item's content id in hexadecimal, and whether it is the last item of its file. */
  readonly all: readonly { readonly cid: string; readonly isLast: boolean }[];
  /** Copies any of these items that the seats cannot read where they are. */
  readonly complete: (indexes: readonly number[]) => Promise<unknown>;
  readonly inputOf: (indexes: readonly number[]) => Promise<SuppliedInput>;
  /** Reads one item, without reading those before it. */
  readonly readItem: (index: number) => Promise<ReadItem | null>;
};
