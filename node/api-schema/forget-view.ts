/** A submitter's signed request to delete the data of jobs, and what the nodes report. */

import { z } from '@hono/zod-openapi';
import { concatBytes, hex, unhex, utf8 } from '../../protocol/bytes.ts';
import { type CodecOf, codec } from '../../protocol/codec/codec.ts';
import { fixedBytes, list, struct } from '../../protocol/codec/schema.ts';
import { sha256 } from '../../protocol/crypto/hash.ts';
import { signedMessage, verifySignature } from '../../protocol/crypto/signature.ts';
import type { SeatKeys } from '../../protocol/crypto/suite.ts';
import { tryOrNull } from '../../protocol/errors.ts';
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

export async function signForget(
  jobs: readonly Uint8Array[],
  keys: {
    readonly publicKey: Uint8Array;
    readonly sign: (message: Uint8Array) => Uint8Array | Promise<Uint8Array>;
  },
  network: Uint8Array,
): Promise<Uint8Array> {
  const fields = { jobs, nonce: crypto.getRandomValues(new Uint8Array(nonceBytes)) };
  return forgetCodec.encode({
    ...fields,
    submitter: keys.publicKey,
    signature: await keys.sign(forgetMessage(fields, network)),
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
      /** The validator's signed answer, in hex. */
      signed: z.string().nullable(),
    }),
  ),
});
/** What each node has deleted, and what it has kept. */
export type ForgetView = z.infer<typeof forgetViewSchema>;

export function emptyReport(state: ForgetReport['state']): ForgetReport {
  return { state, deletedBytes: 0, kept: [] };
}

function reportMessage(request: Uint8Array, report: Uint8Array, network: Uint8Array): Uint8Array {
  return signedMessage('forgotten', network, concatBytes(sha256(request), report));
}

export function signReport(
  report: ForgetReport,
  request: Uint8Array,
  keys: SeatKeys,
  network: Uint8Array,
): Uint8Array {
  const text = utf8(JSON.stringify(report));
  return concatBytes(keys.publicKey, keys.sign(reportMessage(request, text, network)), text);
}

export type SignedReport = ForgetReport & { readonly key: string; readonly signed: string };

/** Null unless the answer is a signed report on this request. */
export function readReport(
  answer: Uint8Array,
  request: Uint8Array,
  network: Uint8Array,
): SignedReport | null {
  const key = answer.subarray(0, publicKeyBytes);
  const signature = answer.subarray(publicKeyBytes, publicKeyBytes + signatureBytes);
  const text = answer.subarray(publicKeyBytes + signatureBytes);
  if (text.length === 0 || !verifySignature(key, reportMessage(request, text, network), signature))
    return null;
  return tryOrNull(() => ({
    ...forgetReportSchema.parse(JSON.parse(new TextDecoder().decode(text))),
    key: hex(key),
    signed: hex(answer),
  }));
}

/** Replaces what a node says about each validator by what that validator has signed. */
export function signedReports(
  view: ForgetView,
  request: Uint8Array,
  network: Uint8Array,
): ForgetView {
  const nodes = view.nodes.map((node) => {
    if (node.key === null && node.seat === null) return node;
    const report = readReport(unhex(node.signed ?? '') ?? new Uint8Array(), request, network);
    return {
      ...node,
      ...(report?.key === node.key ? report : { ...emptyReport('no-answer'), signed: null }),
    };
  });
  return { nodes };
}
