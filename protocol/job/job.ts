/**
 * Jobs: the requests that submitters sign, with their ids and their encoding.
 *
 * A job specifies a program and an input by content id, the parameters, the requested assurance (loss
 * and adversary), fuel limits, a fee, and a recent block as its anchor. It must be ordered within a
 * minute of that block.
 *
 * - *Items* are the parts of the input; the program is called once for each.
 * - *Subtasks* are runs of consecutive items that are executed together (`split.ts`).
 * - The subtasks are divided among *lanes*; all seats of a lane execute the same subtasks.
 * - *Statements* (`statement.ts`) are what the drawn seats sign about their lane: `commit`, `name`
 *   and `publish`, or `abstain`.
 *
 * `admit.ts` has the checks that need only the job. Balance, time and replay depend on the chain and
 * are checked by the ledger. The rules are in spec/protocol/job.md.
 */
import { mark } from '../assert.ts';
import { type Codec, codec } from '../codec/codec.ts';
import {
  bigUint,
  bytesUpTo,
  extended,
  fixedBytes,
  oneOf,
  type ShapeOf,
  struct,
  uint,
  union,
} from '../codec/schema.ts';
import { type Digest, hash } from '../crypto/hash.ts';
import {
  cidBytes,
  digestBytes,
  fuelMax,
  heightMax,
  itemCountMax,
  largeProgramBytesMax,
  lossExponentMax,
  lossExponentMin,
  parameterBytesMax,
  publicKeyBytes,
  signatureBytes,
  slowItemMsMax,
  subtaskCountMax,
  timeMsMax,
  waveCountMax,
} from '../params.ts';
import type { Adversary } from '../sampling/plan.ts';
import type { RulesFeatures } from '../versions.ts';

/** Assurance tiers. `exact` is always supported, `none` only under rules with `tiers`, the rest never. */
export const tiers = ['none', 'exact', 'proved', 'rational'] as const;
export type Tier = (typeof tiers)[number];

/**
 * How the input was split into items. This is only informational: the items themselves are signed.
 */
export const cutRules = ['lines', 'fixed', 'whole', 'generated'] as const;

/** The text forms of the assumed adversarial share; `max` means f seats. Machines have no others. */
export const adversaryShares = ['max', '1/20', '1/10', '1/5'] as const;
/** From rules 6, jobs and tables can also assume that any number of seats below a quorum collude. */
export const adversaryWords = [...adversaryShares, 'quorum'] as const;
export type AdversaryName = (typeof adversaryWords)[number];

/** From the weakest assumption to the strongest. */
const adversaries = new Map<AdversaryName, Adversary>([
  ['1/20', 20],
  ['1/10', 10],
  ['1/5', 5],
  ['max', 0],
  ['quorum', 'quorum'],
]);

const jobFields = {
  version: uint(255),
  rewriter: uint(255),
  costTable: uint(255),
  network: fixedBytes(digestBytes),
  submitter: fixedBytes(publicKeyBytes),
  nonce: bigUint(2n ** 64n - 1n),
  program: fixedBytes(cidBytes),
  /**
   * Either the RFC 9162 root of the items' CIDs, or items generated from the parameters; and their
   * count.
   */
  input: union({
    list: struct({ root: fixedBytes(digestBytes), items: uint(itemCountMax, 1) }),
    generated: struct({ items: uint(itemCountMax, 1) }),
  }),
  cut: oneOf(cutRules),
  parameters: bytesUpTo(parameterBytesMax),
  subtasks: uint(subtaskCountMax, 1),
  tier: oneOf(tiers),
  lossExponent: uint(lossExponentMax, lossExponentMin),
  adversary: oneOf(adversaryWords),
  spare: uint(255),
  /** Fuel limits of an item, a combine, a whole fold and the rendering. */
  fuelItem: bigUint(fuelMax),
  fuelCombine: bigUint(fuelMax),
  fuelFold: bigUint(fuelMax),
  fuelRender: bigUint(fuelMax),
  slowItemMs: uint(slowItemMsMax),
  /** Tokens per million units of fuel, for one execution. */
  fee: bigUint(2n ** 64n - 1n),
  anchorHeight: uint(heightMax),
  anchorHash: fixedBytes(digestBytes),
  includeByMs: uint(timeMsMax),
  waves: uint(waveCountMax, 1),
};

export const jobShape = extended(jobFields, {
  /** With rewriter 2: the program size that the job pays for. Seats refuse to run a larger program. */
  programBytes: uint(largeProgramBytesMax, 1),
});

/** A job, as its submitter signs it. */
export type Job = ShapeOf<typeof jobShape>;

/** The canonical encoding of a job. */
export const jobCodec: Codec<Job> = codec('job', parameterBytesMax + 1_024, jobShape);

export const signedJobShape = struct({ job: jobShape, signature: fixedBytes(signatureBytes) });

/** A job with its submitter's signature over {@link jobCodec}'s bytes. */
export type SignedJob = ShapeOf<typeof signedJobShape>;

/** The canonical encoding of a signed job. */
export const signedJobCodec: Codec<SignedJob> = codec(
  'signed job',
  parameterBytesMax + 1_152,
  signedJobShape,
);

/**
 * The id of a job: its digest, excluding the signature.
 * @see spec/protocol/job.md J15
 */
export function jobId(job: Job): Digest {
  mark('J15');
  return hash('job', jobCodec.encode(job));
}

/** The number of items m. */
export function itemCount(job: Job): number {
  return job.input.items;
}

/** A named adversary, in the form that sampling uses. */
export function assumedAdversary(name: AdversaryName): Adversary {
  return adversaries.get(name)!;
}

/** The inverse of {@link assumedAdversary}; undefined for a denominator that has no name. */
export function adversaryName(adversary: Adversary): AdversaryName;
export function adversaryName(adversary: number | 'quorum'): AdversaryName | undefined;
export function adversaryName(adversary: number | 'quorum'): AdversaryName | undefined {
  return adversaryWords.find((name) => assumedAdversary(name) === adversary);
}

/** Whether a result under `adversary` tolerates as many liars as one under `required`, in any network. */
export function isAsStrong(adversary: AdversaryName, required: AdversaryName): boolean {
  const names = [...adversaries.keys()];
  return names.indexOf(adversary) >= names.indexOf(required);
}

/** Whether a job or a table can have this adversary under some rules. */
export function knowsAdversary({ quorumLanes }: RulesFeatures, adversary: AdversaryName): boolean {
  return quorumLanes || adversary !== 'quorum';
}
