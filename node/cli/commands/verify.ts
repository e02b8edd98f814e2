/** The command `verify`: audits a receipt or a state proof offline. */

import { randomBytes } from 'node:crypto';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { answerProofCodec, isAnswerProof } from '../../../protocol/receipt/answer-proof.ts';
import { type Audit, type AuditOutcome, concludeAudit } from '../../../protocol/receipt/audit.ts';
import { auditJobs, isBundle } from '../../../protocol/receipt/bundle.ts';
import { proofKindOf } from '../../../protocol/receipt/kind.ts';
import { renewTrust, type SignedHistory } from '../../../protocol/receipt/renewal.ts';
import { auditStateProof } from '../../../protocol/receipt/state-audit.ts';
import { auditTableProof } from '../../../protocol/receipt/table-audit.ts';
import { isTableProof } from '../../../protocol/receipt/table-proof.ts';
import { type Checkpoint, formatTrust, type Trust } from '../../../protocol/receipt/trust.ts';
import { readInputCopy } from '../../client/input-copy.ts';
import { reexecute } from '../../client/reexecute.ts';
import { nativeSuite } from '../../crypto.ts';
import { createExecutor } from '../../executor/pool.ts';
import { folderFiles } from '../../program/files.ts';
import { findFiles } from '../../program/find-files.ts';
import type { InputFile } from '../../program/input.ts';
import { hasFiles, takesFiles } from '../../program/output.ts';
import { foldWork } from '../../program/result.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { checkTarget, writeTarget } from '../frame/options.ts';
import { type ConcludedAudit, tellReceipt, tellStateProof } from '../print/audit.ts';
import {
  type ProgramCopy,
  programBeside,
  readProgram,
  readProof,
  readSupplied,
  readTrust,
  refuseJobOptions,
  writeProved,
} from '../shared/audit-files.ts';
import { nodeOptions, scratchFolder } from '../shared/connect.ts';
import { checkFolder, writeFolder } from '../shared/result-folder.ts';

export const verify = defineCommand({
  name: 'verify',
  summary: 'Verify a receipt or a state proof offline.',
  examples: [
    ['anwansi verify primes-1a2b3c4d.receipt --trust dev', 'A receipt of a development network.'],
    ['anwansi verify job.receipt --trust trust.json', 'With your own trust file.'],
    [
      'anwansi verify job.receipt --trust trust.json --input sales.csv --program ./totals',
      'And that it was this program, on this input.',
    ],
    [
      'anwansi verify words.receipt --trust dev --reexecute 3 --input book.txt',
      'Also execute three randomly chosen subtasks again.',
    ],
    [
      'anwansi verify words.receipt --trust dev --out words.txt',
      'Write the proved result to a file.',
    ],
    [
      'anwansi verify html.receipt --trust dev --output html/',
      'Check the files that a job put out.',
    ],
    ['anwansi verify account.proof --trust trust.json', 'Verify a state entry.'],
    [
      'anwansi verify job.receipt --trust trust.json --renew',
      'Also remember how the validators have changed.',
    ],
  ],
  arguments: {
    file: {
      kind: 'source',
      describe: 'A receipt (from `run`) or a proof (from `state get --proof`).',
    },
  },
  options: {
    trust: {
      kind: 'text',
      placeholder: 'FILE|dev',
      orSource: true,
      describe: 'Trust file with the network and your policy.',
    },
    renew: {
      kind: 'flag',
      describe: 'If the file is verified, move the trust file forward to its epoch.',
    },
    reexecute: {
      kind: 'integer',
      placeholder: 'K',
      describe: 'Number of subtasks to execute again on this machine.',
      min: 1,
      max: 65_536,
    },
    input: {
      kind: 'inputs',
      placeholder: 'PATH',
      describe: 'Your copy of the input; the job must have run on it.',
    },
    data: {
      kind: 'repeated',
      placeholder: 'NAME',
      describe: 'The same, from a data set of yours, which is read whole.',
    },
    program: {
      kind: 'text',
      placeholder: 'FOLDER|FILE',
      describe:
        'Your copy of the program or WASI command, or the name of an example; the job must have run it. Needed above 4 MiB.',
    },
    output: {
      kind: 'inputs',
      orStore: true,
      placeholder: 'PATH',
      describe: 'Your folders, files or s3://PREFIX; they must be outputs of the job.',
    },
    next: {
      kind: 'inputs',
      placeholder: 'RECEIPT',
      describe: 'Receipts of further jobs; each must have run on the outputs of the one before.',
    },
    table: {
      kind: 'source',
      placeholder: 'FILE',
      describe: 'The file RECEIPT.table of `run` or `sql`; the job must have run on that version.',
    },
    rows: {
      kind: 'sources',
      placeholder: 'FILE',
      describe:
        'With --table, what `table export` wrote of it. Default: a node is asked if need be.',
    },
    ...nodeOptions,
    api: {
      ...nodeOptions.api,
      describe: `${nodeOptions.api.describe} Only for the pages of a table.`,
    },
    source: {
      kind: 'target',
      placeholder: 'FILE',
      describe: 'Output file for the source inside a JavaScript program.',
    },
    out: {
      kind: 'target',
      placeholder: 'FILE',
      describe: 'Output file for the verified result; a folder if it consists of files.',
    },
  },
  misnamed: { '--each': 'Give the same files with --input.' },
  run: async (context, values) => {
    const { file, trust: trustName = null, renew, reexecute: count = 0 } = values;
    const { out = null, source = null } = values;
    const input =
      [...values.input, ...values.data.map((name) => `the data set ${name}`)].join(', ') || null;
    const { output } = context;
    if (renew && (trustName === null || trustName === 'dev'))
      throw usageError('--renew needs a trust file', 'Name one with --trust FILE.');
    const bytes = await readProof(file);
    const name = values.program;
    const copyOf = async (ran: Uint8Array = new Uint8Array()): Promise<ProgramCopy> =>
      (await import('../shared/program-copy.ts')).programCopy(name!, ran, context);
    const isOfJobs =
      !isAnswerProof(bytes) && !isTableProof(bytes) && proofKindOf(bytes) !== 'state-proof';
    const { table, rows = [] } = values;
    if (table === undefined ? rows.length > 0 : !isOfJobs)
      throw usageError(
        table === undefined ? '--rows needs --table' : `${file} is not the receipt of a job`,
        'Give --table RECEIPT.table with the receipt of `run --table` or `sql --table`.',
      );
    const given = name !== undefined && isOfJobs ? { name, path: context.resolvePath(name) } : null;
    const { ran, supplied, copy: program } = await readProgram({ file, bytes }, given, copyOf);
    const isFolder = hasFiles(ran);
    if (out !== null) await (isFolder ? checkFolder(out) : checkTarget(out));
    if (source !== null) await checkTarget(source);
    const hasOutputs = values.output.length + values.next.length > 0;
    if (isAnswerProof(bytes)) {
      if (renew || hasOutputs || count > 0 || (input ?? out ?? source) !== null)
        throw usageError(
          `${file} proves the answer of a machine`,
          'It takes only --trust and --program.',
        );
      const { verifyAnswer } = await import('../shared/machine-answer.ts');
      const copy =
        name === undefined ? null : await copyOf(tryDecode(answerProofCodec, bytes)?.program);
      return verifyAnswer(bytes, await readTrust(trustName, context), copy, context);
    }
    const remember = async (trust: Trust | null, verified: SignedHistory): Promise<void> => {
      if (renew && trust?.kind === 'checkpoint')
        await writeRenewed(context.resolvePath(trustName!), trust, verified, context);
    };
    if (isTableProof(bytes)) {
      if (hasOutputs || values.data.length > 0 || (out ?? source) !== null)
        throw usageError(
          `${file} is about a table`,
          'It takes only --trust, --renew, --program, --input and --reexecute.',
        );
      const { sameProgram, tellTableProof, withFinding } = await import(
        '../shared/verify-table.ts'
      );
      const trust = await readTrust(trustName, context);
      let audit = auditTableProof(bytes, trust, { suite: nativeSuite, nowMs: Date.now() });
      const copy = audit.proved === null || name === undefined ? null : (await copyOf()).bytes;
      if (copy !== null)
        audit = withFinding(audit, 'same-program', sameProgram(audit.proved!, copy));
      if (input !== null || count > 0) {
        const { checkTransition } = await import('../shared/verify-transition.ts');
        audit = await checkTransition(audit, copy, values, context);
      }
      if (audit.verdict === 'verified') await remember(trust, audit.state!.proof!);
      return tellTableProof(audit, output);
    }
    if (proofKindOf(bytes) === 'state-proof') {
      if (count > 0 || input !== null)
        throw usageError(
          `${file} is a state proof: there is nothing to run again`,
          'Leave out --reexecute and --input; they are for receipts.',
        );
      refuseJobOptions(file, { out, source, program: values.program });
      refuseJobOptions(file, { output: values.output[0], next: values.next[0] });
      const trust = await readTrust(trustName, context);
      const audit = auditStateProof(bytes, trust, { suite: nativeSuite, nowMs: Date.now() });
      if (audit.verdict === 'verified') await remember(trust, audit.proof!);
      return tellStateProof(audit, output);
    }
    if (count > 0 && isBundle(bytes))
      throw usageError(`${file} has the receipts of several jobs`, 'Leave out --reexecute.');
    const mayBeEmpty = takesFiles(ran);
    const files =
      input === null
        ? null
        : [...(values.input.length === 0 ? [] : await findFiles(values.input, { mayBeEmpty }))];
    for (const name of values.data)
      for (const one of (await (await import('../shared/data-job.ts')).openData(name, context))
        .files)
        files!.push(one);
    const trust = await readTrust(trustName, context);
    const tables =
      table === undefined
        ? null
        : await (await import('../shared/table-input.ts')).tableCopy(
            { bytes, program: ran },
            { ...values, table, rows },
            trust,
            context,
          );
    const audited = await verifyReceipt(bytes, trust, context, {
      count,
      input: tables === null ? files : [...tables.files, ...(files ?? [])],
      items: count === 0 && files === null ? tables?.cids : null,
      program,
      supplied,
    });
    if (audited.conclusion.verdict === 'verified') await remember(trust, audited.audit.receipt!);
    const write = async (target: string, content: Uint8Array): Promise<void> => {
      // The names are a stranger's choice, so they replace nothing of the reader's.
      if (isFolder && target === out) await writeFolder(target, content, false);
      else await writeTarget(target, content);
    };
    await writeProved(audited, { out, source }, write, output);
    const copies = tables === null ? input : [tables.words, input ?? []].flat().join(', ');
    const named = { out, input: copies, program: program?.name ?? null, tables: tables?.document };
    if (!hasOutputs) return tellReceipt(audited, named, output);
    const { verifyOutputs } = await import('../shared/verify-outputs.ts');
    const further = async (next: Uint8Array, input: Extras['input']) => {
      const supplied = (await readSupplied(next, values.next.map(programBeside)))?.bytes;
      return verifyReceipt(next, trust, context, { count: 0, input, program: null, supplied });
    };
    return verifyOutputs({ file, audited, named }, values, further, context);
  },
});

async function writeRenewed(
  file: string,
  trust: Checkpoint,
  verified: SignedHistory,
  { output }: Context,
): Promise<void> {
  const later = renewTrust(trust, verified);
  const epoch = later.renewed?.epoch ?? 0;
  if (later === trust) return output.note(`${file} stays at epoch ${epoch}: this is no later one`);
  const { writeWhole } = await import('../../operator/files.ts');
  await writeWhole(file, formatTrust(later));
  output.note(`${file} now knows the seats up to epoch ${epoch}`);
}

/** What a reader wants beside the audit: subtasks run again, and copies of his own compared. */
type Extras = {
  readonly count: number;
  readonly input: readonly InputFile[] | null;
  /** The content ids of its items, where they are known without reading it. */
  readonly items?: readonly Uint8Array[] | null | undefined;
  readonly program: ProgramCopy | null;
  /** The program of a receipt that only names it. */
  readonly supplied?: Uint8Array | undefined;
};

/** Audits a receipt file, runs what is left to run, and concludes. */
export async function verifyFile(
  file: string,
  trustName: string | null,
  context: Context,
): Promise<ConcludedAudit> {
  const nothing = { count: 0, input: null, program: null };
  return verifyReceipt(
    await readProof(file),
    await readTrust(trustName, context),
    context,
    nothing,
  );
}

async function verifyReceipt(
  bytes: Uint8Array,
  trust: Trust | null,
  context: Context,
  { count, input: copy, items, program, supplied }: Extras,
): Promise<ConcludedAudit> {
  const { signal } = context;
  const scratch = scratchFolder(context);
  const files = folderFiles(scratch);
  const sources: string[] = [];
  const keep = async (item: Uint8Array): Promise<void> => {
    if (count > 0) sources.push(await files.write(item));
  };
  const input = items
    ? { cids: items }
    : copy === null
      ? undefined
      : await readInputCopy(bytes, copy, signal, keep, supplied);
  const cids = input === undefined ? null : 'cids' in input ? input.cids : [];
  const audit = auditJobs(bytes, trust, {
    ...{ suite: nativeSuite, nowMs: Date.now(), input, program: program?.bytes, supplied },
    ...(count > 0 ? { reexecute: { count, seed: randomBytes(32), cids } } : {}),
  });
  if (audit.work === null && audit.reexecution === null)
    return { audit, conclusion: concludeAudit(audit, noWork) };
  tellCount(audit, count, context);
  const executor = await createExecutor({ readable: [scratch], children: 1 });
  context.onExit(() => executor.close());
  const fold = await foldWork(audit, { executor, files, signal });
  const reexecution = await reexecute(audit, sources, { executor, scratch, signal });
  return { audit, conclusion: concludeAudit(audit, { fold, reexecution }) };
}

/** That a job has fewer subtasks than were asked for. */
function tellCount({ job, reexecution }: Audit, count: number, { output }: Context): void {
  const subtasks = job?.subtasks ?? count;
  if (count <= subtasks || (reexecution?.value ?? null) === null) return;
  const all = subtasks === 1 ? 'one subtask: it' : `${subtasks} subtasks: each of them`;
  output.warn(`the job has ${all} is run again, though --reexecute asks for ${count}`);
}

const noWork: AuditOutcome = {
  fold: { kind: 'not-run', because: 'there is nothing to fold' },
};
