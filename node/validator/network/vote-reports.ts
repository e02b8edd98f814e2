/**
 * The request by which a node learns how far the seats have voted, and which of them are being restored.
 * @see spec/protocol/halt.md Y54
 */
import { randomBytes } from 'node:crypto';
import { mark } from '../../../protocol/assert.ts';
import { concatBytes } from '../../../protocol/bytes.ts';
import { codec, tryDecode } from '../../../protocol/codec/codec.ts';
import { fixedBytes, nullable, oneOf, struct, uint } from '../../../protocol/codec/schema.ts';
import { type Signer, signedMessage } from '../../../protocol/crypto/signature.ts';
import type { LedgerRules } from '../../../protocol/ledger/chain.ts';
import {
  digestBytes,
  epochMax,
  publicKeyBytes,
  signatureBytes,
  viewMax,
} from '../../../protocol/params.ts';
import { reportedVotes, type VoteReport } from '../../../protocol/replica/resume.ts';
import { awakeTimeout } from '../../base/awake.ts';
import type { Network } from '../../base/interfaces.ts';

/** The first byte of the request in the `blob` protocol. */
const reportMark = 9;
const nonceBytes = 32;
const answerBytesMax = 256;
const answerMsMax = 4_000;

const reportShape = struct<VoteReport>({
  key: fixedBytes(publicKeyBytes),
  votes: oneOf(reportedVotes),
  epoch: uint(epochMax),
  view: uint(viewMax),
  block: nullable(fixedBytes(digestBytes)),
});
const reportCodec = codec('vote report', answerBytesMax, reportShape);
const answerCodec = codec(
  'signed vote report',
  answerBytesMax,
  struct({ report: reportShape, signature: fixedBytes(signatureBytes) }),
);

/** The nonce is signed too, so that an earlier report cannot be replayed. */
function reportMessage(network: Uint8Array, request: Uint8Array, report: VoteReport): Uint8Array {
  const body = concatBytes(request.subarray(1), reportCodec.encode(report));
  return signedMessage('vote-report', network, body);
}

export function isReportRequest(body: Uint8Array): boolean {
  return body[0] === reportMark && body.length === 1 + nonceBytes;
}

/** The answer to a request. */
export function signReport(
  network: Uint8Array,
  request: Uint8Array,
  report: VoteReport,
  keys: Signer,
): Uint8Array {
  const signature = keys.sign(reportMessage(network, request, report));
  return answerCodec.encode({ report, signature });
}

/** Asks all peers. Returns the reports that were signed for this request, by any key. Never rejects. */
export async function collectReports(
  peers: Pick<Network, 'peers' | 'request'>,
  { network, suite }: Pick<LedgerRules, 'network' | 'suite'>,
): Promise<readonly VoteReport[]> {
  mark('Y54');
  const request = concatBytes(Uint8Array.of(reportMark), randomBytes(nonceBytes));
  const asked = peers.peers().map(async (peer) => {
    const bytes = await peers
      .request(peer, 'blob', request, awakeTimeout(answerMsMax), answerBytesMax)
      .catch(() => null);
    const answer = bytes && tryDecode(answerCodec, bytes);
    if (answer === null) return [];
    const { report, signature } = answer;
    const message = reportMessage(network, request, report);
    return suite.verify(report.key, message, signature) ? [report] : [];
  });
  return (await Promise.all(asked)).flat();
}
