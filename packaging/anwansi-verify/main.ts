/** The command `anwansi-verify`: the verifier in one file, without dependencies. */

import { readdir, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { Worker as Thread } from 'node:worker_threads';
import { systemRefusal } from '../../node/base/system-error.ts';
import { CliError, type ExitCode, exitCodes, usageError } from '../../node/cli/frame/error.ts';
import { type Output, openOutput } from '../../node/cli/frame/output.ts';
import { verdictCode } from '../../node/cli/verify/print-report.ts';
import { readProof, readTrust } from '../../node/cli/verify/read-proof.ts';
import { readRequirements } from '../../node/cli/verify/read-requirements.ts';
import {
  readProgramFile,
  readSideFiles,
  savedPrograms,
  verifyAndPrint,
} from '../../node/cli/verify/verify-files.ts';
import { programOrigin } from '../../node/engines/wasi/origin.ts';
import { readCommand } from '../../node/engines/wasi/read-command.ts';
import { findFiles } from '../../node/program/find-files.ts';
import type { PageWorker } from '../../node/sandbox/browser/executor.ts';
import { workerHost } from '../../node/verifier/host.ts';
import type { FileContent, ProgramSource } from '../../node/verifier/request.ts';
import { portableSuite } from '../../protocol/crypto/signature.ts';
import { ProtocolError } from '../../protocol/errors.ts';

/** Defined by the bundler. */
declare const keeperText: string;
declare const shim1Text: string;
declare const shim2Text: string;
declare const exitCodeTable: Readonly<Record<string, ExitCode>>;
declare const version: string;
declare const workerSource: string;

const help = `Usage: anwansi-verify FILE [--trust FILE|dev] [options]

Verifies a receipt or a proof offline and renders the proved result.
It cannot execute subtasks again; \`anwansi verify --reexecute\` can.

  --trust FILE|dev  Trust file with the network and your policy; dev for a development network.
  --input PATH      Your copy of the input: files, folders or patterns, after the receipt.
  --program FILE    Your copy of the built program, its folder, a Python script or a .sql file.
                    In a folder, only the built module is compared, and not the source.
                    Needed for a program above 4 MiB that the receipt only names.
                    Repeat it for the audit of a table whose program was replaced.
  --file PATH       Your copy of a file that the job was given with --file or --with. Can be repeated.
  --table FILE      The file RECEIPT.table; the job must have run on these versions of tables.
  --rows FILE       With --table, the output of \`table export\`. Can be repeated.
  --opening FILE    The opening of a private field in a statement's row. Can be repeated.
  --dialect NAME    With --program FILE.sql, require this dialect. Default: sqlite.
  --param NAME=VAL  With --program FILE.sql, require this value of a parameter. Can be repeated.
  --submitter WHO   Require this submitter or table owner: a public key, or a name in the trust file.
  --table-name NAME Require that the proof is about this table: NAME, OWNER/NAME, or an address.
  --row-key KEY     Require that the proof shows the row with this key, or its absence.
  --max-age TIME    Require that the job or state is at most this old, such as 12h or 7d.
  --require LIST    Require any of: success, no-refusals, inputs (all were compared), no-warnings.
  --out FILE        Output file for the verified result; a folder if it consists of files.
  --source FILE     Output file for the source of a Python script or a JavaScript program.
  --explain         Show each hash from the proved data up to the signatures.
  -v, --verbose     Print every check.
  --json            Print one JSON document.
  --version         Show the version.

Exit codes: 0 verified, 2 usage, 3 not found, 4 refuted, 5 cannot tell, 8 a failure or refusal is proved.`;

const options = {
  trust: { type: 'string' },
  input: { type: 'string', multiple: true },
  program: { type: 'string', multiple: true },
  file: { type: 'string', multiple: true },
  table: { type: 'string' },
  rows: { type: 'string', multiple: true },
  opening: { type: 'string', multiple: true },
  dialect: { type: 'string' },
  param: { type: 'string', multiple: true },
  submitter: { type: 'string' },
  'table-name': { type: 'string' },
  'row-key': { type: 'string' },
  'max-age': { type: 'string' },
  require: { type: 'string', multiple: true },
  out: { type: 'string' },
  source: { type: 'string' },
  explain: { type: 'boolean' },
  verbose: { type: 'boolean', short: 'v' },
  json: { type: 'boolean' },
  help: { type: 'boolean', short: 'h' },
  version: { type: 'boolean', short: 'V' },
} as const;

function readWords(args: readonly string[]) {
  try {
    const read = parseArgs({ args: [...args], options, allowPositionals: true, tokens: true });
    const named = read.tokens.flatMap((one) =>
      one.kind === 'option' && one.value && !('multiple' in options[one.name]) ? one.name : [],
    );
    const twice = named.find((name, at) => named.indexOf(name) < at);
    if (twice !== undefined) throw new Error(`--${twice} is given twice`);
    return read;
  } catch (error) {
    const [firstSentence] = (error as Error).message.split('. ');
    throw usageError(
      firstSentence!,
      'See anwansi-verify --help. For --output, --next and --reexecute, use `anwansi verify`.',
    );
  }
}

async function verify(args: readonly string[], output: Output): Promise<number> {
  const { values, positionals, tokens } = readWords(args);
  const receiptWord = tokens.find(({ kind }) => kind === 'positional');
  const [file, ...more] = positionals;
  if (values.help || values.version) {
    output.result({ version }, values.help ? help : version);
    return exitCodes.done;
  }
  if (file === undefined || (more.length > 0 && values.input === undefined))
    throw usageError('expected one file', 'See: anwansi-verify --help');
  const bytes = await readProof(file);
  const trust = await readTrust(values.trust ?? null, { resolvePath: resolve });
  const { out = null, source = null } = values;
  // Keep the command line's order: in `--input a b`, the second file is a positional argument.
  const paths = tokens.flatMap((one) =>
    ('name' in one && one.name !== 'input') || !('value' in one) || one === receiptWord
      ? []
      : [one.value!],
  );
  const input = {
    name: paths.join(', '),
    files: (mayBeEmpty: boolean) => findFiles(paths, { mayBeEmpty }),
  };
  const { 'max-age': maxAge, 'row-key': rowKey, 'table-name': tableName } = values;
  const requirements = await readRequirements({ ...values, maxAge, rowKey, tableName }, resolve);
  const [program, ...morePrograms] =
    requirements.query === undefined
      ? (values.program ?? []).map((path) => programSource(path, output))
      : [];
  const copies = {
    ...(await readSideFiles({
      file: values.file ?? [],
      table: values.table,
      rows: values.rows ?? [],
      opening: values.opening,
    })),
    input: paths.length === 0 ? undefined : input,
    program,
    morePrograms,
  };
  const supplied = copies.program && (await savedPrograms([{ name: file, bytes }]));
  const modules = {
    shims: { 1: Buffer.from(shim1Text, 'base64'), 2: Buffer.from(shim2Text, 'base64') },
    keeper: Buffer.from(keeperText, 'base64'),
  };
  const host = {
    ...workerHost({ workerSource, startWorker: startThread }, modules),
    suite: portableSuite,
  };
  try {
    const trace = values.explain ? [] : undefined;
    const request = { name: file, trust, copies, requirements, supplied, trace, host };
    return verdictCode(await verifyAndPrint(bytes, request, { out, source }, output));
  } finally {
    host.close();
  }
}

function programSource(path: string, output: Output): ProgramSource {
  return {
    name: path,
    read: () => readProgramFile(path),
    build: async (ran, link) => {
      const { name, bytes } = await readModule(path, ran);
      if (name !== path)
        output.warn(
          `the source in ${path} was not checked, only the module ${name}; \`anwansi verify --program\` builds the source`,
        );
      return { name, bytes: link(bytes) };
    },
  };
}

/** Reads a module, or the one already built in a folder, because this command has no compiler. */
async function readModule(path: string, ran: Uint8Array): Promise<FileContent> {
  const inside = (await stat(path)).isDirectory() ? await readdir(path) : null;
  const built = inside?.filter((name) => name.endsWith('.wasm')).map((name) => join(path, name));
  const [name, other] = built ?? [path];
  const hint = 'Name a .wasm file. `anwansi verify --program` can build the source in a folder.';
  if (name === undefined || other !== undefined)
    throw usageError(`${path} does not have exactly one built program`, hint);
  const bytes =
    programOrigin(ran) === null ? await readProgramFile(name) : await readCommand(name, name);
  if (bytes === null) throw usageError(`${name} is not a program`, hint);
  return { name, bytes };
}

/** Provides the globals of a web worker in a Node thread. */
const scope = `const { parentPort } = require('node:worker_threads');
globalThis.postMessage = (answer) => parentPort.postMessage(answer);
parentPort.on('message', (data) => globalThis.onmessage({ data }));
`;

/** A thread that acts as a web worker. Programs of jobs have no imports, so they cannot access the host. */
function startThread(source: string): PageWorker {
  const thread = new Thread(scope + source, { eval: true, env: {} });
  const worker: PageWorker = {
    onmessage: null,
    onmessageerror: null,
    onerror: null,
    postMessage: (task) => thread.postMessage(task),
    terminate: () => void thread.terminate(),
  };
  thread.on('message', (data) => worker.onmessage?.({ data }));
  thread.on('messageerror', () => worker.onmessageerror?.());
  thread.on('error', ({ message }) => worker.onerror?.({ message, preventDefault: () => {} }));
  return worker;
}

function told(error: unknown): CliError {
  if (error instanceof CliError) return error;
  const refusal = systemRefusal(error);
  const { code, message } =
    refusal ??
    (error instanceof ProtocolError ? error : { code: 'UNEXPECTED', message: `${error}` });
  const exitCode =
    code === 'FILE_NOT_FOUND' || code === 'INPUT_NOT_FOUND'
      ? exitCodes.notFound
      : code === 'UNEXPECTED'
        ? exitCodes.unexpected
        : (exitCodeTable[code] ?? exitCodes.usage);
  return new CliError({ code, message, hint: '', exitCode }, { cause: error });
}

const args = process.argv.slice(2);
const output = openOutput({
  stdout: process.stdout,
  stderr: process.stderr,
  environment: process.env,
  json: args.includes('--json'),
  quiet: false,
  verbosity: Number(args.includes('-v') || args.includes('--verbose')),
  color: true,
});
// The reader of the output may close the pipe early.
for (const stream of [process.stdout, process.stderr])
  stream.on('error', () => process.exit(exitCodes.unread));
try {
  process.exitCode = await verify(args, output);
  output.end(null, process.exitCode === exitCodes.done);
} catch (error) {
  const { code, message, detail } = told(error);
  process.exitCode = detail.exitCode;
  output.end({ code, message, hint: detail.hint, retryable: false }, false);
}
