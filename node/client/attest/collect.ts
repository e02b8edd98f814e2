/** Asks the validators to sign a statement, and checks each signature that comes back. */

import { AttestError } from '../../../protocol/attest/error.ts';
import {
  type AttestationFile,
  attestRequestMessage,
  type SeatSignatures,
  subjectCodec,
  ticketBytes,
} from '../../../protocol/attest/formats.ts';
import { envelopeMessage, statementDigest } from '../../../protocol/attest/messages.ts';
import { isEvmSignature, signedCount, signerQuorum } from '../../../protocol/attest/signatures.ts';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { verifySignature } from '../../../protocol/crypto/signature.ts';
import { groupBy } from '../../../protocol/group-by.ts';
import {
  attestBodyCodec,
  type SeatAnswer,
  seatAnswersCodec,
} from '../../api-schema/routes/attestations.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { oneLine } from '../../base/text.ts';
import { fileKindOf } from '../../verifier/kinds.ts';
import { type AccountKeys, signAs } from '../accounts/signer.ts';
import { download } from '../http/json-request.ts';
import { transportOf } from '../http/transport.ts';
import type { SignersOptions } from './signers.ts';

/** The request is repeated while validators are still receiving or verifying the file. */
const attemptCountMax = 100;
const attemptsMsMax = 15 * 60_000;
/** The timeout of one request, whose body can be a large file. */
const answerMs = 270_000;

export function validSignatures(
  network: Uint8Array,
  { statement, signatures }: Pick<AttestationFile, 'statement' | 'signatures'>,
): readonly SeatSignatures[] {
  const digest = statementDigest(network, statement);
  const message = envelopeMessage(network, statement);
  return signatures.filter(
    ({ key, evm, dsse }) => isEvmSignature(digest, evm) && verifySignature(key, message, dsse),
  );
}

/**
 * Adds to the signatures of a file until they are a quorum of its list.
 * @throws AttestError ATTEST_NO_QUORUM
 */
export async function collectSignatures(
  file: AttestationFile,
  network: Uint8Array,
  {
    node,
    signal,
    keys,
    holder,
  }: SignersOptions & { readonly keys: AccountKeys; readonly holder: string },
): Promise<readonly SeatSignatures[]> {
  const { statement, list } = file;
  const subject = subjectCodec.encode(file.subject);
  const asked = {
    account: keys.publicKey,
    holder,
    ticket: crypto.getRandomValues(new Uint8Array(ticketBytes)),
    subject: sha256(subject),
    job: fileKindOf(file.subject.proof) === 'table-proof' ? null : statement.source,
  };
  const signature = await signAs(keys, attestRequestMessage(network, asked), signal);
  const request = { ...asked, signature };
  const post = { body: attestBodyCodec.encode({ request, subject }), answerMs };
  const signed = new Map(validSignatures(network, file).map((one) => [hex(one.key), one]));
  const needed = signerQuorum(list.signers.length);
  const endMs = performance.now() + attemptsMsMax;
  for (let attempt = 1; ; attempt++) {
    const answers = seatAnswersCodec.decode(
      await download(transportOf(node), routes.attest, post, seatAnswersCodec.bytesMax, { signal }),
    );
    const signatures = answers.flatMap(({ key, answer }) =>
      answer.kind === 'signed' && sameBytes(answer.signatures.key, key) ? [answer.signatures] : [],
    );
    for (const one of validSignatures(network, { statement, signatures }))
      signed.set(hex(one.key), one);
    const count = signedCount(
      list.signers,
      [...signed.values()].map(({ evm }) => evm),
    );
    if (count >= needed) return [...signed.values()];
    const others = answers.filter(({ key }) => !signed.has(hex(key)));
    const waiting = others.filter(({ answer }) => answer.kind === 'waiting').length;
    if (attempt < attemptCountMax && performance.now() < endMs && count + waiting >= needed)
      continue;
    const reasons = [...groupBy(others, ({ answer }) => answerText(answer))].map(
      ([reason, seats]) =>
        `\n  ${seats.map(({ key }) => hex(key).slice(0, 12)).join(', ')}: ${reason}`,
    );
    const hasOldTerms = others.some(
      ({ answer }) => answer.kind === 'refused' && answer.code === 'ATTEST_TERMS',
    );
    throw new AttestError(
      hasOldTerms ? 'ATTEST_TERMS' : 'ATTEST_NO_QUORUM',
      `${count} of the ${list.signers.length} validators in the list of signers have signed, and ${needed} are needed${reasons.join('')}`,
    );
  }
}

function answerText(answer: SeatAnswer): string {
  if (answer.kind === 'refused') return oneLine(`${answer.reason} (${answer.code})`);
  return answer.kind === 'waiting'
    ? 'it has not finished'
    : 'its signature is invalid, or for another statement';
}
