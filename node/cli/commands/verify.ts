/** The command `verify`: audits a receipt or a state proof offline. */
import { randomBytes } from 'node:crypto';
import { isAnswerProof } from '../../../protocol/receipt/answer-proof.ts';
import {
  type Audit,
  type AuditOutcome,
  auditReceipt,
  concludeAudit,
} from '../../../protocol/receipt/audit.ts';
import { proofKindOf } from '../../../protocol/receipt/kind.ts';
import { renewTrust, type SignedHistory } from '../../../protocol/receipt/renewal.ts';
import { auditStateProof } from '../../../protocol/receipt/state-audit.ts';
import { type Checkpoint, formatTrust, type Trust } from '../../../protocol/receipt/trust.ts';
import { reexecute } from '../../client/reexecute.ts';
import { nativeSuite } from '../../crypto.ts';
import { createExecutor } from '../../executor/pool.ts';
import { folderFiles } from '../../program/files.ts';
import { foldWork } from '../../program/result.ts';
import { readProof, readTrust } from '../audit-files.ts';
import { type Audited, tellReceipt, tellStateProof } from '../audit-text.ts';
import { type Context, defineCommand } from '../command.ts';
import { scratchFolder } from '../connect.ts';
import { usageError } from '../error.ts';
import { checkTarget, writeTarget } from '../options.ts';

export const verify = defineCommand({
  name: 'verify',
  summary: 'Verify a receipt or a state proof offline.',
  examples: [
    ['anwansi verify primes-1a2b3c4d.receipt --trust dev', 'A receipt of a development network.'],
    ['anwansi verify job.receipt --trust trust.json', 'With your own trust file.'],
    [
      'anwansi verify words.receipt --trust dev --reexecute 3 --input book.txt',
      'Also execute three randomly chosen subtasks again.',
    ],
    [
      'anwansi verify words.receipt --trust dev --out words.txt',
      'Write the proved result to a file.',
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
    input: { kind: 'source', placeholder: 'FILE', describe: 'The input, for --reexecute.' },
    out: { kind: 'target', placeholder: 'FILE', describe: 'Output file for the verified result.' },
  },
  run: async (
    context,
    { file, trust: trustName = null, renew, reexecute: count, input, out = null },
  ) => {
    const { output } = context;
    if (renew && (trustName === null || trustName === 'dev'))
      throw usageError('--renew needs a trust file', 'Name one with --trust FILE.');
    if (out !== null) await checkTarget(out);
    const bytes = await readProof(file);
    if (isAnswerProof(bytes)) {
      if (renew || (count ?? input ?? out) !== null)
        throw usageError(`${file} proves the answer of a machine`, 'It takes only --trust.');
      const { verifyAnswer } = await import('../answer.ts');
      return verifyAnswer(bytes, await readTrust(trustName, context), context);
    }
    const again = { count: count ?? 0, inputPath: input ?? null };
    const remember = async (trust: Trust | null, verified: SignedHistory): Promise<void> => {
      if (renew && trust?.kind === 'checkpoint')
        await writeRenewed(context.resolvePath(trustName!), trust, verified, context);
    };
    if (proofKindOf(bytes) === 'state-proof') {
      if (again.count > 0 || again.inputPath !== null)
        throw usageError(
          `${file} is a state proof: there is nothing to run again`,
          'Leave out --reexecute and --input; they are for receipts.',
        );
      if (out !== null)
        throw usageError(`${file} is a state proof: it has no result`, 'Leave out --out.');
      const trust = await readTrust(trustName, context);
      const audit = auditStateProof(bytes, trust, { suite: nativeSuite, nowMs: Date.now() });
      if (audit.verdict === 'verified') await remember(trust, audit.proof!);
      return tellStateProof(audit, output);
    }
    const trust = await readTrust(trustName, context);
    const audited = await verifyReceipt(bytes, trust, context, again);
    const { result, verdict } = audited.conclusion;
    if (verdict === 'verified') await remember(trust, audited.audit.receipt!);
    if (out !== null && result !== null) await writeTarget(out, result);
    if (out !== null && result === null) output.warn(`${out} was not written: there is no result`);
    return tellReceipt(audited, out, output);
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

/** What a reader wants run again: how many subtasks, and where their input is. */
export type Again = { readonly count: number; readonly inputPath: string | null };

/** Audits a receipt file, runs what is left to run, and concludes. */
export async function verifyFile(
  file: string,
  trustName: string | null,
  context: Context,
): Promise<Audited> {
  const nothing = { count: 0, inputPath: null };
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
  again: Again,
): Promise<Audited> {
  const seed = randomBytes(32);
  const scratch = scratchFolder(context);
  const { cids, sources, refusal } = await reexecute.input(again, bytes, scratch);
  if (refusal !== undefined) context.output.warn(`the input was not read: ${refusal}`);
  const audit = auditReceipt(bytes, trust, {
    suite: nativeSuite,
    nowMs: Date.now(),
    ...(again.count > 0 ? { reexecute: { count: again.count, seed, cids } } : {}),
  });
  if (audit.work === null && audit.reexecution === null)
    return { audit, conclusion: concludeAudit(audit, noWork) };
  tellCount(audit, again, context);
  const executor = await createExecutor({ readable: [scratch], children: 1 });
  context.onExit(() => executor.close());
  const { signal } = context;
  const fold = await foldWork(audit, { executor, files: folderFiles(scratch), signal });
  const reexecution = await reexecute.run(audit, sources, { executor, scratch, signal });
  return { audit, conclusion: concludeAudit(audit, { fold, reexecution }) };
}

/** That a job has fewer subtasks than were asked for. */
function tellCount({ job, reexecution }: Audit, { count }: Again, { output }: Context): void {
  const subtasks = job?.subtasks ?? count;
  if (count <= subtasks || (reexecution?.value ?? null) === null) return;
  const all = subtasks === 1 ? 'one subtask: it' : `${subtasks} subtasks: each of them`;
  output.warn(`the job has ${all} is run again, though --reexecute asks for ${count}`);
}

const noWork: AuditOutcome = {
  fold: { kind: 'not-run', because: 'there is nothing to fold' },
};
