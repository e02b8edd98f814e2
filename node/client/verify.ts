/** The function `verify` of `anwansi/client`: the verifier for programs, in Node and in web pages. */

import { pythonTools } from '#python-tools';
import { type InputData, type InputFile, memoryFile } from '../program/input.ts';
import { type FiledExecutor, threadExecutor } from '../sandbox/executor/thread.ts';
import { VerifyError } from '../verifier/error.ts';
import type { CopyRole } from '../verifier/kinds.ts';
import type { InputSource, ReaderCopies, Requirements } from '../verifier/request.ts';
import type { VerifyReport } from '../verifier/verify.ts';
import { listOf } from './jobs/library.ts';
import { type TrustOption, trustOf } from './trust-option.ts';

/** The content of a file, with a name if that matters. A `File` has its own name. */
export type FileCopy = InputData | { readonly name: string; readonly data: InputData };

type Bytes = Uint8Array | ArrayBuffer | Blob;

/** The options of {@link verify}. */
export type VerifyOptions = Requirements & {
  /**
   * The network that you believe, and your policy: a trust file as text, bytes or JSON, what `parseTrust`
   * returns, or `'dev'` for any development network. Without it, nothing is verified.
   */
  readonly trust?: TrustOption | null | undefined;
  /** Your copy of the input, in the order of the job's files. For a query, one file for each table. */
  readonly input?: FileCopy | readonly FileCopy[] | undefined;
  /** Your copy of the built program, WASI command or Python source. A table's audit takes several. */
  readonly program?: Bytes | readonly Bytes[] | undefined;
  /** RECEIPT.wasm, for a receipt that only names its program. It is not compared with anything. */
  readonly supplied?: Bytes | readonly Bytes[] | undefined;
  /** Your copies of the files that are linked into a command, with their names. */
  readonly file?: FileCopy | readonly FileCopy[] | undefined;
  /** The side file RECEIPT.table of a job that read tables of the network. */
  readonly table?: Bytes | undefined;
  /** Exports of those tables. A query needs them; no node is asked. */
  readonly rows?: FileCopy | readonly FileCopy[] | undefined;
  /** One output of the job; or a list of all its outputs, named by their paths. */
  readonly output?: FileCopy | readonly FileCopy[] | undefined;
  /** Receipts of later jobs. Each must have run on the outputs of the previous one. */
  readonly next?: Bytes | readonly Bytes[] | undefined;
  /** Openings of private fields, as JSON files. Each must match the row of a statement. */
  readonly opening?: Bytes | readonly Bytes[] | undefined;
  /** Runs the program that folds the result. By default it runs in the calling thread. */
  readonly executor?: FiledExecutor | undefined;
  readonly signal?: AbortSignal | undefined;
};

const optionNames = [
  'trust',
  'input',
  'program',
  'supplied',
  'file',
  'table',
  'rows',
  'output',
  'next',
  'opening',
  'query',
  'dialect',
  'params',
  'submitter',
  'rowKey',
  'tableName',
  'maxAgeMs',
  'require',
  'executor',
  'signal',
] as const satisfies readonly (keyof VerifyOptions)[];

/**
 * Verifies a receipt, bundle, proof or answer without a network. Any bytes give a report, so check its
 * `verdict`. `JSON.stringify` of the report gives what `anwansi verify --json` prints as `data`.
 * @throws VerifyError for an option that does not apply to the file; TrustError; the signal's reason
 * @example
 * ```ts
 * import { readFile } from 'node:fs/promises';
 * import { verify } from 'anwansi/client';
 *
 * // A receipt, which is compared with your own copy of the input.
 * const report = await verify(await readFile('words.receipt'), {
 *   trust: await readFile('trust.json'),
 *   input: await readFile('book.txt'),
 * });
 * if (report.verdict !== 'verified') throw new Error(`The verdict is ${report.verdict}.`);
 * ```
 * @example
 * ```ts
 * import { createClient, openTable, verify } from 'anwansi/client';
 * import definition from './source/program.ts';
 *
 * // A statement of one row, which must be the expected row and at most a minute old.
 * const node = createClient({ url: 'http://127.0.0.1:26922' });
 * const shop = await openTable(definition, { node, trust: 'dev', table: 'shop' });
 * const rowKey = shop.$rows.accounts.key('ama');
 * const { statement } = await shop.$tables.statement(shop.$address, rowKey);
 * const { verdict } = await verify(statement, { trust: 'dev', rowKey, maxAgeMs: 60_000 });
 * console.log(verdict); // verified
 * ```
 */
export async function verify(file: Bytes, options: VerifyOptions = {}): Promise<VerifyReport> {
  // A misspelled copy would not be compared, and the file would still be verified.
  const unknown = Object.keys(options).find((name) => !optionNames.some((known) => known === name));
  if (unknown !== undefined)
    throw new VerifyError(
      null,
      `verify has no option ${unknown}; it has ${optionNames.join(', ')}`,
    );
  // Loaded on demand: most users of this package never parse a query.
  const [{ verifyFile }, { executorHost }, { reportDocument }, { findBrokenLaw }] =
    await Promise.all([
      import('../verifier/verify.ts'),
      import('../verifier/host.ts'),
      import('../verifier/document.ts'),
      import('#job-host'),
    ]);
  const { executor = threadExecutor(), signal = new AbortController().signal } = options;
  const report = await verifyFile(await bytesOf(file, null), {
    name: 'the file',
    trust: trustOf(options.trust),
    copies: await copiesOf(options, signal),
    requirements: options,
    supplied: await Promise.all(listOf(options.supplied).map((one) => bytesOf(one, 'program'))),
    host: { ...executorHost(async () => executor, signal), python: pythonTools, findBrokenLaw },
  });
  return Object.defineProperty(report, 'toJSON', { value: () => reportDocument(report) });
}

async function copiesOf(options: VerifyOptions, signal: AbortSignal): Promise<ReaderCopies> {
  const [{ moduleSource }, { hashedFile }] = await Promise.all([
    import('../verifier/jobs/program.ts'),
    import('../engines/outputs/compare.ts'),
  ]);
  const { input, table, output } = options;
  const [program, ...morePrograms] = await Promise.all(
    listOf(options.program).map(async (one) =>
      moduleSource({ name: 'your program', bytes: await bytesOf(one, 'program') }),
    ),
  );
  if (options.program !== undefined && program === undefined)
    throw new VerifyError('program', 'the option program is an empty list');
  const readOutput = async () => ({
    name: 'your output',
    isFolder: Array.isArray(output),
    files: await Promise.all(filesOf(output, 'output').map((file) => hashedFile(file, signal))),
  });
  const next = await Promise.all(listOf(options.next).map((one) => bytesOf(one, 'next')));
  const openings = await Promise.all(listOf(options.opening).map((one) => bytesOf(one, 'opening')));
  return {
    input: input === undefined ? undefined : memoryInput(filesOf(input, 'input')),
    program,
    morePrograms,
    file: filesOf(options.file, 'file'),
    table: table === undefined ? undefined : await bytesOf(table, 'table'),
    rows: filesOf(options.rows, 'rows'),
    output: output === undefined ? [] : [readOutput],
    next: next.map((bytes, at) => ({ name: `next[${at}]`, bytes })),
    opening: openings.map((bytes, at) => ({ name: `opening[${at}]`, bytes })),
  };
}

function memoryInput(files: readonly InputFile[]): InputSource {
  if (files.length === 0) throw new VerifyError('input', 'the option input is an empty list');
  return { name: files.map(({ name }) => name).join(', '), files: async () => files };
}

function filesOf(
  given: FileCopy | readonly FileCopy[] | undefined,
  role: CopyRole,
): readonly InputFile[] {
  return listOf(given).map((copy, at) => {
    const { name = Array.isArray(given) ? `${role}[${at}]` : `your ${role}`, data = copy } =
      Object(copy);
    const isData =
      data instanceof Uint8Array || data instanceof Blob || Symbol.asyncIterator in Object(data);
    if (isData) return memoryFile(name, data);
    throw new VerifyError(
      role,
      `the option ${role} takes the content of files: bytes, a Blob or a stream`,
    );
  });
}

export async function bytesOf(given: Bytes, role: CopyRole | null): Promise<Uint8Array> {
  // A plain view, because the `slice` of a Buffer does not copy.
  if (given instanceof Uint8Array)
    return new Uint8Array(given.buffer, given.byteOffset, given.length);
  if (given instanceof ArrayBuffer) return new Uint8Array(given);
  if (given instanceof Blob) return new Uint8Array(await given.arrayBuffer());
  const what = role === null ? 'verify' : `the option ${role}`;
  throw new VerifyError(role, `${what} takes the content of a file: bytes or a Blob`);
}
