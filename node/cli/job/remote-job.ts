/** Runs a job through a node: selects the key and the trust file, and audits the receipt locally. */

import { hex, unhex } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { genesisCodec } from '../../../protocol/ledger/genesis.ts';
import type { Audit, JobFailure } from '../../../protocol/receipt/job/audit.ts';
import { parseTrust, type Trust } from '../../../protocol/receipt/trust/trust.ts';
import { nativeSuite } from '../../base/crypto.ts';
import type { Client } from '../../client/http/http.ts';
import { remoteGateway } from '../../client/jobs/gateway.ts';
import { fetchProgram } from '../../client/jobs/named-program.ts';
import { otherReceipt } from '../../client/jobs/submit.ts';
import { auditSupplied, type SettledReceipt, settleReceipt } from '../../program/audit-result.ts';
import { folderFiles } from '../../program/files.ts';
import { createExecutor } from '../../sandbox/executor/pool.ts';
import { ownKeys } from '../account/keys.ts';
import { scratchFolder, waitNotes } from '../connection/connect.ts';
import { sandboxFor } from '../connection/sandbox.ts';
import type { Context } from '../frame/command.ts';
import { chosenTrust } from '../verify/choose-trust.ts';
import type { JobConnection } from './embedded-network.ts';
import type { JobValues } from './job-options.ts';
import {
  type Bill,
  billOf,
  type FailureWords,
  failedJob,
  failureWords,
  unrenderableJob,
} from './print-fuel.ts';
import { unverified } from './print-summary.ts';

/**
 * Connects to a node's network for running jobs. @throws if the key, trust file or node is unavailable
 */
export async function remoteConnection(
  client: Client,
  values: Pick<JobValues, 'keyFile' | 'trust' | 'name' | 'detach'>,
  context: Context,
): Promise<JobConnection> {
  const { signal } = context;
  const scratch = scratchFolder(context);
  const retryPolicy = waitNotes(client.url, context);
  const files = folderFiles(scratch);
  const gateway = await remoteGateway(client, {
    files,
    signal,
    retryPolicy,
    jobName: values.name,
    submitter: (): Uint8Array => keys.publicKey,
  });
  const keys = await ownKeys(gateway.genesis, values.keyFile, context);
  const note = values.detach ? () => undefined : context.output.detail;
  const trust = await chosenTrust(client, values.trust, context, note);
  const executor = await createExecutor({ readable: [scratch], children: 1 });
  context.onExit(() => executor.close());
  return {
    gateway,
    executor,
    files,
    keys,
    trust,
    suite: nativeSuite,
    signal,
    node: client,
    url: client.url,
    executed: null,
  };
}

/** A receipt from a node, with the outcome of its local audit. */
export type AuditedReceipt = SettledReceipt & {
  readonly receipt: Uint8Array;
  readonly trust: Trust;
};

/** Fetches and audits a job's receipt, then folds and renders the result in a local sandbox. */
export async function auditRemote(
  client: Client,
  job: string,
  trustName: string | undefined,
  context: Context,
): Promise<AuditedReceipt> {
  const { signal } = context;
  const trust = await chosenTrust(client, trustName, context);
  const receipt = await client.receipt(job, { signal });
  const executor = await sandboxFor(context);
  const parts = { executor, files: executor.files, suite: nativeSuite, signal };
  const settled = await settleReceipt(receipt, trust, {
    ...parts,
    programOf: (cid) => fetchProgram(client, cid, signal),
  });
  if (settled.audit.jobId !== null && hex(settled.audit.jobId) !== job)
    throw otherReceipt(settled.audit.jobId, unhex(job)!);
  return { receipt, trust, ...settled };
}

/**
 * Explains why a job failed, from its receipt. Without `trusted`, the node's own trust file is used.
 * Returns null if the job did not fail or the receipt does not prove the failure.
 */
export async function receiptFailure(
  client: Client,
  job: string,
  trusted: Trust | null,
  signal: AbortSignal,
): Promise<(FailureWords & JobFailure) | null> {
  const trust = trusted ?? parseTrust(await client.trust({ signal }));
  const receipt = await client.receipt(job, { signal });
  const {
    failure,
    job: terms,
    jobId,
  } = await auditSupplied(receipt, trust, {
    suite: nativeSuite,
    programOf: (cid) => fetchProgram(client, cid, signal),
  });
  if (jobId !== null && hex(jobId) !== job) throw otherReceipt(jobId, unhex(job)!);
  if (failure === null || terms === null) return null;
  return { ...failure, ...failureWords(failure, terms, null) };
}

/** The bill according to an audited receipt; null if its lanes could not be checked. */
export function receiptBill({ receipt, ...audit }: Audit): Bill | null {
  const genesis = receipt === null ? null : tryDecode(genesisCodec, receipt.genesis);
  return genesis === null ? null : billOf(audit, genesis);
}

/**
 * @param file - The path of the saved receipt; null if it was not saved.
 * @throws CliError if the receipt does not verify
 */
export function checkVerified({ conclusion }: AuditedReceipt, file: string | null): void {
  if (conclusion.verdict === 'verified') return;
  throw unverified(
    conclusion,
    file === null
      ? 'For details, save the receipt with `anwansi job receipt JOB --out FILE`, then run `anwansi verify FILE --trust TRUST.json`.'
      : `The receipt was saved. For details, run: anwansi verify ${file} --trust TRUST.json`,
  );
}

/** The rendered result of a verified receipt. @throws CliError if there is no result */
export function resultOf(audited: AuditedReceipt): Uint8Array {
  checkVerified(audited, null);
  const { audit, fold } = audited;
  const { failure, result } = audited.conclusion;
  if (failure !== null) throw failedJob(failure, audit.job!, null);
  if (result !== null) return result;
  throw unrenderableJob(fold, audit.job);
}
