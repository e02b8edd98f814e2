/** Answers requests to sign: admits the account, fetches the subject, has it checked, and signs its statement. */
import { createHash } from 'node:crypto';
import { AttestError } from '../../protocol/attest/error.ts';
import {
  type AttestRequest,
  attestRequestMessage,
  subjectBytesMax,
} from '../../protocol/attest/formats.ts';
import { envelopeMessage, statementDigest } from '../../protocol/attest/messages.ts';
import { hex, joinBytes, sameBytes } from '../../protocol/bytes.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { recent } from '../../protocol/lru.ts';
import type { SeatAnswer } from '../api-schema/routes/attestations.ts';
import { limit, wait } from '../base/async.ts';
import { checkOwnChain, checkSubject } from './check.ts';
import type { CheckedSubject } from './check-child.ts';
import { type AttestHost, pieceBytes, refusal, type SignMessage } from './wire.ts';

/** Requests in progress, each with its subject in memory: in total, and from one sender. */
const openCountMax = 12;
const senderCountMax = 2;
/** Under `anybody`: the statements for one job, and the pause before each row that an open request waits. */
const jobStatementCountMax = 4;
const rowPauseMs = 2_000;
const rememberedCountMax = 4_096;
const fetchMsMax = 15 * 60_000;

export type SubjectSource = (
  message: SignMessage,
  index: number,
  signal: AbortSignal,
) => Promise<Uint8Array>;

/** @param sender - The key of the seat that sent the message. All other peers count as one sender. */
export type SignHandler = (message: SignMessage, sender: string) => Promise<SeatAnswer>;

export function signHandler(
  host: AttestHost,
  pieceOf: SubjectSource,
  check = checkSubject,
): SignHandler {
  const { node, accounts, signal } = host;
  const { genesis, network } = node.rules;
  const open = new Set<{ readonly sender: string; readonly account: string }>();
  /** By attempt, so that a peer that replays a request with a false holder spoils only its own attempt. */
  const answers = recent<SeatAnswer>(rememberedCountMax);
  /** By request, which includes the account. No account learns anything from the request of another. */
  const checks = recent<CheckedSubject>(rememberedCountMax);
  const statementCounts = recent<number>(rememberedCountMax);
  // With few open requests for each sender, the order of arrival is fair.
  const inTurn = limit(1);

  const checked = async (message: SignMessage): Promise<CheckedSubject> => {
    const { account, job } = message.request;
    const id = hex(account) + hex(attestRequestMessage(network, message.request));
    const known = checks.get(id);
    if (known !== undefined) return known;
    const isListed = accounts.includes(hex(account));
    const countStatement = (step: number): void => {
      if (isListed || job === null) return;
      const count = statementCounts.get(hex(job)) ?? 0;
      if (count >= jobStatementCountMax)
        throw new AttestError(
          'ATTEST_ACCOUNT',
          `the job has had its ${jobStatementCountMax} statements`,
        );
      statementCounts.set(hex(job), count + step);
    };
    countStatement(0);
    if (!isListed && job === null) await wait(rowPauseMs, signal);
    const subject = await fetchSubject(message, pieceOf, signal);
    return inTurn(signal, async () => {
      if (checks.get(id) === undefined) {
        countStatement(1);
        checks.set(id, await check({ subject, job, genesis }, signal));
      }
      return checks.get(id)!;
    });
  };

  const signed = async (message: SignMessage): Promise<SeatAnswer> => {
    const found = await checked(message);
    if ('code' in found) return refusal(found.code, found.reason);
    await checkOwnChain(host, found);
    const { keys, evm } = host.signer!;
    const signatures = {
      key: keys.publicKey,
      evm: evm().sign(statementDigest(network, found.statement)),
      dsse: keys.sign(envelopeMessage(network, found.statement)),
    };
    return { kind: 'signed', signatures };
  };

  return async (message, sender) => {
    const reason = await whyNotAdmitted(host, message.request);
    if (reason !== null) return refusal('ATTEST_ACCOUNT', reason);
    const attempt = `${hex(message.request.signature)} ${hex(message.ticket)} ${message.holder}`;
    const known = answers.get(attempt);
    if (known !== undefined) return known;
    const entry = { sender, account: hex(message.request.account) };
    const own = [...open].filter((one) => one.sender === sender);
    if (
      open.size < openCountMax &&
      own.length < senderCountMax &&
      own.every(({ account }) => account !== entry.account)
    ) {
      open.add(entry);
      answers.set(attempt, { kind: 'waiting' });
      void signed(message)
        .catch((error: unknown) =>
          error instanceof AttestError
            ? refusal(error.code, error.message)
            : refusal('ATTEST_UNAVAILABLE', 'it could not fetch or check the file'),
        )
        .then((answer) => {
          answers.set(attempt, answer);
          open.delete(entry);
        });
    }
    return { kind: 'waiting' };
  };
}

/** Signing is unpaid, so this comes before anything is fetched. */
async function whyNotAdmitted(
  { node, signer, accounts }: AttestHost,
  request: AttestRequest,
): Promise<string | null> {
  const { account, job, signature } = request;
  if (signer === null || accounts.length === 0) return 'its operator has not turned on attest_for';
  const isListed = accounts.includes(hex(account));
  if (!isListed && !accounts.includes('anybody')) return 'the account is not in its attest_for';
  if (
    !node.rules.suite.verify(account, attestRequestMessage(node.rules.network, request), signature)
  )
    return 'the account has not signed the request';
  if (isListed) return null;
  if (job === null)
    return new StateCursor(node.state().final.map).tokens(account) > 0n
      ? null
      : 'the account has no tokens';
  const submitter = (await node.signedJob(job))?.job.submitter;
  return submitter !== undefined && sameBytes(submitter, account)
    ? null
    : 'it does not know the job as one of this account';
}

async function fetchSubject(
  message: SignMessage,
  pieceOf: SubjectSource,
  stopped: AbortSignal,
): Promise<Uint8Array> {
  const signal = AbortSignal.any([stopped, AbortSignal.timeout(fetchMsMax)]);
  const pieces: Uint8Array[] = [];
  const hash = createHash('sha256');
  do {
    pieces.push(await pieceOf(message, pieces.length, signal));
    hash.update(pieces.at(-1)!);
  } while (pieces.at(-1)!.length === pieceBytes && pieces.length * pieceBytes < subjectBytesMax);
  if (!sameBytes(hash.digest(), message.request.subject))
    throw new AttestError(
      'ATTEST_UNAVAILABLE',
      'it did not receive the file that the account signed',
    );
  return joinBytes(pieces);
}
