/** The command `anwansi-verify`: audits receipts and state proofs, in one file. */
import { writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { Worker as Thread } from 'node:worker_threads';
import { foldAndRender, type PageWorker } from '../../node/browser/executor.ts';
import { readProof, readTrust } from '../../node/cli/audit-files.ts';
import { tellReceipt, tellStateProof } from '../../node/cli/audit-text.ts';
import { CliError, exitCodes, usageError } from '../../node/cli/error.ts';
import { type Output, openOutput } from '../../node/cli/output.ts';
import { nativeSuite } from '../../node/crypto.ts';
import { systemRefusal } from '../../node/system-error.ts';
import { ProtocolError } from '../../protocol/errors.ts';
import { auditReceipt, concludeAudit } from '../../protocol/receipt/audit.ts';
import { proofKindOf } from '../../protocol/receipt/kind.ts';
import { auditStateProof } from '../../protocol/receipt/state-audit.ts';

/** Put here by the bundler. */
declare const version: string;
declare const workerSource: string;

const help = `Usage: anwansi-verify FILE [--trust FILE|dev] [--out FILE] [--json]

Verifies a receipt or a state proof offline and renders the proved result.
It cannot execute subtasks again; \`anwansi verify --reexecute\` can.

  --trust FILE|dev  Trust file with the network and your policy; dev for a development network.
  --out FILE        Output file for the verified result.
  --json            Print one JSON document.
  --version         Show the version.

Exit codes: 0 verified, 2 usage, 3 not found, 4 refuted, 5 cannot tell.`;

const options = {
  trust: { type: 'string' },
  out: { type: 'string' },
  json: { type: 'boolean' },
  help: { type: 'boolean', short: 'h' },
  version: { type: 'boolean', short: 'V' },
} as const;

function readWords(args: readonly string[]) {
  try {
    return parseArgs({ args: [...args], options, allowPositionals: true });
  } catch (error) {
    throw usageError((error as Error).message, 'See: anwansi-verify --help');
  }
}

async function verify(args: readonly string[], output: Output): Promise<number> {
  const { values, positionals } = readWords(args);
  const [file, ...more] = positionals;
  if (values.help || values.version) {
    output.result({ version }, values.help ? help : version);
    return exitCodes.done;
  }
  if (file === undefined || more.length > 0)
    throw usageError('expected one file', 'See: anwansi-verify --help');
  const bytes = await readProof(file);
  const trust = await readTrust(values.trust ?? null, { output, resolvePath: resolve });
  const suite = nativeSuite;
  if (proofKindOf(bytes) === 'state-proof')
    return tellStateProof(auditStateProof(bytes, trust, { suite, nowMs: Date.now() }), output);
  const audit = auditReceipt(bytes, trust, { suite, nowMs: Date.now() });
  const fold = await foldAndRender(audit.work, { workerSource, startWorker: startThread });
  const conclusion = concludeAudit(audit, { fold });
  const out = values.out ?? null;
  const { result } = conclusion;
  if (out !== null && result !== null) await writeFile(out, result);
  if (out !== null && result === null) output.warn(`${out} was not written: there is no result`);
  return tellReceipt({ audit, conclusion }, out, output);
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
    code === 'FILE_NOT_FOUND'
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
  verbosity: 0,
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
