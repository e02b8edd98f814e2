/** Verifies the receipt of a job that nobody ran: its seats sign a given value. */

import { PythonError } from '../../../node/engines/python/error.ts';
import { encodeEnvelope } from '../../../node/engines/python/receipt/envelope.ts';
import { programInput } from '../../../node/engines/reader/program-input.ts';
import type { SideFile } from '../../../node/engines/wasi/origin.ts';
import { findBrokenLaw } from '../../../node/job-host/laws.ts';
import { type InputFile, memoryFile } from '../../../node/program/input.ts';
import { threadExecutor } from '../../../node/sandbox/executor/thread.ts';
import { executorHost } from '../../../node/verifier/host.ts';
import { moduleSource } from '../../../node/verifier/jobs/program.ts';
import type { CommonReport } from '../../../node/verifier/report.ts';
import { verifyFile } from '../../../node/verifier/verify.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import type { Job } from '../../../protocol/job/job.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { listRoot } from '../../../protocol/merkle/list.ts';
import { issueReceipt } from '../../../protocol/receipt/job/issue.ts';
import { receiptCodec } from '../../../protocol/receipt/job/receipt.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { devWorld } from '../ledger/world.ts';
import type { Choice } from './choice.ts';

/** The contents of files, by name. */
export type NamedFiles = Readonly<Record<string, string | Uint8Array>>;

export type Submission = {
  readonly program: Uint8Array;
  readonly parameters: string;
  readonly input?: NamedFiles;
  /** Replaces the items of the input: a list of items, or the number of generated ones. */
  readonly items?: readonly string[] | number;
  /** False to read the input with version 2 of the reader. */
  readonly typedCells?: boolean;
  /** Default: the empty value. */
  readonly value?: Uint8Array;
  readonly job?: Partial<Job>;
  readonly recipe?: Uint8Array;
  /** What the reader's stand-in for Python compiles the added files to. It cannot run anything. */
  readonly compiled?: NamedFiles;
  /** By default, the reader has the submitter's input. */
  readonly reader?: Readonly<{ input?: NamedFiles; file?: NamedFiles; program?: Uint8Array }>;
};

export function sideFilesOf(files: NamedFiles = {}): SideFile[] {
  return Object.entries(files).map(([name, data]) => ({
    name,
    bytes: typeof data === 'string' ? utf8(data) : data,
  }));
}

function opened(files?: NamedFiles): InputFile[] {
  return sideFilesOf(files).map(({ name, bytes }) => memoryFile(name, bytes));
}

async function inputOf({
  program,
  parameters,
  input,
  items,
  typedCells,
}: Submission): Promise<Pick<Job, 'input' | 'cut'>> {
  if (typeof items === 'number') return { input: { kind: 'generated', items }, cut: 'generated' };
  const cids = (items ?? []).map((item) => blobCid(utf8(item)));
  if (items === undefined)
    await (await programInput(program, opened(input), typedCells)).read(
      { program, parameters: utf8(parameters) },
      async ({ bytes }) => cids.push(blobCid(bytes)),
    );
  return { input: { kind: 'list', root: listRoot(cids), items: cids.length }, cut: 'lines' };
}

export async function signedReceipt(submission: Submission): Promise<Uint8Array> {
  const { program, parameters, job, recipe, value = new Uint8Array() } = submission;
  const world = devWorld(4);
  const signed = world.job(
    { program, bend: ({ leaves }) => ({ leaves, value }) },
    {
      ...(await inputOf(submission)),
      parameters: utf8(parameters),
      subtasks: 1,
      fuelRender: 2n ** 28n,
      ...job,
    },
  );
  const proof = receiptCodec.encode(issueReceipt(world.pieces(world.run([signed])[0]!)));
  return recipe === undefined ? proof : encodeEnvelope({ proof, recipe });
}

export async function reportOf(submission: Submission): Promise<CommonReport> {
  const { input = submission.input, file, program } = submission.reader ?? {};
  const files = opened(input);
  const executor = threadExecutor();
  const missing = () =>
    Promise.reject(new PythonError({ code: 'PYTHON_MISSING', message: 'no engine' }));
  const python = {
    compileAdded: async () => sideFilesOf(submission.compiled),
    linkedEngine: missing,
    buildProgram: missing,
  };
  return verifyFile(await signedReceipt(submission), {
    name: 'the file',
    trust: devTrust,
    copies: {
      input: files.length === 0 ? undefined : { name: 'your input', files: async () => files },
      file: opened(file),
      program: program && moduleSource({ name: 'your program', bytes: program }),
    },
    host: {
      ...executorHost(async () => executor, new AbortController().signal),
      findBrokenLaw,
      python,
    },
  });
}

/** The chosen job is the honest one with some changes. */
export type ChoiceCase<Options> = Omit<Extract<Choice, { says: RegExp }>, 'reports'> & {
  readonly honest?: Options;
  readonly chosen: Options;
};

export function choicesOf<Options extends object>(
  submit: (options: Partial<Options>) => Promise<Submission>,
  cases: readonly ChoiceCase<Options>[],
): Choice[] {
  const report = (options: Partial<Options>) => submit(options).then(reportOf);
  let plain: Promise<CommonReport> | undefined;
  return cases.map(({ honest, chosen, ...choice }) => ({
    ...choice,
    reports: async () => ({
      honest: await (honest === undefined ? (plain ??= report({})) : report(honest)),
      chosen: await report({ ...honest, ...chosen }),
    }),
  }));
}
