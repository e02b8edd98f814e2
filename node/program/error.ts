/** The errors of programs and of jobs. */

import { type DetailOf, messageOf, ProtocolError } from '../../protocol/errors.ts';
import { protocolName } from '../../protocol/params.ts';
import type { ProgramErrorDetail } from '../../protocol/wasm/error.ts';
import { awaitedQuorum, shellWord } from '../base/text.ts';
import type { PredictedFailure } from './failure.ts';

const authoringMessages = {
  PROGRAM_TOOL_MISSING: (detail: { tool: string; remedy: string }) =>
    `${detail.tool} is not installed: ${detail.remedy}`,
  PROGRAM_BUILD_FAILED: (detail: { compiler: string; said: string }) =>
    `${detail.compiler} failed:\n${detail.said}`,
  PROGRAM_PROJECT: (detail: { folder: string; reason: string }) =>
    `${detail.folder} is not the folder of a program: ${detail.reason}`,
  PROGRAM_NAME: (detail: { name: string; like: string }) =>
    `${JSON.stringify(detail.name)} is not a valid program name: use a short name of ` +
    `lowercase letters, digits and - that starts with a letter, such as ${detail.like}`,
  PROGRAM_EXISTS: (detail: { folder: string }) =>
    `${detail.folder} already exists and was not changed`,
  PROGRAM_NO_TESTS: (detail: { folder: string }) =>
    `${detail.folder} has no tests: no file NAME.expected or NAME.input`,
  PROGRAM_TEST_FILE: (detail: { file: string; reason: string }) =>
    `${detail.file}: ${detail.reason}`,
  PROGRAM_NOT_BUILT: (detail: { file: string; folder: string }) =>
    `${detail.file} does not exist: the program was not built. ${buildText(detail.folder)}`,
  PROGRAM_STALE: (detail: { file: string; folder: string; reason: string }) =>
    `${detail.file} is outdated: ${detail.reason}. ${buildText(detail.folder)}`,
};

export type AuthoringErrorDetail = DetailOf<typeof authoringMessages>;

/** An error in a project, or in the tools installed on the author's computer. */
export class AuthoringError extends ProtocolError<AuthoringErrorDetail> {
  constructor(detail: AuthoringErrorDetail, options?: ErrorOptions) {
    super(detail, messageOf(authoringMessages, detail), options);
  }
}

function buildText(folder: string): string {
  return `Build it: anwansi program build ${shellWord(folder)}`;
}

// Errors of preparing, submitting and following a job.

type UrlAndReason = { url: string; reason: string };

/** `retryAfterMs` is what remains of a pause that the proxy has asked for. */
type ProxyAnswer = UrlAndReason & { status: number; retryAfterMs?: number };

const proxyText = ({ url, status, reason }: ProxyAnswer): string =>
  `a proxy at ${url} responded with status ${status}: ${reason}`;

/** The ways in which a request to a node can fail without a refusal. */
const requestMessages = {
  CLIENT_URL: ({ url, reason }: UrlAndReason) => `${url} is not a valid node URL: ${reason}`,
  CLIENT_HTTP_TOKEN: ({ url }: { url: string }) =>
    `the token would travel to ${url} unencrypted; use HTTPS, or on a private network set allowHttpToken (for commands, ANWANSI_ALLOW_HTTP_TOKEN=1)`,
  CLIENT_UNREACHABLE: ({ url, reason }: UrlAndReason) => `no node answers at ${url}: ${reason}`,
  CLIENT_TIMEOUT: ({ url, ms, what }: { url: string; ms: number; what: string }) =>
    `the node at ${url} took more than ${ms} ms: ${what}`,
  CLIENT_BROKEN_OFF: ({ url, reason }: UrlAndReason) =>
    `the connection to the node at ${url} was interrupted: ${reason}`,
  CLIENT_NODE_BEHIND: ({ url, reason }: { url: string; reason?: string }) =>
    `the node at ${url} ${reason ?? 'is behind a block that this client has already verified'}`,
  CLIENT_NOT_ANWANSI: ({ url, reason }: UrlAndReason) =>
    `${url} responds, but not as the API of a node: ${reason}`,
  CLIENT_PROXY_BUSY: proxyText,
  CLIENT_PROXY_REFUSED: proxyText,
  CLIENT_OTHER_PROTOCOL: ({ url, protocol }: { url: string; protocol: string }) =>
    `the node at ${url} uses protocol ${protocol}, this client ${protocolName}`,
  CLIENT_OTHER_NETWORK: ({ said, found }: { said: string; found: string }) =>
    `the node reports network ${said}, but its genesis belongs to ${found}`,
  CLIENT_ANSWER_MALFORMED: ({ url, reason }: UrlAndReason) =>
    `the node at ${url} gave an invalid response: ${reason}`,
  CLIENT_ANSWER_TOO_LARGE: ({ url, bytesMax }: { url: string; bytesMax: number }) =>
    `the node at ${url} sent a response of more than ${bytesMax} bytes`,
  CLIENT_BLOB_MISMATCH: ({ cid, found }: { cid: string; found: string }) =>
    `the content of ${cid} has the content id ${found}`,
};

type RequestErrorDetail = DetailOf<typeof requestMessages>;

/** The `detail` field of a {@link ClientError}. Its fields depend on `code`. */
export type ClientErrorDetail = Readonly<
  | { code: 'PROGRAM_NOT_FOUND'; program: string; reason: string; meant: string | null }
  | { code: 'PROGRAM_AMBIGUOUS'; program: string; bundled: string }
  | { code: 'PROGRAM_IS_SOURCE'; program: string; project: string; what: string }
  | { code: 'PROGRAM_REJECTED'; program: string; reason: string; rejection: string }
  | { code: 'PROGRAM_KIND'; program: string; reason: string }
  | { code: 'PARAMETERS_NOT_JSON'; reason: string }
  | { code: 'PARAMETERS_TOO_LONG'; bytes: number; bytesMax: number }
  | { code: 'INPUT_MISSING'; program: string }
  | { code: 'INPUT_NEEDLESS'; program: string }
  | { code: 'INPUT_NOT_FOUND'; path: string }
  | { code: 'INPUT_UNREADABLE'; path: string; reason: string }
  | { code: 'INPUT_DAMAGED'; path: string; format: string }
  | { code: 'INPUT_COMPRESSION_RATIO'; path: string; freeBytes: number; ratioMax: number }
  | { code: 'INPUT_IS_DIRECTORY'; path: string }
  | { code: 'INPUT_EMPTY'; path: string }
  /** `given` is true if any parameters were passed. */
  | { code: 'COUNT_FAILED'; reason: string; given: boolean }
  | { code: 'COUNT_OUT_OF_RANGE'; items: string; itemsMax: number }
  | { code: 'ITEM_OUT_OF_RANGE'; item: number; items: number }
  | { code: 'FUEL_OUT_OF_RANGE'; flag: string; fuel: string; most: string }
  | {
      code: 'ITEM_FAILED' | 'COMBINE_FAILED' | 'RENDER_FAILED';
      failure: PredictedFailure;
      sentence: string;
    }
  | { code: 'RESULT_TOO_LARGE'; bytes: number; bytesMax: number; reason?: string | undefined }
  | { code: 'ACCOUNT_KEY_NEEDED' }
  | { code: 'FEE_TOO_HIGH'; fee: string; feeMax: string }
  | { code: 'JOB_REFUSED'; refusal: string }
  | { code: 'JOB_FATE_UNKNOWN'; job: string; includeBy: string }
  | { code: 'NOT_INCLUDED'; includeBy: string; renewals: number }
  | { code: 'NETWORK_NO_QUORUM'; heard: number; needed: number; missing: readonly number[] }
  | { code: 'OBJECT_UNAVAILABLE'; job: string; reason: string }
  | { code: 'NODE_FAILED'; reason: string }
  | RequestErrorDetail
>;

/** An error of a job or of a request to a node. */
export class ClientError extends ProtocolError<ClientErrorDetail> {
  constructor(detail: ClientErrorDetail, options?: ErrorOptions) {
    super(detail, describe(detail), options);
  }
}

function describe(detail: ClientErrorDetail): string {
  switch (detail.code) {
    case 'PROGRAM_NOT_FOUND':
      return (
        `there is no program ${detail.program}: ${detail.reason}` +
        (detail.meant === null ? '' : `; did you mean ${detail.meant}?`)
      );
    case 'PROGRAM_AMBIGUOUS':
      return (
        `${detail.program} is an example program and also a folder here: ` +
        `expected ./${detail.program} for the folder, or ${detail.bundled}`
      );
    case 'PROGRAM_IS_SOURCE':
      return (
        `${detail.program} is not a program but a ${detail.what} of the project ` +
        `${detail.project}: use that folder`
      );
    case 'PROGRAM_REJECTED':
      return `${detail.program} cannot be run: ${detail.reason} (${detail.rejection})`;
    case 'PROGRAM_KIND':
      return `${detail.program} ${detail.reason}`;
    case 'PARAMETERS_NOT_JSON':
      return `--params is not JSON: ${detail.reason}`;
    case 'PARAMETERS_TOO_LONG':
      return `--params has ${detail.bytes} bytes, at most ${detail.bytesMax} are allowed`;
    case 'INPUT_MISSING':
      return `${detail.program} needs an input, but none was given`;
    case 'INPUT_NEEDLESS':
      return `${detail.program} generates its items from its parameters and takes no input`;
    case 'INPUT_NOT_FOUND':
      return `there is no input ${detail.path}`;
    case 'INPUT_UNREADABLE':
      return `the input ${detail.path} cannot be read: ${detail.reason}`;
    case 'INPUT_DAMAGED':
      return `the input ${detail.path} looks like ${detail.format}, but is damaged or cut off`;
    case 'INPUT_COMPRESSION_RATIO':
      return (
        `the input ${detail.path} decompresses to more than ${detail.freeBytes / 2 ** 20} MiB and ` +
        `more than ${detail.ratioMax} times its size, which is the limit: if you trust it, decompress it first`
      );
    case 'INPUT_IS_DIRECTORY':
      return `the input ${detail.path} is a directory without files`;
    case 'INPUT_EMPTY':
      return `the input ${detail.path} is empty: there is nothing to compute`;
    case 'COUNT_FAILED':
      return detail.given
        ? `the program could not generate items from these parameters: ${detail.reason}`
        : `the program could not generate items without --params: ${detail.reason}`;
    case 'COUNT_OUT_OF_RANGE':
      return `the program generates ${detail.items} items, expected 1 to ${detail.itemsMax}`;
    case 'ITEM_OUT_OF_RANGE':
      return `the job has no item ${detail.item}: expected 0 to ${detail.items - 1}`;
    case 'FUEL_OUT_OF_RANGE':
      return `${detail.flag} is ${detail.fuel} units of fuel, expected 1 to ${detail.most}`;
    case 'ITEM_FAILED':
    case 'COMBINE_FAILED':
    case 'RENDER_FAILED':
      return detail.sentence;
    case 'RESULT_TOO_LARGE':
      return (
        'based on a sample of items, the output will have about ' +
        `${Math.ceil(detail.bytes / 2 ** 20)} MiB, but a result is limited to ` +
        `${detail.bytesMax / 2 ** 20} MiB; ` +
        `${detail.reason === undefined ? '' : `${detail.reason}; `}nothing was submitted or paid`
      );
    case 'ACCOUNT_KEY_NEEDED':
      return 'this is not a development network: a job needs an account that pays for it';
    case 'FEE_TOO_HIGH':
      return (
        `the network now charges ${detail.fee} tokens per million units of fuel, but the job may ` +
        `offer at most ${detail.feeMax}`
      );
    case 'JOB_REFUSED':
      return `the network refused the job: ${detail.refusal}`;
    case 'JOB_FATE_UNKNOWN':
      return `the node did not prove that job ${detail.job} is lost; its deadline is ${detail.includeBy}`;
    case 'NOT_INCLUDED':
      return (
        `no block included the job before its deadline (${detail.includeBy})` +
        (detail.renewals === 0
          ? ''
          : `; ${detail.renewals} earlier ${detail.renewals === 1 ? 'submission' : 'submissions'} also expired`)
      );
    case 'NETWORK_NO_QUORUM':
      return `no progress: the network is waiting for ${awaitedQuorum(detail.heard, detail.needed, detail.missing)}`;
    case 'OBJECT_UNAVAILABLE':
      return `job ${detail.job} has no result, because validators could not read its input: ${detail.reason}`;
    case 'NODE_FAILED':
      return `the node failed: ${detail.reason}`;
    default:
      return messageOf(requestMessages, detail);
  }
}

/** The error for a program that fails validation. */
export function rejected(
  program: string,
  { code: rejection, reason, offset }: ProgramErrorDetail,
): ClientError {
  const located = `${reason} (at byte ${offset})`;
  return new ClientError({ code: 'PROGRAM_REJECTED', program, reason: located, rejection });
}
