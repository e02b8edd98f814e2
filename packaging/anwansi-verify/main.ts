/** The command `anwansi-verify`: audits receipts and state proofs, in one file. */

import { readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { Worker as Thread } from 'node:worker_threads';
import { foldAndRender, type PageWorker } from '../../node/browser/executor.ts';
import { CliError, exitCodes, usageError } from '../../node/cli/frame/error.ts';
import { type Output, openOutput } from '../../node/cli/frame/output.ts';
import { tellReceipt, tellStateProof } from '../../node/cli/print/audit.ts';
import {
  type ProgramCopy,
  readProgram,
  readProof,
  readTrust,
  refuseJobOptions,
  writeProved,
} from '../../node/cli/shared/audit-files.ts';
import { writeFolder } from '../../node/cli/shared/result-folder.ts';
import { sameProgram, tellTableProof, withFinding } from '../../node/cli/shared/verify-table.ts';
import { readInputCopy } from '../../node/client/input-copy.ts';
import { nativeSuite } from '../../node/crypto.ts';
import { keptLike } from '../../node/outputs/link.ts';
import { findFiles } from '../../node/program/find-files.ts';
import { hasFiles, takesFiles } from '../../node/program/output.ts';
import { systemRefusal } from '../../node/system-error.ts';
import { readCommand } from '../../node/wasi/command.ts';
import { linkedAgain } from '../../node/wasi/link.ts';
import { programOrigin } from '../../node/wasi/origin.ts';
import { ProtocolError } from '../../protocol/errors.ts';
import { largeProgramBytesMax } from '../../protocol/params.ts';
import { concludeAudit } from '../../protocol/receipt/audit.ts';
import { auditJobs } from '../../protocol/receipt/bundle.ts';
import { proofKindOf } from '../../protocol/receipt/kind.ts';
import { auditStateProof } from '../../protocol/receipt/state-audit.ts';
import { auditTableProof } from '../../protocol/receipt/table-audit.ts';
import { isTableProof } from '../../protocol/receipt/table-proof.ts';

/** Put here by the bundler. */
declare const keeperText: string;
declare const shimText: string;
declare const version: string;
declare const workerSource: string;

const help = `Usage: anwansi-verify FILE [--trust FILE|dev] [options]

Verifies a receipt or a state proof offline and renders the proved result.
It cannot execute subtasks again; \`anwansi verify --reexecute\` can.

  --trust FILE|dev  Trust file with the network and your policy; dev for a development network.
  --input PATH      Your copy of the input: files, folders or patterns, after the receipt.
  --program FILE    Your copy of the built program, or its folder; the job must have run it.
                    Needed for a program above 4 MiB, which a receipt only names.
  --out FILE        Output file for the verified result; a folder if it consists of files.
  --source FILE     Output file for the source inside a JavaScript program.
  -v, --verbose     Print every check.
  --json            Print one JSON document.
  --version         Show the version.

Exit codes: 0 verified, 2 usage, 3 not found, 4 refuted, 5 cannot tell.`;

const options = {
  trust: { type: 'string' },
  input: { type: 'string', multiple: true },
  program: { type: 'string' },
  out: { type: 'string' },
  source: { type: 'string' },
  verbose: { type: 'boolean', short: 'v' },
  json: { type: 'boolean' },
  help: { type: 'boolean', short: 'h' },
  version: { type: 'boolean', short: 'V' },
} as const;

function readWords(args: readonly string[]) {
  try {
    const read = parseArgs({ args: [...args], options, allowPositionals: true, tokens: true });
    const named = read.tokens.flatMap((one) =>
      one.kind === 'option' && one.value && one.name !== 'input' ? one.name : [],
    );
    const twice = named.find((name, at) => named.indexOf(name) < at);
    if (twice !== undefined) throw new Error(`--${twice} is given twice`);
    return read;
  } catch (error) {
    throw usageError((error as Error).message, 'See: anwansi-verify --help');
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
  const clock = { suite: nativeSuite, nowMs: Date.now() };
  const { out = null, source = null } = values;
  // In the order of the line: `--input a b` gives the second file as an argument.
  const paths = tokens.flatMap((one) =>
    ('name' in one && one.name !== 'input') || !('value' in one) || one === receiptWord
      ? []
      : [one.value!],
  );
  const path = paths.length === 0 ? null : paths.join(', ');
  if (proofKindOf(bytes) === 'state-proof') {
    refuseJobOptions(file, { input: path, program: values.program, source });
    return tellStateProof(auditStateProof(bytes, trust, clock), output);
  }
  const name = values.program;
  if (isTableProof(bytes)) {
    if ((path ?? out ?? source) !== null)
      throw usageError(`${file} is about a table`, 'It takes only --trust and --program.');
    const audit = auditTableProof(bytes, trust, clock);
    if (audit.proved === null || name === undefined) return tellTableProof(audit, output);
    const copy = await readModule(name, new Uint8Array());
    return tellTableProof(
      withFinding(audit, 'same-program', sameProgram(audit.proved, copy.bytes)),
      output,
    );
  }
  const given = name === undefined ? null : { name, path: name };
  const copyOf = async (ran: Uint8Array): Promise<ProgramCopy> => {
    const copy = await readModule(name!, ran);
    return { ...copy, bytes: keptLike(ran, copy.bytes, Buffer.from(keeperText, 'base64')) };
  };
  const { ran, supplied, copy: program } = await readProgram({ file, bytes }, given, copyOf);
  const files = path === null ? null : await findFiles(paths, { mayBeEmpty: takesFiles(ran) });
  const input =
    files === null ? undefined : await readInputCopy(bytes, files, undefined, undefined, supplied);
  const audit = auditJobs(bytes, trust, { ...clock, input, program: program?.bytes, supplied });
  const fold = await foldAndRender(audit.work, { workerSource, startWorker: startThread });
  const audited = { audit, conclusion: concludeAudit(audit, { fold }) };
  const write = async (target: string, content: Uint8Array): Promise<void> => {
    if (target === out && hasFiles(ran)) await writeFolder(target, content, false);
    else await writeFile(target, content);
  };
  await writeProved(audited, { out, source }, write, output);
  return tellReceipt(audited, { out, input: path, program: program?.name ?? null }, output);
}

/** A module, or the one that was built in a folder: this command has no compiler. */
async function readModule(path: string, ran: Uint8Array): Promise<ProgramCopy> {
  const inside = (await stat(path)).isDirectory() ? await readdir(path) : null;
  const built = inside?.filter((name) => name.endsWith('.wasm')).map((name) => join(path, name));
  const [name, other] = built ?? [path];
  const hint = 'Name a .wasm file. `anwansi verify --program` can build the source in a folder.';
  if (name === undefined || other !== undefined)
    throw usageError(`${path} does not have exactly one built program`, hint);
  const found = await stat(name);
  if (found.isFile() && programOrigin(ran) !== null) {
    const shim = Buffer.from(shimText, 'base64');
    return { name, bytes: linkedAgain(await readCommand(name, name), ran, shim) };
  }
  if (!found.isFile() || found.size > largeProgramBytesMax)
    throw usageError(`${name} is no program`, hint);
  return { name, bytes: await readFile(name) };
}

/** What a worker of a page has, for a thread. */
const scope = `const { parentPort } = require('node:worker_threads');
globalThis.postMessage = (answer) => parentPort.postMessage(answer);
parentPort.on('message', (data) => globalThis.onmessage({ data }));
`;

/** A thread that behaves as the worker of a page. Programs import nothing, so they reach nothing. */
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
        : exitCodes.usage;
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
// Whoever reads us may stop reading.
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
