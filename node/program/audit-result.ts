/** Audits the receipt of a job on the client, and renders its result. */

import type { CryptoSuite } from '../../protocol/crypto/suite.ts';
import type { Cid } from '../../protocol/merkle/cid.ts';
import { largeRewriterVersion } from '../../protocol/params.ts';
import {
  type Audit,
  auditReceipt,
  type Conclusion,
  concludeAudit,
  type FoldOutcome,
} from '../../protocol/receipt/job/audit.ts';
import type { Trust } from '../../protocol/receipt/trust/trust.ts';
import type { CallOutcome, LocalSandbox } from '../base/interfaces.ts';

export type SettledReceipt = {
  readonly audit: Audit;
  /** The outcome of folding and rendering the lanes' values in the local sandbox. */
  readonly fold: FoldOutcome;
  /** The local sandbox's message if that failed; otherwise null. */
  readonly foldReason: string | null;
  readonly conclusion: Conclusion;
};

/** Audits a receipt, then runs the remaining fold and rendering. */
export async function settleReceipt(
  bytes: Uint8Array,
  trust: Trust | null,
  parts: LocalSandbox & {
    readonly suite: CryptoSuite;
    /** Fetches a program that the receipt names but does not contain; null if it is unavailable. */
    readonly programOf?: (cid: Cid) => Promise<Uint8Array | null>;
  },
): Promise<SettledReceipt> {
  const audit = await auditSupplied(bytes, trust, parts);
  let foldReason: string | null = null;
  const fold = await foldWork(audit, parts, (reason) => {
    foldReason = reason;
  });
  return { audit, fold, foldReason, conclusion: concludeAudit(audit, { fold }) };
}

/** Audits a receipt, fetching its program once the receipt has proved which program is needed. */
export async function auditSupplied(
  bytes: Uint8Array,
  trust: Trust | null,
  { suite, programOf }: Pick<Parameters<typeof settleReceipt>[2], 'suite' | 'programOf'>,
): Promise<Audit> {
  const options = { suite, nowMs: Date.now() };
  const audit = auditReceipt(bytes, trust, options);
  if (!audit.findings.some(({ code }) => code === 'AUDIT_PROGRAM_NEEDED')) return audit;
  const supplied = await programOf?.(audit.job!.program as Cid);
  return supplied ? auditReceipt(bytes, trust, { ...options, supplied }) : audit;
}

/** Folds and renders what an audit asks for. */
export async function foldWork(
  { work }: Pick<Audit, 'work'>,
  { executor, files, signal }: LocalSandbox,
  onFailure: (reason: string) => void = () => {},
): Promise<FoldOutcome> {
  if (work === null) return { kind: 'not-run', because: 'there is nothing to fold' };
  const { rewriter = largeRewriterVersion, parameters, values, fuel } = work;
  const { combine, fold } = fuel;
  const unrenderable = (
    step: 'fold' | 'render',
    failed: Extract<CallOutcome, { readonly kind: 'failed' }>,
  ): FoldOutcome => {
    onFailure(failed.reason);
    return { kind: 'unrenderable', step, class: failed.class, limit: failed.fuel };
  };
  const programPath = await files.write(work.program);
  try {
    const admitted = await executor.admit?.(programPath, rewriter, signal);
    if (admitted?.kind === 'local') return { kind: 'not-run', because: admitted.reason };
    const folded = await executor.fold(programPath, values, { combine, fold }, signal);
    if (folded.kind === 'local') return { kind: 'not-run', because: folded.reason };
    if (folded.kind === 'failed') return unrenderable('fold', folded);
    const shown = await executor.render(programPath, parameters, folded.value, fuel.render, signal);
    if (shown.kind === 'local') return { kind: 'not-run', because: shown.reason };
    if (shown.kind === 'failed') return unrenderable('render', shown);
    return { kind: 'rendered', result: shown.value };
  } finally {
    await files.remove(programPath);
  }
}
