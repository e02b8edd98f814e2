/** The process in which a validator verifies one subject. It has no keys, and runs only the SQL engine. */
import { flushCompileCache } from 'node:module';
import { AttestError } from '../../../protocol/attest/error.ts';
import { type ResultStatement, subjectCodec } from '../../../protocol/attest/formats.ts';
import type { RowTerms } from '../../../protocol/attest/row-terms.ts';
import { sameBytes } from '../../../protocol/bytes.ts';
import { installSha256 } from '../../../protocol/crypto/hash.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { headerHash } from '../../../protocol/ledger/header.ts';
import { isTableProof } from '../../../protocol/receipt/table/proof.ts';
import { checkpointOf } from '../../../protocol/receipt/trust/trust.ts';
import { nativeSha256, nativeSuite } from '../../base/crypto.ts';
import { merkleTree } from '../../base/merkle-tree.ts';
import { threadExecutor } from '../../sandbox/executor/thread.ts';
import { checkAttestable } from '../../verifier/attest/attestable.ts';
import { attestPolicy, deriveStatement } from '../../verifier/attest/statement.ts';
import { executorHost } from '../../verifier/host.ts';
import { verifyFile } from '../../verifier/verify.ts';

export type SubjectCheck = {
  readonly subject: Uint8Array;
  readonly job: Uint8Array | null;
  readonly genesis: Genesis;
};

export type CheckedSubject =
  | {
      readonly statement: ResultStatement;
      readonly blocks: readonly { readonly height: number; readonly hash: Uint8Array }[];
      readonly row?: RowTerms | undefined;
    }
  | { readonly code: string; readonly reason: string };

async function check({ subject: bytes, job, genesis }: SubjectCheck): Promise<CheckedSubject> {
  const subject = subjectCodec.decode(bytes);
  // The request was admitted on the strength of its job.
  const otherJob = new AttestError('ATTEST_ACCOUNT', 'the request names another job than the file');
  if (isTableProof(subject.proof) !== (job === null)) throw otherJob;
  checkAttestable(subject.proof);
  const executor = threadExecutor();
  const host = {
    ...executorHost(async () => executor, new AbortController().signal),
    suite: nativeSuite,
  };
  const report = await verifyFile(subject.proof, {
    name: 'the file',
    trust: checkpointOf(genesis, attestPolicy),
    copies: {},
    host,
  });
  const { statement, finals, row } = deriveStatement(report, subject, merkleTree);
  if (job !== null && !sameBytes(job, statement.source)) throw otherJob;
  return {
    statement,
    row,
    blocks: finals.map((header) => ({ height: header.height, hash: headerHash(header) })),
  };
}

// This process is killed once it has answered, so it would not save the cache on exit.
flushCompileCache();
installSha256(nativeSha256);
process.once('disconnect', () => process.exit());
process.once('message', async (asked: SubjectCheck) => {
  const checked = await check(asked).catch((error: unknown) => {
    if (error instanceof ProtocolError) return { code: error.code, reason: error.message };
    throw error;
  });
  process.send!(checked);
});
