/** Answers requests to sign: admits the account, fetches the subject, has it checked, and signs its statement. */
import { createHash } from 'node:crypto';
import { code } from '../../../protocol/assert.ts';
import { AttestError } from '../../../protocol/attest/error.ts';
import {
  type AttestRequest,
  attestRequestMessage,
  subjectBytesMax,
} from '../../../protocol/attest/formats.ts';
import { envelopeMessage, statementDigest } from '../../../protocol/attest/messages.ts';
import { hex, joinBytes, sameBytes } from '../../../protocol/bytes.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { recent } from '../../../protocol/lru.ts';
import type { SeatAnswer } from '../../api-schema/routes/attestations.ts';
import { limit, wait } from '../../base/async.ts';
import { awakeTimeout } from '../../base/awake.ts';
import { checkOwnChain, checkSubject } from './check.ts';
import type { CheckedSubject } from './check-child.ts';
import { type AttestHost, pieceBytes, refusal } from './wire.ts';

/** Requests in progress, each with its subject in memory, for each {@link RequestClass}. */
const openCountMax = 4;
/** Under `anybody`: the requests for one job in an hour, and the pause before each row. */
const jobRequestCountMax = 4;
const hourMs = 3_600_000;
const rowPauseMs = 2_000;
const rememberedCountMax = 4_096;
const fetchMsMax = 15 * 60_000;

/** Accounts cost next to nothing, and jobs little, so neither may take the places of a higher class. */
type RequestClass = 'listed' | 'job' | 'row';

export type SubjectSource = (
  request: Pick<AttestRequest, 'holder' | 'ticket'>,
  index: number,
  signal: AbortSignal,
) => Promise<Uint8Array>;

/** The account has signed every field, so it does not matter which peer delivers or replays a request. */
export function signHandler(
  host: AttestHost,
  pieceOf: SubjectSource,
  check = checkSubject,
): (request: AttestRequest) => Promise<SeatAnswer> {
  const { node, accounts, signal } = host;
  const { genesis, network } = node.rules;
  /** By account. Each has one request at a time, so the order of arrival is fair. */
  const open = new Map<string, RequestClass>();
  const answers = recent<SeatAnswer>(rememberedCountMax);
  /** By account and subject. No account learns anything from the request of another. */
  const checks = recent<CheckedSubject>(rememberedCountMax);
  const jobRequests = recent<number>(rememberedCountMax);
  const inTurn = limit(1);

  const countRequest = (job: Uint8Array): void => {
    const key = `${hex(job)} ${Math.floor(node.state().final.header.timeMs / hourMs)}`;
    const count = jobRequests.get(key) ?? 0;
    if (count === jobRequestCountMax)
      throw new AttestError(
        'ATTEST_ACCOUNT',
        `the job has had its ${count} requests for this hour`,
      );
    jobRequests.set(key, count + 1);
  };

  const checked = async (request: AttestRequest, kind: RequestClass): Promise<CheckedSubject> => {
    const { account, job } = request;
    const id = `${hex(account)} ${hex(request.subject)} ${job && hex(job)}`;
    const known = checks.get(id);
    if (known !== undefined) return known;
    if (kind === 'job') countRequest(job!);
    if (kind === 'row') await wait(rowPauseMs, signal);
    const subject = await fetchSubject(request, pieceOf, signal);
    const found = await inTurn(signal, () => check({ subject, job, genesis }, signal));
    checks.set(id, found);
    return found;
  };

  const signed = async (found: CheckedSubject): Promise<SeatAnswer> => {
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

  return async (request) => {
    const reason = await whyNotAdmitted(host, request);
    if (reason !== null) return refusal(code('O19', 'ATTEST_ACCOUNT'), reason);
    const attempt = hex(request.signature);
    const known = answers.get(attempt);
    if (known !== undefined) return known;
    const account = hex(request.account);
    const kind = accounts.includes(account) ? 'listed' : request.job === null ? 'row' : 'job';
    const openCount = [...open.values()].filter((one) => one === kind).length;
    if (openCount < openCountMax && !open.has(account)) {
      open.set(account, kind);
      void checked(request, kind)
        .then(signed)
        .catch((error: unknown) =>
          error instanceof AttestError
            ? refusal(error.code, error.message)
            : refusal('ATTEST_UNAVAILABLE', 'it could not fetch or check the file'),
        )
        .then((answer) => {
          answers.set(attempt, answer);
          open.delete(account);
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
  if (submitter === undefined)
    return 'the job is not in the history that it keeps; run the query again';
  return sameBytes(submitter, account)
    ? null
    : 'another account submitted the job; use its key, or ask to be listed in attest_for';
}

async function fetchSubject(
  request: AttestRequest,
  pieceOf: SubjectSource,
  stopped: AbortSignal,
): Promise<Uint8Array> {
  const signal = AbortSignal.any([stopped, awakeTimeout(fetchMsMax)]);
  const pieces: Uint8Array[] = [];
  const hash = createHash('sha256');
  do {
    pieces.push(await pieceOf(request, pieces.length, signal));
    hash.update(pieces.at(-1)!);
  } while (pieces.at(-1)!.length === pieceBytes && pieces.length * pieceBytes < subjectBytesMax);
  if (!sameBytes(hash.digest(), request.subject))
    throw new AttestError(
      'ATTEST_UNAVAILABLE',
      'it did not receive the file that the account signed',
    );
  return joinBytes(pieces);
}
