/** Opens a session with a node from the options of the library, and converts its settings. */

import { portableSuite } from '../../../protocol/crypto/signature.ts';
import { type AdversaryName, adversaryName } from '../../../protocol/job/job.ts';
import { lossExponentMax, lossExponentMin } from '../../../protocol/params.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { isDevGenesis, parseTrust } from '../../../protocol/receipt/trust/trust.ts';
import { defaultAdversary } from '../../../protocol/sampling/plan.ts';
import { defaultLoss } from '../../base/defaults.ts';
import { ClientError } from '../../program/error.ts';
import { defaultFee } from '../../program/fuel.ts';
import { type FiledExecutor, threadExecutor } from '../../sandbox/executor/thread.ts';
import type { AccountKeys } from '../accounts/signer.ts';
import type { Client } from '../http/http.ts';
import { checkOptions, networkFields, type OptionNames } from '../options.ts';
import { type TrustOption, trustOf } from '../trust-option.ts';
import { remoteGateway } from './gateway.ts';
import type { JobSession } from './plan.ts';
import type { JobOptions } from './prepare.ts';

export type JobSettings = {
  /**
   * Accepted probability of a wrong result: a power of ten, 1e-15 to 0.1 (default: 1e-9). `none` runs
   * the job on one seat per lane, without any check.
   */
  readonly loss?: number | 'none' | undefined;
  /**
   * Share of seats that may collude (default: 0.2, in small networks `max`). With `quorum`, more
   * than two thirds of the seats must agree on the result.
   */
  readonly adversary?: 0.05 | 0.1 | 0.2 | 'max' | 'quorum' | undefined;
  /**
   * The highest fee to offer, in tokens per million units of fuel. A busy network requires a higher fee
   * (default: 8 times the network's minimum fee).
   */
  readonly feeMax?: number | bigint | undefined;
  /** The name under which the node lists the job: one line of at most 100 characters. */
  readonly name?: string | undefined;
};

/** The options of `runJob` and `runSql`. */
export type RunOptions = {
  readonly node: Client;
  /** Executes a few items and renders the result (default: in this thread). You close it. */
  readonly executor?: FiledExecutor | undefined;
  /** Keys of the account that pays (default: a public account of development networks). */
  readonly keys?: AccountKeys | undefined;
  /** What the receipt is audited against (default: the trust file of the node). */
  readonly trust?: TrustOption | undefined;
  /** Stops waiting. A job that was submitted continues. */
  readonly signal?: AbortSignal | undefined;
};

/** @throws ClientError ACCOUNT_KEY_NEEDED; errors of the node */
export async function openJobSession(
  { node, executor = threadExecutor(), keys, trust }: RunOptions,
  jobName: string | undefined,
  context: Pick<JobSession, 'host' | 'signal' | 'emit' | 'option'>,
): Promise<JobSession> {
  const { signal, emit } = context;
  const { files } = executor;
  // Waits for a node that restarts while the job runs.
  const retryPolicy = {
    away: () => emit({ kind: 'node-away' }),
    catchingUp: (text: string) => emit({ kind: 'note', text }),
  };
  const account = keys ?? devAccount(0);
  const submitter = (): Uint8Array => account.publicKey;
  const gateway = await remoteGateway(node, { files, signal, jobName, submitter, retryPolicy });
  if (keys === undefined && !isDevGenesis(gateway.genesis))
    throw new ClientError({ code: 'ACCOUNT_KEY_NEEDED' });
  return {
    ...context,
    node,
    gateway,
    executor,
    files,
    keys: account,
    trust: trustOf(trust) ?? parseTrust(await node.trust({ signal })),
    suite: portableSuite,
  };
}

/** How sure the result must be, and what the job offers. @throws RangeError for an invalid `loss` */
export function termsOf({
  loss = Number(defaultLoss),
  feeMax,
}: JobSettings): Pick<JobOptions, 'lossExponent' | 'tier' | 'fee' | 'feeMax'> {
  return {
    lossExponent: loss === 'none' ? lossExponentMin : lossExponentOf(loss),
    tier: loss === 'none' ? 'none' : 'exact',
    fee: defaultFee,
    feeMax: feeMax === undefined ? undefined : BigInt(feeMax),
  };
}

function lossExponentOf(loss: number): number {
  for (let exponent = lossExponentMin; exponent <= lossExponentMax; exponent++)
    if (loss === Number(`1e-${exponent}`)) return exponent;
  throw new RangeError(`loss: expected a power of ten from 1e-${lossExponentMax} to 0.1`);
}

/** @throws RangeError */
export function adversaryOf(share: JobSettings['adversary'], seats: number): AdversaryName {
  if (share === 'max' || share === 'quorum') return share;
  const word = adversaryName(share === undefined ? defaultAdversary(seats) : Math.round(1 / share));
  if (word !== undefined) return word;
  throw new RangeError("adversary: expected 0.05, 0.1, 0.2, 'max' or 'quorum'");
}

/** Parameters as JSON text; empty if there are none. */
export function parametersOf(params: string | object | undefined): string {
  if (params === undefined) return '';
  return typeof params === 'string' ? params : JSON.stringify(params);
}

/**
 * Checks the arguments of `runJob` or `runSql`. A name in the wrong one of the two is ignored too.
 * @param ownNames - What the request has in addition to {@link JobSettings}.
 */
export function checkJobCall(
  call: string,
  request: JobSettings,
  options: RunOptions,
  ownNames: readonly string[],
): void {
  const settings: OptionNames<JobSettings> = {
    loss: true,
    adversary: true,
    feeMax: true,
    name: true,
  };
  const own = Object.fromEntries(ownNames.map((name) => [name, true] as const));
  const running: OptionNames<RunOptions> = { ...networkFields, keys: true, trust: true };
  const refused = ['dryRun', 'id'] as const;
  if (request === options)
    checkOptions(call, request, { ...settings, ...own, ...running }, refused);
  else {
    checkOptions(`the request of ${call}`, request, { ...settings, ...own }, refused);
    checkOptions(call, options, running, refused);
  }
}
