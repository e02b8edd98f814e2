/**
 * The engine of programs: WebAssembly modules that a user has written, or the examples.
 *
 * A program defines its own items, its `map` and its `combine`, so this engine only loads it and opens
 * its input, which is one of these:
 *
 * - nothing, if the program generates its items from its parameters;
 * - files, which are cut as the program's manifest says, or taken whole with `each`;
 * - a data set, whose items the seats may already have;
 * - a version of a table of the network, whose pages are the items.
 *
 * The pipeline tests the laws of the program, unless Anwansi generated its `combine`. The engine has no
 * `explain`, because the general description of a failure is written for a program's author.
 */
import { sha256 } from '@noble/hashes/sha2.js';
import { hex, sameBytes } from '../../../../protocol/bytes.ts';
import { isTableForm, programForm } from '../../../../protocol/input/form.ts';
import { readBundle } from '../../../../protocol/receipt/job/bundle.ts';
import { newJobInput } from '../../../engines/reader/new-job-input.ts';
import { admittedProgram } from '../../../program/admitted.ts';
import { builtBy, claimsSameSource } from '../../../program/build-hint.ts';
import { ClientError } from '../../../program/error.ts';
import { filesInput } from '../../../program/input.ts';
import { invalidOptions, JobError } from '../../../program/job-error.ts';
import { isPythonProgram, refuseTableProgram } from '../../../program/kind.ts';
import { programOutput, takesFiles } from '../../../program/output.ts';
import type { Program } from '../../../program/program.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { hasNoRows, pageFiles, versionText } from '../../../verifier/tables/input.ts';
import type { EngineContext, JobWork } from '../../jobs/engine.ts';
import { type InputRequest, openInput } from '../../jobs/job-input.ts';
import { type OutputRequest, withOutputs } from '../../jobs/outputs.ts';
import { earlierReceipts } from '../../jobs/receipt-file.ts';
import { openInputTables, type TableWork, tableWork } from '../../jobs/table-input.ts';

export type ProgramRequest = InputRequest &
  OutputRequest & {
    /** The module, or in Node the name of an example, a project's folder or a .wasm file. */
    readonly program: string | Uint8Array;
    /** JSON text; empty without parameters. */
    readonly parameters: string;
    /** A table of the network, as `TABLE` or `TABLE@VERSION`. */
    readonly table?: string | undefined;
  };

/** @throws JobError, ClientError */
export async function programWork(
  request: ProgramRequest,
  context: EngineContext,
): Promise<JobWork> {
  const { input, each, table, parameters } = request;
  const { host, option } = context;
  if (each.length > 0 && input.length > 0)
    throw invalidOptions(
      `${option('input')} and ${option('each')} cannot be used together`,
      'Give one of them.',
    );
  const hasFiles = input.length + each.length + request.data.length > 0;
  if (table !== undefined && hasFiles)
    throw invalidOptions(
      `${option('table')} cannot be combined with other inputs`,
      'Remove the input files or the data set.',
    );
  const loaded =
    typeof request.program === 'string'
      ? await host.loadProgram(request.program)
      : // A copy, because the slices of a Node Buffer share its memory.
        admittedProgram(new Uint8Array(request.program));
  const earlier = await earlierReceipts(request.since, context);
  const program = isPythonProgram(loaded)
    ? await host.preparePython(loaded, earlier)
    : continuedProgram(loaded, earlier, context);
  refuseTableProgram(program, 'a job');
  const work = {
    ...(await withOutputs(program, request, context)),
    parameters,
    isLawful: programOutput(program.bytes) !== null,
  };
  const isWhole = takesFiles(program.bytes);
  if (each.length > 0 && !isWhole)
    throw invalidOptions(
      `${option('each')}: ${program.name} does not take whole files`,
      `Use ${option('input')}. For ${option('each')}, a program must define only \`map\`, or ` +
        'declare "input": {"kind":"files"}.',
    );
  if (!hasFiles && table === undefined) return { ...work, input: null };
  if (program.exports.generates)
    throw new ClientError({ code: 'INPUT_NEEDLESS', program: program.name });
  if (table !== undefined) return { ...work, ...(await pagesOf(table, program, context)) };
  const { files, data } = await openInput(request, isWhole, context);
  return { ...work, input: await newJobInput(program.bytes, files), data };
}

/**
 * All jobs of an incremental run need one program, but each release builds the same source to another id. Anybody
 * can have made the file, so its program runs only if the project has built it from its present sources.
 */
function continuedProgram(
  own: Program,
  earlier: Uint8Array | null,
  { emit, option }: EngineContext,
): Program {
  const stored = earlier && readBundle(earlier).value?.program;
  if (!stored || sameBytes(stored, own.bytes)) return own;
  const release = builtBy(stored);
  if (own.earlierModules?.includes(hex(sha256(stored)))) {
    const text = `${option('since')} continues with the program in its file, which release ${release} built from the same source. To use the new runtime, start a new file`;
    emit({ kind: 'warning', text });
    return { ...admittedProgram(stored), name: own.name };
  }
  if (!claimsSameSource(stored, own.bytes)) return own;
  throw new JobError({
    code: 'SINCE_OTHER_JOB',
    message: `the program in the file of ${option('since')} says that release ${release} built it from your source, but your project has no record of that build. Give the .wasm file of that release, or start a new file`,
  });
}

async function pagesOf(
  table: string,
  { name, bytes }: Program,
  context: EngineContext,
): Promise<Pick<JobWork, 'input'> & TableWork> {
  if (isTableForm(programForm(bytes)))
    throw invalidOptions(
      `${name} reads columns, but a table provides [key,value] lines`,
      'Use anwansi sql, or a program that reads lines.',
    );
  const version = (await openInputTables([table], context))[0]!;
  if (hasNoRows(version))
    throw new TableError('INPUT_EMPTY', `${versionText(version)} has no rows`);
  return { input: filesInput(pageFiles(version)), ...tableWork([version]) };
}
