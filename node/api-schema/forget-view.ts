/** A submitter's signed request to delete the data of jobs, and what the nodes report. */
import { z } from '@hono/zod-openapi';
import { concatBytes } from '../../protocol/bytes.ts';
import { type CodecOf, codec } from '../../protocol/codec/codec.ts';
import { fixedBytes, list, struct } from '../../protocol/codec/schema.ts';
import { signedMessage } from '../../protocol/crypto/signature.ts';
import type { SeatKeys } from '../../protocol/crypto/suite.ts';
import { digestBytes, publicKeyBytes, signatureBytes } from '../../protocol/params.ts';

export const forgetJobCountMax = 1_024;
export const keptGroupCountMax = 64;
const nonceBytes = 16;

export const forgetCodec = codec(
  'request to forget',
  48 * 1024,
  struct({
    submitter: fixedBytes(publicKeyBytes),
    /** Keeps a relay from answering with an earlier report. */
    nonce: fixedBytes(nonceBytes),
    jobs: list(fixedBytes(digestBytes), forgetJobCountMax, 1),
    signature: fixedBytes(signatureBytes),
  }),
);
export type ForgetRequest = CodecOf<typeof forgetCodec>;

export function forgetMessage(
  { nonce, jobs }: Pick<ForgetRequest, 'nonce' | 'jobs'>,
  network: Uint8Array,
): Uint8Array {
  return signedMessage('forget', network, concatBytes(nonce, ...jobs));
}

export function signForget(
  jobs: readonly Uint8Array[],
  keys: SeatKeys,
  network: Uint8Array,
): Uint8Array {
  const fields = { jobs, nonce: crypto.getRandomValues(new Uint8Array(nonceBytes)) };
  return forgetCodec.encode({
    ...fields,
    submitter: keys.publicKey,
    signature: keys.sign(forgetMessage(fields, network)),
  });
}

const count = z.number().int().min(0);
const hexKey = z.string().regex(/^[0-9a-f]{64}$/);

export const forgetReportSchema = z
  .object({
    /** Only `confirmed` is final. `workers`: a worker of the node's fleet has not cleared its cache. */
    state: z.enum(['confirmed', 'job-open', 'working', 'workers', 'no-record', 'no-answer']),
    deletedBytes: count,
    kept: z
      .array(
        z.object({
          why: z.enum(['job', 'data-put', 'earlier', 'in-use', 'upload']),
          /** The other job that uses the blobs. */
          job: hexKey.nullable(),
          isProgram: z.boolean(),
          blobs: count,
          bytes: count,
        }),
      )
      .max(keptGroupCountMax),
  })
  .openapi('ForgetReport');
export type ForgetReport = z.infer<typeof forgetReportSchema>;

export const forgetViewSchema = z.object({
  /** The node that was asked, and all current and recent validators. */
  nodes: z.array(
    forgetReportSchema.extend({
      key: hexKey.nullable(),
      seat: count.nullable(),
      isOwn: z.boolean(),
    }),
  ),
});
/** What each node has deleted, and what it has kept. */
export type ForgetView = z.infer<typeof forgetViewSchema>;
